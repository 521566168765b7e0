"""The resource type Replicated Disk: a block device that DRBD mirrors to a second node."""
