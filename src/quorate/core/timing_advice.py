"""Say how long a takeover can take, and when the lease is too short for the pauses that nodes have measured."""

from __future__ import annotations

import math
from itertools import combinations
from typing import Final

from quorate.core.authority.heartbeat_intervals import REACHES, Reach, reach_of
from quorate.core.authority.timings import LONGEST_LEASE_S, PROFILES, Timings
from quorate.core.cluster_view import ClusterView
from quorate.core.network.discovery import locations_of, networks_without_heartbeats, settings_of
from quorate.core.quorum.votes import has_majority
from quorate.core.reasons import node_name
from quorate.model.lapses import PAUSES_KEPT_S, LapsesFact
from quorate.model.nodes import ClusterSpec
from quorate.model.problems import Problem, warning
from quorate.model.quorum.configuration import QUORUM_VOTER

MEMBER_START_S: Final = 1.5
"""The time that a takeover allows for the start of another member of the database, in seconds."""
RESERVE: Final = 1.5
"""A recommended lease is so many times as long as the longest pause."""


def pairs_by_distance(view: ClusterView) -> dict[Reach, tuple[tuple[int, int], ...]]:
    """Return the pairs of nodes for each distance: same subnet, no common subnet, or different sites."""
    locations = locations_of(
        (known.record for _, known in sorted(view.nodes.items())), networks_without_heartbeats(view)
    )
    found: dict[Reach, list[tuple[int, int]]] = {distance: [] for distance in REACHES}
    for one, other in combinations(sorted(locations), 2):
        found[reach_of(locations[one], locations[other])].append((one, other))
    return {distance: tuple(pairs) for distance, pairs in found.items()}


def slowest_timings(view: ClusterView, cluster: ClusterSpec) -> Timings:
    """Return the timings from which the takeover bound follows.

    The heartbeat interval is that of the two nodes which send heartbeats to each other least often.
    """
    settings = settings_of(cluster)
    heartbeat_intervals = [
        settings.timings(distance).pace for distance, pairs in pairs_by_distance(view).items() if pairs
    ]
    base = settings.timings()
    return base.at(heartbeat_intervals[0].calmest(*heartbeat_intervals[1:])) if heartbeat_intervals else base


def takeover_bound_s(view: ClusterView, timings: Timings) -> float:
    """Return the longest time from the loss of any node until its groups may start elsewhere, in seconds.

    With two nodes, the database may need a new member first: the one of the quorum storage, or a temporary one beside a
    light witness. A file server can keep the lock of a lost holder for longer, which no node knows.
    """
    spec, voters = view.quorum_spec, view.authority.voters
    nodes = voters - {QUORUM_VOTER}
    if len(nodes) < 2 or has_majority(voters, nodes - {min(nodes)}) or spec.kind in {"", "witness"}:
        return timings.takeover_bound_s
    if spec.model == "light_witness":
        found_s = timings.suspicion_s + 2 * timings.store_election_s
    else:
        found_s = PROFILES[spec.profile].declaration_wait_s
    return found_s + MEMBER_START_S + timings.takeover_bound_s


def lease_advice(view: ClusterView, timings: Timings, wall_s: float) -> list[Problem]:
    """Return a warning for each node that has recently stood still, or heard nobody, for longer than its lease."""
    found: list[Problem] = []
    for node in sorted(view.lapses.keys() & view.nodes.keys()):
        name = node_name(view, node)
        if stalls := _too_long(view.lapses[node].record, "stall", timings, wall_s):
            found.append(
                warning(
                    "lease_short_for_stalls", where=f"node.{name}", node=name, longest=f"{max(stalls):.1f}",
                    times=_times(stalls), lease=_lease_s(stalls), lease_ms=1000 * _lease_s(stalls),
                )
            )  # fmt: skip
        if silences := _too_long(view.lapses[node].record, "silence", timings, wall_s):
            found.append(
                warning(
                    "lease_short_for_silences", where=f"node.{name}", node=name, longest=f"{max(silences):.1f}",
                    times=_times(silences), lease=_lease_s(silences), lease_ms=1000 * _lease_s(silences),
                )
            )  # fmt: skip
    return found


def _too_long(fact: LapsesFact, kind: str, timings: Timings, wall_s: float) -> list[float]:
    """Return the seconds of each recent pause that this lease does not outlast, but a longer one could."""
    lengths_s = (one.length_ms / 1000 for one in fact.pauses if one.kind == kind and one.at_s > wall_s - PAUSES_KEPT_S)
    return [one for one in lengths_s if timings.lease_s - timings.heartbeat_s < one <= LONGEST_LEASE_S / RESERVE]


def _times(pauses_s: list[float]) -> str:
    return "once" if len(pauses_s) == 1 else f"the longest of {len(pauses_s)} times"


def _lease_s(pauses_s: list[float]) -> int:
    return math.ceil(RESERVE * max(pauses_s))
