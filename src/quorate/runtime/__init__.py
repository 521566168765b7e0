"""The one way to ask the time, and to run a task, a thread, a child program or an HTTP client (docs/decisions/0220).

It also has the format of netlink, which both adapters and resource types need.
This package imports nothing else of Quorate, and this file imports nothing, because the sentinel loads the clock.
"""
