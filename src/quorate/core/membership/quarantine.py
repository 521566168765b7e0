"""Keep nodes that fail repeatedly out of the cluster for some time.

Each unclean stop of a node counts as one failure, except in an outage of the whole cluster or in a power-off test. A
node cannot rejoin until its last failure is recorded. If its failures within an hour reach the threshold, it is
quarantined for the configured duration.

The times are wall-clock times. A wrong clock affects only how long a node waits, never which nodes may run resources.
"""

from __future__ import annotations

from typing import Final

from quorate.core.authority.messages import Peer, SentinelReport
from quorate.core.authority.step_context import peer_of
from quorate.core.fencing.targets import active_power_off_test
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import LocalValue, encode
from quorate.model.cluster.membership import NodeFailureHistory
from quorate.model.records import Guard, KeyUnchanged, Put, unchanged_guard

QUARANTINE_FAILURE_WINDOW_S: Final = 3600.0

MAX_RECORDED_FAILURES: Final = 64

CLOCK_SKEW_TOLERANCE_S: Final = 300.0
"""The maximum expected skew between the wall clocks of two coordinators, in seconds."""

UNCLEAN_STOP_REASONS: Final = frozenset({"lease_over", "watchdog", "ended", "fenced", "confirmed"})
"""Values of `MemberRecord.proof` which mean that the node failed, rather than shut down cleanly."""


class Quarantine(LocalValue):
    """A node's quarantine: the number of failures that caused it, and when it ends."""

    failures: int
    until_s: float


class SharedOutageTracker:
    """Tracks nodes that lost their lease in the same outage as this node, so that they are not quarantined."""

    def __init__(self) -> None:
        self.victims: frozenset[Peer] = frozenset()
        self.heard: frozenset[int] = frozenset()
        """The nodes whose heartbeats arrive now."""
        self._lease_until = self._renewed_at = 0.0

    def handle_report(self, view: ClusterView, report: SentinelReport, profile_lease_s: float) -> None:
        """Update the set of nodes that share this node's outage, from a report of the lease supervisor.

        An outage also begins when this node hears no peer and has not renewed its lease for `profile_lease_s` seconds.
        """
        if report.lease_until != self._lease_until:
            self._lease_until, self._renewed_at = report.lease_until, report.now
        heard = [one for one in report.heard if not one.silent]
        self.heard = frozenset(one.peer.node for one in heard)
        is_cut_off = not heard and report.now - self._renewed_at >= profile_lease_s
        if is_cut_off or (report.lease_until <= report.now and not any(one.acting for one in heard)):
            members = (known.record for known in view.authority.members.values())
            self.victims = frozenset(
                peer_of(one) for one in members if one.state == "up" or peer_of(one) in self.victims
            )
        elif self.victims:
            self.victims -= {one.peer for one in heard if one.up and not one.suspended}


def quarantine_threshold(view: ClusterView) -> int:
    """Return how many failures within an hour lead to a quarantine; 0 if the cluster uses no quarantine."""
    return view.cluster.record.quarantine_threshold if view.cluster is not None else 0


def _counts_node_failures(view: ClusterView) -> bool:
    return quarantine_threshold(view) > 0 or (view.cluster is not None and view.cluster.record.expulsion_limit > 0)


def node_failure_history(view: ClusterView, node: int) -> NodeFailureHistory:
    """Return the recorded failure history of a node; an empty one if it has none."""
    known = view.node_failures.get(node)
    return known.record if known is not None else NodeFailureHistory()


def _recent_failures(view: ClusterView, node: int, wall_s: float) -> list[float]:
    return [
        at
        for at in node_failure_history(view, node).failures
        if -CLOCK_SKEW_TOLERANCE_S <= wall_s - at < QUARANTINE_FAILURE_WINDOW_S
    ]


def is_near_quarantine(view: ClusterView, node: int, wall_s: float) -> bool:
    """Return True if one more failure now would put the node into quarantine."""
    return 0 < quarantine_threshold(view) <= len(_recent_failures(view, node, wall_s)) + 1


def has_uncounted_failure(view: ClusterView, node: int) -> bool:
    """Return True if the node is down after a failure that is not in its failure history yet."""
    member = view.authority.members.get(node)
    if member is None or member.record.state != "down" or member.record.proof not in UNCLEAN_STOP_REASONS:
        return False
    return _counts_node_failures(view) and member.record.incarnation != node_failure_history(view, node).last_counted


def is_rejoining(view: ClusterView, node: int) -> bool:
    """Return True if the node was declared down after its lease expired, and now asks to rejoin.

    Such a node was only unreachable, so it does not count toward the rate limit on declaring nodes down.
    """
    member = view.authority.members.get(node)
    return member is not None and member.record.proof == "lease_over" and node in view.authority.joins


def failure_count_transaction(
    view: ClusterView, wall_s: float, outage: SharedOutageTracker
) -> tuple[tuple[Guard, ...], tuple[Put, ...]]:
    """Return the etcd transaction that adds new node failures to the failure histories; empty if none is new."""
    coordinator = view.authority.coordinator
    guards: list[Guard] = []
    writes: list[Put] = []
    for node in sorted(view.nodes):
        if coordinator is None or not has_uncounted_failure(view, node):
            continue
        member, known = view.authority.members[node], view.node_failures.get(node)
        key = f"{keys.NODE_FAILURES}{node}"
        recent = _recent_failures(view, node, wall_s)
        expulsions = node_failure_history(view, node).expulsions
        is_victim = peer_of(member.record) in outage.victims
        # The heartbeat about the end of a clean stop can arrive before the record of its beginning.
        has_stopped = member.record.proof == "ended" and view.node_intent(node).stopping
        test = active_power_off_test(view, node, wall_s)
        is_planned = has_stopped or (test is not None and test.state == "running")
        guards.append(unchanged_guard(f"{keys.INTENT_NODE}{node}", view.node_intents.get(node)))
        if not (is_planned or is_rejoining(view, node) or (is_victim and node in outage.heard)):
            expulsions = (*expulsions, wall_s)[-MAX_RECORDED_FAILURES:]
        failures = (
            node_failure_history(view, node).failures
            if is_victim or is_planned
            else (*recent, wall_s)[-MAX_RECORDED_FAILURES:]
        )
        made = NodeFailureHistory(last_counted=member.record.incarnation, failures=failures, expulsions=expulsions)
        guards.append(unchanged_guard(key, known))
        guards += [KeyUnchanged(keys.member_key(node), member.revision), *view.authority.eviction_guards(node)]
        writes.append(Put(key, encode(made)))
    if coordinator is not None and writes:
        guards.append(KeyUnchanged(keys.COORDINATOR, coordinator.revision))
    return tuple(guards), tuple(writes)


def quarantine_of(view: ClusterView, node: int, wall_s: float) -> Quarantine | None:
    """Return the quarantine of the node at `wall_s`; None if the node is not in quarantine."""
    limit, failures = quarantine_threshold(view), node_failure_history(view, node).failures
    if not limit or not failures or view.cluster is None:
        return None
    if (member := view.authority.members.get(node)) is not None and member.record.proof == "released":
        return None  # it was admitted after these failures, and has worked until its clean stop
    newest = max(failures)
    count = sum(1 for at in failures if newest - at < QUARANTINE_FAILURE_WINDOW_S)
    duration_s = view.cluster.record.quarantine_duration_s
    # If a clock was set back, the quarantine lasts only a little longer than its duration.
    lasts = -CLOCK_SKEW_TOLERANCE_S <= wall_s - newest < duration_s
    return Quarantine(count, newest + duration_s) if lasts and count >= limit else None


def quarantined_joining_nodes(view: ClusterView, wall_s: float) -> list[int]:
    """Return the quarantined nodes that have asked to join and are still sending heartbeats."""
    up = view.authority.up()
    asking = (node for node in sorted(view.authority.joins.keys() - up.keys()) if quarantine_of(view, node, wall_s))
    return [node for node in asking if any(node in (view.authority.reachable_peers(other) or ()) for other in up)]
