"""Archive, backups and restores with pgBackRest, and the adoption of other data (decisions 0250 and 0251)."""
