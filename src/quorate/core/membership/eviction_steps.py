"""Decide the next step of a node's eviction, or what blocks it.

The node first leaves the cluster, because its records must not be deleted while it may hold a lease. Then
`core.quorum.votes` removes its vote and its etcd member. Finally its records are deleted. Each step is derived from the
state in etcd, so an eviction continues after a crash.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from quorate.core.fencing.required_proof import groups_needing_fencing
from quorate.core.membership.node_deletion import eviction_tombstone, node_cleanup_writes, node_deletion_writes
from quorate.core.placement.choose import rank_nodes
from quorate.core.quorum.light_witness_view import light_witness_problem, may_continue_alone
from quorate.core.quorum.votes import has_majority, majority_size
from quorate.core.view.clones import is_clone_instance
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_label
from quorate.model import keys
from quorate.model.base import LocalValue
from quorate.model.messages.message import with_node_prefix
from quorate.model.quorum.configuration import TIE_BREAKER_MODELS
from quorate.model.records import Guard, KeyUnchanged, Write, unchanged_guard


class EvictionWait(LocalValue):
    """Next step of a node eviction: wait. `why` names the problem that delays it, if there is one."""

    why: str = ""


class EvictionTransaction(LocalValue):
    """Next step of an eviction: execute this transaction."""

    guards: tuple[Guard, ...]
    writes: tuple[Write, ...]
    removes: bool = False
    """True if this transaction is the last step, which deletes the node."""


EvictionStep = EvictionWait | EvictionTransaction

NO_EVICTION_STEP: Final = EvictionWait()


def vote_removal_obstacle(view: ClusterView, node: int) -> str:
    """Return why the node's etcd vote cannot be removed now, or "" if it can.

    The remaining voters must keep quorum, whether or not a pending change of voters takes effect.
    """
    up = view.able_to_vote()
    settled, pending = view.authority.voters, view.authority.pending_voters
    for voters in (settled, settled | pending):
        left = voters - {node}
        if node in voters and not has_majority(left, up):
            here = len(left & up)
            return (
                f"without it only {here} of {len(left)} voters would be up, but {majority_size(len(left))} are needed"
            )
    others = (settled | pending) - {node}
    # With a tie-breaker, the other node can remove this vote only if it may continue alone.
    needs_record = view.quorum_spec.model in TIE_BREAKER_MODELS and node in settled and len(others) == 1
    if needs_record and not may_continue_alone(view, min(others)):
        if view.quorum_spec.model == "fenced_pair":
            return "the two nodes are not paired yet"
        why = light_witness_problem(view) or "its record does not allow that"
        return f"the light witness would not let {node_label(view, min(others))} continue alone: {why}"
    return ""


def unmovable_groups(view: ClusterView, node: int) -> tuple[str, ...]:
    """Return the ids of the node's groups that no other node can take now."""
    owned = [group for group, known in view.assignments.items() if known.record.owner == node and group in view.groups]
    without = frozenset({node})
    moving = (group for group in owned if not is_clone_instance(group))  # a clone instance just stops
    return tuple(g for g in moving if rank_nodes(view, view.groups[g].record, "move", without=without).best is None)


def pinned_resources(view: ClusterView, node: int) -> tuple[str, ...]:
    """Return the names of the resources that can run only on `node`."""
    specs = (known.record for known in view.stored_resources.values())
    return tuple(sorted(view.resource_name(spec) for spec in specs if set(spec.possible_owners) == {node}))


def is_ready_for_eviction(view: ClusterView, node: int) -> bool:
    """Return True if the node's eviction was requested and the node may leave the cluster now.

    All groups must have left the node, unless the eviction is forced.
    """
    eviction = view.node_intent(node).eviction
    if eviction is None:
        return False
    owns = any(known.record.owner == node and group in view.groups for group, known in view.assignments.items())
    return eviction.force or not owns


def next_eviction_step(
    view: ClusterView, node: int, member: int | None, statuses: Sequence[str], at: str, at_s: float
) -> EvictionStep:
    """Return the next step of a node's eviction: wait, or execute a transaction.

    `member` is the id of the node's etcd member, if any. `statuses` lists the etcd keys of the node's status records.
    """
    known, intent = view.nodes.get(node), view.node_intents.get(node)
    coordinator = view.authority.coordinator
    if known is None or intent is None or intent.record.eviction is None or coordinator is None:
        return NO_EVICTION_STEP
    member_record = view.authority.members.get(node)
    if member_record is not None and member_record.record.state == "up":
        return NO_EVICTION_STEP  # a node that is up first leaves the cluster
    spec = known.record
    if groups_needing_fencing(view, node):
        return EvictionWait(f"groups wait for the proof that {with_node_prefix(spec.name)} is off")
    guards: list[Guard] = [
        KeyUnchanged(keys.COORDINATOR, coordinator.revision),
        KeyUnchanged(f"{keys.SPEC_NODE}{node}", known.revision),
        KeyUnchanged(f"{keys.INTENT_NODE}{node}", intent.revision),
        unchanged_guard(keys.member_key(node), member_record),
    ]
    eviction = intent.record.eviction
    if member is None and not spec.votes and not spec.vote_pending:
        writes, is_last = node_cleanup_writes(view, node, statuses, guards)
        if is_last:
            writes += node_deletion_writes(view, spec, eviction_tombstone(eviction, spec, at, at_s), guards)
        return EvictionTransaction(tuple(guards), tuple(writes), removes=is_last)
    obstacle = vote_removal_obstacle(view, node)
    return EvictionWait(f"{with_node_prefix(spec.name)} keeps its vote: {obstacle}" if obstacle else "")
