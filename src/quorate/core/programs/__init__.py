"""Decide about the keys and locks that the programs of a group share."""
