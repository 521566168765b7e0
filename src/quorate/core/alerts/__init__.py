"""Decide which alerts to send, both while etcd is available and during an etcd outage."""
