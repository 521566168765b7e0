"""Decide for each group when its owner changes, and when the group must wait."""
