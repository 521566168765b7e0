"""Rotate the cryptographic keys that all nodes share, in three crash-safe steps.

Nodes can communicate throughout the rotation. A node that is down is skipped, and fetches the current keys from its
peers when it starts.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID
from quorate.model.security.shared_keys import (
    KEY_ROTATION_STEPS,
    KeyRotation,
    KeyRotationProgress,
    NodeKeys,
    split_pem_bundle,
)


def next_rotation_state(
    change: KeyRotation, key_progress: Mapping[int, KeyRotationProgress], up: Collection[int]
) -> KeyRotation | None:
    """Return the next state of a key rotation, to be written to etcd; None if nothing changes now.

    Nodes perform each step one at a time, and the first node generates the new keys. If that node fails before sharing
    the keys, the next node generates new ones, with a higher rotation number.
    """
    if change.step == "done":
        return None
    in_order = sorted(
        up, key=lambda node: (node == QUORUM_RESOURCE_VOTER_ID, node)
    )  # a witness host gets the keys from a node
    behind = [node for node in in_order if node not in key_progress or not key_progress[node].has_completed(change)]
    if not behind:
        return replace(change, step=KEY_ROTATION_STEPS[KEY_ROTATION_STEPS.index(change.step) + 1], node_in_turn=None)
    if change.node_in_turn in behind:
        return None
    lost = (
        change.node_in_turn is not None
        and change.step == "accept"
        and not nodes_with_new_keys(change, key_progress, up)
    )
    return replace(change, node_in_turn=behind[0], number=change.number + lost)


def rotation_participants(view: ClusterView) -> frozenset[int]:
    """Return the participants of a key rotation: the nodes that are up, and a witness host whose etcd member runs."""
    quorum_report = view.quorum_member_report() if view.quorum_spec.kind == "witness" else None
    return frozenset(view.authority.up()) | (
        {QUORUM_RESOURCE_VOTER_ID} if quorum_report is not None and quorum_report.runs else set()
    )


def nodes_with_new_keys(
    change: KeyRotation, key_progress: Mapping[int, KeyRotationProgress], up: Collection[int]
) -> tuple[int, ...]:
    """Return the nodes that are up and already have the new keys."""
    nodes = (node for node in up if node != QUORUM_RESOURCE_VOTER_ID and node in key_progress)
    return tuple(sorted(node for node in nodes if key_progress[node].number >= change.number))


def has_missed_rotation(change: KeyRotation, progress: KeyRotationProgress) -> bool:
    """Return True if a node still accepts the old keys, although the key rotation is recorded as done.

    Either the node was down during the last steps, or an evicted machine has tampered with the rotation record. An
    evicted machine can write to etcd until all nodes reject the old keys.
    """
    return change.step == "done" and not progress.has_completed(replace(change, step="refuse"))


def newer_keys_from_peers(
    held: NodeKeys, responses: Mapping[int, NodeKeys], others: int, *, store_works: bool = False
) -> NodeKeys | None:
    """Return the newer cluster keys that a node should take from its peers; None if its keys still work.

    `held` are the node's current keys, `responses` the peers' keys by node number, and `others` the number of peers.

    A response may come from an evicted machine. So a majority of the peers must agree if responses conflict, or if etcd
    still accepts the current keys (`store_works`). Raises `ConflictingKeys` without that majority.
    """
    newer = {node: one for node, one in responses.items() if key_generation(one) > key_generation(held)}
    if all(_trust_each_other(held, one) for one in newer.values()):
        return None  # the node can still reach the others with the keys that it has
    sides = [[node for node, other in newer.items() if _trust_each_other(one, other)] for one in newer.values()]
    largest = max(sides, key=len)
    if (store_works or len(largest) < len(newer)) and 2 * len(largest) <= others:
        raise ConflictingKeys
    return max((newer[node] for node in largest), key=key_generation)


class ConflictingKeys(Exception):
    """Raised if peers offer conflicting cluster keys, and no majority of them agrees on one set."""


def key_generation(held: NodeKeys) -> tuple[int, int]:
    """Return the rotation number and step of a node's keys, as a tuple that is larger for newer keys."""
    return held.key_progress.number, KEY_ROTATION_STEPS.index(held.key_progress.step)


def _trust_each_other(one: NodeKeys, other: NodeKeys) -> bool:
    signing = [split_pem_bundle(held.node_cas)[0] for held in (one, other)]
    return signing[0] in split_pem_bundle(other.node_cas) and signing[1] in split_pem_bundle(one.node_cas)
