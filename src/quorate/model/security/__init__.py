"""Data types for users, sessions, secrets, keys and certificates."""
