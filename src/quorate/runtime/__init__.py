"""Low-level helpers for clocks, tasks, threads, subprocesses, HTTP and netlink.

This package imports nothing else from Quorate. Keep `__init__.py` free of imports, to save memory in the node's
supervisor process.
"""
