"""Values for votes, witnesses and etcd members."""
