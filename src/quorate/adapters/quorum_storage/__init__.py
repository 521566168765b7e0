"""Adapters for quorum tie-breakers: a shared disk or directory, a file share, or an object store."""
