"""The standby role of a Replicated Disk: connecting to the primary, disconnecting, and resyncing."""

from __future__ import annotations

from typing import Final, override

from quorate.model.resources.replication import ReplicaDetails
from quorate.model.text.amounts import format_size
from quorate.resources.progress import report_waiting
from quorate.resources.replicated_disk.content import DrbdMetadata, choose_resync
from quorate.resources.replicated_disk.manifest import Settings
from quorate.resources.replicated_disk.pair import INITIAL_POSITION, ConnectionOffer
from quorate.resources.replicated_disk.replica import DiskReplica
from quorate.sdk.replicated_type import Replica
from quorate.sdk.resource_type import ResourceFailed

RESYNC_POLL_INTERVAL_S: Final = 0.25
RESYNC_CONNECT_TIMEOUT_S: Final = 10.0


def firewall_advice(port: int) -> str:
    """Return what the firewalls must pass. They see each packet twice: encrypted, and then as TCP."""
    return f"let the firewalls of both nodes accept TCP port {port} and ESP (IP protocol 50) from each other"


class DiskStandby(DiskReplica):
    """This node's replica of one disk, in the standby role."""

    _primary: Replica | None = None
    """The primary that this standby has been told to follow."""
    _is_rebuilt = False
    _progress = ""

    @override
    async def seal(self) -> None:
        """Disconnect DRBD, so that this standby receives no more writes. The primary then suspends I/O."""
        self._primary = self._offer = None
        await self.device.disconnect()

    @override
    async def stand_by(self, primary: Replica | None) -> None:
        """Connect to `primary` unless that requires a resync. Disconnect if `primary` is None."""
        self._primary, self._is_rebuilt = primary, False
        await (self._follow() if primary is not None else self.seal())

    @override
    async def fits(self) -> bool:
        """Return True if this standby can follow the primary without a resync."""
        if self._is_rebuilt:  # the cluster must learn of each rebuild before it orders the next one
            self._is_rebuilt = False
            return True
        return await self._follow()

    async def _follow(self) -> bool:
        """Connect to the primary if possible without a resync. Return False if a resync is needed."""
        if self.device.is_misconfigured():
            await self.terminate()
        position, status = await self._own_position(), self.device.status()
        if position is None or self._primary is None or (status is not None and status.is_connected):
            return position is not None
        if (invitation := self._in_sync_offer(position)) is not None:
            await self._connect(invitation)
            return True
        await self.device.disconnect()
        return self._offer_from(self._primary) is None

    @override
    async def rebuild(self, primary: Replica) -> None:
        """Resync this disk from `primary`, and return when the disk is in sync."""
        self._primary = None
        await self.terminate()
        try:
            await self._wait_for_resync(primary)
        except Exception:
            await self.terminate()
            raise
        finally:
            self._progress = ""
        recorded = await self.device.read_state()
        if recorded == "new" or isinstance(recorded, int):
            await self.device.write_state(INITIAL_POSITION)
        self._is_rebuilt, self._pair = True, None

    async def _wait_for_resync(self, primary: Replica) -> None:
        waited_s, max_bytes = 0.0, 1
        while (status := self.device.status()) is None or not status.is_in_sync:
            if status is not None and not status.has_disk:
                raise ResourceFailed("its disk has failed during the resync; repair or replace it")
            if status is not None and status.is_connected:
                await self._encrypt(self._peer)
                waited_s, max_bytes = 0.0, max(max_bytes, status.out_of_sync_bytes)
                percent = 100 * (max_bytes - status.out_of_sync_bytes) // max_bytes
                self._progress = f"{percent} % of {format_size(max_bytes)}"
                report_waiting(self.context, "copying")  # DRBD itself drops an unresponsive peer
            elif (waited_s := waited_s + RESYNC_POLL_INTERVAL_S) > RESYNC_CONNECT_TIMEOUT_S:
                if self._offer is not None:  # after a revert to a snapshot, a node's packets count as replayed
                    await self.device.renew_keys()
                raise ResourceFailed(self._why_not_connected(primary))
            else:
                await self._accept(primary)
                report_waiting(self.context, f"connecting to {primary.node}")
            await self.device.sleep(RESYNC_POLL_INTERVAL_S)

    async def _accept(self, primary: Replica) -> None:
        self._pair, device = await self._read_pair(), self.device
        if (invitation := self._offer_from(primary)) is None or invitation.ancestry is None:
            return
        if invitation != self._offer:
            await device.down()
            settings, content = self.read_settings(Settings), await device.content()
            self._identity = self._pair.identity
            source = DrbdMetadata(
                ancestry=invitation.ancestry, size_bytes=invitation.size_bytes, identity=self._identity
            )
            has_failed, takes_over = await device.read_state() == "failed", bool(settings.take_over_from)
            if (
                choose_resync(content, settings.device, source, has_failed=has_failed, takes_over=takes_over)
                == "changes"
            ):
                await device.prepare(self._identity, keeps_data=True)
            else:
                await device.write_state("failed")
                await device.prepare(self._identity, keeps_data=False)
                await device.write_state("new")
        await self._connect(invitation, discard_my_data=True)

    def _why_not_connected(self, primary: Replica) -> str:
        if self._offer is None:
            return f"the disk is not online on {primary.node}, so there is nothing to resync"
        return self._encryption_problem or f"DRBD does not reach {primary.node}; {firewall_advice(self._offer.port)}"

    def _offer_from(self, primary: Replica) -> ConnectionOffer | None:
        found = self._pair.invitation if self._pair is not None else None
        is_resync = found is not None and found.ancestry is not None
        return (
            found if found and is_resync and (found.source, found.target) == (primary.address, self._address) else None
        )

    @override
    def details(self) -> ReplicaDetails:
        """Return the progress of a resync."""
        return ReplicaDetails(progress=self._progress)
