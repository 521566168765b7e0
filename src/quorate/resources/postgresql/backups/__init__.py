"""WAL archiving, backup and restore with pgBackRest, and adoption of other data (decisions 0250 and 0251)."""
