"""Keep a witness host's etcd member from voting with a rolled-back disk.

While the member runs, the witness host reports the member's Raft log position to every node through the API. Before the
member starts, the witness host asks the nodes for the newest position that they have recorded.
`core.quorum.member_rollback` then decides whether the member may start.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.errors import EtcdError
from quorate.api.forwarding import Forwarder
from quorate.core.authority.messages import Peer, PeerObservation
from quorate.core.quorum.member_rollback import (
    StartDecision,
    decide_member_start,
    detect_local_rollback,
    detect_running_rollback,
)
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.model.quorum.witness_host import WitnessLogPosition, WitnessPeerNode
from quorate.node.etcd.witness_log import WitnessLogPositionFile
from quorate.node.store_client import tls_context
from quorate.node.witness.files import WitnessDirectory
from quorate.schema import internal_api

REQUEST_TIMEOUT_S: Final = 2.0
"""The timeout for one node's response."""
REPORT_INTERVAL_S: Final = 4.0
WAL_FLUSH_DELAY_S: Final = 1.0
"""The delay before a log position is reported. etcd counts an entry shortly before writing it to disk."""


class WitnessRollbackGuard:
    """Detects a rolled-back disk on a witness host, by comparing its etcd WAL position with the nodes' records."""

    def __init__(self, directory: WitnessDirectory) -> None:
        self._pki = directory.pki
        self._forwarder = Forwarder((directory.pki / "node.pem", directory.pki / "node.key"), tuple)
        self._seen = WitnessLogPositionFile(directory.wal_position_file)

    async def may_start(
        self, own: RaftLogPosition, nodes: tuple[WitnessPeerNode, ...], waited_s: float
    ) -> StartDecision:
        """Ask the nodes whether the witness's disk was rolled back, and decide whether its etcd member may start.

        `own` is the WAL position on that disk. `waited_s` is the time since a node first tried to reach the member.
        """
        older = detect_local_rollback(own, await self._seen.newest(own, save=False), QUORUM_RESOURCE_VOTER_ID)
        if older is not None:
            return older
        heard = await self._query_all(own, nodes, in_use=False)
        return decide_member_start(own, heard, {}, [node.node for node in nodes], waited_s)

    async def report_periodically(
        self, endpoint: str, nodes: Callable[[], tuple[WitnessPeerNode, ...]], stop: Callable[[], None]
    ) -> None:
        """Report the etcd member's WAL position to the nodes every few seconds. Never returns.

        `stop` is called if a rollback is detected and the member must stop.
        """
        async with EtcdClient([endpoint], tls=tls_context(self._pki)) as own:
            while True:
                await asyncio.sleep(REPORT_INTERVAL_S)
                try:
                    status = await own.status(endpoint)
                except EtcdError:
                    continue  # no member runs now
                await asyncio.sleep(WAL_FLUSH_DELAY_S)
                log = RaftLogPosition(f"{status.header.member_id:x}", status.raftIndex)
                if not await self.report(log, nodes(), has_leader=bool(status.leader)):
                    stop()

    async def report(self, log: RaftLogPosition, nodes: tuple[WitnessPeerNode, ...], *, has_leader: bool) -> bool:
        """Report the etcd member's WAL position to all nodes. Return False if the member must stop.

        A newer position on any node reveals a disk rollback. The member must then stop, unless quorum depends on it.
        """
        await self._seen.newest(log, save=True)
        heard = await self._query_all(log, nodes, in_use=True)
        return detect_running_rollback(log, heard, len(nodes) + 1, led=has_leader) is None

    async def _query_all(
        self, log: RaftLogPosition, nodes: tuple[WitnessPeerNode, ...], *, in_use: bool
    ) -> list[PeerObservation]:
        """Send the witness's WAL position to all nodes. Return the witness's position as each node has recorded it."""
        responses = await asyncio.gather(*(self._query(node, log, in_use=in_use) for node in nodes))
        return [
            PeerObservation(Peer(node.node, ""), epoch=0, up=False, acting=False, silent=False, seen_log=response)
            for node, response in zip(nodes, responses, strict=True)
            if response is not None
        ]

    async def _query(self, node: WitnessPeerNode, log: RaftLogPosition, *, in_use: bool) -> RaftLogPosition | None:
        body = WitnessLogPosition(member=log.member, last_entry=log.last_entry, in_use=in_use)
        try:
            async with asyncio.timeout(REQUEST_TIMEOUT_S):
                found = await self._forwarder.query(node, internal_api.COMPARE_WITNESS_LOG(body=body), None)
        except OSError:
            return None
        return RaftLogPosition(found.member, found.last_entry) if found is not None else None
