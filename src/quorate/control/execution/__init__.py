"""Infrastructure for commands: look up objects, commit transactions, and wait for their effect."""
