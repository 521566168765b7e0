"""Simulate failures that were written by hand, called scenarios."""
