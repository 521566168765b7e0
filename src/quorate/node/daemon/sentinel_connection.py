"""Connect the daemon to the sentinel (the node's supervisor process), and dispatch the sentinel's messages.

If the connection breaks, the daemon exits. The sentinel starts a new daemon, and two must never run at the same time.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from pathlib import Path

from quorate.core.authority.messages import SentinelReport
from quorate.core.incidents.lease_history import describe_lease_expiry
from quorate.core.network.paths import has_path_recovered
from quorate.model.base import LocalValue, replace
from quorate.node.context import NodeContext
from quorate.node.daemon.decisions.loop import DaemonStateMachine
from quorate.node.daemon.hosts import HostConnections
from quorate.node.daemon.peers import PeerEndpoints
from quorate.node.daemon.run_loop import RunLoop
from quorate.node.daemon.shutdown import GracefulShutdown
from quorate.node.daemon.upgrade import UpgradeTask
from quorate.node.etcd.member_health import MemberHealthTask
from quorate.node.log import log
from quorate.runtime.clock import boot_time_s
from quorate.wire import sentinel_channel as channel


class SentinelConnection:
    """Sends messages to the sentinel, and receives messages from it."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    @staticmethod
    async def connect(path: Path) -> SentinelConnection:
        """Connect to the sentinel of this node. Raises OSError if the sentinel does not listen."""
        reader, writer = await asyncio.open_unix_connection(path, limit=channel.MAX_LINE_BYTES)
        return SentinelConnection(reader, writer)

    def send(self, message: channel.ToSentinel) -> None:
        """Send a message to the sentinel, without waiting until the sentinel has read it."""
        self._writer.write(channel.encode(message))

    async def messages(self) -> AsyncIterator[tuple[channel.ToDaemon, bool]]:
        """Yield (message, is_last_in_batch) for each message from the sentinel, until EOF.

        May raise ChannelProtocolError.
        """
        lines = channel.LineDecoder()
        while data := await self._reader.read(1 << 16):
            arrived = lines.feed(data)
            for message in arrived:
                match message:
                    case (
                        SentinelReport()
                        | channel.StopNode()
                        | channel.ProcessListReport()
                        | channel.NetworkPathsReport()
                        | channel.UpgradeStepResult()
                    ):
                        yield message, message is arrived[-1]
                    case _:
                        raise channel.ChannelProtocolError(
                            f"the sentinel sent {type(message).__name__}, which only the daemon may send"
                        )

    async def close(self) -> None:
        """Close the connection to the sentinel after all messages were sent."""
        self._writer.close()
        await self._writer.wait_closed()


class SentinelDispatcher(LocalValue):
    """Dispatches the sentinel's messages to the daemon's components."""

    context: NodeContext
    run_loop: RunLoop
    decisions: DaemonStateMachine
    peers: PeerEndpoints
    hosts: HostConnections
    shutdown: GracefulShutdown
    member_health: MemberHealthTask
    upgrade: UpgradeTask
    states_changed: Callable[[], None]
    """Notifies API clients that states have changed without a store change."""

    async def receive(self, connection: SentinelConnection) -> None:
        """Dispatch messages from the sentinel (the node's supervisor). Exit the daemon if the connection breaks."""
        async for message, is_newest in connection.messages():
            match message:
                case SentinelReport():
                    self._on_report(message)
                    if is_newest:  # with a step per report, a lagging daemon would never catch up
                        self.run_loop.step_if_needed()
                    continue
                case channel.StopNode():
                    self.run_loop.spawn(self.shutdown.run())
                case channel.UpgradeStepResult():
                    self.upgrade.on_response(message)
                case channel.ProcessListReport(running=running, request=request, cannot_suspend=why):
                    membership = self.context.membership
                    membership.software = replace(membership.software, cannot_suspend=why)
                    self.upgrade.on_reexec(request)
                    self.context.processes = running
                    self.member_health.set_pid(running.get("etcd", 0))
                    self.hosts.on_processes(running)
                case channel.NetworkPathsReport(paths=paths, duplicate_nodes=duplicate_nodes):
                    self.context.view.observed = replace(
                        self.context.view.observed, stalled_daemons=message.stalled_services
                    )
                    if has_path_recovered(self.decisions.paths, paths):
                        self.hosts.announce_addresses()
                    self.decisions.on_paths(paths, duplicate_nodes)
            self.run_loop.step()
        log.warning("sentinel connection", detail="the connection to the sentinel was lost, so the daemon exits")
        self.run_loop.ended.set()

    def _on_report(self, report: SentinelReport) -> None:
        context = self.context
        context.report = report
        view = context.view
        before = replace(view.observed, silent_nodes=frozenset())  # no event is about these
        with context.supervisor.catch_errors("lease history"):
            self._note_lease_expiry(report)
        self.decisions.on_report(report)
        if before != replace(view.observed, silent_nodes=frozenset()):
            with context.supervisor.catch_errors("events"):
                self.states_changed()
        self.peers.on_report()
        if report.lease_until:
            context.measurements.lease_left_s.observe(max(0.0, report.lease_until - report.now), report.now)
        if context.cache_updated_at and report.lease_until - report.now > context.timings.renew_margin_s:
            self.run_loop.lease_is_safe.set()

    def _note_lease_expiry(self, report: SentinelReport) -> None:
        history, now = self.decisions.lease_history, boot_time_s()
        lease_s = self.context.membership.timings_in_use.lease_s
        if (expiry := history.add_report(report, now, self.context.wall_time_s(), lease_s)) is not None:
            self.decisions.own_lapses.add_expiry(expiry)
            cause = describe_lease_expiry(self.context.view, self.context.node, expiry)
            log.warning("lease", detail=f"the lease of this node has expired, because {cause}")
            log.info("lease history", **history.samples(now))
