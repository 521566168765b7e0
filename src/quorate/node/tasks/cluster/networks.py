"""Report this node's network interfaces to etcd. The coordinator (leader node) also records the cluster's networks.

Changes of interfaces and addresses arrive through netlink, and are debounced. A node can write its report only while it
is a cluster member or is asking to join (design §4, rule 14).
"""

from __future__ import annotations

import asyncio
import contextlib
from typing import Final

from quorate.adapters.kernel.interfaces import (
    AddressAdded,
    InterfaceAddress,
    Link,
    NetworkChange,
    NetworkChangeSocket,
    has_strict_rp_filter,
    list_links_and_addresses,
)
from quorate.core.network.discovery import DiscoveryResult, discover_networks, is_machine_replaced, reportable_adapters
from quorate.model import keys
from quorate.model.base import encode
from quorate.model.cluster.topology import AdapterStatus, NodeAdaptersStatus
from quorate.model.records import Guard, KeyAbsent, KeyUnchanged, Put, WatchBatch, Write, unchanged_guard
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.ports.store import StoreError

INTERFACE_CHANGE_DEBOUNCE_S: Final = 0.05
"""The debounce delay after a change of an interface.

An interface that goes down loses its addresses, and the kernel reports each one separately."""
RETRY_INTERVAL_S: Final = 1.0
"""Seconds until a failed or conflicting write is retried."""
CHECK_INTERVAL_S: Final = 30.0
"""Seconds between checks of the interfaces if the kernel reports no change.

The kernel drops reports if a socket is not read in time.
"""

_WATCHED_KEYS: Final = (
    *(keys.SPEC_NETWORK, keys.SPEC_NODE, keys.SPEC_CLUSTER, keys.SPEC_RESOURCE),
    *(keys.MEMBER, keys.JOIN_REQUEST, keys.COORDINATOR),
)


class NetworkTask:
    """Reports this node's network interfaces, and records the networks while this node is the coordinator."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self._wake = asyncio.Event()
        self._local_addresses = frozenset[tuple[int, str]]()
        """The pairs of interface index and address, as last read."""

    def on_change(self, batch: WatchBatch | None) -> None:
        """Recheck the networks after a relevant store change. `batch` is None if everything may have changed."""
        if batch is None or any(c.key.startswith(_WATCHED_KEYS) or c.key.endswith("/adapters") for c in batch.changes):
            self._wake.set()

    async def run(self) -> None:
        """Keep this node's interfaces and the cluster's networks up to date in the store. Never returns."""
        loop = asyncio.get_running_loop()
        netlink: NetworkChangeSocket | None = None
        try:
            netlink = NetworkChangeSocket(self._interfaces_changed)
            loop.add_reader(netlink.fileno(), netlink.read)
        except OSError as problem:
            log.warning("networks", detail=f"changes of links are not watched: {problem}")
        try:
            while True:
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(CHECK_INTERVAL_S):
                        await self._wake.wait()
                await asyncio.sleep(INTERFACE_CHANGE_DEBOUNCE_S)
                self._wake.clear()
                try:
                    settled = await self._write()
                except StoreError as problem:
                    log.debug("networks", detail=f"the networks are not written yet: {problem}")
                    settled = False
                if not settled:
                    self._wake.set()
                    await asyncio.sleep(RETRY_INTERVAL_S)
        finally:
            if netlink is not None:
                loop.remove_reader(netlink.fileno())
                netlink.close()

    def _interfaces_changed(self, change: NetworkChange) -> None:
        if (
            not isinstance(change, AddressAdded)
            or (change.interface_index, change.address) not in self._local_addresses
        ):
            self._wake.set()

    async def _write(self) -> bool:
        """Write changed interfaces and networks to the store. Return False if the write must be retried."""
        context, view = self._context, self._context.view
        guards, found = self._membership_guards(), list_links_and_addresses()
        if not guards or view.cluster is None:
            return True  # a change of the missing record starts the next check
        if found is not None:  # otherwise the kernel does not report the interfaces
            self._local_addresses = frozenset((one.interface_index, one.address) for one in found[1])
            key, known = keys.node_status_key(context.node, "adapters"), view.adapters.get(context.node)
            reported = reportable_adapters(view, _interfaces(*found))
            changed_at_s = known.record.other_machine_at_s if known is not None else 0.0
            if known is not None and is_machine_replaced(known.record.adapters, reported):
                changed_at_s = context.wall_time_s()
            status = NodeAdaptersStatus(
                node=context.node,
                incarnation=context.membership.incarnation,
                adapters=reported,
                other_machine_at_s=changed_at_s,
            )
            if known is None or known.record != status:
                before = unchanged_guard(key, known)
                if not (await context.store.commit([*guards, before], [Put(key, encode(status))])).succeeded:
                    return False
        return await self._record(discover_networks(view)) if context.leads() else True

    def _membership_guards(self) -> tuple[Guard, ...]:
        """Return etcd transaction guards that hold while this node is up or joining, or () if it must not write.

        A joining node must not write while etcd still lists a node with its number as up. The joining machine could be
        a clone, and its addresses would divert heartbeats from the original.
        """
        context, authority = self._context, self._context.view.authority
        me, join = authority.members.get(context.node), authority.joins.get(context.node)
        if me is not None and context.membership.is_up(authority):
            return (KeyUnchanged(keys.member_key(context.node), me.revision),)
        is_joining = join is not None and join.record.incarnation == context.membership.incarnation
        if join is None or not is_joining or (me is not None and me.record.state == "up"):
            return ()
        key = keys.member_key(context.node)
        return KeyUnchanged(keys.join_request_key(context.node), join.revision), unchanged_guard(key, me)

    async def _record(self, findings: DiscoveryResult) -> bool:
        """On the coordinator, write the discovered networks and node addresses. Return False on a write conflict."""
        view = self._context.view
        coordinator = view.authority.coordinator
        if not findings or coordinator is None:
            return True
        guards: list[Guard] = [KeyUnchanged(keys.COORDINATOR, coordinator.revision)]
        writes: list[Write] = []
        for network in findings.networks:
            key, known = keys.SPEC_NETWORK + network.id, view.networks.get(network.id)
            guards.append(unchanged_guard(key, known))
            writes.append(Put(key, encode(network)))
            if known is None:
                name_key = keys.name_index_key("network", network.name)
                guards.append(KeyAbsent(name_key))
                writes.append(Put(name_key, network.id.encode()))
                log.info("network found", network=network.name, prefixes=network.prefixes, role=network.role)
        for node in findings.nodes:
            key = f"{keys.SPEC_NODE}{node.node}"
            guards.append(KeyUnchanged(key, view.nodes[node.node].revision))
            writes.append(Put(key, encode(node)))
        return (await self._context.store.commit(guards, writes)).succeeded


def _interfaces(links: list[Link], addresses: list[InterfaceAddress]) -> list[AdapterStatus]:
    return [
        AdapterStatus(
            name=link.name,
            hardware_address=link.hardware_address,
            has_link=link.has_link,
            addresses=tuple(f"{a.address}/{a.prefix_length}" for a in addresses if a.interface_index == link.index),
            strict_source_check=has_strict_rp_filter(link.name),
        )
        for link in links
        if not link.loopback
    ]
