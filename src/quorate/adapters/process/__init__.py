"""Run each program in a sandbox, so that all its processes can be killed together.

Keep this file free of imports: the fork server (`helper`) loads it, and must start in a few milliseconds.
"""
