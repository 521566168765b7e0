"""The etcd implementation of the `Store` port."""
