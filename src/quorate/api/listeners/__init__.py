"""The daemon's listening sockets, and the authentication of callers."""
