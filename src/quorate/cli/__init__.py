"""The `quorate` command-line interface."""
