"""A node's reports of its lease expiries and stalls (design §4, rule 15).

The reports are only shown to users; no failover decision depends on them. Durations are measured on the reporting
node's clock.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value

MAX_RECORDED_NODE_PAUSES: Final = 20
MAX_RECORDED_LEASE_EXPIRIES: Final = 10
NODE_PAUSE_RETENTION_S: Final = 30 * 86_400.0


class LeaseGapReport(Value, frozen=True, kw_only=True):
    """A node's report of a period without a lease, written after it has regained one."""

    at_s: float
    """The wall time at which the node resumed. It also distinguishes the suspensions of one node."""
    ago_ms: int
    """The time from the node's resumption until it sent this report."""
    suspended_ms: int
    """Time from lease expiry until the node resumed."""
    since_heard_ms: int = 0
    """The time from the last heartbeat of another node, or from the start of a stall, until the node resumed; 0 if the
    node still received packets."""
    silent_ms: int = 0
    """How long the node received no heartbeats; 0 if they never stopped, or if no other node came back."""
    frozen: tuple[str, ...] = ()
    """The ids of this node's groups that were frozen and have resumed."""
    killed: tuple[str, ...] = ()
    """The ids of the groups of this node that had to start again."""
    is_new_incarnation: bool = False
    """True if the node has killed all its groups. Its member record shows that, but not that it was isolated."""


class NodePause(Value, frozen=True, kw_only=True):
    """A period in which a node stalled, or received no heartbeats from any other node."""

    kind: Literal["stall", "silence"]
    at_s: float
    """The wall-clock time at which the pause ended."""
    length_ms: int


class LeaseExpiry(Value, frozen=True, kw_only=True):
    """What was late during the last lease before an expiry, as the node itself has measured it."""

    at_s: float
    """The wall-clock time at which the lease expired."""
    coordinator: int
    """The number of the coordinator at the expiry; 0 if the node was up alone, or knew no coordinator."""
    silent_nodes: tuple[int, ...] = ()
    """The nodes whose acknowledgements the lease needed, and whose heartbeats were missing."""
    silent_ms: int = 0
    """The time from the last heartbeat of these nodes until the expiry."""
    sentinel_delay_ms: int = 0
    """How long the sentinel did not run; 0 if it was less than half a lease."""
    paused_ms: int = 0
    """For how long a hypervisor had paused the machine. With only an RTC, the error is up to half a second."""
    daemon_delay_ms: int = 0
    """The longest time until the daemon read a report of the sentinel; 0 if that was too short to matter."""
    store_wait_ms: int = 0
    """The longest time for which the daemon waited for the cluster database; 0 if it requested no renewal."""
    has_daemon_restarted: bool = False
    """True if the daemon has started after the expiry. The measurements of the previous one are lost."""
    was_refused: bool = False
    """True if the member record of this node forbade a renewal, because the node was suspected or down."""


class LeaseExpiryStatus(Value, frozen=True, kw_only=True):
    """A node's status record of its last lease expiry, and of its longest recent stalls and network outages."""

    resumption: LeaseGapReport | None = None
    pauses: tuple[NodePause, ...] = ()
    expiries: tuple[LeaseExpiry, ...] = ()
    """The newest expiries, the oldest first."""
