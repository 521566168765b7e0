"""Data types for backups and checkpoints."""
