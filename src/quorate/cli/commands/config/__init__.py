"""Commands for properties, configuration files and the history of changes."""
