"""Derive timings from the configuration: failover time bounds, suspension limits and etcd timeouts."""
