"""Simulate a replicated database, and check that no acknowledged change is ever lost."""
