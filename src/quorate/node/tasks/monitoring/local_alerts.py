"""Send an alert directly from this node if the cluster cannot record alerts.

`core.alerts.local_alerts` decides when to send. The outage may be due to a failed disk, so sending uses only data in
memory. All file I/O happens outside the sending path, with a short timeout.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Iterable
from functools import partial
from typing import Final

from quorate.adapters.encryption import Keyring
from quorate.control.local_time import format_local_time
from quorate.control.queries.stale_data import (
    CACHE_STALE_AFTER_S,
    STORE_OUTAGE_PROBLEM_CODES,
    STRANDED_PAIR_PROBLEM_CODES,
)
from quorate.core.alerts.cluster_alerts import NotificationPhase, alert_for_problem, with_delivery_result
from quorate.core.alerts.local_alerts import (
    ALERT_DELAY_AFTER_BOOT_S,
    LocalAlertState,
    describe_local_state,
    has_coordinator,
    is_alert_sender,
)
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import CorruptData, decode, encode, replace
from quorate.model.history.change_id import ULID_RANDOM_BYTES, create_change_id
from quorate.model.monitoring.alerts import Alert, AlertReceiver
from quorate.model.problems import Problem, Severity, error
from quorate.node.config.identity import write_file_atomically
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.database.store_snapshot import read_store_snapshot
from quorate.node.tasks.monitoring.alerts import POLL_INTERVAL_S, build_alert_message, cluster_name, deliver_alert
from quorate.ports.alerts import AlertSender
from quorate.runtime.clock import boot_time_s
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding

DISK_TIMEOUT_S: Final = 2.0
_FILE_ERRORS: Final = (OSError, DiskNotResponding, CorruptData)


class LocalAlertTask:
    """Sends the alert `node_cannot_report` directly from this node when the cluster cannot record alerts.

    `causes` returns the problems that may explain the outage, the likeliest first. `started_s` is the node's start
    time, in seconds since boot.
    """

    def __init__(
        self,
        context: NodeContext,
        sender: AlertSender,
        entropy: Callable[[int], bytes],
        *,
        causes: Callable[[], Iterable[Problem]],
        cannot_record: Callable[[], bool],
        is_stopping: Callable[[], bool],
        started_s: float,
    ) -> None:
        self._context, self._paths, self._sender, self._entropy = context, context.file_paths, sender, entropy
        self._causes, self._cannot_record, self._is_stopping = causes, cannot_record, is_stopping
        self._started_s = started_s
        self._state = self._in_run = self._on_disk = LocalAlertState()
        self._run, self._disk = (DiskExecutor(str(one), DISK_TIMEOUT_S) for one in (self._paths.run, self._paths.state))
        self._snapshot_receivers: list[AlertReceiver] | None = None
        self._keys, self._keys_read_for = b"", list[AlertReceiver]()
        self._sending = dict[str, asyncio.Task[None]]()

    async def run(self) -> None:
        """Periodically check whether the cluster can record alerts, and send one directly if not. Never returns."""
        await self.load()
        async with asyncio.TaskGroup() as deliveries:
            while True:
                await asyncio.sleep(POLL_INTERVAL_S)
                self.step(boot_time_s(), deliveries)
                await self.sync_files()

    def step(self, now_s: float, deliveries: asyncio.TaskGroup) -> None:
        """Raise or resolve the `node_cannot_report` alert, and start the deliveries that are due."""
        if self._is_stopping():
            return
        context, wall_s, was_open = self._context, self._context.wall_time_s(), self._state.is_open
        may_send = now_s - self._started_s >= ALERT_DELAY_AFTER_BOOT_S and (
            context.leads() or is_alert_sender(context.node, context.heard(), context.view.observed.stalled_daemons)
        )
        if trouble := self._alerting_failure():
            self._state = self._state.on_problem(now_s, partial(self._alert, trouble, now_s), may_send=may_send)
        else:
            self._state = self._state.on_healthy(now_s, wall_s)
        if self._state.is_open != was_open:
            log.warning("alert", detail=f"{'ended' if was_open else 'error'}: {self._state.alerts[-1].what}")
        self._sending = {name: task for name, task in self._sending.items() if not task.done()}
        if not trouble and not self._sending:  # a "began" in flight still needs its "ended"
            self._state = self._state.pruned(self._receivers())
        for receiver in self._receivers():
            due = self._state.next_notification(receiver, wall_s, may_send=may_send)
            if due is not None and receiver.name not in self._sending:
                self._sending[receiver.name] = deliveries.create_task(self._send(receiver, *due))

    def _alerting_failure(self) -> str:
        """Return a phrase that says why the cluster cannot send alerts, or "" if it can."""
        if not self._context.cache_updated_at or self._context.cache_age_s() >= CACHE_STALE_AFTER_S:
            return "has had no response from the cluster database"
        if self._cannot_record():
            return "has been unable to record alerts"
        return "" if has_coordinator(self._context.report) else "has had no coordinator"

    def _alert(self, trouble: str, now_s: float, age_s: float) -> Alert:
        context, wall_s, name = self._context, self._context.wall_time_s(), self._context.local_spec().name
        cause = None
        with context.supervisor.catch_errors(
            "causes of an alert"
        ):  # the same error can have stopped the ordinary alerts
            errors = (one for one in self._causes() if one.severity is Severity.ERROR)
            cause = max(
                errors,
                key=lambda one: (one.code in STRANDED_PAIR_PROBLEM_CODES, one.code in STORE_OUTAGE_PROBLEM_CODES),
                default=None,
            )
        others = [spec for spec in context.nodes() if spec.node != context.node]
        details = (
            describe_local_state(context.view, others, context.report, now_s) if context.report is not None else []
        )
        if cause is not None and cause.code not in STORE_OUTAGE_PROBLEM_CODES:
            details.append(cause.what)
        problem = error(
            "node_cannot_report",
            where=f"node.{name}",
            node=name,
            trouble=trouble,
            since=format_local_time(context.view, wall_s, wall_s - age_s),
            steps=cause.remedy if cause is not None else f"see the cause on {name}: quorate status",
        )
        made = alert_for_problem(problem, create_change_id(wall_s, self._entropy(ULID_RANDOM_BYTES)), wall_s - age_s)
        return replace(made, consequences=tuple(details))

    async def _send(self, receiver: AlertReceiver, alert: Alert, phase: NotificationPhase) -> None:
        message = build_alert_message(cluster_name(self._context), alert, phase)
        why = await deliver_alert(self._sender, Keyring(lambda: self._keys), receiver, message)
        wall_s = self._context.wall_time_s()
        alerts = (
            with_delivery_result(one, receiver.name, phase, wall_s, why) if one.id == alert.id else one
            for one in self._state.alerts
        )
        self._state = replace(self._state, alerts=tuple(alerts))

    def _receivers(self) -> list[AlertReceiver]:
        if not self._context.cache_updated_at:
            return self._snapshot_receivers or []
        return [known.record for known in self._context.view.active_receivers.values()]

    async def load(self) -> None:
        """Load the local alerts that the previous daemon saved, preferring the newer copy in /run if it exists."""
        with contextlib.suppress(*_FILE_ERRORS):
            self._state = self._on_disk = decode(
                await self._disk.run(self._paths.local_alerts_on_disk.read_bytes), LocalAlertState
            )
        with contextlib.suppress(*_FILE_ERRORS):
            self._state = self._in_run = decode(
                await self._run.run(self._paths.local_alerts.read_bytes), LocalAlertState
            )

    async def sync_files(self) -> None:
        """Save the local alerts, and cache the receivers and secret keys. Disk errors are ignored."""
        with contextlib.suppress(*_FILE_ERRORS):
            if (state := self._state) != self._in_run:
                await self._run.run(partial(write_file_atomically, self._paths.local_alerts, encode(state)))
                self._in_run = state
        with contextlib.suppress(*_FILE_ERRORS):
            if self._snapshot_receivers is None and self._state.alerts and not self._context.cache_updated_at:
                await self._disk.run(self._read_snapshot)
        with contextlib.suppress(*_FILE_ERRORS):
            if (receivers := self._receivers()) != self._keys_read_for or self._state.alerts:
                self._keys, self._keys_read_for = await self._disk.run(self._paths.secret_keys.read_bytes), receivers
        with contextlib.suppress(*_FILE_ERRORS):
            if (state := LocalAlertState(alerts=self._state.alerts)) != self._on_disk:
                await self._disk.run(partial(write_file_atomically, self._paths.local_alerts_on_disk, encode(state)))
                self._on_disk = state

    def _read_snapshot(self) -> None:
        """Load the alert receivers into memory from this node's on-disk snapshot of etcd."""
        snapshot, found = read_store_snapshot(self._paths.store_snapshot), list[AlertReceiver]()
        if snapshot is None or snapshot.manifest.cluster_id != self._context.identity.cluster_id:
            log.warning("alert", detail="no alert is sent: this node has no usable snapshot of the cluster database")
        else:
            wanted = (
                one for one in snapshot.entries if one.key.startswith((keys.SPEC_ALERT_RECEIVER, keys.INTENT_CLUSTER))
            )
            view = ClusterView().copy_with_writes((one.key, one.value) for one in wanted)
            found = [known.record for known in view.active_receivers.values()]
        self._snapshot_receivers = found
