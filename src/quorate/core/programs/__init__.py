"""Manage the key-value data and locks that are shared by user programs running in the same group."""
