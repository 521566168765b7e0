"""The etcd implementation of the `Store` interface to the cluster database."""
