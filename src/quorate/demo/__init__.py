"""The program `./demo`, which shows on real nodes how a failover cluster reacts to failures."""
