"""The resource type Replicated Disk (DRBD). It follows these safety rules.

1. A primary that loses its standby suspends I/O until the cluster has recorded the standby as out of sync.
2. Each DRBD shared secret is used once, so a disconnected standby can rejoin only through a resync (`rebuild`).
3. A node always drops a DRBD connection without notifying the peer.
4. Before a replica is promoted, it records a higher replication position, to outrank its peer in a failover.
5. A replica whose disk has failed cannot be promoted until it has completed a full resync.
6. A replica says if its node has crashed, because it may have lost its disk's cache, or the note of a disk failure.
"""

from __future__ import annotations

import contextlib
import secrets
from collections.abc import Mapping
from typing import ClassVar, Final, override

from quorate.model.base import replace
from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.readiness import ReadinessRequest
from quorate.model.resources.replicated_disks import drbd_port
from quorate.model.resources.resource_type import Manifest
from quorate.resources.readiness import check_connections
from quorate.resources.replicated_disk import node_checks
from quorate.resources.replicated_disk.content import UUID_JUST_CREATED, disk_not_empty_error
from quorate.resources.replicated_disk.manifest import MANIFEST, Settings
from quorate.resources.replicated_disk.pair import INITIAL_POSITION, RANK_PRIMARY, RANK_STANDBY, DiskPosition, PairState
from quorate.resources.replicated_disk.standby import DiskStandby, firewall_advice
from quorate.sdk.replicated_type import MembersDoNotFollow, Replica, ReplicaPosition
from quorate.sdk.resource_type import CannotComeOnlineAnywhere, CannotComeOnlineHere, ResourceFailed

PEER_POLL_INTERVAL_S: Final = 0.02
PEER_CONNECT_TIMEOUT_S: Final = 5.0
DEMOTE_ATTEMPTS: Final = 20
"""The number of demotion attempts. After each change of a device, udev opens it briefly."""


class ReplicatedDisk(DiskStandby):
    """A DRBD disk resource on one node. Extends `DiskStandby` with initialization and the primary role."""

    manifest: ClassVar[Manifest] = MANIFEST

    @override
    async def check_node(self) -> tuple[NodeCheck, ...]:
        """Check that DRBD is usable, and that the disk is empty, unused and the same size as the peer's."""
        return await node_checks.check_node(self.context, self.read_settings(Settings))

    @override
    async def check_readiness(self, request: ReadinessRequest) -> tuple[NodeCheck, ...]:
        """Check that DRBD would still start, and that a new connection reaches the peer's machine."""
        settings, port = self.read_settings(Settings), drbd_port(self.context.properties)
        # A connected DRBD does not listen, so a refusal shows that the packets pass.
        paths = await check_connections(request, self.context.node, port, may_refuse=True)
        advised = (replace(one, reason=one.reason and f"{one.reason}; {firewall_advice(port)}") for one in paths)
        return await node_checks.check_drbd(settings), *advised

    # ---------------------------------------------------------------- initial data

    @override
    async def has_data(self) -> bool:
        """Return True if the disk is initialized, or the property `take_over_from` names this node as data source."""
        is_named = self.read_settings(Settings).takes_over_from(self.context.node)
        return is_named or isinstance(await self.device.read_state(), tuple)

    @override
    async def create(self) -> None:
        """Adopt the existing DRBD data on the backing disk, or initialize an empty disk."""
        settings, device = self.read_settings(Settings), self.device
        if await self._own_position() is not None:
            return
        content, identity = await device.content(), secrets.randbits(63)
        if settings.take_over_from:
            if not await self.has_data():
                raise CannotComeOnlineAnywhere(
                    f"take_over_from is {settings.take_over_from}, but no possible owner has this name; correct it"
                )
            if fault := node_checks.data_takeover_error(content):
                raise CannotComeOnlineHere(f"{settings.device} cannot be taken over: {fault}")
            await device.prepare(identity, keeps_data=True)
        else:
            found, recorded = content.metadata, await device.read_state()
            is_begun = (
                found
                and isinstance(recorded, int)
                and (found.identity == recorded or found.ancestry.current == UUID_JUST_CREATED)
            )
            if (fault := disk_not_empty_error(content)) and not is_begun:
                raise CannotComeOnlineHere(f"{settings.device} cannot be used, because {fault}")
            identity = recorded if isinstance(recorded, int) else identity
            await device.write_state(identity)
            await device.prepare(identity, keeps_data=False)
            try:
                await device.up()
                device.allow_standalone(True)
                await device.promote(is_first=True)
                if settings.file_system != "none":
                    await device.format(settings.file_system)
                await self._demote()
            finally:
                await device.down()
        await device.write_state(INITIAL_POSITION)

    # ---------------------------------------------------------------- the primary

    @override
    async def online(self) -> None:
        """Promote the DRBD device. If replication must be synchronous, connect to the standby first."""
        promotion, device = self.promotion, self.device
        if promotion is None:
            raise CannotComeOnlineAnywhere("the cluster has not chosen this replica as primary")
        await (self.terminate() if device.is_misconfigured() else self.seal())
        self._primary, position = None, await self._own_position()
        if position is None or position < promotion.reached:
            raise CannotComeOnlineHere(f"{self.read_settings(Settings).device} does not have the newest data any more")
        if promotion.copies:
            await self._connect_in_sync(position)
        elif device.status() is None:
            await device.up()
        raised = (promotion.generation, position[1] + 1, RANK_PRIMARY)
        await device.write_state(raised)
        if promotion.copies:  # the standby must be able to take over from this start's first write on
            await self._write_pair(
                PairState(identity=self._identity, standby=self._connected_to, position=(*raised[:2], RANK_STANDBY))
            )
        self._allow_standalone(not promotion.copies)
        await device.promote()
        self._primary_position = raised

    async def _connect_in_sync(self, position: DiskPosition) -> None:
        if (invitation := self._in_sync_offer(position)) is None:
            raise MembersDoNotFollow("the standby needs a resync first")
        for _ in range(round(PEER_CONNECT_TIMEOUT_S / PEER_POLL_INTERVAL_S)):
            await self._connect(invitation)
            if (status := self.device.status()) is not None and status.is_in_sync:
                await self._invalidate_secret()
                return
            await self.device.sleep(PEER_POLL_INTERVAL_S)
        await self.seal()
        raise MembersDoNotFollow(f"the standby has not connected within {PEER_CONNECT_TIMEOUT_S:g} s")

    @override
    async def acknowledge_by(self, members: tuple[str, ...], copies: int) -> ReplicaPosition:
        """Make writes wait for the standby if `copies` is above 0. Return the primary's replication position."""
        status = await self._status_of_primary()
        assert self._primary_position is not None
        self._allow_standalone(not copies)
        if not copies and status.is_frozen and not status.is_connected:
            await self._resume_standalone()
        return ReplicaPosition(f"{self._identity:x}", self._primary_position)

    @override
    async def followers(self) -> Mapping[str, tuple[int, ...]]:
        """Return {node name: replication position} for an in-sync standby, or {} if there is none.

        If the primary runs alone, also publish the connection parameters that the standby needs for a resync.
        """
        status, peer = await self._status_of_primary(), self._peer
        if status.is_connected and self._offer is not None:
            await self._invalidate_secret()
            status = await self._status_of_primary()
        if status.is_connected and self._offer is None:
            catches_up = status.connection != "Connected"
            if peer is not None and peer.address == self._connected_to and (status.is_in_sync or catches_up):
                return await self._record_standby(peer, is_in_sync=status.is_in_sync)
            await self.device.disconnect()  # its disk has failed, or it is no longer a possible owner
        if self._is_standalone:
            await self._offer_resync(peer)
        return {}

    async def _record_standby(self, peer: Replica, *, is_in_sync: bool) -> Mapping[str, tuple[int, ...]]:
        """Stop offering the standby a new DRBD connection. If it is in sync, store and return its position."""
        assert self._primary_position is not None
        if not is_in_sync:
            await self._write_pair(replace(self._pair or PairState(), invitation=None))
            return {}
        await self._write_pair(
            PairState(
                identity=self._identity, standby=peer.address, position=(*self._primary_position[:2], RANK_STANDBY)
            )
        )
        return {peer.node: self._primary_position}

    async def _offer_resync(self, peer: Replica | None) -> None:
        invitation, status = self._offer, self.device.status()
        if invitation is None or peer is None or invitation.target != peer.address or (status and status.is_frozen):
            await self._resume_standalone()  # only now has DRBD generated the new current UUID
            if peer is None or (found := await self.device.metadata()) is None:
                return
            invitation = replace(self._new_offer(peer), ancestry=found.ancestry, size_bytes=found.size_bytes)
        await self._connect(invitation)
        await self._write_pair(replace(self._pair or PairState(), invitation=invitation))

    async def _resume_standalone(self) -> None:
        # If I/O resumes while a peer connects, DRBD can hang, or can mistake two different disks for identical.
        self._offer = None
        await self.device.disconnect()
        if (await self._status_of_primary()).is_frozen:
            await self.device.resume()

    @override
    async def is_alive(self) -> bool:
        """Return True if the DRBD device is Primary and its backing disk is attached."""
        return (await self._status_of_primary()).is_primary

    @override
    async def offline(self) -> None:
        """Demote the DRBD device and take it down. Record that an in-sync standby has all the data."""
        if self._primary_position is not None:
            await self._demote()
            status, peer = self.device.status(), self._peer
            await self.device.disconnect()  # this marks the writes that the standby has not flushed as out of sync
            is_flushed = (left := self.device.status()) is not None and not left.out_of_sync_bytes
            if status and status.is_in_sync and is_flushed and peer is not None and peer.address == self._connected_to:
                invitation = self._new_offer(peer)
                await self._write_pair(
                    PairState(
                        identity=self._identity,
                        standby=peer.address,
                        position=self._primary_position,
                        invitation=invitation,
                    )
                )
            elif self._pair is not None:  # a standby that sees an offer discards its older data
                await self._write_pair(replace(self._pair, invitation=None))
        await self.terminate()

    async def _demote(self) -> None:
        for _ in range(DEMOTE_ATTEMPTS):
            with contextlib.suppress(ResourceFailed):
                await self.device.demote()
                return
            await self.device.sleep(0.1)
        await self.device.demote()
