"""The entry point of a worker process. Arguments: name, socket descriptor, nice value, memory limit in bytes."""

from __future__ import annotations

import os
import resource
import socket
import sys
from typing import Final

from quorate.runtime.process_setup import lower_priority

OUT_OF_MEMORY_EXIT_STATUS: Final = 12


def main() -> None:
    """Apply the resource limits, and serve jobs."""
    descriptor, nice, memory_bytes = map(int, sys.argv[2:])
    lower_priority(nice)
    resource.setrlimit(resource.RLIMIT_DATA, (memory_bytes, memory_bytes))
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))  # a core dump could contain secrets
    from quorate.adapters.worker.channel import serve_jobs  # imported late, so that it loads at low priority

    try:
        serve_jobs(socket.socket(fileno=descriptor))
    except MemoryError:
        os._exit(OUT_OF_MEMORY_EXIT_STATUS)


if __name__ == "__main__":
    main()
