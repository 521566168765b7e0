"""Commands for the whole cluster: its life cycle, backups, quorum and topology."""
