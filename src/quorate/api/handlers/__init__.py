"""Handlers for the routes that need more than one command or query of `control`."""
