"""Data types for incidents, alerts and availability."""
