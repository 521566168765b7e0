"""Keep this node's cache of etcd up to date: read all keys, then watch for changes.

If the watch falls behind etcd's compaction, all keys are read again. On a cluster's first node, this module also writes
the initial configuration to etcd.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from quorate.core.authority.forced_epoch import timeline_of
from quorate.core.network.discovery import initial_networks
from quorate.model import keys
from quorate.model.base import CorruptData, decode, encode
from quorate.model.cluster.membership import CoordinatorRecord
from quorate.model.records import KeyAbsent, Put, StoreSnapshot, WatchBatch, Write
from quorate.node.config.identity import write_file_atomically
from quorate.node.context import NodeContext
from quorate.node.daemon.decisions.loop import DaemonStateMachine
from quorate.node.log import log
from quorate.ports.store import RevisionCompacted, StoreError, StoreUnavailable
from quorate.runtime import file_status
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import in_thread

READ_RETRY_INTERVAL_S: Final = 0.1
READ_TIMEOUT_S: Final = 1.0
MAX_READ_TIMEOUT_S: Final = 16.0
UNUSABLE_STORE_RETRY_S: Final = 5.0
"""Seconds between attempts to read a store that this node cannot use. Only an administrator can fix that."""
SCHEMA_VERSION_RECORD: Final = b'{"version":2}'
"""The schema version of the records. It rises only if this software cannot read existing stores."""

CacheListener = Callable[[WatchBatch | None], None]
"""A callback that runs after the cache has changed. Its argument is None after a full reload."""


class Watcher:
    """Keeps this node's cache up to date, and calls the `listeners` in order after each change."""

    def __init__(
        self, context: NodeContext, decisions: DaemonStateMachine, listeners: tuple[CacheListener, ...]
    ) -> None:
        self._context = context
        self._decisions = decisions
        self._listeners = listeners
        self._timeout_s = READ_TIMEOUT_S

    async def run(self) -> None:
        """Read the whole store, then apply its changes, until the task is cancelled."""
        while True:
            try:
                await self._read_and_watch()
            except RevisionCompacted:
                continue
            except StoreError as problem:
                log.retry("replication", detail=f"the cluster database cannot be read: {problem}")
                self._timeout_s = min(2 * self._timeout_s, MAX_READ_TIMEOUT_S)  # a large store may need more time
                await asyncio.sleep(READ_RETRY_INTERVAL_S)

    async def _read_and_watch(self) -> None:
        store, sent_at = self._context.store, boot_time_s()
        snapshot = await store.read(prefixes=keys.CACHED_PREFIXES, timeout_s=self._timeout_s)
        self._timeout_s = READ_TIMEOUT_S
        if (schema := snapshot.get(keys.SCHEMA)) is None:
            await self.initialize_store()
            return
        if schema.value != SCHEMA_VERSION_RECORD:
            log.error(
                "replication",
                detail="the cluster database contains records of another release of Quorate; this node does not read "
                "them",
                code="schema_differs",
                remedy="install the release that the other nodes have",
            )
            await asyncio.sleep(UNUSABLE_STORE_RETRY_S)
            return
        if self._is_replaced(snapshot):
            raise StoreUnavailable("the member that responded has the data from before a forced quorum")
        formed = self._context.file_paths.cluster_formed
        if not file_status.exists(formed):  # from now on, a missing data directory means data loss
            await in_thread(write_file_atomically, formed, self._context.identity.cluster_id.encode())
        self._decisions.on_full_read(snapshot.position, snapshot.items, sent_at)
        self._notify(None)
        async for batch in store.watch("", after_revision=snapshot.position.revision):
            self._decisions.on_watch(batch.position, batch.changes)
            self._notify(batch)

    def _is_replaced(self, snapshot: StoreSnapshot) -> bool:
        found = snapshot.get(keys.COORDINATOR)
        try:
            epoch = decode(found.value if found else b"", CoordinatorRecord).epoch
        except CorruptData:
            return False  # the cluster was not formed yet, or the status reports the corruption
        return timeline_of(epoch) < timeline_of(self._context.known_epoch)

    def _notify(self, batch: WatchBatch | None) -> None:
        for listener in self._listeners:
            listener(batch)

    async def initialize_store(self) -> None:
        """Write the initial configuration from `quorate cluster create` to an empty etcd. May raise StoreError.

        If this node has read cluster data before, write nothing and log a warning: etcd has been wiped or replaced.
        """
        file_paths, saved = self._context.file_paths, self._context.saved_cluster
        if file_status.exists(file_paths.cluster_formed):
            log.warning(
                "replication",
                detail="the cluster database holds nothing of this cluster, which has had one; nothing is written",
                code="store_foreign_or_emptied",
                where=str(file_paths.store),
                remedy="restore the etcd data directory of this node",
            )
            await asyncio.sleep(UNUSABLE_STORE_RETRY_S)
            return
        writes: list[Write] = [Put(keys.SCHEMA, SCHEMA_VERSION_RECORD), Put(keys.SPEC_CLUSTER, encode(saved.cluster))]
        for spec in saved.nodes:
            writes.append(Put(f"{keys.SPEC_NODE}{spec.node}", encode(spec)))
            writes.append(Put(keys.name_index_key("node", spec.name), str(spec.node).encode()))
        for network in initial_networks(saved.cluster, {}).values():  # the very first status must show them
            writes.append(Put(keys.SPEC_NETWORK + network.id, encode(network)))
            writes.append(Put(keys.name_index_key("network", network.name), network.id.encode()))
        writes += [Put(keys.USER + key, encode(user)) for key, user in saved.users.items()]
        writes += [Put(key, value) for key, value in saved.core_group.items()]
        await self._context.store.commit([KeyAbsent(keys.SCHEMA)], writes)
