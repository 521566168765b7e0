"""Rotate the keys that all nodes share, and warn while a rotation is in progress.

The cluster rotates the shared keys automatically when a node is evicted. `node.keys.key_rotation_task` does the work on
each node.
"""

from __future__ import annotations

from quorate.control.cluster.properties import cluster_record
from quorate.control.cluster.scrapers import scraper_warnings
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, put, with_audit
from quorate.control.execution.wait import WaitCondition, WaitOutcome
from quorate.core.authority.single_node_lease import SINGLE_NODE_LEASE_S
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_label
from quorate.model import keys
from quorate.model.cluster.nodes import EvictedNode
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID
from quorate.model.records import unchanged_guard
from quorate.model.security.shared_keys import KEY_ROTATION_STEPS, next_rotation


def find_evicted_node(view: ClusterView, key: str) -> EvictedNode:
    """Return the evicted node that had this public key. Raises Refused if there is no such node."""
    found = next((known.record for known in view.evicted.values() if key and known.record.public_key == key), None)
    if found is None:
        raise Refused([error("shared_keys_refused")])
    return found


def start_key_rotation(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Start a rotation of the shared keys. It supersedes a rotation that is still in progress."""
    cluster, known = cluster_record(view).record, view.key_change
    begun = next_rotation(known.record if known is not None else None)
    warnings = _restart_warnings(view) + scraper_warnings(view, change_context.at_s, rotates=True)
    change = Transaction(
        (unchanged_guard(keys.KEY_ROTATION, known),),
        (put(keys.KEY_ROTATION, begun),),
        ChangeResult(id=cluster.id, name=cluster.name, warnings=tuple(warnings)),
    )
    return with_audit(change, change_context, "replace keys", "cluster")


def _restart_warnings(view: ClusterView) -> list[Problem]:
    """Warn that key rotation will restart the groups, if only one node is up and its lease is short."""
    up = list(view.authority.up())
    runs = any(known.record.owner in up for known in view.assignments.values())
    if len(up) != 1 or not runs or view.authority.members[up[0]].record.lease_ms >= 1000 * SINGLE_NODE_LEASE_S:
        return []
    return [warning("groups_restart_with_new_keys", where="cluster", node=view.nodes[up[0]].record.name)]


def until_keys_replaced(view: ClusterView, done: ChangeResult) -> WaitCondition:
    """Return a condition that is met when every node that is up rejects the old shared keys."""
    del done
    begun = view.key_change.record.number if view.key_change is not None else 0

    def check(view: ClusterView) -> WaitOutcome:
        known = view.key_change
        ended = known is not None and known.record.number >= begun and known.record.step == "done"
        return "done" if ended else "pending"

    return check


def latest_key_generation(view: ClusterView) -> int:
    """Return the generation number of the cluster's shared keys. It starts at 1, and each rotation raises it."""
    return view.key_change.record.number if view.key_change is not None else 1


def key_rotation_outcome(view: ClusterView) -> WaitOutcome:
    """Return `done` if no rotation of the shared keys is in progress, otherwise `pending`."""
    return "done" if view.key_change is None or view.key_change.record.step == "done" else "pending"


def key_rotation_warnings(view: ClusterView) -> list[Problem]:
    """Return a warning if a rotation of the shared keys is in progress."""
    known = view.key_change
    if known is None or key_rotation_outcome(view) == "done":
        return []
    step, node_in_turn = KEY_ROTATION_STEPS.index(known.record.step) + 1, known.record.node_in_turn
    if node_in_turn == QUORUM_RESOURCE_VOTER_ID:
        return [warning("witness_keys_being_replaced", where="cluster", step=step)]
    place = node_label(view, node_in_turn) if node_in_turn is not None else "all nodes"
    return [warning("keys_being_replaced", where="cluster", step=step, place=place)]
