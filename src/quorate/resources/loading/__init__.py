"""Find and load resource types that others have written."""
