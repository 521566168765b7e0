"""The worker process, its owner in the service, and the channel between them."""
