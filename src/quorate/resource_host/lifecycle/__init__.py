"""The lifecycle of one resource: its state machine, the calls into its type, and its health checks."""
