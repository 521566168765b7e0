"""Find and load custom (third-party) resource types."""
