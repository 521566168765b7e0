"""The sentinel, a node's supervisor process: it sends heartbeats, enforces the lease and runs all other processes."""
