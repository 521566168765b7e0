"""Parse and format human-readable values, and rate-limit log lines."""
