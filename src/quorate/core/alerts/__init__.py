"""Decide which alerts to send, with and without the cluster database."""
