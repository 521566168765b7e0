"""The daemon's decision logic, free of asyncio, sockets and processes. The simulation runs it too."""
