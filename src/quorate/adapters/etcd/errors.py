"""The exceptions that etcd calls raise. An exception does not always mean that the request had no effect.

Once etcd has proposed a request to Raft, the request may still commit long after an error such as "request timed out".
Only the errors in `NOT_EXECUTED_MESSAGES` prove that etcd 3.4 to 3.7 did not execute the request.
"""

from __future__ import annotations

NOT_EXECUTED_MESSAGES = frozenset(
    {
        "etcdserver: no leader",  # from the check of `hasleader` before the call, never from raft
        "etcdserver: rpc not supported for learner",  # from the check before the call
        "etcdserver: not capable",  # from the check before the call
        "etcdserver: too many requests",  # decided before the request becomes a proposal
        "raft proposal dropped",  # raft refused the proposal before it reached the log or another member
    }
)

CANCELLED, UNKNOWN, INVALID_ARGUMENT, DEADLINE_EXCEEDED, OUT_OF_RANGE, UNAVAILABLE = 1, 2, 3, 4, 11, 14
"""The gRPC status codes that Quorate distinguishes.

CANCELLED, UNKNOWN, DEADLINE_EXCEEDED and UNAVAILABLE are specific to one member. For any other code, all members
would respond alike."""

_OF_ONE_MEMBER = frozenset({CANCELLED, UNKNOWN, DEADLINE_EXCEEDED, UNAVAILABLE})


class EtcdError(Exception):
    """The base class of the errors that a call to etcd may raise."""

    proves_not_executed = False
    is_final = False
    """True if every other endpoint would return the same error."""


class NotSent(EtcdError):
    """Raised if the connection attempt failed, so etcd never received the request."""

    proves_not_executed = True


class NoResponse(EtcdError):
    """Raised on a timeout, broken connection or invalid response. etcd may have executed the request."""


class Refused(EtcdError):
    """Raised if etcd returned an error, with the gRPC status `code` and `message`."""

    def __init__(self, code: int, message: str) -> None:
        super().__init__(f"{message} (code {code})")
        self.code = code
        self.message = message
        self.proves_not_executed = message in NOT_EXECUTED_MESSAGES
        self.is_final = code not in _OF_ONE_MEMBER and not self.proves_not_executed

    @property
    def alarm(self) -> str | None:
        """The alarm that made etcd reject the request: NOSPACE, CORRUPT or None."""
        if "database space exceeded" in self.message:
            return "NOSPACE"
        return "CORRUPT" if "corrupt cluster" in self.message else None

    @property
    def is_bad_request(self) -> bool:
        """True if the request itself is invalid: too large, too many operations, malformed or a bad revision."""
        return self.code in {INVALID_ARGUMENT, OUT_OF_RANGE} or "message larger than max" in self.message
