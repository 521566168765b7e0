"""Detect from heartbeats whether a peer is alive, and which network paths to it work."""
