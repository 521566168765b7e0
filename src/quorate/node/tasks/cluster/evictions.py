"""Remove evicted nodes' records and leftover etcd members, on the coordinator (the elected leader node).

`core.membership.eviction_steps` decides each step, and `node.etcd.voters` removes an evicted node's vote.
"""

from __future__ import annotations

from typing import Final

from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.etcd.messages import Member
from quorate.core.membership.eviction_steps import EvictionTransaction, EvictionWait, next_eviction_step
from quorate.model import keys
from quorate.model.messages.message import with_node_prefix
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.ports.store import StoreError

CHECK_INTERVAL_S: Final = 0.3
ORPHAN_SWEEPS_PER_EVICTION: Final = 40


class EvictionTask:
    """Executes evictions while this node is the coordinator."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self._view = context.view
        self._store = context.store
        self._etcd_client = context.etcd_client
        self._sweeps = 1

    async def run(self) -> None:
        """On the coordinator, advance all pending node evictions every `CHECK_INTERVAL_S`. Never returns."""
        while True:
            if self._context.leads():
                try:
                    await self.check()
                except (EtcdError, StoreError) as problem:
                    log.retry("eviction", detail=f"an eviction is delayed: {problem}")
            else:
                self._sweeps = 1
            await self._context.wait_for_next_check(CHECK_INTERVAL_S)

    async def check(self) -> None:
        """Take the next step of every eviction. May raise EtcdError and StoreError."""
        wanted = [n for n, k in self._view.node_intents.items() if k.record.eviction is not None]
        wanted = [node for node in wanted if node in self._view.nodes]
        if not wanted and not (self._sweeps and self._view.evicted):
            return
        members = await self._etcd_client.members(timeout_s=self._etcd_client.short_timeout_s)
        for node in wanted:
            await self._advance(node, members)
        if self._sweeps:
            self._sweeps -= 1
            await self._remove_orphan_members(members)

    async def _advance(self, node: int, members: tuple[Member, ...]) -> None:
        known = self._view.nodes.get(node)
        if known is None:
            return
        url = known.record.peer_url
        mine = next((member.id for member in members if url in member.peerURLs), None)
        statuses = await self._store.read(prefixes=[f"{keys.STATUS}{node}/"])
        at = self._context.wall_time()  # for display
        at_s = self._context.wall_time_s()  # for the rejoin delay
        step = next_eviction_step(self._view, node, mine, [item.key for item in statuses.items], at, at_s)
        match step:
            case EvictionWait(why=why):
                if why:
                    log.retry("eviction", detail=why)
            case EvictionTransaction(guards=guards, writes=writes, removes=removes):
                committed = await self._store.commit(guards, writes)
                if removes and committed.succeeded:
                    self._sweeps = ORPHAN_SWEEPS_PER_EVICTION
                    log.info("eviction", detail=f"{with_node_prefix(known.record.name)} was evicted")

    async def _remove_orphan_members(self, members: tuple[Member, ...]) -> None:
        listed = {known.record.peer_url for known in self._view.nodes.values()}
        evicted = {known.record.peer for known in self._view.evicted.values()} - listed - {""}
        for member in members:
            if evicted & set(member.peerURLs):
                await self._etcd_client.remove_member(member.id)
                log.info("eviction", detail=f"etcd member {member.id:x} of an evicted node was removed")
