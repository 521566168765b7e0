"""Rotate the keys that all nodes share, in three crash-safe steps (decision 0151).

Between two steps, nodes with old keys and nodes with new keys can still communicate. A node that is down takes no step.
When it starts, it gets the current keys from other nodes.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.quorum.configuration import QUORUM_VOTER
from quorate.model.security.shared_keys import KEY_STEPS, KeyRotation, KeyStatus, NodeKeys, split_pem_bundle


def next_state(change: KeyRotation, key_progress: Mapping[int, KeyStatus], up: Collection[int]) -> KeyRotation | None:
    """Return the next state of a key rotation, for the coordinator to record; None if nothing changes now.

    The first node that takes the step *accept* generates the new keys. If it is lost before another node has them,
    nobody can tell whether it uses them. So another node generates other keys, with the next number.
    """
    if change.step == "done":
        return None
    in_order = sorted(up, key=lambda node: (node == QUORUM_VOTER, node))  # a witness host gets the keys from a node
    behind = [node for node in in_order if node not in key_progress or not key_progress[node].has_completed(change)]
    if not behind:
        return replace(change, step=KEY_STEPS[KEY_STEPS.index(change.step) + 1], node_in_turn=None)
    if change.node_in_turn in behind:
        return None
    lost = change.node_in_turn is not None and change.step == "accept" and not key_holders(change, key_progress, up)
    return replace(change, node_in_turn=behind[0], number=change.number + lost)


def participants(view: ClusterView) -> frozenset[int]:
    """Return the participants of a key rotation: the nodes that are up, and a witness host whose etcd member runs."""
    quorum_report = view.quorum_member_report() if view.quorum_spec.kind == "witness" else None
    return frozenset(view.authority.up()) | (
        {QUORUM_VOTER} if quorum_report is not None and quorum_report.runs else set()
    )


def key_holders(change: KeyRotation, key_progress: Mapping[int, KeyStatus], up: Collection[int]) -> tuple[int, ...]:
    """Return the nodes that are up and already have the new keys."""
    nodes = (node for node in up if node != QUORUM_VOTER and node in key_progress)
    return tuple(sorted(node for node in nodes if key_progress[node].number >= change.number))


def missed_step(change: KeyRotation, progress: KeyStatus) -> bool:
    """Return True if the rotation is recorded as done, but the node with this progress still accepts the old keys.

    The node was off during the last steps, or an evicted machine has changed the record of the rotation. Such a machine
    can write to the store until all nodes reject its keys.
    """
    return change.step == "done" and not progress.has_completed(replace(change, step="refuse"))


def keys_to_adopt(
    held: NodeKeys, responses: Mapping[int, NodeKeys], others: int, *, store_works: bool = False
) -> NodeKeys | None:
    """Return the newer keys that a node should adopt from other nodes; None if it needs none.

    `held` are the node's own keys. `responses` are the keys that other nodes have sent, by node number, and `others` is
    the number of all other nodes.

    A node that responded may have been evicted. So if the newer keys are incompatible with each other, more than half
    of the other nodes must agree. The same is required if the store works with the current keys (`store_works`).
    Otherwise raise `ConflictingKeys`.
    """
    newer = {node: one for node, one in responses.items() if key_generation(one) > key_generation(held)}
    if all(_accept_each_other(held, one) for one in newer.values()):
        return None  # the node can still reach the others with the keys that it has
    sides = [[node for node, other in newer.items() if _accept_each_other(one, other)] for one in newer.values()]
    largest = max(sides, key=len)
    if (store_works or len(largest) < len(newer)) and 2 * len(largest) <= others:
        raise ConflictingKeys
    return max((newer[node] for node in largest), key=key_generation)


class ConflictingKeys(Exception):
    """Raised if a node cannot tell which of several new keys are those of its cluster."""


def key_generation(held: NodeKeys) -> tuple[int, int]:
    """Return a sort key that is larger for newer keys."""
    return held.key_progress.number, KEY_STEPS.index(held.key_progress.step)


def _accept_each_other(one: NodeKeys, other: NodeKeys) -> bool:
    """Return True if each of two nodes trusts the CA that signed the other's certificate."""
    signing = [split_pem_bundle(held.node_authorities)[0] for held in (one, other)]
    return signing[0] in split_pem_bundle(other.node_authorities) and signing[1] in split_pem_bundle(
        one.node_authorities
    )
