"""Quorate: a failover cluster for Linux that can explain each of its decisions."""
