"""Converts the configuration of other cluster software into a configuration file (decision 0193)."""
