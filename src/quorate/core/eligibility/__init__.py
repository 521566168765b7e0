"""Decide whether a node may run a group, given its health checks, labels, resource types and systemd units."""
