"""API requests for nodes."""

from __future__ import annotations

from typing import Annotated

from quorate.model.base import Value
from quorate.model.formats import one_of


class DrainRequest(Value, frozen=True, kw_only=True):
    """The request to drain a node: to move all its groups away, and to pause it."""

    target: str = ""
    """The name of the node that takes the groups. If empty, each group moves to its own best node."""
    force: bool = False
    """True to drain the node even if a running group would go to a node that has failed a readiness check for it."""


class ResumeRequest(Value, frozen=True, kw_only=True):
    """The request to resume a node after a drain (behaviours 02 §7)."""

    failback: Annotated[str, one_of("policy", "immediate")] = "policy"
    """With `immediate`, all drained groups return to the node. With `policy`, each follows its own failback setting."""


class ConfirmPowerOffRequest(Value, frozen=True, kw_only=True):
    """The request to confirm that a node is powered off."""

    name: str
    """The node's name once more, as a safeguard against confirming the wrong node."""


class RebuildMemberRequest(Value, frozen=True, kw_only=True):
    """The request to rebuild a node's etcd member."""

    force: bool = False
    """True to rebuild the member even if it is healthy."""


class EvictRequest(Value, frozen=True, kw_only=True):
    """The request to evict a node."""

    force: bool = False
    """If true, groups that no other node can take go offline. If false, such groups block the eviction."""


class ReplaceRequest(Value, frozen=True, kw_only=True):
    """The request to evict a node that is off, and to keep its name and settings for a new machine."""

    confirms_off: bool = False
    """True if the caller has made sure that the old machine is off. Not needed if it was fenced or confirmed off."""
