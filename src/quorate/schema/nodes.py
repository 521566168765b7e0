"""API requests for nodes."""

from __future__ import annotations

from quorate.model.base import Value


class DrainRequest(Value, frozen=True, kw_only=True):
    """The request to drain a node. All its groups move to the node `target`.

    If `target` is empty, each group moves to its own best node.
    """

    target: str = ""


class ResumeRequest(Value, frozen=True, kw_only=True):
    """The request to resume a node after a drain (behaviours 02 §7).

    If `failback` is `immediate`, all drained groups return to the node. If it is `policy`, each group follows its own
    failback setting.
    """

    failback: str = "policy"


class ConfirmPowerOffRequest(Value, frozen=True, kw_only=True):
    """The request to confirm that a node is powered off.

    The caller must repeat the node's name in `name`, as a safeguard against confirming the wrong node.
    """

    name: str


class RebuildMemberRequest(Value, frozen=True, kw_only=True):
    """The request to rebuild a node's etcd member."""

    force: bool = False
    """True to rebuild the member even if it is healthy."""


class EvictRequest(Value, frozen=True, kw_only=True):
    """The request to evict a node.

    With `force`, groups that no other node can take go offline. Without `force`, such groups block the eviction.
    """

    force: bool = False
