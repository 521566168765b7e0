"""Formats the API's views as text for users. Used by the API, the console and the CLI."""
