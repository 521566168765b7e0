"""Delete all records of an evicted node from the cluster database.

The node's statuses and the references to it are removed first, in several transactions if there are many. The
last transaction deletes the node itself. It also starts a rotation of the cluster's shared keys, because the evicted
machine still has them.

If the node is being replaced, its references are not removed, but passed on to its successor.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.references import followed_changes, referrers
from quorate.model import keys
from quorate.model.base import Value, encode, replace
from quorate.model.cluster.nodes import EvictedNode, EvictionRequest, NodeSpec
from quorate.model.records import Delete, Guard, Put, Write, unchanged_guard
from quorate.model.security.shared_keys import next_rotation

MAX_CLEANUP_WRITES: Final = 500
MAX_CLEANUP_BYTES: Final = 512 << 10


def eviction_tombstone(eviction: EvictionRequest, spec: NodeSpec, at: str, at_s: float) -> EvictedNode:
    """Return the tombstone of an evicted node, by which the cluster recognizes its machine later."""
    return EvictedNode(
        node=spec.node,
        name=spec.name,
        at=at,
        at_s=at_s,
        author=eviction.author,
        reason=eviction.reason,
        public_key=spec.public_key,
        peer=spec.peer_url if spec.fabric_address else "",
    )


def node_cleanup_writes(
    view: ClusterView, node: int, statuses: Sequence[str], guards: list[Guard]
) -> tuple[list[Write], bool]:
    """Return the etcd writes that delete an evicted node's status records and the references to it.

    The second result is True if these writes complete the cleanup. Their preconditions are appended to `guards`.
    """
    writes, size = list[Write](), 0
    for write, unchanged in _references(view, node, statuses):
        if len(writes) >= MAX_CLEANUP_WRITES or size >= MAX_CLEANUP_BYTES:
            return writes, False
        writes.append(write)
        guards += unchanged
        size += len(write.value) if isinstance(write, Put) else 0
    return writes, True


def _references(view: ClusterView, node: int, statuses: Sequence[str]) -> Iterator[tuple[Write, tuple[Guard, ...]]]:
    eviction, deleted = view.node_intent(node).eviction, {f"{keys.SPEC_NODE}{node}": None}
    successor = eviction.successor if eviction is not None else 0
    for key, spec in (_handed_over(view, node, successor) if successor else followed_changes(view, deleted)).items():
        yield Put(key, encode(spec)), (unchanged_guard(key, view.known(key)),)
    for key in statuses:
        yield Delete(key), ()


def _handed_over(view: ClusterView, node: int, successor: int) -> dict[str, Value]:
    """Return the records that refer to `node` by number, with `successor` in its place."""
    changed = dict[str, Value]()
    for key, spec, reference in referrers(view, {("node", False, str(node))}, {}):
        changed[key] = reference.translated(
            changed.get(key, spec), lambda value: str(successor) if value == str(node) else value
        )
    return changed


def _successor_writes(view: ClusterView, spec: NodeSpec, number: int) -> tuple[Write, ...]:
    """Return the writes that pass a node's name and properties on to the node `number`, or free the name if it is 0."""
    name_key = keys.name_index_key("node", spec.name)
    if not number:
        return (Delete(name_key),)
    successor = replace(
        spec,
        node=number,
        fabric_address=view.cluster_spec.fabric_address(number) or spec.fabric_address,
        public_key="",
        awaits_machine=True,
        tested_fence_devices=(),
    )
    return Put(f"{keys.SPEC_NODE}{number}", encode(successor)), Put(name_key, str(number).encode())


def node_deletion_writes(view: ClusterView, spec: NodeSpec, evicted: EvictedNode, guards: list[Guard]) -> list[Write]:
    """Return the etcd writes that delete a node and start a key rotation. Add their preconditions to `guards`."""
    node, begun, eviction = spec.node, view.key_change, view.node_intent(spec.node).eviction
    guards.append(unchanged_guard(keys.KEY_ROTATION, begun))
    return [
        Put(f"{keys.EVICTED_NODE}{node}", encode(evicted)),
        Delete(f"{keys.SPEC_NODE}{node}"),
        *_successor_writes(view, spec, eviction.successor if eviction is not None else 0),
        Delete(f"{keys.INTENT_NODE}{node}"),
        Delete(keys.member_key(node)),
        Delete(keys.join_request_key(node)),
        Delete(f"{keys.NODE_FAILURES}{node}"),
        Delete(keys.fencing_history_key(node)),
        Put(keys.KEY_ROTATION, encode(next_rotation(begun.record if begun is not None else None))),
    ]
