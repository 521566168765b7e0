"""Decide if a node is fit to run a group: its checks, labels, resource types and units."""
