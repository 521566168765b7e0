"""The resource types for disks, file systems and shared folders."""
