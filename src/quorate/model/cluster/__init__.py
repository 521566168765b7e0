"""Data types for the cluster and its nodes: membership, networks, fencing, checks and drills."""
