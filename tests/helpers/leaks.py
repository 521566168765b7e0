"""Fail the test that leaves a socket, a file or a process open, and never a later test.

Python warns of such an object when the garbage collector finds it, which can be many tests later. So the collector runs
after each test. That is cheap, because all objects that remain are then frozen: it never looks at them again.
"""

from __future__ import annotations

import asyncio
import gc
import sys
from collections.abc import Generator

import pytest
from _pytest.unraisableexception import collect_unraisable


def pytest_configure() -> None:
    """Keep `get_event_loop` from making a loop. Plugins of pytest call it, and never close the loop's sockets."""
    asyncio.set_event_loop(None)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item) -> Generator[None]:
    """Free what the test has left, and raise the warnings of that as its errors."""
    try:
        yield
    finally:
        # pytest keeps the values of fixtures and the frames of a failure until the next test.
        getattr(item, "funcargs", {}).clear()
        if request := getattr(item, "_request", None):
            request._fixture_defs.clear()
        for name in ("last_type", "last_value", "last_traceback", "last_exc"):
            vars(sys).pop(name, None)
        gc.collect()
        gc.freeze()
        collect_unraisable(item.config)
