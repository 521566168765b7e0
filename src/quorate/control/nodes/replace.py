"""Evict a node that is off, and keep its place for a new machine."""

from __future__ import annotations

from collections.abc import Iterator

from quorate.control.cluster.certificate import custom_key_warnings
from quorate.control.cluster.properties import cluster_record
from quorate.control.cluster.scrapers import scraper_warnings
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, put
from quorate.control.execution.lookup import find_node, find_or_refuse
from quorate.control.groups.writes import change_node_intent
from quorate.control.nodes.confirm_off import is_heard
from quorate.core.fencing.targets import fence_levels
from quorate.core.membership.eviction_steps import vote_removal_obstacle
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import PowerOffAttestation
from quorate.model.cluster.nodes import EvictionRequest, NodeSpec
from quorate.model.kinds import key_of
from quorate.model.problems import Problem, Refused, error
from quorate.model.records import unchanged_guard
from quorate.schema.nodes import ReplaceRequest


def replace_node(
    view: ClusterView, name: str, request: ReplaceRequest, reachable: frozenset[int], change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Request the eviction of a node in favour of a successor with the same name. Raises Refused with all obstacles.

    `reachable` are the nodes from which the local node currently receives heartbeats.
    """
    node, cluster = find_or_refuse(find_node, view, name), cluster_record(view)
    intent, member = view.node_intent(node.node), view.authority.members.get(node.node)
    if node.awaits_machine or (intent.eviction is not None and intent.eviction.successor):
        return no_change(ChangeResult(id=str(node.node), name=node.name, changed=False))
    if problems := list(_obstacles(view, node, request, reachable)):
        raise Refused(problems)
    author, reason, successor = change_context.author, change_context.reason, cluster.record.next_node
    eviction = EvictionRequest(id=change_context.audit_id, author=author, reason=reason, successor=successor)
    warnings = scraper_warnings(view, change_context.at_s, leaving=node.node, rotates=True)
    change = change_node_intent(
        view,
        node,
        replace(intent, eviction=eviction, requested_at_s=change_context.at_s),
        change_context,
        "replace",
        operation=eviction.id,
        detail="confirmed that the old machine is off" if request.confirms_off else "",
        warnings=(*custom_key_warnings(view), *warnings),
        guards=(
            unchanged_guard(key_of(node), view.nodes[node.node]),
            unchanged_guard(keys.member_key(node.node), member),
            unchanged_guard(keys.SPEC_CLUSTER, cluster),
        ),
    )
    writes = [put(keys.SPEC_CLUSTER, replace(cluster.record, next_node=successor + 1))]
    if member is not None and member.record.attestation is None:  # groups may wait for this proof
        attestation = PowerOffAttestation(kind="confirmed", by=author, at=change_context.at, reason=reason)
        confirmed = replace(member.record, proof="confirmed", attestation=attestation)
        writes.append(put(keys.member_key(node.node), confirmed))
    return replace(change, writes=(*change.writes, *writes))


def _obstacles(
    view: ClusterView, node: NodeSpec, request: ReplaceRequest, reachable: frozenset[int]
) -> Iterator[Problem]:
    cluster = view.cluster_spec
    if view.node_intent(node.node).eviction is not None:
        yield error("node_leaving_for_good", where="node", node=node.name)
    if node.node in view.authority.up() or is_heard(view, node.node, reachable):
        yield error("replaced_node_runs", where="node", node=node.name)
    elif not request.confirms_off and not _is_known_off(view, node.node):
        yield error("replacement_needs_proof", where="node", override="--confirm-off", node=node.name)
    if vote_removal_obstacle(view, node.node):
        yield error("store_would_lose_majority", where="node", node=node.name)
    if cluster.fabric_prefix and not cluster.fabric_address(cluster.next_node):
        yield error("fabric_full", prefix=cluster.fabric_prefix, number=cluster.next_node)


def _is_known_off(view: ClusterView, node: int) -> bool:
    """Return True if a person has confirmed the node off, or if a fence device has switched it off without a reboot."""
    member = view.authority.members.get(node)
    proof = member.record.proof if member is not None else ""
    stays_off = all(device.action == "off" for level in fence_levels(view, node) for device in level)
    return proof == "confirmed" or (proof == "fenced" and stays_off)
