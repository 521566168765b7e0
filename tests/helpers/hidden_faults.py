"""Fail a test during which a server has blocked its event loop, or has had an error in a task.

The product survives both, so no other check would notice them. `in_every_process/loop_watch.py` finds them, in the
process of the test and in the servers of real nodes. Machines with systemd do not get the environment of the test.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from in_every_process import heap_search, inner_faults, loop_watch

_DIRECTORY = TemporaryDirectory(prefix="quorate-faults-")
_FINDINGS = Path(_DIRECTORY.name) / "findings"
_FINDINGS.touch()
os.environ[loop_watch.FINDINGS] = str(_FINDINGS)
os.environ[inner_faults.SWITCH] = str(_FINDINGS.with_name("inner-fault"))
os.environ[heap_search.QUESTION] = str(_FINDINGS.with_name("heap-search"))
os.environ["PYTHONPATH"] = str(Path(loop_watch.__file__).parent)
loop_watch.install()


def _take() -> str:
    found = _FINDINGS.read_text()
    if found:
        _FINDINGS.write_text("")
    return found


@pytest.fixture(autouse=True)
def hidden_faults() -> Iterator[Callable[[], str]]:
    """A function that returns and forgets the findings so far, for a test that causes them on purpose."""
    yield _take
    if found := _take():
        pytest.fail(found[:20_000], pytrace=False)
