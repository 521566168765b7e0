"""The interfaces through which the core uses the outside world. Each has an in-memory fake for tests."""
