"""Simulated clusters that live for hours, and the checker of promise 6: after the faults, every group serves again."""
