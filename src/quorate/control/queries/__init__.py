"""Read-only queries about the cluster: status, explanations, forecasts and lists."""
