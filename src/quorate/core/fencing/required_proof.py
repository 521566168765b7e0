"""Decide whether the proof for a lost owner is strong enough for its groups to start elsewhere (design §4).

Every silent node is declared down in the same way, and its member record names the proof. A group may require a
stronger one. Such a group keeps its lost owner until the record gets a stronger proof, or until the node is back in a
new incarnation. A node is admitted only after all resources of its previous incarnation have stopped (design §4 rule
13).
"""

from __future__ import annotations

from typing import Final

from quorate.core.eligibility.unit_control import why_stop_is_needed
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue
from quorate.model.cluster.membership import Proof
from quorate.model.resources.proofs import PROOF_LEVELS, ProofLevel
from quorate.model.resources.replicated_disks import REPLICATED_DISK, device_of
from quorate.model.resources.workload import ResourceSpec

PROOF_STRENGTH: Final[dict[Proof, int]] = {
    "": 0,
    "lease_over": 0,
    "watchdog": 1,
    "released": 2,
    "ended": 2,
    "fenced": 2,
    "confirmed": 2,
}
"""The strength of each proof, as an index into `PROOF_LEVELS`.

*released* and *ended* are strong, because the node's sentinel has verified that all its resources stopped."""


class MissingProof(LocalValue):
    """The proof that a group requires, and the weaker one that exists for its lost owner."""

    node: int
    proof: Proof
    required_level: ProofLevel


def proof_satisfies(proof: Proof, level: ProofLevel) -> bool:
    """Return True if `proof` is at least as strong as `level` requires."""
    return PROOF_STRENGTH[proof] >= PROOF_LEVELS.index(level)


def proof_for_resource(view: ClusterView, spec: ResourceSpec) -> ProofLevel:
    """Return the proof level that a resource requires. For a systemd unit, it depends on what the nodes report."""
    if _is_on_replicated_disk(view, spec):
        return "lease"  # each node writes to its own disk (decision 0267)
    return "watchdog" if spec.required_proof == "lease" and why_stop_is_needed(view, spec) else spec.required_proof


def _is_on_replicated_disk(view: ClusterView, spec: ResourceSpec) -> bool:
    """Return True if a resource is a File System on the device of a Replicated Disk of its group."""
    return spec.type == "file_system" and any(
        one.type == REPLICATED_DISK and spec.properties.get("device") == device_of(one.properties.get("minor"))
        for one in view.resources_of.get(spec.group, {}).values()
    )


def required_level(view: ClusterView, group: str) -> ProofLevel:
    """Return the strongest proof that the settings of a group or one of its resources require."""
    known = view.groups.get(group)
    levels = [proof_for_resource(view, spec) for spec in view.resources_of.get(group, {}).values()]
    return max([known.record.required_proof if known is not None else "lease", *levels], key=PROOF_LEVELS.index)


def missing_proof(view: ClusterView, group: str) -> MissingProof | None:
    """Return the missing proof if the group's owner was lost and the proof for it is too weak; otherwise None."""
    known = view.assignments.get(group)
    if known is None or group not in view.groups:
        return None
    member = view.authority.members.get(known.record.owner)
    if member is None or member.record.state == "up" or member.record.incarnation != known.record.incarnation:
        return None  # the owner was evicted, is still up in that incarnation, or is back in another incarnation
    level = required_level(view, group)
    if proof_satisfies(member.record.proof, level):
        return None
    return MissingProof(known.record.owner, member.record.proof, level)


def missing_proofs_for_loss(view: ClusterView, group: str) -> tuple[MissingProof, ...]:
    """Return the missing proofs for the lost nodes on which a previous primary of the group may still run.

    A primary without standbys acknowledges changes alone. If it was only paused, it does so again when it resumes, and
    no sealed replica can prevent that. So an expired lease is not enough to accept data loss. The group's owner need
    not be the primary, because a group on hold can get another owner.
    """
    found = (view.replication.get(resource) for resource in view.resources_of.get(group, {}))
    nodes = {one.primary for known in found if known is not None for one in known.record.durability}
    lost = ((node, view.authority.members.get(node)) for node in sorted(nodes))
    return tuple(
        MissingProof(node, member.record.proof, "fenced")
        for node, member in lost
        if member is not None and member.record.state == "down" and not proof_satisfies(member.record.proof, "fenced")
    )


def groups_that_need_proof(view: ClusterView, node: int) -> tuple[str, ...]:
    """Return the ids of the groups that would benefit from a stronger proof that nothing runs on `node`.

    These are the groups that wait for the proof, and those with a previous primary on this node. If replicas are
    missing, data loss cannot be accepted without the proof.
    """
    previous = {group for group in view.groups if any(one.node == node for one in missing_proofs_for_loss(view, group))}
    return tuple(sorted(previous.union(groups_waiting_for_proof(view, node))))


def groups_waiting_for_proof(view: ClusterView, node: int) -> tuple[str, ...]:
    """Return the ids of the groups that wait for a stronger proof that nothing runs on `node`."""
    found = (group for group, known in sorted(view.assignments.items()) if known.record.owner == node)
    return tuple(group for group in found if missing_proof(view, group) is not None)
