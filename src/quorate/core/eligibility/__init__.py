"""Decide whether a node is eligible to run a group: its node checks, labels, resource types and units."""
