"""Decide which nodes vote in the cluster database, and which etcd members may run."""
