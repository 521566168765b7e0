"""The code that runs on every node: the sentinel, the daemon, and what they share."""
