"""A pytest plugin that lets the workers remove their labs after Ctrl-C.

Without it, xdist interrupts a worker again after 5 s, and kills it after 10 s. The machines of its lab keep running.
"""

from __future__ import annotations

import contextlib
import sys
from typing import Final

import pytest
from execnet import Channel
from xdist.workermanage import WorkerController

TEARDOWN_TIMEOUT_S: Final = 300.0
"""Copying the logs can take a minute for each virtual machine."""
_CHANNELS: Final = list[Channel]()


@pytest.hookimpl(optionalhook=True)
def pytest_testnodeready(node: WorkerController) -> None:
    _CHANNELS.append(node.channel)


def pytest_keyboard_interrupt() -> None:
    """Wait for the workers. The terminal has sent SIGINT to them, too."""
    if running := [channel for channel in _CHANNELS if not channel.isclosed()]:
        print("\nWaiting for the tests to clean up. A second Ctrl-C can leave labs running.", file=sys.stderr)
    for channel in running:
        with contextlib.suppress(channel.TimeoutError, channel.RemoteError, EOFError):
            channel.waitclose(TEARDOWN_TIMEOUT_S)
