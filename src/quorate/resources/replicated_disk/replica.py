"""The code that the primary and the standby of a DRBD disk share: ranking for promotion, connecting, teardown."""

from __future__ import annotations

import secrets
from functools import cached_property
from typing import Final, override

from quorate.files.drbd import DrbdStatus
from quorate.model.base import CorruptData, decode, encode
from quorate.model.resources.replicated_disks import drbd_port
from quorate.resources.replicated_disk.content import DrbdMetadata
from quorate.resources.replicated_disk.device import DrbdDevice
from quorate.resources.replicated_disk.kernel_device import KernelDrbdDevice
from quorate.resources.replicated_disk.manifest import Settings
from quorate.resources.replicated_disk.pair import ConnectionOffer, DiskPosition, PairState
from quorate.sdk.replicated_type import Replica, ReplicaPosition, ReplicatedType
from quorate.sdk.resource_type import ResourceFailed

PAIR_STATE_KEY: Final = "pair"


class DiskReplica(ReplicatedType):
    """The base class for this node's DRBD replica, with the behavior that primary and standby share."""

    _primary_position: DiskPosition | None = None
    """The position of this replica while it is primary."""
    _is_standalone = False
    """True while the primary may acknowledge writes without its peer."""
    _offer: ConnectionOffer | None = None
    """The offer with which the device is connecting, until the primary has replaced its secret."""
    _connected_to = ""
    """The address of the node to which the device last started to connect."""
    _pair: PairState | None = None
    """The `PairState` as it was last read from or written to the cluster database."""
    _identity = 0
    """The identity of the data on the disk, as it was last read or written."""
    _must_start_alone = False
    _problem = ""
    _growth_problem = ""
    _encryption_problem = ""
    _offered_port = 0
    """The port of the last offer, which can be older than the property `port`."""

    @cached_property
    def device(self) -> DrbdDevice:
        """Return the DRBD device of this node."""
        assert self.own_file is not None
        return KernelDrbdDevice(self.context, lambda: self.read_settings(Settings), self.own_file)

    # ---------------------------------------------------------------- the position

    @override
    async def position(self) -> ReplicaPosition | None:
        """Return this replica's replication position, or None if its disk is not up to date."""
        await self._encrypt(self._peer)
        await self.device.follow_disk_size()
        found = await self._own_position()
        self._growth_problem = self.device.grow_file_system() if self._primary_position is not None else ""
        self._must_start_alone = (
            found is not None and self._primary_position is None and self._in_sync_offer(found) is None
        )
        if found is None:
            return None
        # After a clean stop of the primary, both disks have every write, whatever has happened to their nodes since.
        has_crashed = self._must_start_alone and await self.device.has_crashed()
        return ReplicaPosition(f"{self._identity:x}", found, has_crashed)

    async def _own_position(self) -> DiskPosition | None:
        if self._primary_position is not None:
            await self._status_of_primary()
            return self._primary_position
        status = self.device.status()
        if status is not None and not status.has_disk:
            await self.terminate()
        recorded = await self.device.read_state()
        self._problem = "its disk has failed; repair or replace it" if recorded == "failed" else ""
        if not isinstance(recorded, tuple):
            return None
        if status is not None and status.is_in_sync:
            found: DrbdMetadata | None = DrbdMetadata(identity=self._identity, is_up_to_date=True)
            if self._pair is None or self._pair.invitation is not None or self._pair.standby != self._address:
                self._pair = await self._read_pair()
        else:
            found, self._pair = await self.device.metadata(), await self._read_pair()
        if found is None or not found.is_up_to_date:
            return None
        self._identity = found.identity
        if self._pair.identity != found.identity:
            self._pair = PairState(identity=found.identity)
        return self._pair.position_of(self._address, recorded, has_diverged=bool(found.ancestry.base))

    @override
    def must_start_alone(self) -> bool:
        """Return True if this replica must be promoted without waiting for its peer, which needs a resync.

        The result is False only if the last primary stopped cleanly while both disks were in sync.
        """
        return self._must_start_alone

    @override
    def public_key(self) -> str:
        """Return the key from which the peer derives the keys of the connection."""
        return self.device.public_key()

    @override
    def problem(self) -> str:
        """Return a warning if the disk has failed or hangs, encryption fails, or the file system does not grow."""
        return self._problem or self.device.disk_hang() or self._encryption_problem or self._growth_problem

    async def _status_of_primary(self) -> DrbdStatus:
        """Return the primary's DRBD status. Report and raise ResourceFailed if the local device or disk is broken.

        Raising keeps the caller from blaming the standby. A standby that is marked as out of sync cannot take over.
        """
        status, hang = self.device.status(), self.device.disk_hang()
        if hang and status is not None and status.is_in_sync and not self._is_standalone:  # the standby has every write
            await self.device.write_state("failed")  # first, because DRBD calls no handler for this
            await self.device.detach()
            status = self.device.status()
        if status is not None and status.is_primary and status.has_disk:
            return status
        reason = "the device is not primary any more"
        if status is not None and not status.has_disk:
            reason = hang or f"the disk {self.read_settings(Settings).device} has failed; see dmesg"
            await self._record_disk_failure(status)
        self.context.report_failure("general", reason)
        raise ResourceFailed(reason)

    async def _record_disk_failure(self, status: DrbdStatus) -> None:
        """Mark this replica as failed in its state file, unless it has the only up-to-date copy of the data."""
        if not self._is_standalone or status.peer_disk == "UpToDate":
            await self.device.write_state("failed")

    @override
    async def terminate(self) -> None:
        """Force the DRBD device down immediately, and kill the programs that still use the device."""
        status = self.device.status()
        if status is not None and not status.has_disk:
            await self._record_disk_failure(status)
        self._primary_position = self._offer = None
        await self.device.down()
        self._is_standalone = False  # only now: until the device is down, a second call must know it is the only copy

    # ---------------------------------------------------------------- the connection

    async def _connect(self, invitation: ConnectionOffer, *, discard_my_data: bool = False) -> None:
        if self.device.status() is None:
            await self.device.up()
        peer = invitation.source if invitation.target == self._address else invitation.target
        self._offered_port = invitation.port
        await self._encrypt(next((one for one in self.replicas if one.address == peer), Replica("", peer)))
        status = self.device.status()
        if invitation == self._offer and status is not None and not status.is_standalone:
            return
        await self.device.disconnect()
        self._offer, self._connected_to = invitation, peer
        if not self._encryption_problem:
            await self.device.connect(
                self._address, peer, invitation.port, invitation.secret, discard_my_data=discard_my_data
            )

    async def _encrypt(self, peer: Replica | None) -> None:
        """Bring the keys of the connection up to date. This raises nothing, because a replica can work alone."""
        if peer is not None and self._address:
            ports = {drbd_port(self.context.properties), self._offered_port} - {0}
            self._encryption_problem = await self.device.encrypt(self._address, peer, ports)

    async def _invalidate_secret(self) -> None:
        await self.device.replace_secret()
        self._offer = None

    def _allow_standalone(self, is_allowed: bool) -> None:
        self.device.allow_standalone(is_allowed)
        self._is_standalone = is_allowed

    def _new_offer(self, peer: Replica) -> ConnectionOffer:
        port = drbd_port(self.context.properties)
        return ConnectionOffer(source=self._address, target=peer.address, port=port, secret=secrets.token_hex(16))

    def _in_sync_offer(self, position: DiskPosition) -> ConnectionOffer | None:
        if self._pair is None or self._peer is None:
            return None
        return self._pair.offer_without_resync({self._address, self._peer.address}, position)

    async def _read_pair(self) -> PairState:
        stored = await self.context.stored_values.read(PAIR_STATE_KEY)
        try:
            return decode(stored, PairState, PAIR_STATE_KEY) if stored is not None else PairState()
        except CorruptData as problem:
            raise ResourceFailed(str(problem)) from problem

    async def _write_pair(self, pair: PairState) -> None:
        if pair != self._pair:
            await self.context.stored_values.write(PAIR_STATE_KEY, encode(pair))
            self._pair = pair

    @property
    def _address(self) -> str:
        return next((one.address for one in self.replicas if one.node == self.context.node), "")

    @property
    def _peer(self) -> Replica | None:
        others = [one for one in self.replicas if one.node != self.context.node]
        return others[0] if len(others) == 1 else None
