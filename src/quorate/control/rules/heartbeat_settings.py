"""Validate the heartbeat settings of a cluster (design §4).

The settings are the heartbeat interval and the allowed number of missed heartbeats. A change is refused if the lease
would be too short for the new settings.
"""

from __future__ import annotations

from typing import Final

from quorate.core.authority.heartbeat_intervals import LOCALITIES, Locality, locality_of
from quorate.core.authority.timings import PROFILES, effective_timings
from quorate.core.network.discovery import heartbeat_settings_of, networks_without_heartbeats, node_locations
from quorate.core.timings.timing_advice import max_takeover_delay_s, slowest_timings
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.problems import Problem, error, warning

MIN_MISSED_HEARTBEATS: Final = 3
"""The lowest allowed number of missed heartbeats before a node is considered unreachable.

Two heartbeats can be lost by chance. Windows Server failover clusters have the same limit."""
MIN_HEARTBEAT_INTERVAL_MS: Final = 20


def timing_problems(cluster: ClusterSpec) -> list[Problem]:
    """Validate the cluster's heartbeat and lease timings, and return the problems (design §4).

    The cross-subnet and cross-site settings are checked even if no nodes are that far apart yet. Otherwise they could
    become invalid when a node joins or is assigned to a site.
    """
    cluster = replace(cluster, settled_profile="")
    profile = PROFILES[cluster.profile]
    if cluster.lease_ms and effective_timings(cluster.profile, lease_ms=cluster.lease_ms).problems():
        min_ms = round(1000 * max(profile.min_lease_s, profile.suspicion_s + 0.001))
        where, value = "properties.lease_ms", cluster.lease_ms
        return [error("lease_too_short", where=where, value=value, profile=cluster.profile, min_ms=min_ms)]
    found: list[Problem] = []
    reported: set[str] = set()
    for distance in LOCALITIES:
        found += _minimum_problems(cluster, distance)
        problem = _timing_problem(cluster, distance)
        if problem is not None and problem.what not in reported:  # report the same problem only once
            reported.add(problem.what)
            found.append(problem)
    return found


def with_previous_timing_profile(previous: ClusterSpec, changed: ClusterSpec) -> ClusterSpec:
    """Return the spec `changed`, with `settled_profile` set to the timing profile that etcd still uses.

    Return `changed` as it is if the profile stays the same, or if an earlier profile change is still in progress.
    """
    if changed.profile == previous.profile or previous.settled_profile:
        return changed
    return replace(changed, settled_profile=previous.profile)


def failover_time_warnings(view: ClusterView, changed: ClusterSpec) -> tuple[Problem, ...]:
    """Return a warning if a change of the lease or timing profile alters the worst-case failover time."""
    previous = view.cluster_spec
    if (previous.profile, previous.lease_ms) == (changed.profile, changed.lease_ms):
        return ()
    old_s, new_s = (
        f"{max_takeover_delay_s(view, slowest_timings(view, replace(one, settled_profile=''))):.1f}"
        for one in (previous, changed)
    )
    return (warning("takeover_changes", where="cluster", previous=old_s, new=new_s),) if old_s != new_s else ()


def round_trip_problems(view: ClusterView, changed: ClusterSpec) -> list[Problem]:
    """Refuse to lower the suspicion time to a round-trip time that this node measures. No heartbeat would count."""
    found = []
    locations = node_locations([known.record for known in view.nodes.values()], networks_without_heartbeats(view))
    for own, peer, trip_ms in (one for one in view.observed.round_trips_ms if locations.keys() >= {*one[:2]}):
        distance = locality_of(locations[own], locations[peer])
        old_ms, new_ms = (
            round(1000 * heartbeat_settings_of(replace(one, settled_profile="")).timings(distance).suspicion_s)
            for one in (view.cluster_spec, changed)
        )
        if new_ms < old_ms and new_ms <= trip_ms:
            nodes = f"{node_name(view, own)} and {node_name(view, peer)}"
            where = f"properties.{distance}_threshold"
            found.append(error("suspicion_too_short", where=where, suspicion_ms=new_ms, nodes=nodes, trip_ms=trip_ms))
    return found


def _minimum_problems(cluster: ClusterSpec, distance: Locality) -> list[Problem]:
    found: list[Problem] = []
    settings = heartbeat_settings_of(cluster)
    threshold, delay_ms = settings.thresholds[distance], settings.delays_ms[distance]
    if 0 < threshold < MIN_MISSED_HEARTBEATS:
        name = f"{distance}_threshold"
        where, minimum = f"properties.{name}", MIN_MISSED_HEARTBEATS
        found.append(error("heartbeat_threshold_small", where=where, property=name, value=threshold, minimum=minimum))
    if 0 < delay_ms < MIN_HEARTBEAT_INTERVAL_MS:
        name = f"{distance}_delay_ms"
        where, minimum = f"properties.{name}", MIN_HEARTBEAT_INTERVAL_MS
        found.append(error("heartbeat_delay_small", where=where, property=name, value=delay_ms, minimum=minimum))
    return found


def _timing_problem(cluster: ClusterSpec, distance: Locality) -> Problem | None:
    timings = heartbeat_settings_of(cluster).timings(distance)
    if not timings.problems():
        return None
    max_ms = int((timings.lease_s - timings.min_lease_s + timings.heartbeat_s) * 1000 + 1e-6)
    return error(
        "timings_impossible",
        where=f"properties.{distance}_delay_ms",
        profile=cluster.profile,
        heartbeat_ms=round(timings.heartbeat_s * 1000),
        suspicion_ms=round(timings.suspicion_s * 1000),
        max_ms=max_ms,
        lease_ms=round(timings.lease_s * 1000),
    )
