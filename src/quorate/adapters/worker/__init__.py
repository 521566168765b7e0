"""The worker process, its supervisor in the daemon, and the channel between them."""
