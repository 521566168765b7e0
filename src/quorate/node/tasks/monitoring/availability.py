"""Record the downtime of groups in etcd.

Every node tracks outages, but only the coordinator (the cluster's elected leader) writes them to etcd. The coordinator
caches the records, and rereads them only after a failed write. A node stays coordinator when its daemon restarts, so
each daemon also saves the outages in a file for the next one.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from functools import partial
from typing import Final

from quorate.control.local_time import load_time_zone, month_and_end_time
from quorate.core.incidents.availability import COORDINATOR_LIVENESS_PERIOD_S, availability_updates, record_quorum_loss
from quorate.core.incidents.interruptions import InterruptionRecorder, KnownInterruptions
from quorate.model import keys
from quorate.model.base import CorruptData, decode, encode
from quorate.model.monitoring.availability import CoordinatorLastActive, GroupAvailability
from quorate.model.records import Delete, KeyUnchanged, Put, Write
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.monitoring.saved_state import SavedState
from quorate.ports.store import StoreError

CHECK_INTERVAL_S: Final = 5.0
STORE_READ_TIMEOUT_S: Final = 15.0
MAX_WRITES_PER_TRANSACTION: Final = 200


class AvailabilityTask:
    """Tracks the outages of all groups, and writes them to the store while this node is the coordinator."""

    def __init__(self, context: NodeContext) -> None:
        self._context, self._view = context, context.view
        self.recorder = InterruptionRecorder(context.node)
        self._cached: dict[str, GroupAvailability] = {}
        self._cached_epoch = 0
        """The epoch of the coordinator for which `_cached` is valid; 0 if the records must be read again."""
        self._last = CoordinatorLastActive(at_s=0.0)
        take_over = partial(self.recorder.take_over, self._view)
        self.saved = SavedState(
            context, context.file_paths.interruptions, KnownInterruptions, self.recorder.known, take_over
        )

    def on_change(self, changed: Collection[str] | None) -> None:
        """Update the tracked group outages after a cache update. `changed` is None if any key may have changed."""
        self.recorder.update(self._view, changed, self._context.wall_time_s())
        self.saved.has_changed.set()

    async def run(self) -> None:
        """Write the tracked group outages to the store every few seconds."""
        while True:
            await asyncio.sleep(CHECK_INTERVAL_S)
            await self._context.defer_to_leases()
            try:
                await self.write()
            except StoreError as problem:
                self._cached_epoch = 0
                log.info("availability", detail=f"interruptions of groups are not recorded yet: {problem}")

    async def write(self) -> None:
        """Write the changed availability records of groups, if this node is the coordinator. May raise StoreError."""
        coordinator, wall_s = self._view.authority.coordinator, self._context.wall_time_s()
        if coordinator is None or self._view.cluster is None or not self._context.leads():
            self._cached_epoch = 0
            return
        if self._cached_epoch != coordinator.record.epoch:
            await self._read(wall_s)
            self._cached_epoch = coordinator.record.epoch
        month_of = partial(month_and_end_time, load_time_zone(self._view.cluster_spec.time_zone))
        made = availability_updates(self._view, self.recorder, self._cached, wall_s, month_of)
        writes = list[Write]()
        stopping = all(self._view.node_intent(node).stopping for node in self._view.authority.up())
        if made or stopping != self._last.stopping or not 0 <= wall_s - self._last.at_s < COORDINATOR_LIVENESS_PERIOD_S:
            self._last = CoordinatorLastActive(at_s=wall_s, stopping=stopping)
            writes.append(Put(keys.COORDINATOR_ACTIVITY, encode(self._last)))
        for group, record in made.items():
            key = keys.AVAILABILITY + group
            writes.append(Put(key, encode(record)) if record is not None else Delete(key))
        for first in range(0, len(writes), MAX_WRITES_PER_TRANSACTION):
            guards = (KeyUnchanged(keys.COORDINATOR, coordinator.revision),)
            if not (
                await self._context.store.commit(guards, writes[first : first + MAX_WRITES_PER_TRANSACTION])
            ).succeeded:
                self._cached_epoch = 0
                return
        self._cached = {group: record for group, record in (self._cached | made).items() if record is not None}

    async def _read(self, wall_s: float) -> None:
        snapshot = await self._context.store.read(
            keys=(keys.COORDINATOR_ACTIVITY,), prefixes=(keys.AVAILABILITY,), timeout_s=STORE_READ_TIMEOUT_S
        )
        self._cached, last = {}, None
        for item in snapshot.items:
            try:
                if item.key == keys.COORDINATOR_ACTIVITY:
                    last = decode(item.value, CoordinatorLastActive, item.key)
                else:
                    group = item.key.removeprefix(keys.AVAILABILITY)
                    self._cached[group] = decode(item.value, GroupAvailability, item.key)
            except CorruptData as damaged:
                log.info("availability", detail=f"a damaged record is replaced: {damaged}")
        record_quorum_loss(self._view, self.recorder, self._cached, last, wall_s)
