"""Data types for resource types, resources and groups."""
