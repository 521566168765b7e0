"""Adapters that implement the ports with etcd, the kernel, disks and fence agents."""
