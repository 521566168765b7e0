"""The exceptions that a request to the cluster can raise.

The exceptions form this tree:

    Refused             (model.problems) the request is invalid or not allowed: change the request
    CallFailed
    ├── Unavailable     nothing was changed, and the cluster cannot do it now: retry later
    ├── NoConnection    no node responded, and nothing was changed
    ├── OutcomeUnknown  the request was sent, but no response came: check the object before you retry
    ├── ChangeFailed    the change was made, but did not take effect: fix the cause that `problems` names
    └── NotFinished     the change was made, and takes effect later: wait again

Each exception has `problems`: what is wrong, each with a code, a sentence and a remedy.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import override

from quorate.model.problems import Problem

UNKNOWN_SERVER_KEY_MESSAGE = "the context does not know the key of the machine that responds"


class CallFailed(Exception):
    """Base class of the errors of a valid request. An invalid or forbidden request raises Refused instead."""

    def __init__(self, problems: Iterable[Problem]) -> None:
        self.problems = tuple(problems)
        super().__init__("; ".join(problem.what for problem in self.problems))

    @override
    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self.problems,)


class Unavailable(CallFailed):
    """Raised if the cluster is temporarily unable to execute the request.

    Nothing was changed, and the same request can succeed later.
    """


class NoConnection(CallFailed):
    """Raised if no node of the cluster could be reached. Nothing was changed."""


class OutcomeUnknown(CallFailed):
    """Raised if a request was sent, but no response came. It is unknown whether it changed anything."""


class ChangeFailed(CallFailed):
    """Raised if a change was made, but did not take effect, for example because a group does not start."""


class NotFinished(CallFailed):
    """Raised if a change was made, but did not take effect before the timeout. It is still in progress."""
