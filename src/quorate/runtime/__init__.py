"""The only wrappers for clocks, tasks, threads, subprocesses and HTTP clients (docs/decisions/0220).

It also has the netlink encoding, which adapters and resource types both need. This package imports nothing else from
Quorate, and this file imports nothing, because the sentinel loads the clock.
"""
