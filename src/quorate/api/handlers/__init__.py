"""API handlers for the routes that need more than a single call into the `control` package."""
