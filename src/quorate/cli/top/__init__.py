"""`quorate top`: a live terminal UI for a cluster, with the same actions as the web console.

Other commands must not import this package, because its UI library, Textual, is slow to import.
"""
