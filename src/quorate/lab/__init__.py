"""The lab: a cluster of real nodes on one host, for tests and demos."""
