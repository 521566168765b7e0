"""Parse and format values for people, and limit the rate of log lines."""
