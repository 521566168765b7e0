"""Control the process that manages the quorum storage (a shared disk or directory), and report its status.

The daemon sends a desired state, the `StorageDesiredState`, to `node.quorum.storage_process`. That state depends on the
cluster configuration, this node's lease, and the reachability of its peers (design §3).
"""

from __future__ import annotations

import asyncio
import contextlib
import hashlib
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.adapters.etcd.errors import EtcdError
from quorate.adapters.etcd.member_config import MemberSettings, MemberTls, etcd_launch_command
from quorate.core.authority.timings import PROFILES
from quorate.core.quorum.storage_claims import ControlMode, desired_claim_mode, has_active_peer
from quorate.model import keys
from quorate.model.base import decode, encode, replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.quorum.configuration import (
    MODELS_WITH_QUORUM_RESOURCE,
    QUORUM_MEMBER_NAME,
    QuorumSpec,
    QuorumStorageStatus,
)
from quorate.model.records import KeyUnchanged, Put
from quorate.node.context import NodeContext
from quorate.node.etcd.member import etcd_binary
from quorate.node.log import log
from quorate.node.quorum.witness_check import WitnessHostMonitor
from quorate.ports.store import StoreError
from quorate.runtime.clock import boot_time_s
from quorate.runtime.command_lines import python_module_argv
from quorate.runtime.tasks import start_task
from quorate.wire import quorum_channel
from quorate.wire import sentinel_channel as channel
from quorate.wire.quorum_channel import DATA_DIRECTORY_PLACEHOLDER, StorageDesiredState, StorageProcessStatus

STORAGE_HANDOVER_TIMEOUT_S: Final = 3.0
"""Seconds to wait until another node controls the quorum storage.

Another node sees within a heartbeat that the storage is free, and starts its member in a fraction of a second.
"""
LOG_POSITION_POLL_INTERVAL_S: Final = 1.0
RECONNECT_INTERVAL_S: Final = 0.05
IDLE_POLL_INTERVAL_S: Final = 0.5
"""Seconds between checks of the configuration while there is no quorum resource."""


class QuorumStorageConnection:
    """The daemon's connection to the quorum storage process.

    `run` reconnects after a disconnect and resends the desired state. The callback `changed` is called after every new
    status, and when the connection breaks.
    """

    def __init__(self, path: Path, changed: Callable[[], None]) -> None:
        self.storage_status: StorageProcessStatus | None = None
        """The storage process's last status. None while disconnected."""
        self._path = path
        self._changed = changed
        self._writer: asyncio.StreamWriter | None = None
        self._order: StorageDesiredState | None = None

    def send_order(self, order: StorageDesiredState) -> None:
        """Send the desired state to the quorum storage process, unless it is unchanged."""
        if order != self._order:
            self._order = order
            if self._writer is not None:
                self._writer.write(quorum_channel.encode(order))

    def retire(self) -> None:
        """Notify the storage process that the cluster no longer uses the quorum storage."""
        if self._order is not None:
            self.send_order(replace(self._order, mode="release", retired=True))

    async def run(self) -> None:
        """Connect to the storage process and read its status, reconnecting as needed. Never returns."""
        while True:
            try:
                reader, self._writer = await asyncio.open_unix_connection(
                    self._path, limit=quorum_channel.MAX_LINE_BYTES
                )
                if self._order is not None:
                    self._writer.write(quorum_channel.encode(self._order))
                while line := await reader.readline():
                    self.storage_status = decode(line, StorageProcessStatus)
                    self._changed()
            except OSError, ValueError:
                pass
            finally:
                if self._writer is not None:
                    self._writer.close()
                    self._writer, self.storage_status = None, None
                    self._changed()
            await asyncio.sleep(RECONNECT_INTERVAL_S)


class QuorumResourceTask:
    """Controls this node's quorum storage process, and reports its status to the cluster."""

    def __init__(self, context: NodeContext, holder_changed: Callable[[], None]) -> None:
        """Set up the task. The callback `holder_changed` runs when another node takes over the quorum storage."""
        self._context = context
        self._holder_changed = holder_changed
        self.connection = QuorumStorageConnection(context.file_paths.quorum_socket, self._wake)
        self._running: asyncio.Task[None] | None = None
        self._woken = asyncio.Event()
        self._alone_since = boot_time_s()
        self._last_report: QuorumStorageStatus | None = None
        self._progress = (0, 0)
        self._progress_at = 0.0
        self._leaving = False
        self._cached_ca_digest = ""
        self.witness = WitnessHostMonitor(context.file_paths)

    @property
    def storage_status(self) -> StorageProcessStatus:
        """The storage process's last status, or an empty one while disconnected."""
        return self.connection.storage_status or StorageProcessStatus()

    def _wake(self) -> None:
        self._woken.set()

    # ---------------------------------------------------------------- running

    async def run(self) -> None:
        """Keep the quorum storage process's desired state current, and report its status. Never returns."""
        try:
            while True:
                self._update_order()
                if self.storage_status.holder != self._context.storage_holder:
                    self._context.storage_holder = self.storage_status.holder
                    # The etcd client must learn this immediately: if only the quorum resource votes, its member is the
                    # whole store.
                    self._holder_changed()
                await self.witness.check(self._context.quorum_spec)
                await self._report()
                await self._poll_progress()
                self._woken.clear()
                if self._running is None and not self._context.quorum_spec.kind:
                    await self._context.wait_for_next_check(IDLE_POLL_INTERVAL_S)
                    continue
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(self._context.timings.heartbeat_s):
                        await self._woken.wait()
        finally:
            await self.witness.aclose()
            if self._running is not None:
                self._running.cancel()

    async def hand_over(self, timeout_s: float = STORAGE_HANDOVER_TIMEOUT_S) -> None:
        """Release the quorum storage because this node is leaving, and wait until another node controls it."""
        self._leaving = True
        others = self._context.view.authority.up().keys() - {self._context.node}
        if not self.storage_status.controls_storage or not others:
            return
        self._update_order()
        try:
            async with asyncio.timeout(timeout_s):
                while self._context.view.quorum_holder() in {0, self._context.node}:
                    await self._context.stepped()
        except TimeoutError:
            log.warning("quorum resource", detail="no other node has taken the quorum storage over in time")

    async def reload_cas(self, timeout_s: float) -> None:
        """Make the etcd member on the quorum disk or directory reload its CA certificates, by restarting it.

        Wait up to `timeout_s` until the member has a leader again. Nothing restarts if the member runs on another node.
        """
        self._cached_ca_digest = ""
        self._update_order()
        if not self.storage_status.runs:
            return
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                while self.storage_status.controls_storage:
                    with contextlib.suppress(EtcdError):
                        is_new = self.storage_status.authorities == self._cached_ca_digest
                        if is_new and (await self._context.etcd_client.status(self._member_url())).leader:
                            return
                    await asyncio.sleep(RECONNECT_INTERVAL_S)

    def _member_url(self) -> str:
        own = self._context.local_spec()
        return f"https://{own.fabric_address}:{own.quorum_client_port}"

    def _ca_digest(self) -> str:
        if not self._cached_ca_digest:
            with contextlib.suppress(OSError):  # no member can start without this file
                accepted = (self._context.file_paths.pki / "node-ca.pem").read_bytes()
                self._cached_ca_digest = hashlib.sha256(accepted).hexdigest()
        return self._cached_ca_digest

    def _update_order(self) -> None:
        context, spec = self._context, self._context.quorum_spec
        now = boot_time_s()
        report = context.report
        if report is None or has_active_peer(report.heard):
            self._alone_since = now
        has_storage = spec.kind in {"directory", "block_device"}
        if not has_storage and self._running is None:
            return
        if self._running is None:
            context.send_to_sentinel(
                channel.RunProcess(
                    channel.STORAGE_PROCESS_NAME, python_module_argv("quorate.node.quorum.storage_process")
                )
            )
            self._running = start_task(context.supervisor.run("quorum link", self.connection.run), "quorum link")
        if not has_storage:
            self._stop_storage_process()
            return
        lease_held = report is not None and report.lease_until > now
        own = context.local_spec()
        alone = spec.model == "disk_only" or not any(node.votes for node in context.nodes())
        mode = desired_claim_mode(
            here=spec.model in MODELS_WITH_QUORUM_RESOURCE or bool(spec.votes or spec.vote_pending),
            leaving=self._leaving,
            lease_held=lease_held,
            may_run=(bool(own.votes) or alone) and not (context.prevents_quorum and not lease_held),
            alone_for_s=now - self._alone_since,
            timings=context.timings,
        )
        self.connection.send_order(self._order(spec, own, mode))

    def _stop_storage_process(self) -> None:
        self.connection.retire()
        if self.storage_status.controls_storage:
            return
        context = self._context
        context.send_to_sentinel(channel.StopProcess(channel.STORAGE_PROCESS_NAME))
        if self._running is not None:
            self._running.cancel()
            self._running = None
        self.connection = QuorumStorageConnection(context.file_paths.quorum_socket, self._wake)

    def _order(self, spec: QuorumSpec, own: NodeSpec, mode: ControlMode) -> StorageDesiredState:
        assert spec.kind in {"directory", "block_device"}
        # A member that may have voted must never start with empty data: it could vote twice in the same election.
        may_create = any(f"{m.id:x}" == spec.member and m.isLearner and not m.name for m in self._context.store_members)
        return StorageDesiredState(
            mode=mode,
            kind=spec.kind,
            path=spec.path,
            cluster=self._context.identity.cluster_id,
            node=own.node,
            profile=spec.profile,
            member=spec.member,
            may_create=may_create,
            known=bool(spec.member or spec.votes),
            argv=self._argv(own, spec),
            term=self._progress[0],
            index=self._progress[1],
            authorities=self._ca_digest(),
        )

    def _argv(self, own: NodeSpec, spec: QuorumSpec) -> tuple[str, ...]:
        pki, timings = self._context.file_paths.pki, PROFILES[self._context.saved_cluster.cluster.profile]
        peer = f"{own.fabric_address}:{own.quorum_peer_port}"
        listed = tuple(
            (m.name or QUORUM_MEMBER_NAME, m.peerURLs[0].removeprefix("https://"))
            for m in self._context.store_members
            if m.peerURLs and (m.name or f"{m.id:x}" == spec.member)
        )
        known = any(name == QUORUM_MEMBER_NAME for name, _ in listed)
        settings = MemberSettings(
            name=QUORUM_MEMBER_NAME,
            data_dir=Path(DATA_DIRECTORY_PLACEHOLDER),
            client=f"{own.fabric_address}:{own.quorum_client_port}",
            peer=peer,
            initial_cluster=listed if known else ((QUORUM_MEMBER_NAME, peer),),
            token=self._context.identity.cluster_id,
            state="existing",
            heartbeat_ms=round(timings.store_heartbeat_s * 1000),
            election_ms=round(timings.store_election_s * 1000),
            tls=MemberTls(pki / "node.pem", pki / "node.key", pki / "node-ca.pem"),
        )
        return etcd_launch_command(settings, etcd_binary(self._context.settings.etcd), self._context.installed_etcd)

    # ---------------------------------------------------------------- reporting

    async def _report(self) -> None:
        context = self._context
        member = context.view.authority.up().get(context.node)
        storage_status = (
            self.witness.storage_status
            if self._context.quorum_spec.kind == "witness"
            else self.connection.storage_status
        )
        report = context.report
        reported = context.view.quorum_status(context.node)
        if storage_status is None and self._running is None and reported is not None and reported.controls_storage:
            storage_status = (
                StorageProcessStatus()
            )  # the storage process has released everything and exited, so it cannot report that itself
        if (
            member is None
            or storage_status is None
            or report is None
            or report.incarnation != member.record.incarnation
        ):
            return
        status = QuorumStorageStatus(
            incarnation=member.record.incarnation,
            controls_storage=storage_status.controls_storage,
            runs=storage_status.runs,
            lacks_data=storage_status.lacks_data,
            reached=storage_status.reached,
            seen_holder=storage_status.holder,
            code=storage_status.code,
            problem=storage_status.problem,
        )
        if status == self._last_report and context.view.quorum_status(context.node) == status:
            return
        try:
            committed = await context.store.commit(
                [KeyUnchanged(keys.member_key(context.node), member.revision)],
                [Put(keys.node_status_key(context.node, "quorum"), encode(status))],
            )
        except StoreError:
            return  # the next step tries again
        if committed.succeeded:
            self._last_report = status

    async def _poll_progress(self) -> None:
        context = self._context
        if not self.storage_status.runs or boot_time_s() < self._progress_at:
            return
        self._progress_at = boot_time_s() + LOG_POSITION_POLL_INTERVAL_S
        try:
            status = await context.etcd_client.status(self._member_url(), timeout_s=context.timings.heartbeat_s)
        except EtcdError:
            return
        self._progress = (status.raftTerm, status.raftIndex)
