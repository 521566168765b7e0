"""Low-level helpers for clocks, tasks, threads, subprocesses, HTTP and netlink (docs/decisions/0220).

This package imports nothing else from Quorate. This file imports nothing at all, to keep the sentinel (the node's
supervisor process) small.
"""
