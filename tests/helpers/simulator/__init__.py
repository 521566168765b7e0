"""Simulate a whole cluster in one process, with faults that are drawn from one seed."""
