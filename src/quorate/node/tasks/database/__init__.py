"""Tasks that look after the cluster database: backups, snapshots, compaction and retention."""
