"""Data types for the history of configuration changes."""
