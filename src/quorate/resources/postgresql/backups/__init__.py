"""WAL archiving, backup and restore with pgBackRest, and switching to restored data."""
