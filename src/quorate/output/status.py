"""Formats the first line and the last section (votes, timings) of `quorate status`."""

from __future__ import annotations

from quorate.model.problems import Severity
from quorate.model.text.formatting import humanize_identifier, join_names, pluralize
from quorate.output.cluster_summary import LIVE_DATA_MAX_AGE_S, groups_in_doubt
from quorate.schema.objects import ClusterStatus, HeartbeatIntervalsView, StoreView


def is_outdated(status: ClusterStatus) -> bool:
    """Return True if the node that served this status has a stale cache of the cluster database."""
    return status.as_of.age_s >= LIVE_DATA_MAX_AGE_S


def status_headline(status: ClusterStatus) -> str:
    """Summarize the cluster's state in one line. If `status` is stale, say so and omit node and group counts."""
    errors = sum(one.severity is Severity.ERROR for one in status.problems)
    counts = (("error", errors), ("warning", len(status.problems) - errors))
    problems = join_names([pluralize(number, kind) for kind, number in counts if number] or ["no problems"])
    if is_outdated(status):
        return f"Cluster {status.name} has {problems}, as far as {status.as_of.answered_by} knows."
    up = sum(one.state not in {"down", "joining", "in_quarantine"} and not one.proof for one in status.nodes)
    up -= sum(one.awaits_fencing for one in status.nodes)
    unknown = len(groups_in_doubt(status))
    online = sum(one.state == "online" for one in status.groups) - unknown
    groups = f"{online} of {pluralize(len(status.groups), 'group')} online" if status.groups else "no groups yet"
    groups += f", {unknown} unknown" if unknown else ""
    if stopped := sum(one.state == one.desired_state == "offline" for one in status.groups):
        groups += f", {stopped} stopped"
    return f"Cluster {status.name} has {problems}: {up} of {pluralize(len(status.nodes), 'node')} up, {groups}."


def cluster_details(status: ClusterStatus, *, verbose: bool = False) -> tuple[tuple[str, str], ...]:
    """Return cluster-wide details for `quorate status`, such as quorum and timings, as (label, value) rows."""
    bound = f"{status.takeover_bound_s * 1000:.0f} ms, plus the start of the resources (profile {status.profile})"
    if any(one.code == "cluster_in_maintenance" for one in status.problems):
        bound = f"none during the maintenance; afterwards {bound}"
    seen, last = status.as_of, status.backup
    names = status.store.keeps_running
    kept = names and ("all nodes" if len(names) == len(status.nodes) else join_names(names))
    return (
        ("id", status.id),
        *((("address", status.address),) if status.address else ()),
        ("coordinator", (status.coordinator or "none") + f", epoch {status.epoch}" * verbose),
        ("quorum", "not known" if is_outdated(status) else _votes(status.store)),
        *_update_details(status),
        *[("keep running", f"on {kept}, also without a majority; a takeover needs fencing")] * bool(kept),
        ("takeover", bound),
        *_heartbeat_details(status.heartbeat_intervals),
        ("lease", f"{status.lease_ms} ms"),
        *(("no suspension", f"on {node}: {why}") for node, why in status.cannot_suspend.items()),
        *(("advice", f"{one.what}; {one.remedy}") for one in status.advice),
        *((("last backup", f"{last.at}, {last.path} on {last.node}"),) if last is not None and last.path else ()),
        *[("as of", f"revision {seen.revision}, {seen.age_s * 1000:.0f} ms old, from {seen.answered_by}")] * verbose,
    )


def _update_details(status: ClusterStatus) -> tuple[tuple[str, str], ...]:
    if (update := status.rolling_update) is None:
        return ()
    done, remaining = len(update.progress.done), update.progress.remaining
    node = next((one.name for one in status.nodes if one.number == remaining[0]), "an evicted node")
    step = f"step '{update.progress.step}' on {node}, node {done + 1} of {done + len(remaining)}"
    return (("rolling update", f"{step}; begun by {update.author}"),)


def _votes(store: StoreView) -> str:
    up = f"{len(store.voters_up)} of {pluralize(len(store.voters), 'voter')} up"
    spare = len(store.voters_up) - store.majority
    if store.further_losses > max(spare, 0):
        means = "fencing" if store.is_fenced_pair else "the light witness"
        return f"{up}; one may fail, because {means} lets the other continue alone"
    outlook = "no majority" if spare < 0 else f"{store.further_losses or 'none'} may fail"
    return f"{up}, {store.majority} needed; {outlook}" + ("; votes are static" if store.votes == "static" else "")


def _heartbeat_details(heartbeat_intervals: tuple[HeartbeatIntervalsView, ...]) -> tuple[tuple[str, str], ...]:
    used = [pace for pace in heartbeat_intervals if pace.pairs] or [heartbeat_intervals[0]]
    return tuple(
        (
            "heartbeats" if pace.distance == "same_subnet" else f"  {humanize_identifier(pace.distance)}",
            f"every {pace.heartbeat_ms} ms; a node is suspected after {pace.suspicion_ms} ms without heartbeats"
            + (f" ({', '.join(pace.pairs)})" if pace.distance != "same_subnet" else ""),
        )
        for pace in used
    )
