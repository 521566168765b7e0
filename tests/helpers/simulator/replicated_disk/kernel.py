"""A fake of DRBD 8.4 and of the disk below it. Each write has its own block, so a disk is a set of numbers.

It follows drivers/block/drbd of Linux 6.1, with the habits that can lose writes. tests/lab/virtual shows each of them
on the real kernel.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Collection, Generator
from dataclasses import dataclass, field
from typing import Any, override

from quorate.files.drbd import DrbdStatus
from quorate.model.base import replace
from quorate.resources.replicated_disk.content import UUID_JUST_CREATED, DiskContent, DrbdMetadata, GenerationIds
from quorate.resources.replicated_disk.device import DrbdDevice, PersistedReplicaState
from quorate.sdk.replicated_type import Replica
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed
from simulator.replicated_disk.broken import Broken

SIZE_BYTES = 1 << 30
_UUIDS = itertools.count(1000, 2)


class Turn:
    """Lets everything else happen that the simulation chooses, before the caller goes on."""

    def __await__(self) -> Generator[None]:
        yield


@dataclass
class Disk:
    """What survives a power loss."""

    blocks: set[int] = field(default_factory=set)
    metadata: DrbdMetadata | None = None
    noted: set[int] = field(default_factory=set)
    """The blocks that DRBD knows to differ from those of the peer."""
    has_crashed_as_primary: bool = False
    signatures: tuple[str, ...] = ()
    size_bytes: int = SIZE_BYTES
    fails: bool = False
    hangs: bool = False

    @property
    def ancestry(self) -> GenerationIds:
        assert self.metadata is not None
        return self.metadata.ancestry

    def change(self, **changes: Any) -> None:
        assert self.metadata is not None
        self.metadata = replace(self.metadata, **changes)

    def part(self) -> None:
        """Give the data a new UUID, unless they have parted from the peer's already."""
        if not self.ancestry.base:
            self.change(ancestry=replace(self.ancestry, current=next(_UUIDS), base=self.ancestry.current))


@dataclass
class Write:
    """A write that is under way."""

    number: int
    is_local: bool = False
    is_remote: bool = False
    has_program: bool = True


class FakeDevice(DrbdDevice):
    """The kernel of one node. `acknowledged` is called when a program hears that its write has succeeded."""

    def __init__(self, broken: Broken | None, acknowledged: Callable[[int], None]) -> None:
        self.disk = Disk()
        self.note: PersistedReplicaState = "new"
        self.is_shut_down = self.has_markers = False
        self.peer, self.secret = self, ""
        self.encryption_error = ""
        self._broken, self._acknowledged = broken, acknowledged
        self._reset()

    def _reset(self) -> None:
        self.is_up = self.is_primary = self.has_disk = self.is_frozen = self.is_alone = False
        self.connection, self.peer_disk, self.link = "StandAlone", "DUnknown", object()
        self.gives_up = self.was_connected = False
        self.write: Write | None = None
        self.has_new_properties = False
        self.cached = set[int]()
        """The writes of the peer that are only in the volatile cache of the disk."""
        self.unconfirmed = set[int]()
        """The writes whose flush the peer has not confirmed yet. DRBD acknowledges them without waiting for that."""

    # ---------------------------------------------------------------- what the kernel does by itself

    @property
    def is_connected(self) -> bool:
        return self.connection not in {"StandAlone", "WFConnection"}

    @property
    def has_link(self) -> bool:
        """True if both sides still have the same connection."""
        return self.is_connected and self.peer.is_connected and self.link is self.peer.link

    def lose_power(self) -> None:
        if self.is_primary:
            self._crash()
        self.has_markers = False
        self.disk.blocks -= self.cached
        self.disk.noted |= self.unconfirmed
        self._reset()

    def flush(self) -> None:
        """Empty the cache of the disk, as the peer has asked, and confirm that."""
        self.cached.clear()
        if self.has_link and self.has_disk:
            self.peer.unconfirmed.clear()

    def _crash(self) -> None:
        self.disk.has_crashed_as_primary = True
        if self.write is not None:  # the activity log
            self.disk.noted.add(self.write.number)

    def lose_disk(self, *, is_noted: bool, tells_peer: bool = True) -> None:
        """Let the disk fail. Without `is_noted`, the handler comes too late. DRBD tells the peer only after it."""
        self.disk.fails = True
        if not self.has_disk:
            return
        self.has_disk = False
        if self.is_primary:
            self._crash()
        is_only_copy = self.is_alone and self.peer_disk != "UpToDate"
        if is_noted and not is_only_copy and self._broken is not Broken.FAILURE_FORGOTTEN:
            self.note = "failed"
        if self.has_link and tells_peer:  # no handler is asked
            self.peer.cached.clear()  # each write of the metadata flushes the disk
            self.connection = self.peer.connection = "Connected"
            self.peer.peer_disk = "Diskless"
            is_up_to_date = self.peer.disk.metadata is not None and self.peer.disk.metadata.is_up_to_date
            if self.peer.has_disk and is_up_to_date and not (self.is_primary and self._broken is Broken.NOT_OUTLASTING):
                self.peer.disk.part()

    def lose_peer(self, connection: str = "WFConnection") -> None:
        was_connected, self.connection = self.is_connected, connection
        self.disk.noted |= self.unconfirmed
        self.cached, self.unconfirmed = set(), set()
        if was_connected and self.peer_disk != "Inconsistent":
            self.peer_disk, self.is_frozen = "DUnknown", self.is_primary
            goes_on = self.is_alone if self.has_disk else self._broken is Broken.NO_FREEZE_WITHOUT_DISK
            if self.is_frozen and (goes_on or self._broken is Broken.NO_FREEZE):
                self._thaw()

    def _thaw(self) -> None:
        self.is_frozen = False
        if self.has_disk:
            self.disk.part()

    def meet(self) -> None:
        """Connect the two sides if both wait, and decide which one gets a resync."""
        peer = self.peer
        if not (self.connection == peer.connection == "WFConnection" and self.has_disk and peer.has_disk):
            return
        found = self._direction() if self.secret == peer.secret else None
        if found is None or (found[1] is not None and found[1].is_primary):
            self.connection = peer.connection = "StandAlone"
            return
        is_full, target = found
        for one in (self, peer):
            if one.is_frozen and target is None and not one.peer.was_connected:
                one.disk.part()  # "can not thaw IO with an only Consistent peer": but the waiting write succeeds
                one.finish_write()
                return
        self.link = peer.link = object()
        for one in (self, peer):
            one.connection, one.peer_disk, one.was_connected = "Connected", "UpToDate", True
            one.is_frozen = one.gives_up = False
        if target is not None:
            source = target.peer
            source.disk.noted |= target.disk.noted | (source.disk.blocks | target.disk.blocks if is_full else set())
            uuid, old = next(_UUIDS), source.disk.ancestry
            source.disk.change(ancestry=replace(old, base=uuid, history=(old.base, *old.history)[:2]))
            target.disk.change(ancestry=replace(target.disk.ancestry, current=uuid, base=0), is_up_to_date=False)
            target.disk.noted = source.disk.noted.copy()
            source.connection, source.peer_disk, target.connection = "SyncSource", "Inconsistent", "SyncTarget"

    def _direction(self) -> tuple[bool, FakeDevice | None] | None:
        """Return if everything is copied, and to which side. Return None if the two sides refuse each other."""
        both = ((self, self.peer), (self.peer, self))
        if self.disk.ancestry.current == self.peer.disk.ancestry.current:
            newer = [one for one, _ in both if one.disk.ancestry.base or one.disk.has_crashed_as_primary]
            return False, max(newer, key=lambda one: one.is_primary).peer if newer else None
        for one, other in both:
            own = one.disk.ancestry
            if own.current == UUID_JUST_CREATED:  # rules 20 and 30 of `drbd_uuid_compare`
                return True, one
            if other.disk.ancestry.has(own.current):
                return own.current != other.disk.ancestry.base, one
        common = {self.disk.ancestry.base, *self.disk.ancestry.history} - {0}
        losers = [one for one, other in both if one.gives_up and not other.gives_up]
        return (False, losers[0]) if losers and any(map(self.peer.disk.ancestry.has, common)) else None

    def copy(self) -> None:
        """Copy some blocks to the peer, or finish the resync."""
        if self.connection != "SyncSource" or not self.has_link:
            return
        source, target = self.disk, self.peer.disk
        if source.noted:
            some = set(sorted(source.noted)[: len(source.noted) // 2 + 4])
            target.blocks = (target.blocks - some) | (source.blocks & some)
            source.noted -= some
            target.noted = source.noted.copy()
            return
        source.change(
            ancestry=replace(source.ancestry, base=0, history=(source.ancestry.base, *source.ancestry.history)[:2])
        )
        target.change(ancestry=source.ancestry, is_up_to_date=True)
        source.has_crashed_as_primary = target.has_crashed_as_primary = False
        self.connection = self.peer.connection = "Connected"
        self.peer_disk = "UpToDate"

    def advance_write(self, *, reaches_peer: bool) -> None:
        """Let the write go to the disk of this node, then to the peer, and then end it."""
        write = self.write
        if write is None or self.is_frozen:
            return
        if self.has_disk and not write.is_local:
            self.disk.blocks.add(write.number)
            write.is_local = True
        elif self.is_connected and self.peer_disk != "Diskless" and not write.is_remote:
            if reaches_peer and self.has_link and self.peer.has_disk:
                self.peer.disk.blocks.add(write.number)
                write.is_remote = self.has_disk or self.peer_disk == "UpToDate"
                if self.has_disk:  # otherwise no rule could save a write that the only disk loses from its cache
                    self.peer.cached.add(write.number)
                    self.unconfirmed.add(write.number)
                elif self.peer.peer_disk == "Diskless":
                    self.peer.disk.noted.add(write.number)
        else:
            self.finish_write()

    def finish_write(self) -> None:
        """End the write. It succeeds if either disk has got it."""
        write, self.write = self.write, None
        if write is not None and not write.is_remote:
            self.disk.noted.add(write.number)
        if write is not None and write.has_program and (write.is_local or write.is_remote):
            self._acknowledged(write.number)

    def abort(self) -> None:
        """Do what `adapters.replicated_disks` does."""
        self.is_alone = False
        self._close()
        if self.write is not None:
            self._crash()
            self.write.has_program = self._broken is Broken.USERS_SURVIVE
            self.finish_write()
        self._reset()

    def _close(self) -> None:
        if self._broken is Broken.PLAIN_DISCONNECT and self.has_link:
            for one in (self, self.peer):
                one.connection, one.peer_disk = "StandAlone", "Outdated"
                if one.is_primary:
                    one._thaw()
        self.lose_peer("StandAlone")

    # ---------------------------------------------------------------- what the resource type asks for

    @override
    def status(self) -> DrbdStatus | None:
        if not self.is_up:
            return None
        is_up_to_date = self.disk.metadata is not None and self.disk.metadata.is_up_to_date
        return DrbdStatus(
            connection=self.connection,
            is_primary=self.is_primary,
            disk="Diskless" if not self.has_disk else "UpToDate" if is_up_to_date else "Inconsistent",
            peer_disk=self.peer_disk,
            is_frozen=self.is_frozen,
            out_of_sync_bytes=len(self.disk.noted) * 4096,
        )

    @override
    def is_misconfigured(self) -> bool:
        return self.is_up and self.has_new_properties

    @override
    def disk_hang(self) -> str:
        return "the disk hangs" if self.disk.hangs and self.is_up else ""

    @override
    async def detach(self) -> None:
        await Turn()
        self.lose_disk(is_noted=False)

    async def _use_disk(self) -> None:
        await Turn()
        if self.disk.fails:
            raise ResourceFailed("the disk cannot be read")

    @override
    async def content(self) -> DiskContent:
        await self._use_disk()
        if self.is_up:
            raise CannotComeOnlineHere("another device uses the disk")
        return DiskContent(
            size_bytes=self.disk.size_bytes, metadata=self.disk.metadata, signatures=self.disk.signatures
        )

    @override
    async def metadata(self) -> DrbdMetadata | None:
        await self._use_disk()
        return self.disk.metadata

    @override
    async def prepare(self, identity: int, *, keeps_data: bool) -> None:
        await self._use_disk()
        assert not self.is_up
        if not keeps_data:
            self.disk.metadata, self.disk.noted, self.disk.has_crashed_as_primary = DrbdMetadata(), set(), False
            await self._use_disk()
        self.disk.change(identity=identity)

    @override
    async def read_state(self) -> PersistedReplicaState:
        await Turn()
        return self.note

    @override
    async def write_state(self, state: PersistedReplicaState) -> None:
        await Turn()
        is_failure = state == "failed" and self.is_up
        if not (is_failure and self._broken is Broken.FAILURE_FORGOTTEN):
            self.note = state

    @override
    async def has_crashed(self) -> bool:
        await Turn()
        return not (self.has_markers or self.is_shut_down or self._broken is Broken.CRASH_FORGOTTEN)

    @override
    async def up(self) -> None:
        await self._use_disk()
        assert not self.is_up
        self.is_up = self.has_disk = self.has_markers = True
        self.is_shut_down = False
        self.disk.change(size_bytes=DiskContent(size_bytes=SIZE_BYTES).usable_bytes)

    @override
    async def down(self) -> None:
        await Turn()
        self.abort()
        await Turn()
        if self.has_markers:
            self.is_shut_down, self.has_markers = True, False

    @override
    def public_key(self) -> str:
        return ""

    @override
    async def encrypt(self, own: str, peer: Replica, ports: Collection[int]) -> str:
        return self.encryption_error

    @override
    async def renew_keys(self) -> None:
        """Do nothing: keys that do not match are like a cut link."""

    @override
    async def connect(self, own: str, peer: str, port: int, secret: str, *, discard_my_data: bool = False) -> None:
        await Turn()
        assert self.is_up
        assert self.connection == "StandAlone"
        self.connection, self.secret, self.gives_up = "WFConnection", secret, discard_my_data

    @override
    async def replace_secret(self) -> None:
        await Turn()
        if self.connection == "StandAlone":
            raise ResourceFailed("there is no connection")
        if self._broken is not Broken.CONNECTS_AGAIN:
            self.secret = f"unknown {next(_UUIDS)}"

    @override
    async def disconnect(self) -> None:
        await Turn()
        self._close()

    @override
    def allow_standalone(self, is_allowed: bool) -> None:
        self.is_alone = is_allowed

    @override
    async def promote(self, *, is_first: bool = False) -> None:
        await Turn()
        if is_first:
            self.disk.change(ancestry=GenerationIds(current=next(_UUIDS), base=UUID_JUST_CREATED), is_up_to_date=True)
        is_allowed = not (self.has_link and self.peer.is_primary) if self.is_connected else self.is_alone
        if not (is_allowed and self.has_disk and self.disk.metadata is not None and self.disk.metadata.is_up_to_date):
            raise ResourceFailed("DRBD refuses to become primary")
        self.is_primary = True
        if not self.is_connected:
            self.peer_disk = "Outdated"
            self.disk.part()

    @override
    async def demote(self) -> None:
        await Turn()
        if self.write is not None:
            raise ResourceFailed("the device is in use")
        self.is_primary = False

    @override
    async def resume(self) -> None:
        await Turn()
        assert self.connection == "StandAlone"
        self._thaw()

    @override
    async def format(self, file_system: str) -> None:
        await Turn()
        self.disk.signatures = (file_system,)

    @override
    async def follow_disk_size(self) -> None:
        """Do nothing: simulated disks keep their size."""

    @override
    def grow_file_system(self) -> str:
        return ""

    @override
    async def sleep(self, seconds: float) -> None:
        await Turn()
