"""Waits until a node has stopped. A stopped node cannot respond, so its stop must be inferred.

A local node has stopped when its supervisor process has exited. A remote node has stopped when its machine refuses
connections. A request timeout proves nothing, because a network fault can also cause it.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Final, NoReturn

from quorate.cli.session import Session
from quorate.client import CallFailed, NoConnection
from quorate.model.base import replace
from quorate.node.config.paths import FilePaths
from quorate.node.hardening import is_locked
from quorate.schema import api
from quorate.schema.changes import ChangeResponse

POLL_INTERVAL_S: Final = 0.2


def poll_then_exit(session: Session, changed: ChangeResponse, done: str, has_ended: Callable[[], bool]) -> NoReturn:
    """Poll until `has_ended` returns True or the timeout expires. Then print the result and exit."""
    end = time.monotonic() + (session.wait_s or 0.0)
    while time.monotonic() < end:
        if has_ended():
            session.finish(replace(changed, outcome="done"), done)
        time.sleep(POLL_INTERVAL_S)
    session.finish(replace(changed, outcome="pending"), done)


def has_node_stopped(session: Session, *, here: bool) -> bool:
    """Return True if the session's node has stopped. `here` is True if that node is on this machine."""
    try:
        session.call(api.WHO_AM_I())
    except CallFailed as problem:
        return error_proves_stopped(problem, here=here)
    return False


def error_proves_stopped(problem: CallFailed, *, here: bool) -> bool:
    """Return True if a failed request proves that the node has stopped. `here` is True for a local node."""
    if here:
        return not is_locked(FilePaths.from_environment().sentinel_lock)
    cause: BaseException | None = problem
    while cause is not None and not isinstance(cause, ConnectionRefusedError):
        cause = cause.__cause__ or cause.__context__
    return isinstance(problem, NoConnection) and cause is not None
