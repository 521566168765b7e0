"""Derive timings from the configuration: takeover bounds, suspension limits and those of etcd."""
