"""The cluster's decision logic, as pure functions: no I/O, no clock and no random numbers."""
