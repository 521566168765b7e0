"""SCSI persistent reservations, which let only one node write to a shared disk.

`disks` opens a disk, and `shared_disk` reserves it on all its multipath paths. `reservations` operates on one path.
`commands` builds the SCSI commands, and `sg_device` sends them. `new_paths` and `silent_paths` handle paths that
come and go.
"""
