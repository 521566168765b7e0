"""Values for the history of changes."""
