"""Let an operator confirm that a node is powered off: manual fencing (design §4 rule 10).

The confirmation is written to the node's membership record. The cluster can then declare the node down without waiting
for its lease to expire. Groups that require fencing can then fail over, too.

If the node is in fact alive, it cancels the confirmation by rewriting its membership record.
"""

from __future__ import annotations

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, put, with_audit
from quorate.control.execution.lookup import find_node, find_or_refuse
from quorate.core.authority.step_context import power_off_attestation_of
from quorate.core.fencing.required_proof import groups_needing_fencing
from quorate.core.network.blocked_heartbeats import possibly_down_nodes
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord, PowerOffAttestation
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Problem, Refused, error, quote_name
from quorate.model.records import unchanged_guard
from quorate.schema.nodes import ConfirmPowerOffRequest


def confirm_node_off(
    view: ClusterView,
    name: str,
    request: ConfirmPowerOffRequest,
    reachable: frozenset[int],
    change_context: ChangeContext,
) -> Transaction[ChangeResult]:
    """Record that an operator has verified that the unreachable node is powered off.

    `reachable` are the nodes from which the local node currently receives heartbeats.
    """
    node = find_or_refuse(find_node, view, name)
    if keys.member_key(node.node) in view.authority.corrupt:
        return _replace_unreadable_record(view, node, request, reachable, change_context)
    member = view.authority.members.get(node.node)
    record = member.record if member is not None else None
    done = ChangeResult(id=str(node.node), name=node.name)
    waits = bool(groups_needing_fencing(view, node.node))
    if member is None or record is None or (record.state != "up" and not waits):
        return no_change(replace(done, changed=False))  # nothing waits for this confirmation
    if problems := _name_problems(node, request) + _alive_problems(view, node, record, reachable):
        raise Refused(problems)
    attestation = _attestation(change_context)
    if record.state == "down":  # the node's lease expired, but groups require a stronger proof
        wanted = replace(record, proof="confirmed", attestation=attestation)
        detail = f"incarnation {record.incarnation}, already declared down"
    elif power_off_attestation_of(record) is not None or record.suspicion is None:
        return no_change(replace(done, changed=False))
    else:
        wanted = replace(record, suspicion=replace(record.suspicion, attestation=attestation))
        detail = f"incarnation {record.incarnation}, suspicion {record.suspicion.id}"
    change = Transaction(
        (unchanged_guard(keys.member_key(node.node), member),), (put(keys.member_key(node.node), wanted),), done
    )
    return with_audit(change, change_context, "confirm-off", "node", detail)


def _replace_unreadable_record(
    view: ClusterView,
    node: NodeSpec,
    request: ConfirmPowerOffRequest,
    reachable: frozenset[int],
    change_context: ChangeContext,
) -> Transaction[ChangeResult]:
    """No node can suspect this one or declare it down, so the command writes the whole record."""
    heard = [error("node_is_heard", where="node", node=node.name)] if is_heard(view, node.node, reachable) else []
    if problems := _name_problems(node, request) + heard:
        raise Refused(problems)
    key, cached = keys.member_key(node.node), view.authority.members.get(node.node)
    down = MemberRecord(
        node=node.node,
        state="down",
        incarnation=cached.record.incarnation if cached is not None else "",
        proof="confirmed",
        attestation=_attestation(change_context),
        at_s=change_context.at_s,
    )
    done = ChangeResult(id=str(node.node), name=node.name)
    change = Transaction((unchanged_guard(key, cached),), (put(key, down),), done)
    return with_audit(change, change_context, "confirm-off", "node", "its member record was unreadable")


def _attestation(change_context: ChangeContext) -> PowerOffAttestation:
    author, at, reason = change_context.author, change_context.at, change_context.reason
    return PowerOffAttestation(kind="confirmed", by=author, at=at, reason=reason)


def _name_problems(node: NodeSpec, request: ConfirmPowerOffRequest) -> list[Problem]:
    if request.name.casefold() == node.name.casefold():
        return []
    return [error("name_differs", where="name", given=quote_name(request.name), node=node.name)]


def _alive_problems(
    view: ClusterView, node: NodeSpec, record: MemberRecord, reachable: frozenset[int]
) -> list[Problem]:
    found: list[Problem] = []
    if record.state == "up" and record.suspicion is None:
        found.append(error("node_not_suspected", where="node", node=node.name))
    if is_heard(view, node.node, reachable):
        found.append(error("node_is_heard", where="node", node=node.name))
    elif record.state == "up" and _is_up_without_heartbeats(view, node.node):
        found.append(error("node_is_alive", where="node", node=node.name, port=node.heartbeat_port))
    return found


def is_heard(view: ClusterView, node: int, reachable: frozenset[int]) -> bool:
    """Return True if the local node, or one of the `reachable` nodes that it hears, receives the node's heartbeats."""
    # The last records of nodes that were lost together still say that they hear each other.
    return node in reachable or any(_receives_heartbeats(view, n, node) for n in view.authority.up().keys() & reachable)


def _is_up_without_heartbeats(view: ClusterView, node: int) -> bool:
    """Return True if the node is known to be alive, although some peer receives no heartbeats from it."""
    return node not in possibly_down_nodes(view) and any(sender == node for _, sender in view.observed.blocked_pairs)


def _receives_heartbeats(view: ClusterView, receiver: int, sender: int) -> bool:
    known, member = view.paths.get(receiver), view.authority.members[receiver].record
    if known is None or known.record.incarnation != member.incarnation:
        return False
    if (request := view.authority.joins.get(receiver)) and request.record.incarnation != member.incarnation:
        return False  # the receiver has restarted, and no coordinator has replaced its records yet
    return any(sender in nodes for nodes in known.record.heard.values())
