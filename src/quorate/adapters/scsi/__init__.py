"""Uses SCSI persistent reservations, with which only one node can write to a shared disk.

Quorum disks, data disks and `quorate validate` all use these modules. `disks` checks and opens a disk. `commands`
builds commands and reads answers, `reservations` says in which order they are sent, and `sg_device` sends them.
"""
