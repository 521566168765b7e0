"""The code that runs on every node: the daemon, and its supervisor (the sentinel), which enforces the lease."""
