"""The sockets on which the service accepts connections, and the identity of each caller."""
