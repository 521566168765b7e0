"""Decide when backups, the pruning of the history and the steps of a key rotation are due."""
