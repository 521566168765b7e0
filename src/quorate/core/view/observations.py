"""What a node knows about the others from heartbeats and probes, and not from the cluster database."""

from __future__ import annotations

from quorate.model.base import LocalValue


class Observations(LocalValue):
    """One node's latest knowledge. Another node can have other values at the same revision."""

    unadmitted_members: frozenset[int] = frozenset()
    """Nodes that have not joined, but whose etcd members work."""
    blocked_pairs: frozenset[tuple[int, int]] = frozenset()
    """Pairs (receiver, sender) whose heartbeats have long been missing."""
    suspended_nodes: frozenset[int] = frozenset()
    suspended_groups: frozenset[str] = frozenset()
    """Nodes whose lease has expired but may return, and their frozen groups. From heartbeats; for display only."""
    lapsed_nodes: frozenset[int] = frozenset()
    """The suspended nodes, and the other nodes that have no lease although their records say up."""
    kept_running_nodes: frozenset[int] = frozenset()
    """Nodes that run their groups without a lease (design §4, rule 18). They are not in `lapsed_nodes`."""
    silent_nodes: frozenset[int] = frozenset()
    """Other nodes that are recorded as up, but whose heartbeats are missing. Safety does not depend on this."""
    stalled_daemons: tuple[int, ...] = ()
    """The other nodes whose heartbeats say that their daemon has made no progress for a long time."""
    round_trips_ms: tuple[tuple[int, int, int], ...] = ()
    """(This node, another node, their round-trip time on the fastest network), only for distant nodes."""
    awaited_nodes: tuple[int, ...] = ()
    """The nodes of silent sites, for which this node waits before it forms the cluster or accepts a change."""
    ending_nodes: frozenset[int] = frozenset()
    """Nodes that have lost their lease and are stuck stopping their resources."""
