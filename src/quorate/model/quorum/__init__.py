"""Data types for votes, witnesses and etcd members."""
