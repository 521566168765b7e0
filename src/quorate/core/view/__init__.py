"""The cache of the cluster database, and what every policy derives from it."""
