"""The public API for writing and testing resource types."""
