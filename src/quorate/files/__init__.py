"""Open files safely in directories that other users may change, and read and write on disks that may hang."""
