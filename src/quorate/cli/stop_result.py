"""Waits until a node has stopped or restarted, although a node cannot report its own end.

The command sends further requests to the node, and their errors show if the node has stopped.

On its own machine, a node has stopped when its sentinel has ended, because the sentinel ends last. From another
machine, only a refused connection proves that the node has stopped, because silence can be a fault of the network.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Final, NoReturn

if TYPE_CHECKING:
    from quorate.cli.session import Session
    from quorate.client import CallFailed
    from quorate.schema.changes import ChangeResponse

POLL_S: Final = 0.2
"""The time between two checks, in seconds."""


def finish_after(session: Session, changed: ChangeResponse, done: str, has_ended: Callable[[], bool]) -> NoReturn:
    """Wait until `has_ended` returns True or the timeout is over. Then print the result and end the command."""
    from quorate.model.base import replace

    end = time.monotonic() + (session.wait_s or 0.0)
    while time.monotonic() < end:
        if has_ended():
            session.finish(replace(changed, outcome="done"), done)
        time.sleep(POLL_S)
    session.finish(replace(changed, outcome="pending"), done)


def node_ended(session: Session, *, here: bool) -> bool:
    """Return True if the node that has answered before has stopped. `here` is true if it ran on this machine."""
    from quorate.client import CallFailed
    from quorate.schema.objects import WhoAmI

    try:
        session.fetch(WhoAmI, "me")
    except CallFailed as problem:
        return has_stopped(problem, here=here)
    return False


def node_restarted(session: Session, name: str, previous: str) -> bool:
    """Return True if the node is up again, with another incarnation than `previous`."""
    from quorate.client import CallFailed
    from quorate.schema.objects import NodeView

    try:
        node = session.fetch(NodeView, "nodes", name)
    except CallFailed:  # the node that answers may be the one that restarts
        return False
    return node.incarnation != previous and node.state in {"up", "paused", "draining"}


def has_stopped(problem: CallFailed, *, here: bool) -> bool:
    """Return True if this failure shows that the node has stopped. `here` is true if the node ran on this machine."""
    from quorate.client import NoConnection
    from quorate.node.config.paths import FilePaths
    from quorate.node.hardening import is_locked

    if here:
        return not is_locked(FilePaths.from_environment().sentinel_lock)
    cause: BaseException | None = problem
    while cause is not None and not isinstance(cause, ConnectionRefusedError):
        cause = cause.__cause__ or cause.__context__
    return isinstance(problem, NoConnection) and cause is not None
