"""The life of one resource: its states, the calls of its type, and its checks."""
