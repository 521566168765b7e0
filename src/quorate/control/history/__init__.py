"""Show past changes and their authors, and revert them."""
