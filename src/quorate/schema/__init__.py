"""The requests and responses of the API as Python classes, for the API, its client and the CLI."""
