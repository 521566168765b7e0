"""Send heartbeats to external monitors (dead man's switches) while this node is the cluster's coordinator.

Each heartbeat requires a successful test write to etcd, because a full etcd still serves reads.
"""

from __future__ import annotations

import asyncio
from typing import Final

from quorate.control.execution.read_context import format_rfc3339
from quorate.model import keys
from quorate.model.base import LocalValue
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.records import KeyUnchanged, Put
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.monitoring.alerts import POLL_INTERVAL_S, cluster_name, deliver_alert
from quorate.ports.alerts import AlertMessage, AlertSender
from quorate.ports.secret_keys import SecretKeys
from quorate.ports.store import StoreError

RETRY_INTERVAL_S: Final = 10.0
STORE_WRITE_TIMEOUT_S: Final = 5.0


class MonitorHeartbeatTask(LocalValue):
    """Sends periodic heartbeats to external monitors (dead man's switches) while this node is the coordinator."""

    context: NodeContext
    sender: AlertSender
    secret_keys: SecretKeys

    async def run(self) -> None:
        """Keep one heartbeat task running per external monitor while this node is the coordinator. Never returns."""
        running = dict[tuple[str, int], asyncio.Task[None]]()
        async with asyncio.TaskGroup() as tasks:
            while True:
                known = self.context.view.active_receivers if self.context.leads() else {}
                wanted = {(name, one.revision): one.record for name, one in known.items() if one.record.alive_every_s}
                for gone in running.keys() - wanted.keys():
                    running.pop(gone).cancel()
                for new in wanted.keys() - running.keys():
                    running[new] = tasks.create_task(self._repeat(wanted[new]))
                await asyncio.sleep(POLL_INTERVAL_S)

    async def _repeat(self, monitor: AlertReceiver) -> None:
        now_s = asyncio.get_running_loop().time
        while True:
            began_s = now_s()
            await self.context.defer_to_leases()
            is_sent = await self._probe_store_write() and not await deliver_alert(
                self.sender, self.secret_keys, monitor, self._message()
            )
            await asyncio.sleep(began_s + (monitor.alive_every_s if is_sent else RETRY_INTERVAL_S) - now_s())

    async def _probe_store_write(self) -> bool:
        coordinator = self.context.view.authority.coordinator
        if coordinator is None or not self.context.leads():
            return False
        guards, writes = [KeyUnchanged(keys.COORDINATOR, coordinator.revision)], [Put(keys.MONITOR_HEARTBEAT, b"{}")]
        try:
            return (await self.context.store.commit(guards, writes, timeout_s=STORE_WRITE_TIMEOUT_S)).succeeded
        except StoreError as problem:
            log.retry("alert", detail=f"monitors get no heartbeat: {problem}")
            return False

    def _message(self) -> AlertMessage:
        cluster, at = cluster_name(self.context), format_rfc3339(self.context.wall_time_s())
        what = "the cluster has a coordinator, and the cluster database accepts writes"
        return AlertMessage(
            id=f"alive-{at}",
            state="alive",
            cluster=cluster,
            severity="info",
            kind="alive",
            what=what,
            at=at,
            text=f"{cluster}: {what}",
        )
