"""Show a node's on-disk snapshot of the cluster database, without a running cluster.

The snapshot has the format of a backup archive, and is rejected if any part is corrupt. A snapshot may be stale, so the
cluster never bases decisions on it.
"""

from __future__ import annotations

from quorate.control.execution.specs import spec_to_dict
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.backup.archive import Backup
from quorate.model.base import CorruptData, Value, decode
from quorate.model.cluster.membership import MemberState
from quorate.model.history.changes import JsonObject
from quorate.model.kinds import kind_of_key
from quorate.model.records import KeyValue, StorePosition
from quorate.schema.objects import DesiredState


class SnapshotNode(Value, frozen=True, kw_only=True):
    """A node as recorded in the store snapshot."""

    name: str
    number: int
    state: MemberState
    votes: int
    addresses: dict[str, str]


class SnapshotGroup(Value, frozen=True, kw_only=True):
    """A group as recorded in the store snapshot."""

    name: str
    owner: str
    desired_state: DesiredState
    resources: tuple[str, ...]
    """The name and the type of each resource of the group."""


class SnapshotView(Value, frozen=True, kw_only=True):
    """The contents of a node's snapshot of the cluster database."""

    cluster: str
    cluster_id: str
    written_by: str
    generation: int
    revision: int
    """The store revision at which the snapshot was taken."""
    at: str
    age_s: float
    """The age of the snapshot in seconds, by this machine's clock."""
    coordinator: str
    epoch: int
    nodes: tuple[SnapshotNode, ...]
    groups: tuple[SnapshotGroup, ...]
    specifications: dict[str, JsonObject]
    """Every spec, by store key. Specs contain the names of secrets, but not their values."""
    unreadable: tuple[str, ...] = ()
    """The store keys of records that cannot be decoded."""


def summarize_snapshot(snapshot: Backup, age_s: float) -> SnapshotView:
    """Summarize a store snapshot for display."""
    manifest = snapshot.manifest
    view = ClusterView()
    items = [KeyValue(entry.key, entry.value, manifest.revision, manifest.revision) for entry in snapshot.entries]
    view.reset(StorePosition(manifest.generation, manifest.revision), items)
    members = view.authority.members
    coordinator = view.authority.coordinator
    specifications, unreadable = dict[str, JsonObject](), dict(view.corrupt) | dict(view.authority.corrupt)
    for entry in snapshot.entries:
        if (kind := kind_of_key(entry.key)) is not None:
            try:
                specifications[entry.key] = spec_to_dict(decode(entry.value, kind.spec, entry.key))
            except CorruptData as damaged:
                unreadable[entry.key] = str(damaged)
    return SnapshotView(
        cluster=manifest.cluster_name,
        cluster_id=manifest.cluster_id,
        written_by=manifest.node,
        generation=manifest.generation,
        revision=manifest.revision,
        at=manifest.at,
        age_s=round(age_s, 1),
        coordinator=node_name(view, coordinator.record.node) if coordinator is not None else "",
        epoch=view.authority.epoch,
        nodes=tuple(
            SnapshotNode(
                name=known.record.name,
                number=node,
                state=members[node].record.state if node in members else "down",
                votes=known.record.votes,
                addresses=known.record.addresses,
            )
            for node, known in sorted(view.nodes.items())
        ),
        groups=tuple(_group(view, group) for group in sorted(view.groups, key=lambda g: view.groups[g].record.name)),
        specifications=specifications,
        unreadable=tuple(sorted(unreadable)),
    )


def _group(view: ClusterView, group: str) -> SnapshotGroup:
    assignment = view.assignments.get(group)
    members = view.resources_of.get(group, {}).values()
    return SnapshotGroup(
        name=view.groups[group].record.name,
        owner=node_name(view, assignment.record.owner) if assignment is not None else "",
        desired_state="online" if view.intent(group).persistent_state else "offline",
        resources=tuple(sorted(f"{resource.name} ({resource.type})" for resource in members)),
    )
