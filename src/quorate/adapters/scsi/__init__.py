"""SCSI persistent reservations, which let only one node write to a shared disk.

Quorum disks, data disks and `quorate validate` use them. `disks` checks and opens a disk, and `shared_disk` reserves it
on all paths. `reservations` operates on one path, `commands` builds the commands, and `sg_device` sends them.
`multipathd` disables paths.
"""
