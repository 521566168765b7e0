"""Commands for replicas, and for PostgreSQL backups."""
