"""Values for incidents, alerts and availability."""
