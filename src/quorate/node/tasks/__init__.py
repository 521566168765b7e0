"""The daemon's background tasks, such as backups, checkpoints, fencing and incidents."""
