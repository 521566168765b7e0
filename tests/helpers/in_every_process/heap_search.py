"""Find the tables in which a running server has certain ids as keys.

A test writes the ids into the file that the variable `QUESTION` names, and sends SIGUSR1 to the server. The server
responds in a file that has its process id as suffix, with one line for each table, and for each such resource instance.
"""

from __future__ import annotations

import gc
import os
import signal
import sys
import threading
from collections.abc import Iterator
from pathlib import Path

QUESTION = "QUORATE_TEST_HEAP_SEARCH"


def _tables_with(ids: list[str]) -> Iterator[str]:
    if "quorate.resource_host" not in sys.orig_argv:  # a resource host must free its garbage by itself
        gc.collect()
    gc.unfreeze()  # `get_objects` leaves out the frozen objects
    for owner in gc.get_objects():
        if str(type(owner).__module__).startswith("quorate."):
            if type(owner).__name__ == "Instance" and owner.resource_id in ids:
                yield "Instance\n"
            names = (*getattr(owner, "__dict__", ()), *getattr(owner, "__struct_fields__", ()))
            for name in names:
                if isinstance(table := getattr(owner, name), dict | set):
                    keys = repr([key for key in tuple(table) if isinstance(key, str | tuple)])
                    yield from [f"{type(owner).__name__}.{name}\n"] if any(own in keys for own in ids) else []


def _respond() -> None:
    file = Path(os.environ[QUESTION])
    new = file.with_suffix(f".new{os.getpid()}")
    new.write_text("".join(set(_tables_with(file.read_text().split()))))
    new.replace(file.with_suffix(f".{os.getpid()}"))


def install() -> None:
    """Let this process respond."""
    signal.signal(signal.SIGUSR1, lambda *_: threading.Thread(target=_respond, daemon=True).start())
