"""Show the state of the whole cluster (`status`), with all current problems and upcoming risks."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from functools import partial

from quorate.control.backup.rebuild import rebuild_problems
from quorate.control.cluster.certificate import custom_certificate_warnings
from quorate.control.cluster.checks import failed_check_warnings
from quorate.control.cluster.fence_devices import untested_device_warnings
from quorate.control.cluster.rotate_keys import key_rotation_warnings
from quorate.control.cluster.scrapers import scraper_warnings
from quorate.control.cluster.users import certificate_expiry_warnings
from quorate.control.execution.read_context import ReadContext, cache_freshness, cluster_not_formed_error
from quorate.control.groups.checkpoints import checkpoint_save_errors
from quorate.control.groups.maintenance import maintenance_warnings
from quorate.control.local_time import decision_time_at, format_local_time, format_time_suffix
from quorate.control.nodes.rebuild_member import etcd_member_problems
from quorate.control.nodes.rolling_update import is_restarted_by_update, rolling_update_view, rolling_update_warnings
from quorate.control.nodes.upgrade_node import upgrade_problems
from quorate.control.queries.blocked_actions import (
    failed_stop_problems,
    fence_secret_warnings,
    misplaced_resource_warnings,
    missing_host_problems,
    pending_fencing_problems,
    stalled_daemon_problems,
    stuck_node_problems,
    suspended_failover_problems,
    unmanaged_server_problems,
)
from quorate.control.queries.emergency_checks import emergency_problems
from quorate.control.queries.failures import outage_problems, resource_failure_warnings
from quorate.control.queries.heartbeats import heartbeat_interval_views
from quorate.control.queries.keep_running import keep_running_problems
from quorate.control.queries.networks import to_network_views
from quorate.control.queries.objects import list_groups, list_nodes
from quorate.control.queries.path_problems import admission_blocked_problem, heartbeat_path_problems
from quorate.control.queries.quorum import forced_quorum_warning
from quorate.control.queries.readiness import readiness_warnings
from quorate.control.queries.resource_types import type_version_warnings
from quorate.control.queries.stale_data import CACHE_STALE_AFTER_S
from quorate.control.queries.unserved_clients import unserved_client_problems
from quorate.control.rules.placement_warnings import violated_placement_warnings
from quorate.core.alerts.local_alerts import receiver_filter_problems
from quorate.core.explain.commits import blocked_commits
from quorate.core.explain.local_state import group_state_problems, local_state_problems
from quorate.core.explain.persistence import persistence_problems
from quorate.core.explain.placement_cause import describe_down_cause
from quorate.core.explain.remedies import (
    is_admission_refused,
    is_running_non_member,
    steps_before_vote_removal,
    steps_to_bring_node_up,
    steps_to_make_nodes_eligible,
    steps_to_restore_coordinator,
    steps_to_restore_majority,
    steps_to_survive_voter_loss,
    version_mismatch_remedy,
)
from quorate.core.explain.replicas import (
    backup_problems,
    catching_up_nodes,
    changes_pending_restart,
    diverged_nodes,
    failing_replicas,
    lagging_replicas,
    replica_noun,
    stalled_replicas,
)
from quorate.core.failover.local_slots import local_slots_reason
from quorate.core.failover.maintenance import is_keep_running_maintenance
from quorate.core.forecast.no_failover_target import find_groups_without_target
from quorate.core.housekeeping.backup_schedule import backup_status_problems
from quorate.core.membership.admission_rules import is_quarantine_overridden
from quorate.core.membership.eviction_steps import unmovable_groups, vote_removal_obstacle
from quorate.core.membership.keep_running import all_keep_running, nodes_that_keep_running
from quorate.core.membership.quarantine import Quarantine, quarantine_of
from quorate.core.membership.versions import (
    active_software,
    compatible_release_range,
    functional_level,
    incompatibility_reason,
    reported_software,
)
from quorate.core.network.blocked_heartbeats import find_blocked_pairs
from quorate.core.placement.choose import rank_nodes
from quorate.core.placement.state import PlacementState
from quorate.core.quorum.quorum_health import quorum_storage_problem, quorum_summary, quorum_vote_obstacle, voter_name
from quorate.core.quorum.slow_disks import SLOW_DISK_ELECTION_MS
from quorate.core.timings.member_timings import (
    has_majority_without,
    has_slow_disk_timeout,
    outdated_members,
    slow_election_delay_s,
)
from quorate.core.timings.timing_advice import (
    lease_choices,
    max_takeover_delay_s,
    short_lease_warnings,
    slowest_timings,
    unset_lease_warnings,
)
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.core_group import cluster_address
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.backup.archive import BackupStatus
from quorate.model.common_properties import CLUSTER_PROPERTIES, to_property_values
from quorate.model.problems import Problem, Severity, error, warning
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.database_jobs import substitute_group_name
from quorate.model.resources.workload import should_group_be_online
from quorate.model.text.formatting import join_names, pluralize
from quorate.schema.objects import ClusterStatus, GroupView, NetworkView, StoreView


def cluster_status(context: ReadContext, *, with_output: bool = False) -> ClusterStatus:
    """Return the state of the whole cluster. Raises Refused if this node has not read the store yet.

    With `with_output`, problems include the output of readiness tests, which only operators may see.
    """
    view = context.view
    if view.cluster is None:
        raise cluster_not_formed_error(context)
    cluster = view.cluster.record
    span = compatible_release_range(active_software(view))
    coordinator = view.authority.coordinator
    store, groups = summarize_store_quorum(view), list_groups(context).groups
    heartbeat_intervals = heartbeat_interval_views(view, cluster)
    timings = slowest_timings(view, cluster)
    problems = _problems(context, store, groups)
    problems += readiness_warnings(view, context.wall_time_s(), with_output=with_output)
    return ClusterStatus(
        id=cluster.id,
        name=cluster.name,
        address=cluster_address(view),
        as_of=cache_freshness(context),
        profile=cluster.profile,
        coordinator=node_name(view, coordinator.record.node) if coordinator else "",
        epoch=view.authority.epoch,
        takeover_bound_s=round(max_takeover_delay_s(view, timings) + slow_election_delay_s(view), 3),
        heartbeat_ms=heartbeat_intervals[0].heartbeat_ms,
        suspicion_ms=heartbeat_intervals[0].suspicion_ms,
        heartbeat_intervals=heartbeat_intervals,
        store=store,
        functional_level=functional_level(view),
        highest_release=span.highest if span is not None else 0,
        lowest_release=span.lowest if span is not None else 0,
        properties=to_property_values(cluster, CLUSTER_PROPERTIES),
        nodes=list_nodes(context).nodes,
        groups=groups,
        networks=to_network_views(view),
        backup=view.backup.record if view.backup is not None else None,
        problems=tuple(sorted(problems, key=lambda one: one.severity is not Severity.ERROR)),
        rolling_update=rolling_update_view(view),
        lease_ms=round(1000 * timings.lease_s),
        cannot_suspend={
            node_name(view, node): why
            for node in sorted(view.nodes)
            if (why := reported_software(view, node).cannot_suspend)
        },
        lease_choices=lease_choices(view),
        advice=tuple(short_lease_warnings(view, timings, context.wall_time_s())),
    )


def summarize_store_quorum(view: ClusterView) -> StoreView:
    """Summarize etcd's quorum: the voters, which of them are up, and how many more may fail."""
    now = quorum_summary(view)
    return StoreView(
        voters=tuple(voter_name(view, voter) for voter in sorted(now.voters)),
        voters_up=tuple(voter_name(view, voter) for voter in sorted(now.up)),
        majority=now.needed,
        further_losses=max(now.further, 0),
        votes="dynamic" if view.quorum_spec.dynamic_votes else "static",
        is_fenced_pair=view.quorum_spec.model == "fenced_pair",
        keeps_running=tuple(node_name(view, node) for node in sorted(nodes_that_keep_running(view))),
    )


def _previous_version_warnings(view: ClusterView) -> Iterator[Problem]:
    for node in sorted(view.authority.up() & view.nodes.keys()):
        name, software = node_name(view, node), reported_software(view, node)
        newer, where = software.installed_version, f"node.{name}"
        if newer:
            yield warning(
                "node_runs_previous_version", where=where, node=name, running=software.version, installed=newer
            )
        elif software.has_old_hosts:
            yield warning("resources_run_previous_version", where=where, node=name)


def _problems(context: ReadContext, store: StoreView, groups: tuple[GroupView, ...]) -> list[Problem]:
    view = context.view
    found: list[Problem] = [*context.store_problems()]
    if view.authority.coordinator is None:
        found.append(error("no_coordinator", steps=steps_to_restore_coordinator(view, context.wall_time_s())))
    up, voters, needed = len(store.voters_up), len(store.voters), store.majority
    if up < needed and context.cache_age_s() >= CACHE_STALE_AFTER_S and not all_keep_running(view):
        steps = steps_to_restore_majority(view)
        found.append(error("store_without_majority", where="store", up=up, voters=voters, needed=needed, steps=steps))
    found += _quorum_problems(context) + rebuild_problems(view)
    found += suspended_failover_problems(context)
    found += keep_running_problems(view, context.wall_time_s())
    found += stuck_node_problems(view) + stalled_daemon_problems(view) + missing_host_problems(view)
    found += misplaced_resource_warnings(view) + unmanaged_server_problems(view)
    for node in sorted(view.authority.joins.keys() & view.nodes.keys()):
        why = incompatibility_reason(view, node, view.authority.joins[node].record.software)
        if why:
            name = node_name(view, node)
            steps = version_mismatch_remedy(view, name)
            found.append(error("software_incompatible", where=f"node.{name}", node=name, why=why, steps=steps))
    found += _previous_version_warnings(view)
    found += upgrade_problems(view) + rolling_update_warnings(view, context.wall_time_s())
    for node in sorted(view.nodes):
        if view.node_intent(node).eviction is not None:
            found += _eviction_problems(view, node, context.wall_time_s())
        elif node not in view.authority.up() and (kept_out := quarantine_of(view, node, context.wall_time_s())):
            found.append(_quarantine_problem(view, node, kept_out, context.wall_time_s()))
        elif node not in view.authority.up():
            found += _absent_node_problems(view, node, context.wall_time_s())
        else:
            found += _suspected_node_warnings(context, node, found)
    if store.further_losses == 0 and context.cache_age_s() < CACHE_STALE_AFTER_S:  # listed after its cause (down nodes)
        steps = steps_to_survive_voter_loss(view, context.wall_time_s())
        found.append(warning("store_no_further_loss", where="store", up=up, voters=voters, steps=steps))
    if view.cluster is not None:
        backup_status = view.backup.record if view.backup is not None else BackupStatus()
        found += backup_status_problems(view.cluster.record, backup_status, context.wall_time_s())
    found += checkpoint_save_errors(view) + local_state_problems(view) + persistence_problems(view)
    found += etcd_member_problems(view)
    for node in outdated_members(view):
        name = node_name(view, node)
        if has_slow_disk_timeout(view, node):
            seconds = SLOW_DISK_ELECTION_MS // 1000
            found.append(warning("store_elections_slow", where=f"node.{name}", node=name, seconds=seconds))
        elif not has_majority_without(view, node):
            found.append(warning("member_timings_wait", where=f"node.{name}", node=name))
    found += key_rotation_warnings(view)
    found += custom_certificate_warnings(view, context.wall_time_s())
    found += certificate_expiry_warnings(view, context.wall_time_s())
    found += scraper_warnings(view, context.wall_time_s())
    found += heartbeat_path_problems(view, is_outdated=context.cache_age_s() >= CACHE_STALE_AFTER_S)
    found += unset_lease_warnings(view)
    found += _network_problems(view)
    for key, why in sorted((view.corrupt | view.authority.corrupt).items()):
        found.append(error("record_damaged", where=key, record=key, why=why, steps=_repair_steps(view, key)))
    found += _forecast_problems(view, context.wall_time_s())
    found += pending_fencing_problems(view)
    found += fence_secret_warnings(view) + untested_device_warnings(view) + emergency_problems(view)
    found += failed_stop_problems(view)
    found += type_version_warnings(view)
    found += failed_check_warnings(view)
    found += receiver_filter_problems(view)
    outages = outage_problems(view, groups, context.wall_time_s())
    found += resource_failure_warnings(view, context.wall_time_s(), outages)
    found += unserved_client_problems(view, context.wall_time_s())
    found += maintenance_warnings(view, context.wall_time_s())
    found += violated_placement_warnings(view)
    found += _replica_problems(view)
    return found + outages


def _replica_problems(view: ClusterView) -> list[Problem]:
    found = list[Problem]()
    for resource, known in view.replication.items():
        if (adoption := known.record.adoption) is not None and resource in view.resources:
            spec, node = view.resources[resource].record, node_name(view, adoption.node)
            where, group = f"resource.{view.resource_name(spec)}", view.groups[spec.group].record.name
            directory = adoption.directory or "the data directory"
            found.append(warning("adoption_pending", where=where, group=group, node=node, directory=directory))
    for resource in sorted(view.replicas.keys() & view.resources.keys()):
        spec = view.resources[resource].record
        name, group = view.resource_name(spec), view.groups[spec.group].record.name
        where, stalled = f"resource.{name}", dict(stalled_replicas(view, spec))
        if (waiting := blocked_commits(view, spec)) is not None:
            steps = "; ".join(waiting.steps)
            found.append(error("commits_wait", where=where, group=group, why=waiting.why, steps=steps))
        for node, lag in lagging_replicas(view, spec):
            found.append(warning("replica_lags", where=where, resource=name, group=group, node=node, lag=lag.text))
        for node in (node_name(view, number) for number in diverged_nodes(view, spec)):
            found.append(warning("replica_diverged", where=where, resource=name, group=group, node=node))
        for number, why in failing_replicas(view, spec):
            node = node_name(view, number)
            if number in stalled:
                found.append(warning("replica_stalled", where=where, resource=name, group=group, node=node, why=why))
            else:
                role = replica_noun(view, spec, number)
                found.append(warning("replica_fails", where=where, role=role, resource=name, node=node, why=why))
        if (slots := local_slots_reason(view, spec.group)) is not None:
            found.append(warning("failover_drops_slots", where=where, group=group, slots=slots.subject))
        for text, names in backup_problems(view, spec.group).items():
            why = substitute_group_name(text, group)
            found.append(warning("database_backup_problem", where=where, group=group, nodes=join_names(names), why=why))
        if pending := changes_pending_restart(view, spec):
            nodes = join_names([node_name(view, node) for node in pending])
            changes = join_names(sorted({change for one in pending.values() for change in one}))
            found.append(
                warning("restart_pending", where=where, resource=name, group=group, nodes=nodes, changes=changes)
            )
    return found


def _suspected_node_warnings(context: ReadContext, node: int, known: list[Problem]) -> list[Problem]:
    """Warn if the member is suspected, unless the store or a `known` problem of this node holds up its takeover."""
    name, is_outdated = node_name(context.view, node), context.cache_age_s() >= CACHE_STALE_AFTER_S
    is_suspected = context.view.authority.members[node].record.suspicion is not None
    if is_outdated or not is_suspected or any(one.where == f"node.{name}" for one in known):
        return []
    return [warning("node_suspected", where=f"node.{name}", node=name)]


def _absent_node_problems(view: ClusterView, node: int, wall_s: float) -> list[Problem]:
    """Return a problem that says why a node is not up, or nothing if another status check reports the cause."""
    if blocked := admission_blocked_problem(view, node):
        return [blocked]
    if is_admission_refused(view, node, wall_s) or node in view.observed.ending_nodes:
        return []
    name, steps = node_name(view, node), "; ".join(steps_to_bring_node_up(view, node, wall_s))
    if is_restarted_by_update(view, node, wall_s):
        wait = "wait up to 10 minutes; if the node stays down, look at its machine"
        return [
            warning("node_not_up", where=f"node.{name}", node=name, why=": a rolling update restarts it", steps=wait)
        ]
    if node in view.authority.joins:
        return [warning("node_joining", where=f"node.{name}", node=name, steps=steps)]
    if is_running_non_member(view, node):
        return [warning("node_outside", where=f"node.{name}", node=name, steps=steps)]
    member = known.record if (known := view.authority.members.get(node)) is not None else None
    when = partial(format_time_suffix, view, wall_s)
    why = f": {describe_down_cause(view, member, when)}" if member is not None else ""
    why = ": it waits for its new machine" if view.nodes[node].record.awaits_machine else why
    return [warning("node_not_up", where=f"node.{name}", node=name, why=why, steps=steps)]


def _forecast_problems(view: ClusterView, wall_s: float) -> list[Problem]:
    if len(view.nodes) < 2:
        return []
    found: list[Problem] = []
    no_target = find_groups_without_target(view, decision_time_at(view, wall_s, {}))
    if no_target.not_checked:
        found.append(warning("forecast_incomplete", where="cluster", count=no_target.not_checked))
    for node, groups in no_target.without.items():
        stuck = list[str]()
        for group in groups:
            own = view.groups[group].record.name
            if copying := [node_name(view, one) for one in catching_up_nodes(view, group)]:
                found.append(warning("replicas_not_ready", where=f"group.{own}", group=own, nodes=join_names(copying)))
            elif not any(group_state_problems(view, view.groups[group].record)):  # that error has the remedy
                stuck.append(own)
        if stuck:
            name, named = node_name(view, node), join_names(sorted(stuck), "or")
            found.append(warning("no_failover_target", where=f"node.{name}", node=name, groups=named))
    return list(dict.fromkeys(found))


def _quorum_problems(context: ReadContext) -> list[Problem]:
    view = context.view
    spec = view.quorum_spec
    if view.forced is not None:
        return [forced_quorum_warning(view, view.forced.record)]
    if spec.model == "fenced_pair":
        why = "" if is_keep_running_maintenance(view, context.wall_time_s()) else quorum_storage_problem(view)
        return [warning("fenced_pair_trouble", where="quorum", why=why)] if why else []
    light = spec.model == "light_witness"
    why = quorum_storage_problem(view) if spec.votes or light else quorum_vote_obstacle(view)
    if spec.model == "node_majority" or not why:
        waits = context.vote_change_blocker()
        return [warning("vote_change_waits", where="quorum", why=waits)] if waits else []
    if light:
        return [warning("light_witness_trouble", where="quorum", why=why)]
    if spec.votes:
        return [warning("quorum_storage_unreachable", where="quorum", why=why)]
    return [warning("quorum_resource_waits", where="quorum", why=why)]


def _network_problems(view: ClusterView) -> list[Problem]:
    networks = to_network_views(view)
    blocked = {frozenset(node_name(view, node) for node in pair) for pair in find_blocked_pairs(view)}
    found = [
        warning("network_not_up", where=f"network.{network.name}", network=network.name, state=network.state)
        for network in networks
        if network.state in {"down", "partitioned"}
        and network.role != "none"
        and not {frozenset((i.node, other)) for i in network.interfaces for other in i.unreachable} <= blocked
    ]
    carrying = [network for network in networks if network.role in {"cluster", "both"}]
    if len(carrying) == 1 and len(view.nodes) > 1:
        name, steps = carrying[0].name, _second_network_remedy(view, networks)
        found.append(warning("network_single", where=f"network.{name}", network=name, steps=steps))
    return found


def _second_network_remedy(view: ClusterView, networks: tuple[NetworkView, ...]) -> str:
    for network in networks:
        role = {"client": "both", "none": "cluster"}.get(network.role)
        if role is not None and network.state == "up" and len(network.interfaces) == len(view.nodes):
            name = shlex.quote(network.name)
            return f"let the nodes use network {network.name}, too: quorate network set {name} --role {role}"
    return "connect the nodes to a second network. The cluster finds a new network automatically"


def _eviction_problems(view: ClusterView, node: int, wall_s: float) -> list[Problem]:
    name, eviction = node_name(view, node), view.node_intent(node).eviction
    obstacle = vote_removal_obstacle(view, node)
    if obstacle:
        steps = steps_before_vote_removal(view, wall_s, node)
        return [warning("eviction_waits_for_vote", where=f"node.{name}", node=name, why=obstacle, steps=steps)]
    if node not in view.authority.up() or (eviction is not None and eviction.force):
        return []
    found, placement_state = [], PlacementState(view, wall_s)
    for group in unmovable_groups(view, node):
        spec = view.groups[group].record
        against = [reason for reason in rank_nodes(placement_state, spec, "move").against if reason.node != node]
        steps = (
            "; or ".join(steps_to_make_nodes_eligible(placement_state, spec, against))
            or "wait up to a minute until another node can take the group"
        )
        found.append(warning("eviction_waits_for_group", where=f"node.{name}", node=name, group=spec.name, steps=steps))
    return found


def _quarantine_problem(view: ClusterView, node: int, kept_out: Quarantine, wall_s: float) -> Problem:
    name, until, times = (
        node_name(view, node),
        format_local_time(view, wall_s, kept_out.until_s),
        pluralize(kept_out.failures, "time"),
    )
    where, steps = f"node.{name}", "; ".join(steps_to_bring_node_up(view, node, wall_s))
    if is_quarantine_overridden(view, node, wall_s):
        return warning("quarantine_suspended", where=where, node=name, times=times, until=until, steps=steps)
    return warning("node_quarantined", where=where, node=name, times=times, until=until, steps=steps)


def _repair_steps(view: ClusterView, key: str) -> str:
    group = view.groups.get(strip_instance_suffix(key.removeprefix(keys.ASSIGNMENT)))
    if key.startswith(keys.ASSIGNMENT) and group is not None:
        name, is_online = shlex.quote(group.record.name), should_group_be_online(view.intent(group.record.id))
        command = f"quorate group start {name}" if is_online else f"quorate group stop {name}"
        return f"restore it from the reports of the nodes: {command}"
    for name in (known.record.name for node, known in view.nodes.items() if keys.member_key(node) == key):
        return f"power {name} off, run quorate node confirm-off {shlex.quote(name)}, and start it again"
    return "restore a backup: quorate cluster restore FILE"
