"""The resource types for disks, file systems and file shares."""
