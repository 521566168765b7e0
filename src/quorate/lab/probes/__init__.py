"""Clients that probe a service continuously and record each result."""
