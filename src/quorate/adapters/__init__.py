"""Adapters to external systems: etcd, the kernel, disks and fence agents."""
