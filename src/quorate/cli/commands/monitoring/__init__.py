"""Commands that show the cluster's state, logs, events, incidents and alerts."""
