"""API requests and responses for the progress of a rolling update."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.cluster.rolling_update import UpdateProgress
from quorate.model.formats import Timestamp


class RollingUpdateView(Value, frozen=True, kw_only=True):
    """Shows the rolling update that is open."""

    id: str
    """The id of the operation, with which it can be cancelled."""
    author: str
    """The user who began it."""
    token: str
    """The value for `previous_token` in the next request."""
    since: Timestamp
    """When the last step was recorded."""
    progress: UpdateProgress
    """How far it has come."""


class UpdateProgressRequest(Value, frozen=True, kw_only=True):
    """The request to begin a rolling update, to record its next step, or to end it."""

    digest: str
    """A digest of the commands and options. It must be the same in all requests of one update."""
    previous_token: str = ""
    """The `token` of the previous request. Empty to begin an update."""
    token: str
    """A new random text."""
    progress: UpdateProgress
    """How far the update has come. Without remaining nodes, it ends."""
