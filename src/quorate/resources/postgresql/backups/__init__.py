"""WAL archiving, backup and restore with pgBackRest, and switching to restored data (decisions 0250, 0251)."""
