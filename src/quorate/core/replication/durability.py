"""Update a primary's synchronous standbys as they connect and disconnect, without risking committed data.

A *setting* names the synchronous standbys, and how many of them must confirm each commit. Each setting is stored in
etcd as a *durability record* before it takes effect, and is deleted only when no commit depends on it. So a failover
always knows which replicas may hold acknowledged changes.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from quorate.model.base import LocalValue, replace
from quorate.model.resources.replication import CommitQuorum, DurabilityRecord, ReplicationPosition, ReplicationRecord


class ActiveSyncSetting(LocalValue, kw_only=True):
    """The synchronous replication setting with which the primary acknowledges changes now."""

    setting: CommitQuorum
    since: ReplicationPosition
    """The primary's replication position when this synchronous replication setting took effect."""


class PendingSyncSetting(LocalValue, kw_only=True):
    """A synchronous replication setting that was sent to the primary but is not confirmed yet.

    Until the primary confirms, either this setting or the previous one may be active. `setting` is None if the sent
    value is unknown, as after a reconnect.
    """

    setting: CommitQuorum | None = None


class WriteReplicationRecord(LocalValue, kw_only=True):
    """Next step: write `record` to etcd, provided that the stored record and the group's owner are unchanged."""

    record: ReplicationRecord


class ApplySyncSetting(LocalValue, kw_only=True):
    """Next step: apply this synchronous replication setting on the primary."""

    setting: CommitQuorum


class DurabilityPolicy(LocalValue, kw_only=True):
    """The durability policy that the administrator has configured for a resource."""

    synchronous: int = 1
    """How many standbys must have each change, as long as that many are connected."""
    required: int = 0
    """With fewer standbys than this, the primary acknowledges nothing."""
    asynchronous: frozenset[int] = frozenset()
    """The nodes for which no commit waits."""
    never_primary: frozenset[int] = frozenset()
    """Nodes that must not be promoted. They are asynchronous, or one could be the only holder of a change."""

    def eligible(self, nodes: Iterable[int]) -> frozenset[int]:
        """Return the subset of `nodes` that can be synchronous standbys."""
        return frozenset(nodes) - self.asynchronous - self.never_primary

    def setting(self, nodes: Iterable[int]) -> CommitQuorum:
        """Return the synchronous replication setting for a primary whose standbys are `nodes`."""
        members = tuple(sorted(self.eligible(nodes)))
        return CommitQuorum(members=members, copies=max(self.required, min(self.synchronous, len(members))))


def pre_promotion_record(
    record: ReplicationRecord, policy: DurabilityPolicy, available: Collection[int]
) -> ReplicationRecord:
    """Return the replication record that etcd must hold before a replica is promoted to primary.

    `available` are the standbys that are expected to connect. Promotion proceeds even if there are too few, because the
    missing standbys may need a full resync from the new primary. The record then notes that some changes may exist only
    on the primary.
    """
    primary, setting = record.durability[-1].primary, record.durability[-1].setting
    members = [node for node in setting.members if node in available]
    if not policy.required <= setting.copies <= len(members):
        setting = policy.setting(members)
    latest = DurabilityRecord(primary=primary, setting=setting)
    alone = DurabilityRecord(primary=primary)
    needed = (alone, latest) if len(setting.members) < setting.copies else (latest,)
    return replace(record, durability=(*(one for one in record.durability if one not in needed), *needed))


def next_durability_step(
    record: ReplicationRecord,
    primary: int,
    active: ActiveSyncSetting,
    followers: Mapping[int, ReplicationPosition],
    pending: PendingSyncSetting | None,
    policy: DurabilityPolicy,
    needing_resync: Collection[int],
) -> WriteReplicationRecord | ApplySyncSetting | None:
    """Return the primary's next step in updating its synchronous standbys; None if there is nothing to do.

    `followers` maps each connected, in-sync standby to its replication position. `pending` is a change of the
    synchronous standbys that the primary has not confirmed yet.

    If fewer standbys are connected than `policy` requires, commits block. Disconnected standbys then stay synchronous,
    so that they can still take over. Standbys in `needing_resync` are always made asynchronous, because a resync
    discards their data.
    """
    is_short = len(policy.eligible(followers)) < policy.required
    awaited = {node for node in record.durability[-1].setting.members if node not in needing_resync} if is_short else ()
    wanted = policy.setting({*followers, *awaited})
    wanted = replace(wanted, copies=policy.required) if is_short else wanted
    latest = DurabilityRecord(primary=primary, setting=wanted)
    if record.durability[-1:] != (latest,):
        others = tuple(one for one in record.durability if one != latest)
        return WriteReplicationRecord(record=replace(record, durability=(*others, latest)))
    if pending is not None:
        return ApplySyncSetting(setting=wanted) if pending.setting != wanted else None
    if active.setting != wanted:
        return ApplySyncSetting(setting=wanted)
    caught_up = sum(followers[node] >= active.since for node in wanted.members if node in followers)
    if len(record.durability) > 1 and caught_up >= wanted.copies:
        return WriteReplicationRecord(record=replace(record, durability=(latest,)))
    if is_short and any(record.relies_on(node) for node in needing_resync if node not in {primary, *wanted.members}):
        return WriteReplicationRecord(record=replace(record, durability=(DurabilityRecord(primary=primary), latest)))
    return None
