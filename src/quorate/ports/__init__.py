"""The interfaces (ports) through which the core logic does I/O. Each has an in-memory fake for tests."""
