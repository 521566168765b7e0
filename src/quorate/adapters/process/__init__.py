"""Run each program in a sandbox, so that all its processes can be killed together.

Keep this file free of imports: the fork server in `helper.py` loads this package, and must start within milliseconds.
"""
