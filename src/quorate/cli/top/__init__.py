"""`quorate top`: a live terminal UI for a cluster, with the same actions as the web console.

Only that command imports this package, because `textual` is slow to import.
"""
