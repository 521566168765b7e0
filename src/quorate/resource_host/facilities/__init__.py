"""The APIs (facilities) with which resource types start processes, add IP addresses, mount disks and so on."""
