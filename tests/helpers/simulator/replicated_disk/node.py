"""One node of the simulation: the real resource type, which the rules of `core.replication` drive."""

from __future__ import annotations

import contextlib
from collections.abc import Coroutine, Mapping
from dataclasses import dataclass, field
from typing import Any, cast, override

from quorate.core.replication import replica
from quorate.core.replication.durability import (
    ActiveSyncSetting,
    ApplySyncSetting,
    DurabilityPolicy,
    WriteReplicationRecord,
    next_durability_step,
    pre_promotion_record,
)
from quorate.files.drbd import DrbdStatus
from quorate.model.base import replace
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.replication import CommitQuorum, DurabilityRecord, ReplicaStatus, ReplicationRecord
from quorate.model.resources.resource_type import resolve_properties
from quorate.model.resources.workload import Assignment
from quorate.resources.replicated_disk.manifest import MANIFEST
from quorate.resources.replicated_disk.resource import ReplicatedDisk
from quorate.sdk.memory import RecordingContext
from quorate.sdk.replicated_type import MembersDoNotFollow, Promotion, Replica
from quorate.sdk.resource_type import Context, ResourceFailed, ResourceProblem
from quorate.sdk.stored_values import NotStored
from simulator.replicated_disk.broken import Broken
from simulator.replicated_disk.kernel import FakeDevice, Turn

REPLICAS = {number: Replica(f"node{number}", f"192.0.2.{number}") for number in (1, 2)}
POLICY = DurabilityPolicy()


@dataclass
class Database:
    """What the cluster has agreed on."""

    assignment: Assignment = field(default_factory=lambda: Assignment(group="g", owner=1, incarnation="0", number=1))
    record: ReplicationRecord = field(default_factory=ReplicationRecord)
    statuses: dict[int, ReplicaStatus] = field(default_factory=dict)
    values: dict[str, bytes] = field(default_factory=dict)
    stopped: int = 0
    """The number of the last assignment under which the owner has reported that nothing runs."""


class _Values:
    """The stored values, which only the owner can write."""

    def __init__(self, node: Node) -> None:
        self._node = node

    async def read(self, name: str) -> bytes | None:
        await self._node.reach_database()
        return self._node.database.values.get(name)

    async def write(self, name: str, value: bytes | None) -> None:
        await self._node.reach_database()
        if not self._node.owns(self._node.database.assignment) or value is None:
            raise NotStored("this node does not own the group")
        self._node.database.values[name] = value


class _Context(RecordingContext):
    def __init__(self, node: str, values: object, properties: Mapping[str, PropertyValue]) -> None:
        super().__init__(resolve_properties(MANIFEST, {"device": "/dev/vdb", **properties}), {})
        self.node, self.stored_values = node, values


class _NoSeal(ReplicatedDisk):
    @override
    async def seal(self) -> None:
        self._primary = None


class _ConnectsAgain(ReplicatedDisk):
    @override
    async def stand_by(self, primary: Replica | None) -> None:
        await super().stand_by(primary)
        fake = cast("FakeDevice", self.device)
        if not fake.is_up:
            await fake.up()
            await fake.connect("", "", 0, fake.secret)


class _AloneWithoutDisk(ReplicatedDisk):
    @override
    async def _status_of_primary(self) -> DrbdStatus:
        return self.device.status() or await super()._status_of_primary()


def disk_on(
    number: int, device: FakeDevice, values: object, broken: Broken | None = None, **properties: PropertyValue
) -> ReplicatedDisk:
    """Return the resource of a node, with the fake instead of the kernel."""
    kinds = {
        Broken.NO_SEAL: _NoSeal,
        Broken.CONNECTS_AGAIN: _ConnectsAgain,
        Broken.ALONE_WITHOUT_DISK: _AloneWithoutDisk,
    }
    kind = kinds.get(broken, ReplicatedDisk) if broken is not None else ReplicatedDisk
    made = kind(cast("Context", _Context(REPLICAS[number].node, values, properties)))
    made.device, made.replicas = device, tuple(REPLICAS.values())
    return made


class Node:
    """A machine. Only `device`, and the two values that a resource host writes to its disk, survive `restart`."""

    def __init__(self, number: int, database: Database, device: FakeDevice, broken: Broken | None) -> None:
        self.number, self.database, self.device, self._broken = number, database, device, broken
        self.is_on, self.is_paused, self.is_cut_off = True, False, False
        self.incarnation, self._sealed, self._is_complete = -1, 0, False
        self.work: Coroutine[Any, Any, None] | None = None
        self.restart()

    def restart(self) -> None:
        """Begin a new incarnation. The device has been ended."""
        self.close()
        self.incarnation += 1
        self.disk = disk_on(self.number, self.device, _Values(self), self._broken, file_system="ext4")
        self.in_force: ActiveSyncSetting | None = None
        self.takes_writes = self._is_not_followed = False
        self._step: object = None
        self.work = self._run()

    def close(self) -> None:
        """End the processes, wherever they are."""
        if self.work is not None:
            with contextlib.suppress(RuntimeError):  # a killed process runs no `finally`
                self.work.close()

    def owns(self, assignment: Assignment) -> bool:
        """Return True if the assignment lets this incarnation run the group, or stop it."""
        mine = (assignment.owner, assignment.incarnation) == (self.number, str(self.incarnation))
        return mine and assignment.phase != "choose"

    async def reach_database(self) -> None:
        """Let time pass, and fail if the store cannot be reached."""
        await Turn()
        if self.is_cut_off:
            raise NotStored("the database does not answer")

    async def _run(self) -> None:
        while True:
            with contextlib.suppress(ResourceProblem, NotStored):
                await self._round()

    async def _round(self) -> None:
        failures = cast("RecordingContext", self.disk.context).failures
        if failures:
            await self._end()
            failures.clear()
        await self.reach_database()
        seen, record = self.database.assignment, self.database.record
        if self.in_force is not None and self.owns(seen):
            await self._lead(seen, record, self.in_force)
            return
        if self.in_force is not None:
            await self._end()
        status = await self._report(seen)
        if self.owns(seen) and seen.phase == "run":
            await self._start(seen, record, status)
        else:
            await self._stand_by(seen, record, status)

    async def _end(self) -> None:
        self.takes_writes = False
        await self.disk.terminate()
        self.in_force = self._step = None

    async def _report(self, seen: Assignment) -> ReplicaStatus:
        position = await self.disk.position() if self._sealed or self._is_complete else None
        fits = await self.disk.fits() if self._step is not None or position is None else True
        await self.reach_database()
        previous = self.database.statuses.get(self.number, ReplicaStatus(incarnation=""))
        order = position.order if position is not None else ()
        self.database.statuses[self.number] = status = ReplicaStatus(
            incarnation=str(self.incarnation),
            number=self._sealed,
            data="data",
            position=order,
            highest=max(order, previous.highest),
            complete=self._is_complete and (position is not None or fits),
            is_exact=position is not None,
            has_crashed=position is not None and position.has_crashed,
            fits=fits,
        )
        if self.owns(seen) and (seen.phase == "stop" or (self.database.record.data and not status.complete)):
            self.database.stopped = seen.number
        return status

    async def _write(self, seen: Assignment, previous: ReplicationRecord, record: ReplicationRecord) -> None:
        await self.reach_database()
        if (self.database.assignment, self.database.record) != (seen, previous):
            raise NotStored("a guard has failed")
        self.database.record = record

    async def _start(self, seen: Assignment, record: ReplicationRecord, status: ReplicaStatus) -> None:
        if not record.data:
            await self.disk.create()
            self._is_complete = True
            first = ReplicationRecord(data="data", durability=(DurabilityRecord(primary=self.number),), generation=1)
            await self._write(seen, record, first)
        elif replica.may_promote(self.number, record, status):
            is_alone = self._is_not_followed or (status.is_exact and self.disk.must_start_alone())
            if (needed := pre_promotion_record(record, POLICY, () if is_alone else REPLICAS)) != record:
                await self._write(seen, record, needed)
            else:
                await self._promote(seen, record, status)

    async def _promote(self, seen: Assignment, record: ReplicationRecord, status: ReplicaStatus) -> None:
        setting, note = record.durability[-1].setting, self.device.note
        self.disk.promotion = Promotion(record.generation, _names(setting), setting.copies, status.highest)
        self._sealed, self._is_not_followed, self._step = seen.number, False, None
        try:
            await self.disk.online()
        except (ResourceProblem, NotStored) as problem:
            self._is_not_followed = isinstance(problem, MembersDoNotFollow)
            await self._end()
            raise
        if self._broken is Broken.SAME_POSITION:
            self.device.note = note
        self.in_force, self.takes_writes = ActiveSyncSetting(setting=setting, since=()), True

    async def _lead(self, seen: Assignment, record: ReplicationRecord, in_force: ActiveSyncSetting) -> None:
        self.takes_writes = seen.phase == "run"
        if not self.takes_writes and self.device.write is None:
            try:
                await self.disk.offline()
            finally:
                await self._end()
            return
        found = await self.disk.followers()
        complete = {n for n, status in self.database.statuses.items() if status.complete and n not in record.incomplete}
        followers = {n: found[REPLICAS[n].node] for n in complete if REPLICAS[n].node in found}
        match next_durability_step(record, self.number, in_force, followers, None, POLICY, ()):
            case WriteReplicationRecord(record=changed):
                await self._write(seen, record, changed)
            case ApplySyncSetting(setting=setting):
                since = await self.disk.acknowledge_by(_names(setting), setting.copies)
                self.in_force = ActiveSyncSetting(setting=setting, since=since.order)
            case None:
                pass

    async def _stand_by(self, seen: Assignment, record: ReplicationRecord, status: ReplicaStatus) -> None:
        match step := replica.next_replica_step(self.number, seen, record, status, fits=status.fits):
            case replica.RejectOldPrimary():
                await self.disk.seal()
                self._sealed, self._step = seen.number, None
            case replica.FollowPrimary(primary=primary) if step != self._step:
                self._sealed = seen.number
                await self.disk.stand_by(REPLICAS[primary])
                self._step = step
            case replica.MarkInSync(record=changed):
                await self._write(seen, record, changed)
            case replica.MarkOutOfSync(record=changed):
                await self._write(seen, record, changed)
                await self._rebuild(seen)
            case replica.RebuildReplica():
                await self._rebuild(seen)
            case _:
                pass

    async def _rebuild(self, seen: Assignment) -> None:
        self._sealed, self._is_complete, self._step = seen.number, False, "rebuild"
        copy = self.disk.rebuild(REPLICAS[seen.owner])
        with contextlib.suppress(StopIteration):
            while self.database.assignment.owner == seen.owner and self.database.assignment.phase != "choose":
                copy.send(None)
                await Turn()
            copy.close()
            await self.disk.terminate()
            raise ResourceFailed("the primary has changed")
        self._is_complete = True


def _names(setting: CommitQuorum) -> tuple[str, ...]:
    return tuple(REPLICAS[member].node for member in setting.members)


def with_phase(assignment: Assignment, **changes: Any) -> Assignment:
    """Return the next assignment."""
    return replace(assignment, number=assignment.number + 1, **changes)
