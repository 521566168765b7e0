"""Delete all records of an evicted node from the cluster database (decision 0040).

The node's statuses and the references to it are removed first, in several transactions if there are many. The
last transaction deletes the node itself. It also starts a rotation of the cluster's shared keys, because the evicted
machine still has them.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.references import followed_changes
from quorate.model import keys
from quorate.model.base import encode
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
    for key, spec in followed_changes(view, {f"{keys.SPEC_NODE}{node}": None}).items():
        yield Put(key, encode(spec)), (unchanged_guard(key, view.known(key)),)
    for key in statuses:
        yield Delete(key), ()


def node_deletion_writes(view: ClusterView, spec: NodeSpec, evicted: EvictedNode, guards: list[Guard]) -> list[Write]:
    """Return the etcd writes that delete a node and start a key rotation. Add their preconditions to `guards`."""
    node, begun = spec.node, view.key_change
    guards.append(unchanged_guard(keys.KEY_ROTATION, begun))
    return [
        Put(f"{keys.EVICTED_NODE}{node}", encode(evicted)),
        Delete(f"{keys.SPEC_NODE}{node}"),
        Delete(keys.name_index_key("node", spec.name)),
        Delete(f"{keys.INTENT_NODE}{node}"),
        Delete(keys.member_key(node)),
        Delete(keys.join_request_key(node)),
        Delete(f"{keys.NODE_FAILURES}{node}"),
        Delete(keys.fencing_history_key(node)),
        Put(keys.KEY_ROTATION, encode(next_rotation(begun.record if begun is not None else None))),
    ]
