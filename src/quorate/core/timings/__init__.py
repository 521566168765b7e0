"""Derive timings from the configuration: maximum failover time, maximum freeze time and etcd timeouts."""
