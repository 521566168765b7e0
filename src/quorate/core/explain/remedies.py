"""Suggest remedies to the administrator: for a down node, missing votes, an unplaceable group, or maintenance.

The status, explanations and error messages all use this module, so their advice is consistent.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable
from ipaddress import ip_address

from quorate.core.failover.maintenance import find_maintenance, is_keep_running_maintenance
from quorate.core.membership.admission_rules import is_quarantine_overridden
from quorate.core.membership.etcd_versions import installed_etcd_problems
from quorate.core.membership.quarantine import quarantine_of
from quorate.core.membership.versions import incompatibility_reason, version_to_install
from quorate.core.network.blocked_heartbeats import are_path_reports_staggered, is_blocked_from_joining
from quorate.core.placement.choose import rank_nodes
from quorate.core.placement.filters import (
    Requirements,
    insufficient_capacities,
    placement_requirements,
    violated_constraint,
)
from quorate.core.placement.state import PlacementState
from quorate.core.quorum.quorum_health import quorum_summary, voter_name
from quorate.core.quorum.votes import LIGHT_WITNESS_VOTER_COUNT, MAX_VOTERS
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.cluster.fabric_ranges import SHARED_ADDRESS_SPACE
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.messages.message import with_node_prefix
from quorate.model.quorum.configuration import (
    MODELS_WITH_QUORUM_RESOURCE,
    QUORUM_RESOURCE_VOTER_ID,
    TIE_BREAKER_MODELS,
)
from quorate.model.resources.names import full_name
from quorate.model.resources.workload import GroupSpec, Reason
from quorate.model.text.formatting import join_names


def is_admission_refused(view: ClusterView, node: int, wall_s: float) -> bool:
    """Return True if the cluster would not admit the node, because its version is incompatible or it is quarantined."""
    join_request = view.authority.joins.get(node)
    if join_request is not None and incompatibility_reason(view, node, join_request.record.software):
        return True
    return quarantine_of(view, node, wall_s) is not None and not is_quarantine_overridden(view, node, wall_s)


def is_running_non_member(view: ClusterView, node: int) -> bool:
    """Return True if a node is not a cluster member, but is running: it asks to join or sends heartbeats.

    Peers report the heartbeats that they receive. Reports from before the node's clean stop are ignored. In a large
    cluster, where reports lag, those from before the node's failure are ignored too.
    """
    if node in view.authority.up():
        return False
    member = view.authority.members.get(node)
    left_at = (
        member.revision
        if member is not None and (member.record.proof == "released" or are_path_reports_staggered(view))
        else 0
    )
    return node in view.authority.joins or any(
        node in heard and view.paths[other].revision > left_at
        for other in view.authority.up()
        if (heard := view.authority.reachable_peers(other)) is not None
    )


def steps_to_bring_node_up(view: ClusterView, node: int, wall_s: float) -> tuple[str, ...]:
    """Return the commands and actions, in order, with which an administrator brings a down node back."""
    name, join_request, steps = node_name(view, node), view.authority.joins.get(node), list[str]()
    if node in view.nodes and view.nodes[node].record.awaits_machine:
        return (f"add its new machine: quorate node replace {name} HOST",)
    if node in view.observed.ending_nodes:
        return (f"a resource does not stop there; reboot {with_node_prefix(name)}: systemctl reboot",)
    if not is_running_non_member(view, node):
        steps.append(f"start {with_node_prefix(name)} on its machine: systemctl start quorate")
    if join_request is not None and incompatibility_reason(view, node, join_request.record.software):
        steps.append(version_mismatch_remedy(view, name))
    elif is_admission_refused(view, node, wall_s):
        steps.append(f"end the quarantine: quorate node resume --from-quarantine {name}")
    elif join_request is not None and is_blocked_from_joining(view, node):
        port = view.nodes[node].record.heartbeat_port
        steps.append(
            f"open UDP port {port} in the firewalls of {with_node_prefix(name)} and the other nodes, and between them"
        )
    elif join_request is not None:
        wait = f"wait up to 10 s: the cluster will admit {with_node_prefix(name)}"
        steps.append(f"{wait}; if not, look on {with_node_prefix(name)}: quorate status")
    elif not steps:
        steps.append(
            f"{with_node_prefix(name)} runs but has not asked to be admitted; find the reason on "
            f"{with_node_prefix(name)}: "
            f"quorate status. If it cannot reach the cluster database, {firewall_remedy(view.nodes[node].record)}"
        )
    return tuple(steps)


def firewall_remedy(node: NodeSpec) -> str:
    """Return what firewalls must accept so that a node and the etcd members reach each other."""
    remedy = f"open TCP ports {node.client_port} and {node.peer_port} between the nodes"
    if node.fabric_address in {"", *node.addresses.values()}:
        return remedy
    note = " (Tailscale drops this range)" if ip_address(node.fabric_address) in SHARED_ADDRESS_SPACE else ""
    return f"{remedy}, for their fabric addresses such as {node.fabric_address}{note}"


def version_mismatch_remedy(view: ClusterView, name: str) -> str:
    """Return advice on which Quorate version to install on the node `name`, so that the cluster can admit it."""
    text = f"install the same version of Quorate on {with_node_prefix(name)} as on the other nodes"
    return f"{text}: {version}" if (version := version_to_install(view)) else text


def steps_to_make_nodes_eligible(
    placement_state: PlacementState, group: GroupSpec, against: Iterable[Reason]
) -> list[str]:
    """Return what an operator can do so that the nodes rejected for a group can run it.

    `against` holds the reasons for the rejections. Temporary reasons, and those caused by other groups, are skipped.
    """
    requirements = replace(placement_requirements(placement_state, group, runs=None, room=True), allowed=None)
    nodes = (reason.node for reason in against if reason.code != "excluded_this_round")
    found = (_steps_on_node(placement_state, group, requirements, node) for node in nodes)
    return list(dict.fromkeys(", then ".join(steps) for steps in found if steps))


def steps_to_enable_move(placement_state: PlacementState, group: GroupSpec, owner: int) -> list[str]:
    """Return what an operator must do so that the group can move off `owner`; empty if it already can."""
    placement = rank_nodes(placement_state, group, "move", without=frozenset({owner}))
    against = (reason for reason in placement.against if reason.node != owner)
    return steps_to_make_nodes_eligible(placement_state, group, against) if placement.best is None else []


def _steps_on_node(
    placement_state: PlacementState, group: GroupSpec, requirements: Requirements, node: int
) -> list[str]:
    view = placement_state.view
    name, intent, up = node_name(view, node), view.node_intent(node), node in view.authority.up()
    if intent.eviction is not None or (up and intent.stopping):
        return []
    if view.rebuild_hold is not None:
        return ["make sure that the old machines are off: quorate node confirm-off --old-cluster"]
    steps = [] if up else list(steps_to_bring_node_up(view, node, placement_state.wall_s))
    if intent.paused or intent.drain:
        steps.append(f"quorate node resume {name}")
    if intent.maintenance is not None and not intent.maintenance.has_ended(placement_state.wall_s):
        steps.append(f"quorate node maintenance {name} --off")
    members = view.resources_of.get(group.id, {}).values()
    closed = [known.name for known in members if known.possible_owners and node not in known.possible_owners]
    if closed:
        steps.append(
            f"add {with_node_prefix(name)} to the possible owners of resource{'s'[: len(closed) - 1]} "
            f"{' and '.join(closed)}"
        )
    remaining_obstacle = violated_constraint(placement_state, group, node, requirements)
    if remaining_obstacle is None:
        return steps
    if remaining_obstacle.code in {"unit_missing", "type_missing"}:
        kind = "systemd unit" if remaining_obstacle.code == "unit_missing" else "resource type"
        return [*steps, f"install the {kind} {remaining_obstacle.subject} on {with_node_prefix(name)}"]
    if remaining_obstacle.code == "label_missing":
        return [*steps, f"add {remaining_obstacle.subject} to the labels of {with_node_prefix(name)}"]
    if remaining_obstacle.code == "no_replica":
        more = f"quorate resource set {full_name(group.name, remaining_obstacle.subject)!r} --standbys NUMBER"
        return [*steps, f"let more nodes have a replica, also {with_node_prefix(name)}: {more}"]
    lacking = insufficient_capacities(placement_state, group, node)
    too_small = any(
        group.demand[quantity] > placement_state.spec(node).capacity.get(quantity, 0) for quantity in lacking
    )
    if remaining_obstacle.code != "lacks_capacity" or too_small:
        return []
    return [
        *steps,
        f"move other groups away from {with_node_prefix(name)}, because it has too little {' and '.join(lacking)}",
    ]


def step_to_end_maintenance(view: ClusterView, group: GroupSpec, owner: int, wall_s: float) -> str:
    """Return the command that ends the maintenance of the group; an empty string if the group is not in maintenance."""
    covered = find_maintenance(view, group.id, owner, wall_s)
    if covered is None:
        return ""
    name = {"group": f" {shlex.quote(group.name)}", "node": f" {node_name(view, owner)}"}.get(covered[0], "")
    return f"end the maintenance first: quorate {covered[0]} maintenance{name} --off"


def steps_to_restore_votes(view: ClusterView, wall_s: float, without: int = -1) -> str:
    """Return advice on bringing the down voters back, or "" if all are up. `without` is a node to leave out."""
    now = quorum_summary(view)
    missing = sorted(now.voters - now.up - {without, QUORUM_RESOURCE_VOTER_ID})
    off = _nodes_to_start(view, missing, wall_s)
    steps = [f"start {_names(view, off)}"] if off else []
    if others := [n for n in missing if n not in off]:
        steps.append(f"solve the reported problem of {_names(view, others)}")
    if QUORUM_RESOURCE_VOTER_ID in now.voters - now.up:
        steps.append(_bring_back_quorum_resource(view))
    return "; ".join(steps)


def _bring_back_quorum_resource(view: ClusterView) -> str:
    voter = "witness host" if view.quorum_spec.kind == "witness" else "quorum storage"
    return f"bring the {voter} back: quorate quorum show"


def _nodes_to_start(view: ClusterView, nodes: Iterable[int], wall_s: float) -> list[int]:
    off = [node for node in nodes if node not in view.authority.up() and not is_running_non_member(view, node)]
    return [node for node in off if not is_admission_refused(view, node, wall_s)]


def steps_to_restore_majority(view: ClusterView) -> str:
    """Return advice on restoring the quorum of the cluster database.

    Without quorum the cache is stale, so a voter that is listed as down may already be running.
    """
    now = quorum_summary(view)
    missing = sorted(now.voters - now.up - {QUORUM_RESOURCE_VOTER_ID})
    steps = [f"start {_names(view, missing)}; on a node that already runs, see: quorate status"] if missing else []
    if QUORUM_RESOURCE_VOTER_ID in now.voters - now.up:
        steps.append(_bring_back_quorum_resource(view))
    return "; ".join(steps)


def steps_to_restore_coordinator(view: ClusterView, wall_s: float) -> str:
    """Return advice for a cluster without a coordinator: start missing voters, or wait for the election.

    Nodes that are waiting for admission take part in the election, so they count as running.
    """
    now = quorum_summary(view)
    running = now.up | (now.voters & view.authority.joins.keys())
    if len(running) < now.needed and (steps := steps_to_restore_votes(view, wall_s)):
        return steps
    return (
        "wait up to 30 s: the nodes choose a coordinator; if they do not, see /var/log/quorate/service.log on each node"
    )


def steps_before_vote_removal(view: ClusterView, wall_s: float, node: int) -> str:
    """Return what must happen before the cluster can remove the vote of `node`."""
    return steps_to_restore_votes(view, wall_s, without=node) or _wait_for_vote("another node")


def steps_to_survive_voter_loss(view: ClusterView, wall_s: float) -> str:
    """Return what an operator can do so that the cluster survives the loss of a voter."""
    if steps := steps_to_restore_votes(view, wall_s):
        return steps
    spec, voters = view.quorum_spec, view.authority.voters
    if spec.model == "disk_only":
        return "let the nodes vote, too: quorate quorum set node_and_disk_majority"
    if spec.model in MODELS_WITH_QUORUM_RESOURCE and not spec.votes:
        voter = "witness host" if spec.kind == "witness" else "quorum resource"
        return f"wait until the {voter} votes; if it does not, find the reason: quorate quorum show"
    maximum = LIGHT_WITNESS_VOTER_COUNT if spec.model in TIE_BREAKER_MODELS else MAX_VOTERS
    able = [n for n, known in sorted(view.nodes.items()) if known.record.weight and not known.record.votes]
    able = [n for n in able if n != spec.lower_priority_node and view.node_intent(n).eviction is None]
    if able and len(voters) < maximum:
        if failing := [n for n in able if _member_cannot_run(view, n)]:
            return f"solve the reported etcd problem of {_names(view, failing)}"
        if coming := [n for n in able if n in view.authority.up()]:
            return _wait_for_vote(_names(view, coming))
        if off := _nodes_to_start(view, able, wall_s):
            return f"start {_names(view, off)} to get another vote"
        return f"solve the reported problem of {_names(view, able)}"
    if spec.model == "light_witness" and len(voters) == LIGHT_WITNESS_VOTER_COUNT:
        return "check that both nodes reach the light witness: quorate quorum show"
    if spec.model == "fenced_pair" and is_keep_running_maintenance(view, wall_s):
        return "this is expected until the maintenance ends"
    if spec.model == "fenced_pair":
        return "a fenced pair needs two nodes with working fence devices. For details: quorate quorum show"
    pair = ". Two nodes can also use fence devices: docs/howto/two-nodes.md" if len(view.nodes) == 2 else ""
    return f"add a node or a witness host: a cluster with three voters survives the loss of one{pair}"


def _member_cannot_run(view: ClusterView, node: int) -> bool:
    status = view.store_member_status(node)
    return (status is not None and status.fails) or bool(installed_etcd_problems(view, node))


def _wait_for_vote(who: str) -> str:
    return f"wait up to a minute: {who} will get a vote; if not, see /var/log/quorate/service.log there"


def _names(view: ClusterView, voters: list[int]) -> str:
    names = join_names([voter_name(view, voter) for voter in voters])
    return with_node_prefix(names) if len(voters) == 1 else f"nodes {names}"
