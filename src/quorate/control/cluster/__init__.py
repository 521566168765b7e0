"""Cluster-wide commands: properties, networks, quorum, fence devices, users and more."""
