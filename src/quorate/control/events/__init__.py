"""Turn changes in the store into human-readable events."""
