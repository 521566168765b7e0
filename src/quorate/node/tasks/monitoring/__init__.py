"""Tasks that check nodes and services, record what has happened, and send alerts."""
