"""Cache the cluster database (etcd) in memory, and answer common queries from that cache."""
