"""The exceptions that a request to the cluster can raise instead of returning an answer.

The exceptions form this tree:

    Refused             (model.problems) the request is wrong or not allowed: change the request
    CallFailed
    ├── NotNow          nothing was changed, and the cluster cannot do it now: try again later
    ├── NoConnection    no node answered, and nothing was changed
    ├── OutcomeUnknown  the request was sent, but no answer came: look at the object before you try again
    ├── ChangeFailed    the change was made, but did not take effect: remove the cause that `problems` names
    └── NotFinished     the change was made, and takes effect later: wait again

Each exception has `problems`: what is wrong, each with a code, a sentence and a remedy.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.model.problems import Problem

UNKNOWN_KEY = "the context does not know the key of the machine that responds"


class CallFailed(Exception):
    """The base class of all failures of a request, except refusals."""

    def __init__(self, problems: Iterable[Problem]) -> None:
        self.problems = tuple(problems)
        super().__init__("; ".join(problem.what for problem in self.problems))


class NotNow(CallFailed):
    """Raised if the cluster cannot carry out the request now.

    Nothing was changed, and the same request can succeed later.
    """


class NoConnection(CallFailed):
    """Raised if no node of the cluster could be reached. Nothing was changed."""


class OutcomeUnknown(CallFailed):
    """Raised if a request was sent, but no answer came. It is not known if the request has changed anything."""


class ChangeFailed(CallFailed):
    """Raised if a change was made, but did not take effect, for example because a group does not start."""


class NotFinished(CallFailed):
    """Raised if a change was made, but did not take effect in the given time. The cluster goes on with the change."""
