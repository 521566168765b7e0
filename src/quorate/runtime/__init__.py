"""The one way to ask the time, and to run a task, a thread, a child program or an HTTP client (docs/decisions/0220).

This package imports nothing else of Quorate, and this file imports nothing, because the sentinel loads the clock.
"""
