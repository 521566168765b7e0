"""Simulate two nodes whose only tie-breaker is their fence devices."""
