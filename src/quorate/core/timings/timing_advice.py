"""Calculate the maximum failover delay, and warn if the lease is shorter than the nodes' measured stalls."""

from __future__ import annotations

import math
from itertools import combinations
from typing import Final

from quorate.core.authority.heartbeat_intervals import LOCALITIES, Locality, locality_of
from quorate.core.authority.timings import MAX_LEASE_S, PROFILES, Timings
from quorate.core.fencing.pair_waits import FIRST_WAIT_S, fence_time_s, turn_s
from quorate.core.fencing.targets import proven_levels
from quorate.core.network.discovery import heartbeat_settings_of, networks_without_heartbeats, node_locations
from quorate.core.quorum.votes import has_majority
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.cluster.lease_expiry import NODE_PAUSE_RETENTION_S
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.problems import Problem, warning
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID
from quorate.model.resources.workload import ResourceSpec
from quorate.schema.objects import LeaseChoice

ETCD_START_ALLOWANCE_S: Final = 1.5
LEASE_SAFETY_FACTOR: Final = 1.5
RECOMMENDED_DISK_LEASE_MS: Final = 12_000
"""With this lease, a group that cannot be suspended survives a pause of its node, or a network outage, of 10 s."""
DISK_TYPES: Final = frozenset({"file_system", "replicated_disk", "lvm_volume_group", "virtual_machine"})


def node_pairs_by_locality(view: ClusterView) -> dict[Locality, tuple[tuple[int, int], ...]]:
    """Return all pairs of nodes, grouped by locality: same subnet, different subnets, or different sites."""
    locations = node_locations(
        (known.record for _, known in sorted(view.nodes.items())), networks_without_heartbeats(view)
    )
    found: dict[Locality, list[tuple[int, int]]] = {distance: [] for distance in LOCALITIES}
    for one, other in combinations(sorted(locations), 2):
        found[locality_of(locations[one], locations[other])].append((one, other))
    return {distance: tuple(pairs) for distance, pairs in found.items()}


def slowest_timings(view: ClusterView, cluster: ClusterSpec) -> Timings:
    """Return the cluster's timings with the slowest heartbeat settings that any pair of nodes uses."""
    settings = heartbeat_settings_of(cluster)
    heartbeat_intervals = [
        settings.timings(distance).pace for distance, pairs in node_pairs_by_locality(view).items() if pairs
    ]
    base = settings.timings()
    return (
        base.with_heartbeat(heartbeat_intervals[0].slowest(*heartbeat_intervals[1:])) if heartbeat_intervals else base
    )


def max_takeover_delay_s(view: ClusterView, timings: Timings) -> float:
    """Return the maximum time from the loss of any node until its groups may start elsewhere, in seconds.

    With two nodes, this includes the time to regain etcd quorum through the quorum storage or witness. It excludes any
    extra time for which a file server keeps the failed node's lock, because that time is unknown.
    """
    spec, voters = view.quorum_spec, view.authority.voters
    nodes = voters - {QUORUM_RESOURCE_VOTER_ID}
    fencing_s = max((fence_time_s(view, node) for node in view.nodes), default=0.0)
    if spec.model == "fenced_pair":
        found_s = timings.suspicion_s + 2 * timings.store_election_s
        return found_s + FIRST_WAIT_S + turn_s(view) + fencing_s + ETCD_START_ALLOWANCE_S + timings.takeover_bound_s
    bound_s = timings.takeover_bound_s + (fencing_s if view.cluster_spec.without_majority == "keep_running" else 0.0)
    if len(nodes) < 2 or has_majority(voters, nodes - {min(nodes)}) or spec.kind in {"", "witness"}:
        return bound_s
    if spec.model == "light_witness":
        found_s = timings.suspicion_s + 2 * timings.store_election_s
    else:
        found_s = PROFILES[spec.profile].declaration_wait_s
    return found_s + ETCD_START_ALLOWANCE_S + bound_s


def short_lease_warnings(view: ClusterView, timings: Timings, wall_s: float) -> list[Problem]:
    """Return a warning for each node that was recently stalled or isolated for longer than its lease.

    All warnings recommend the same lease duration, which is based on the longest of these events.
    """
    too_long: dict[tuple[int, str], list[float]] = {}
    for node in sorted(view.lapses.keys() & view.nodes.keys()):
        for pause in view.lapses[node].record.pauses:
            length_s = pause.length_ms / 1000
            needs_longer_lease = timings.lease_s - timings.heartbeat_s < length_s <= MAX_LEASE_S / LEASE_SAFETY_FACTOR
            if needs_longer_lease and pause.at_s > wall_s - NODE_PAUSE_RETENTION_S:
                too_long.setdefault((node, pause.kind), []).append(length_s)
    lease_s = math.ceil(LEASE_SAFETY_FACTOR * max(map(max, too_long.values()), default=0.0))
    return [
        warning(
            "lease_too_short_for_pauses",
            where=f"node.{node_name(view, node)}",
            node=node_name(view, node),
            pause="stalled" if kind == "stall" else "heard no other node",
            longest=f"{max(lengths_s):.1f}",
            times="once" if len(lengths_s) == 1 else f"the longest of {len(lengths_s)} times",
            lease=lease_s,
            lease_ms=1000 * lease_s,
        )
        for (node, kind), lengths_s in too_long.items()
    ]


def lease_choices(view: ClusterView) -> tuple[LeaseChoice, ...]:
    """Return the two `lease_ms` values to offer the user for a cluster with disks: a long one and the default.

    The result is empty if `lease_ms` is already set, the profile is `fast`, or all nodes keep running without a lease.
    """
    if view.cluster is None or view.cluster.record.lease_ms or view.cluster.record.profile == "fast":
        return ()
    is_pair = view.quorum_spec.model == "fenced_pair"
    if is_pair or (
        view.cluster_spec.without_majority == "keep_running" and all(proven_levels(view, node) for node in view.nodes)
    ):
        return ()
    cluster = replace(view.cluster.record, settled_profile="")

    def choice(lease_ms: int, effect: str) -> LeaseChoice:
        bound_s = max_takeover_delay_s(view, slowest_timings(view, replace(cluster, lease_ms=lease_ms)))
        return LeaseChoice(lease_ms=lease_ms, words=f"lease_ms={lease_ms} ({effect}; takeover within {bound_s:.1f} s)")

    usual_s = PROFILES[cluster.profile].lease_s
    return (
        choice(RECOMMENDED_DISK_LEASE_MS, "recommended: survives pauses and outages of 10 s"),
        choice(round(1000 * usual_s), f"as now: killed after {usual_s:g} s"),
    )


def unset_lease_warnings(view: ClusterView, new: ResourceSpec | None = None) -> list[Problem]:
    """Warn if the cluster has a disk resource but `lease_ms` is unset.

    `new` is a resource that is being created. If `new` is given, warn only if it is the first disk resource.
    """
    has_disk = any(known.record.type in DISK_TYPES for known in view.resources.values())
    is_due = has_disk if new is None else new.type in DISK_TYPES and not has_disk
    if not is_due or not (choices := lease_choices(view)):
        return []
    return [warning("lease_not_chosen", where="cluster", long=choices[0].words, short=choices[1].words)]
