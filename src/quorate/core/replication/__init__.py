"""Decide which replica of a resource becomes primary, without losing acknowledged changes."""
