"""Decide when each etcd member restarts after the timing profile has changed (design §4 rule 17).

etcd reads its timings only at startup. The members restart one at a time, and never if that would lose quorum. Until
all have restarted, the cluster uses the longer lease and the faster heartbeats of the old and new profiles.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.core.authority.messages import PeerObservation
from quorate.core.authority.step_context import lease_times_of
from quorate.core.authority.timings import PROFILES
from quorate.core.network.discovery import timings_of
from quorate.core.quorum.member_rollback import has_majority_without_member
from quorate.core.quorum.slow_disks import SLOW_DISK_ELECTION_MS
from quorate.core.quorum.votes import has_majority
from quorate.core.view.cluster_view import ClusterView


def desired_election_timeout_ms(view: ClusterView) -> int:
    """Return the election timeout with which each etcd member should run, in milliseconds."""
    return round(1000 * PROFILES[view.cluster_spec.profile].store_election_s)


def is_profile_changing(view: ClusterView) -> bool:
    """Return True during a change of the timing profile, while etcd members may still use the old timings."""
    return view.cluster_spec.settled_profile not in {"", view.cluster_spec.profile}


def outdated_members(view: ClusterView) -> list[int]:
    """Return the live nodes whose etcd members still use the timings of another profile, sorted."""
    return [
        node for node, found_ms in _elections_ms(view).items() if found_ms not in {0, desired_election_timeout_ms(view)}
    ]


def has_slow_disk_timeout(view: ClusterView, node: int) -> bool:
    """Return True if the node reports that its etcd member has the long election timeout for slow disks."""
    status = view.store_member_status(node)
    return status is not None and status.election_ms == SLOW_DISK_ELECTION_MS


def slow_election_delay_s(view: ClusterView) -> float:
    """Return the seconds that long election timeouts can add to a takeover: two elections, each of two timeouts."""
    is_slow = any(has_slow_disk_timeout(view, node) for node in outdated_members(view))
    return 4 * SLOW_DISK_ELECTION_MS / 1000 if is_slow else 0.0


def has_majority_without(view: ClusterView, node: int) -> bool:
    """Return True if etcd would keep its quorum if the member on `node` stopped."""
    failing = {
        one for one in view.authority.up() if (status := view.store_member_status(one)) is not None and status.fails
    }
    return not view.authority.pending_voters and has_majority(
        view.authority.voters, view.voters_up() - failing - {node}
    )


def must_restart_member(view: ClusterView, node: int) -> bool:
    """Return True if this node's etcd member is next in the rolling restart for a new timing profile."""
    all_known = not is_profile_changing(view) or all(_elections_ms(view).values())
    return outdated_members(view)[:1] == [node] and all_known and _have_lease(view) and has_majority_without(view, node)


def others_keep_majority(view: ClusterView, node: int, heard: Iterable[PeerObservation]) -> bool:
    """Return True if the records and the heartbeats both say that etcd has a majority without the member on `node`.

    The records alone are late, for example if another member is just restarting. Members also exit when their nodes
    stop, and when the keys are replaced.
    """
    if any(view.node_intent(other).stopping for other in view.authority.up()):
        return False
    if view.key_change is not None and view.key_change.record.step != "done":
        return False
    return has_majority_without(view, node) and has_majority_without_member(heard, len(view.authority.voters))


def is_profile_applied(view: ClusterView) -> bool:
    """Return True if all etcd members and leases use the new timing profile.

    Shorter election timeouts and longer leases than the profile specifies are accepted too.
    """
    return _have_lease(view) and all(
        0 < found <= desired_election_timeout_ms(view) for found in _elections_ms(view).values()
    )


def _have_lease(view: ClusterView) -> bool:
    wanted = timings_of(view.cluster_spec).lease_times
    return all(lease_times_of(known.record, wanted).covers(wanted) for known in view.authority.up().values())


def _elections_ms(view: ClusterView) -> dict[int, int]:
    statuses = {
        node: view.store_member_status(node) for node in sorted(view.authority.voters & view.authority.up().keys())
    }
    return {node: status.election_ms if status is not None else 0 for node, status in statuses.items()}
