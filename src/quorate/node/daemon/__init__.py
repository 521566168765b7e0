"""The daemon: it watches the store, coordinates the cluster, runs groups and serves the API."""
