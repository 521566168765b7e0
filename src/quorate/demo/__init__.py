"""The `./demo` program, which shows on real nodes how a failover cluster reacts to failures."""
