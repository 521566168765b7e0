"""The sentinel: the node's supervisor process, which sends heartbeats and enforces the lease (design §2).

Its event loop executes what `node.sentinel.loop` decides. When the lease expires, the sentinel freezes or kills the
resources' programs and removes their IP addresses, even if the node's other processes hang.

The sentinel is deliberately small, and its only library is msgspec. Its memory is locked, and it has
real-time priority if the machine allows that.
"""

from __future__ import annotations

import contextlib
import gc
import math
import os
import selectors
import signal
import socket
import sys
import tomllib
from typing import Final, cast

from quorate.adapters.kernel.hypervisor_clock import HypervisorClock
from quorate.core.authority.heartbeat_intervals import PeerTimings
from quorate.core.authority.lease import (
    LEASE_EXPIRED_REASON,
    FreezeGroups,
    KillFrozenGroups,
    PublishLeaseExpiry,
    ReportDaemonHang,
    StopAllResources,
    ThawGroups,
)
from quorate.core.authority.messages import RenewLease, SentinelDesiredState, SentinelReport, SuspendLimits
from quorate.core.authority.timings import FREEZE_DEADLINE_FRACTION, KILL_DEADLINE_FRACTION, HeartbeatTiming
from quorate.core.authority.watchdog_promise import WatchdogOrder
from quorate.node.config.paths import FilePaths
from quorate.node.config.retired_state import archive_state, archived_states
from quorate.node.hardening import acquire_process_lock, harden, log
from quorate.node.sentinel.address_guard import VirtualIpLeaseFilter
from quorate.node.sentinel.agent_stop import AgentStopper, stop_leftovers
from quorate.node.sentinel.daemon_connection import DaemonConnection
from quorate.node.sentinel.drills import DrillRunner, peer_addresses
from quorate.node.sentinel.fabric_routes import EtcdPeerRoutes
from quorate.node.sentinel.freezer import Freezer
from quorate.node.sentinel.hand_over import ConfigMessage, HandOverState, ShutdownState
from quorate.node.sentinel.handles import HandleRegistry, boot_id
from quorate.node.sentinel.handles_server import HandlesServer
from quorate.node.sentinel.heartbeat_sockets import AddressAnnouncer, HeartbeatSockets
from quorate.node.sentinel.loop import Output, SendDatagram, SentinelLoop
from quorate.node.sentinel.next_program import DRY_RUN_OPTION, RESUME_OPTION, SentinelReexec, dry_run_resume, take_over
from quorate.node.sentinel.node_processes import ProcessSupervisor
from quorate.node.sentinel.path_reports import PathReporter
from quorate.node.sentinel.pause_detector import PauseDetector
from quorate.node.sentinel.processes import STOP_SIGNALS
from quorate.node.sentinel.startup_config import StartupConfig
from quorate.node.sentinel.watchdog import WatchdogFeeder
from quorate.runtime import file_status
from quorate.runtime.clock import boot_time_s
from quorate.runtime.command_lines import RESTART_EXIT_STATUS
from quorate.runtime.saved_text import read_saved_text
from quorate.runtime.virtualization import is_virtual_machine
from quorate.wire import seen_logs
from quorate.wire import sentinel_channel as channel
from quorate.wire.lease_page import LeaseWriter, incarnation_hash

TERMINATE_LOG_PREFIX: Final = "killing all programs and removing all addresses"
"""The prefix of the log line about terminating all resources. The lab counts these lines."""
NODE_STOPPING_REASON: Final = "the node is stopping"
CHILD_STOP_TIMEOUT_S: Final = 5.0
"""Seconds between SIGTERM and SIGKILL for a child. A hung child must not keep the node from stopping."""
CHECK_INTERVAL_S: Final = 0.04
"""Seconds between two checks of processes, paths and routes. A lost network is only noticed after several heartbeats.
"""
IDLE_CHECK_INTERVAL_S: Final = 0.5
"""Seconds between two checks while no path is about to be lost, or has just returned."""
EVENT_LOOP_STALL_THRESHOLD_S: Final = 0.3
BIND_RETRY_INTERVAL_S: Final = 2.0
BIND_CHECK_INTERVAL_S: Final = 10.0
"""Seconds between checks for addresses while every address has its socket and every path works.

Each check lists all addresses from the kernel, which takes as long as ten heartbeats."""


class Sentinel:
    """The sentinel's event loop: it sends heartbeats, holds the lease and supervises the node's processes.

    `options` are the settings of node.toml. Unknown settings are ignored.
    """

    def __init__(
        self, file_paths: FilePaths, options: dict[str, object], lock: int, previous: HandOverState | None = None
    ) -> None:
        """Set up the sentinel. `lock` is the file descriptor of its lock file.

        `previous` is the state saved before a re-exec. If it is None, terminate any resources left from an earlier run.
        """
        self.file_paths = file_paths
        self.done = False
        self.exit_status = 0
        self._options = options
        self._lock = lock
        self._previous = previous
        known = StartupConfig.read(file_paths)
        self.node = known.node
        file_paths.hosts.mkdir(parents=True, exist_ok=True)
        boot = boot_id(file_paths.boot_id)
        self._selector = selectors.DefaultSelector()
        agents = AgentStopper(file_paths)
        self._handles_server = HandlesServer(
            HandleRegistry(file_paths.handles, boot, agents),
            self._selector,
            lambda: self.loop.lease.is_valid_or_suspended(boot_time_s()),
            self._on_all_terminated,
            lambda process: self._processes.host_of(process),  # noqa: PLW0108 - created below
        )
        self._watchdog = WatchdogFeeder(file_paths, options, boot, boot_time_s)
        self._lease_page = LeaseWriter(file_paths.lease_page)
        if previous is None:
            session, ended = int.from_bytes(os.urandom(7)) + 1, self._handles_server.wait_for_orphans()
            self._watchdog.take_over()
            self._lease_page.write(0, 0.0)
        else:
            session, ended = previous.loop.session, previous.loop.lease.ended
        self._address_guard = VirtualIpLeaseFilter(
            self._handles_server.handles, enabled=bool(options.get("address_guard", True))
        )
        self._drills = DrillRunner(self._handles_server.handles)
        self.loop = SentinelLoop(
            self.node, known.timings, session=session, boot_id=boot, ended=ended, paces=known.paces, now=boot_time_s()
        )
        self._pause_detector = PauseDetector(self.loop, HypervisorClock()) if is_virtual_machine() else None
        with contextlib.suppress(OSError, ValueError):  # missing at the first start; a corrupt file is ignored
            self.loop.exchange.seen_logs = seen_logs.decode(file_paths.seen_logs.read_bytes())
        port = int(cast("int", options.get("heartbeat_port", 7401)))
        self._network = HeartbeatSockets(
            self.node,
            file_paths.heartbeat_key.read_bytes(),
            port,
            self._selector,
            lambda network, frame: self.loop.receive(network, frame, boot_time_s()),
        )
        self._network.take_over(previous.heartbeat_sockets if previous else ())
        self._path_reporter = PathReporter(self.loop.exchange)
        self._address_announcer = AddressAnnouncer(self.loop.exchange)
        self._fabric_addresses = known.fabric_addresses
        self._set_addresses(known.addresses)
        self._fabric = EtcdPeerRoutes(
            self._fabric_addresses.get(self.node, ""),
            self._network.addresses.get(self.node, {}),
            managed=bool(options.get("manage_fabric", True)) and os.geteuid() == 0,
        )
        self._daemon_connection = DaemonConnection(
            file_paths.sentinel_socket,
            self._selector,
            self._handle_message,
            self._on_daemon_connected,
            previous.service if previous else -1,
        )
        self._processes = ProcessSupervisor(
            file_paths,
            options,
            known.timings,
            self._selector,
            self._handles_server,
            self._address_guard.table,
            self._daemon_connection.send,
        )
        self._freezer: Freezer | None = None
        if (frozen_group := self._processes.create_cgroups()) is not None:
            self._freezer = Freezer(
                frozen_group,
                self._handles_server.handles,
                self._lease_page,
                lambda groups: self.loop.on_settled(groups, boot_time_s()),
            )
            self._freezer.kill_all()  # a previous sentinel may have left it frozen
        agents.children.groups = self._processes.children.groups
        self._reexecutor = SentinelReexec(
            file_paths,
            options,
            self._selector,
            self._state,
            self._daemon_connection.send,
            self._processes.become_stand_in,
        )
        self._settings: dict[type, ConfigMessage] = {}
        """The last message of each kind about the peers, their timings, and the groups."""
        self._lease_renewed = False
        self._stepped_at = boot_time_s()
        self._bind_at = self._bound_at = self._checked_at = 0.0
        self._stopping = False
        self._stop_deadline = 0.0
        self._kill_at = 0.0
        self._archive_suffix = ""
        """The suffix with which the state directory is archived when the sentinel exits. If empty, it is not
        archived."""

    def start(self) -> None:
        """Open the sockets, and start the daemon and the shared resource host (the process that runs resources)."""
        previous = self._previous
        self._handles_server.listen(self.file_paths.handles_socket, previous.hosts if previous else ())
        reader, writer = socket.socketpair()
        writer.setblocking(False)
        signal.set_wakeup_fd(writer.fileno())
        self._wakeup = (reader, writer)
        self._selector.register(reader, selectors.EVENT_READ, self._on_signal)
        for number in STOP_SIGNALS:
            signal.signal(number, lambda *_: None)
        signal.signal(signal.SIGPIPE, signal.SIG_IGN)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)  # they were blocked for the re-exec
        now = boot_time_s()
        if previous is not None:
            self._resume(previous, now)
        self._processes.start(now)

    def _resume(self, previous: HandOverState, now: float) -> None:
        for message in previous.messages:
            self._handle_message(message)
        self.loop.resume(previous.loop, now)
        self._watchdog.resume()
        self._processes.take_over(previous.children, previous.request, now)
        self._fabric.choice.chosen.update(previous.routes)
        self.exit_status, self._archive_suffix = previous.end.exit_status, previous.end.archive_suffix
        self._stop_deadline = previous.end.limit_at
        if previous.end.begun:
            self._stop_node()
        log("the sentinel has replaced its program; no lease has expired")

    def _state(self) -> HandOverState | None:
        """Return the state that the sentinel must keep across a re-exec, or None if it cannot re-exec right now."""
        loop, daemon, hosts = (
            self.loop.state(),
            self._daemon_connection.descriptor,
            self._handles_server.descriptors(),
        )
        if loop is None or daemon is None or hosts is None:
            return None
        return HandOverState(
            loop=loop,
            messages=tuple(self._settings.values()),
            children=self._processes.children.state(),
            heartbeat_sockets=self._network.open_sockets(),
            service=daemon,
            hosts=hosts,
            lock=self._lock,
            routes=dict(self._fabric.choice.chosen),
            end=ShutdownState(self._stop_deadline, self._stopping, self.exit_status, self._archive_suffix),
            demands_watchdog=self._watchdog.is_in_demand,
        )

    # ---------------------------------------------------------------- the loop

    def step(self) -> None:
        """Run one iteration: wait for input, read all of it, check the timers, and execute the decisions."""
        now = boot_time_s()
        due = [self.loop.deadline()]
        for when in (self._stop_deadline or None, self._kill_at or None, self._processes.deadline(), self._bind_at):
            if when is not None:
                due.append(when)
        wake_at = min(*due, (self._freezer and self._freezer.deadline()) or math.inf)
        ready = self._selector.select(max(0.0, wake_at - now))
        for callback in dict.fromkeys(key.data for key, _ in ready):  # all heartbeat sockets have the same callback
            callback()
        now = boot_time_s()
        if (
            now - max(self._stepped_at, wake_at) > EVENT_LOOP_STALL_THRESHOLD_S
        ):  # the machine can also stall while the sentinel works
            self._processes.hang_detector.on_stall(now)
            self.loop.exchange.paths.record_stall(now)
        self._stepped_at = now
        self.loop.tick(now)
        self._execute_outputs()
        self._use_freezer(None)
        self._execute_outputs()
        if self._lease_renewed:
            self._lease_renewed = False
            self._replace_programs()
        self._watchdog.step(self.loop.lease, now)
        self.loop.set_watchdog(*self._watchdog.report, now)
        self._execute_outputs()
        if now >= min(due[1:]) or self._needs_check(now):
            self._checked_at = now
            self._run_periodic_checks(now)
        has_time = bool(self._kill_at) or self._watchdog.allows_stop(self.loop.lease, now)
        may_still_end = self._handles_server.is_terminating and has_time
        self.done = self._stopping and not self._processes.children.running() and not may_still_end

    def _needs_check(self, now: float) -> bool:
        since_s = now - self._checked_at
        if since_s < CHECK_INTERVAL_S:
            return False
        paths, lost = self.loop.exchange.paths, self._path_reporter.lost
        return since_s >= IDLE_CHECK_INTERVAL_S or paths.is_any_late(now) or (bool(lost) and lost != paths.lost_paths())

    def _run_periodic_checks(self, now: float) -> None:
        self._processes.check(now)
        if now >= self._bind_at:
            self._bind_at = now + BIND_RETRY_INTERVAL_S
            self._processes.kill_hanging(now)
            if now >= self._bound_at + BIND_CHECK_INTERVAL_S or self._network.lacks_socket or self._path_reporter.lost:
                self._bound_at = now
                self._network.bind_missing()
            self._fabric.restore(self._fabric_addresses, self._network.addresses)
        self._move_routes(now)
        self._drills.step(now)
        self._address_announcer.announce(self._network.addresses.get(self.node, {}), now)
        due_report = self._path_reporter.due_report(self.loop.links, now)
        if due_report is not None:
            self._daemon_connection.send(due_report)
        if self._stop_deadline and now >= self._stop_deadline:
            log(
                "the daemon did not stop in time; the sentinel kills all programs and removes all addresses of this "
                "node"
            )
            self._stop_node()
        if self._kill_at and now >= self._kill_at:
            self._kill_at = 0.0
            for name in self._processes.children.running():
                log(f"process {name} does not exit; it is killed")
                self._processes.children.kill(name)

    def _execute_outputs(self) -> None:
        while True:
            if self._pause_detector is not None:
                self._pause_detector.check()
            if not (outputs := self.loop.take_outputs()):
                return
            self._execute(outputs)

    def _execute(self, outputs: list[Output]) -> None:
        for output in outputs:
            match output:
                case SendDatagram(node=node, network=network, frame=frame):
                    self._network.send(node, network, frame)
                case SentinelReport():
                    self._daemon_connection.send(output)
                case StopAllResources(incarnation=incarnation, reason=reason):
                    self._terminate_all(incarnation, reason)
                case FreezeGroups() | KillFrozenGroups() | ThawGroups():
                    self._use_freezer(output)
                case PublishLeaseExpiry(incarnation=incarnation, until=until, ending_s=ending_s):
                    self._lease_renewed = True
                    self._handles_server.handles.begin_incarnation(incarnation)
                    self._lease_page.write(
                        incarnation_hash(incarnation),
                        until,
                        freezing_s=FREEZE_DEADLINE_FRACTION * ending_s if self._freezer else 0.0,
                        stop_timeout_s=KILL_DEADLINE_FRACTION * ending_s,
                        granted_until_s=output.granted_until,
                    )
                    self._address_guard.renew(until)
                case ReportDaemonHang():
                    pass  # the coordinator role is already released; `HangDetector` decides about a kill

    def _replace_programs(self) -> None:
        if self._previous is not None:
            self._previous = None
            self._processes.replace_daemon(boot_time_s())
        elif not self._stop_deadline and not self._stopping:
            self._reexecutor.execute_pending()
            if self._processes.is_stand_in:
                self._limit_suspension()

    def _move_routes(self, now: float) -> None:
        for node, fabric in self._fabric_addresses.items():
            if node != self.node:
                addresses = self._network.addresses.get(node, {})
                working, large_packet_networks = self.loop.networks_to(node, now)
                moved = self._fabric.update(node, fabric, addresses, working, large_packet_networks, now)
                if moved:
                    log(f"node {node} is now reached over network {moved}")

    def _set_addresses(self, addresses: dict[int, dict[str, str]]) -> None:
        self._network.set_addresses(addresses)
        self.loop.set_peers(self._network.peers(), boot_time_s())
        self._checked_at = 0.0

    # ---------------------------------------------------------------- the daemon

    def _on_daemon_connected(self) -> None:
        self.loop.report_now(boot_time_s())
        self._processes.on_daemon_connected(boot_time_s())
        self._path_reporter.resend_all()
        self._checked_at = 0.0
        if self._stop_deadline:
            self._daemon_connection.send(channel.StopNode())  # the previous daemon did not finish the stop

    def _handle_message(self, message: channel.ToSentinel | channel.ToDaemon) -> None:
        now = boot_time_s()
        self._processes.hang_detector.on_progress(now)
        match message:
            case SentinelDesiredState():
                self.loop.on_order(message, now)
            case RenewLease():
                self.loop.on_renewal(message, now)
            case WatchdogOrder():
                self._watchdog.apply_order(message)
            case channel.DaemonKeepalive():
                self.loop.on_progress(now)
            case channel.SetPeerAddresses():
                self._settings[channel.SetPeerAddresses] = message
                self._fabric_addresses = message.fabric
                self._fabric.choice.metrics = message.metrics
                self.loop.exchange.paths.history_length = message.history_length
                self._set_addresses(message.addresses)
            case SuspendLimits():
                self._settings[SuspendLimits] = message
                self._limit_suspension()
            case channel.SetHeartbeatTimings(timings=timings, peers=peers):
                self._settings[channel.SetHeartbeatTimings] = message
                self._processes.hang_detector.hang_limit_s = timings.hang_limit_s
                by_node = {
                    node: HeartbeatTiming(beat / 1000, silence / 1000) for node, (beat, silence) in peers.items()
                }
                self.loop.set_timings(timings, now, PeerTimings(timings.pace, by_node))
            case channel.MemberProgress(log=member_log, in_use=in_use, led=led):
                self.loop.set_member_log(member_log, now, in_use=in_use, led=led)
            case channel.SetPairSignal():
                self.loop.pair_signal = message.signal
            case channel.ReloadHeartbeatKeys():
                self._network.use_keys(self.file_paths.heartbeat_key.read_bytes())
            case _:
                self._handle_process_command(message, now)

    def _handle_process_command(self, message: channel.ToSentinel | channel.ToDaemon, now: float) -> None:
        match message:
            case channel.RunProcess(name=name, argv=argv):
                self._processes.children.keep_running(name, argv, now, essential=True)
            case channel.RunHost(name=name):
                self._processes.run_host(name, now)
            case channel.RunConsole():
                self._processes.run_console(now)
            case channel.RestartProcess(name=name):
                self._processes.children.kill(name)
            case channel.DumpState():
                self._reexecutor.save_state()
            case channel.ReexecSentinel():
                self._reexecutor.pending = message
            case channel.InjectFailure():
                others = peer_addresses(self.node, self._network.addresses, self._fabric_addresses)
                self._drills.execute(message, others, now)
            case channel.StopProcess(name=name):
                self._processes.children.stop(name)
            case channel.DaemonExiting(stop_node=stop_node, archive_state=suffix, restart=restart):
                self._archive_suffix = suffix or self._archive_suffix
                self.exit_status = RESTART_EXIT_STATUS if restart else 0
                if stop_node:
                    self._stop_node()
                else:
                    self.loop.on_daemon_stopping(now)
            case _:
                log(f"the daemon sent {type(message).__name__}, which only the sentinel may send")

    # ---------------------------------------------------------------- lease expiry

    def _limit_suspension(self) -> None:
        """Decide whether the groups' processes are frozen or killed when the node's lease expires.

        During a re-exec, a temporary fork guards the lease. It always kills, because its crash would leave groups
        frozen.
        """
        known = self._settings.get(SuspendLimits)
        if (
            isinstance(known, SuspendLimits)
            and self._freezer
            and not (self._stop_deadline or self._processes.is_stand_in)
        ):
            self._freezer.set_groups(known.groups)
            self.loop.limit_suspension({one.group: one.limit_s for one in known.groups})
        else:
            self.loop.limit_suspension(None)

    def _use_freezer(self, effect: FreezeGroups | KillFrozenGroups | ThawGroups | None) -> None:
        if self._freezer is None or self.loop.lease.revoked:
            return
        try:
            match effect:
                case FreezeGroups():
                    self._freezer.suspend(effect, block_addresses=self._address_guard.revoke)
                case KillFrozenGroups(groups=groups):
                    self._freezer.keep_only(groups)
                case ThawGroups(by=by):
                    self._freezer.resume(by)
                case None:
                    self._freezer.check(boot_time_s())
        except OSError as problem:
            self.loop.terminate(f"{LEASE_EXPIRED_REASON}, and {problem}", boot_time_s())

    def _terminate_all(self, incarnation: str, reason: str) -> None:
        log(f"{TERMINATE_LOG_PREFIX} of incarnation {incarnation}: {reason}")
        self._lease_page.write(
            incarnation_hash(incarnation), 0.0, stop_timeout_s=KILL_DEADLINE_FRACTION * self.loop.lease.ending_s
        )
        self._address_guard.revoke()
        if self._freezer is not None:
            self._freezer.kill_all()
        self._handles_server.terminate_all(incarnation, self._processes.children)

    def _on_all_terminated(self, incarnation: str) -> None:
        self.loop.on_all_terminated(incarnation, boot_time_s())
        self._execute_outputs()

    # ---------------------------------------------------------------- stopping

    def _on_signal(self) -> None:
        if not {signal.SIGTERM, signal.SIGINT} & set(self._wakeup[0].recv(64)):
            return
        if self._stop_deadline or not self._daemon_connection.connected:
            self._stop_node()
        else:
            if self.loop.lease.suspension is not None:  # frozen groups cannot stop gracefully
                self.loop.terminate(NODE_STOPPING_REASON, boot_time_s())
            limit_s = float(cast("float", self._options.get("shutdown_limit_s", 60.0)))
            self._stop_deadline = boot_time_s() + limit_s
            self._watchdog.on_node_stop(limit_s)
            self._limit_suspension()
            self._daemon_connection.send(channel.StopNode())

    def _stop_node(self) -> None:
        self._stopping = True
        self._stop_deadline = 0.0
        self._kill_at = boot_time_s() + CHILD_STOP_TIMEOUT_S
        self.loop.terminate(NODE_STOPPING_REASON, boot_time_s())
        self._execute_outputs()
        for name in list(self._processes.children.table):
            self._processes.children.stop(name)

    def close(self) -> None:
        """Clean up before the sentinel exits.

        Disarm the watchdog if that is safe, remove the packet filter if it protects no address, and remove the sockets.
        If the node has left the cluster, stop its orphaned OCF resources, and archive its state directory.
        """
        self._watchdog.close(safe=self.loop.lease.is_safe(boot_time_s()))
        self._address_guard.close()
        self._fabric.close()
        for path in (self.file_paths.sentinel_socket, self.file_paths.handles_socket):
            path.unlink(missing_ok=True)
        if self._archive_suffix:
            stop_leftovers(self.file_paths)
            try:
                log(
                    f"this machine is not a node any more; its state is kept in "
                    f"{archive_state(self.file_paths, self._archive_suffix)}"
                )
            except OSError as problem:
                log(f"{self.file_paths.state} cannot be renamed: {problem}; run quorate node cleanup --yes")


def _read_options(file_paths: FilePaths) -> dict[str, object]:
    if not file_status.exists(file_paths.settings):
        return {}
    with file_paths.settings.open("rb") as file:
        return tomllib.loads(read_saved_text(file))


def main() -> int:
    """Run the sentinel, the node's supervisor process, until the node is stopped. Return the exit status.

    `--continue` restores the state that the sentinel saved before a re-exec. `--try` is a dry run of `--continue`.
    """
    file_paths = FilePaths.from_environment()
    if DRY_RUN_OPTION in sys.argv:
        dry_run_resume(file_paths, boot_time_s())
        return 0
    if not file_status.exists(file_paths.identity):
        log(
            f"this machine is not a node, because {file_paths.identity} is missing: run 'quorate cluster create' or "
            "'quorate node join'"
        )
        for directory in archived_states(file_paths):
            log(f"this machine was a node before; its previous files are in {directory}")
        return 4
    previous = None
    try:
        if RESUME_OPTION in sys.argv:
            harden(_read_options(file_paths))  # the lease depends on this program as soon as it has taken over
            previous = take_over(file_paths, int(sys.argv[-1]))
        # Take the lock before any file is read or changed: a second sentinel would terminate the first one's programs
        # and addresses. Wait for a previous sentinel that is still exiting, because a stop is reported as finished as
        # soon as the daemon has exited.
        lock = previous.lock if previous else acquire_process_lock(file_paths.sentinel_lock, 2 * CHILD_STOP_TIMEOUT_S)
        if lock is None:
            log("this node already runs; nothing was changed")
            return 1
        options = _read_options(file_paths)
        sentinel = Sentinel(file_paths, options, lock, previous)
    except (OSError, ValueError, KeyError, TypeError, AttributeError) as problem:
        log(f"the node was not started: {type(problem).__name__}: {problem}")
        log(
            f"{file_paths.settings}, {file_paths.identity}, {file_paths.saved_cluster} or another file of this node is "
            f"damaged"
        )
        log("restore the file from a backup of this node; nothing was changed or deleted")
        return 1 if previous else 4  # with 1, systemd starts the node again
    if previous is None:
        harden(options)
    sentinel.start()
    gc.freeze()  # the modules stay loaded, so the garbage collector need not scan them
    while not sentinel.done:
        sentinel.step()
    sentinel.close()
    return sentinel.exit_status


if __name__ == "__main__":
    sys.exit(main())
