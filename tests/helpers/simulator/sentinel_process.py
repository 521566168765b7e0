"""Simulate the sentinel of a node, with its real run loop and the effects of its outputs on the machine.

The simulation calls each step of the loop. In the simulation, the end of all resources can take long or fail. The
simulated process works like `node.sentinel` and `node.sentinel.handles_server`.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator

from quorate.core.authority.lease import (
    DECLARED_DOWN_REASON,
    LEASE_EXPIRED_REASON,
    FreezeGroups,
    KillFrozenGroups,
    PublishLeaseExpiry,
    ReportDaemonHang,
    StopAllResources,
    ThawGroups,
)
from quorate.core.authority.messages import RenewLease, SentinelDesiredState, SentinelReport, SuspendLimits
from quorate.core.authority.timings import FREEZE_DEADLINE_FRACTION
from quorate.core.authority.watchdog_promise import WatchdogCondition, WatchdogOrder, WatchdogPromise
from quorate.core.network.routes import RouteSelector
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.node.sentinel.loop import SendDatagram, SentinelLoop
from quorate.wire.heartbeat import Frame
from simulator.channel import Channel, ToSentinel
from simulator.checkers import Checker
from simulator.connections import Media
from simulator.daemon_process import SimService
from simulator.fault_effects import Troubles
from simulator.machine import Machine, Watchdog
from simulator.member_disk import MemberDisk
from simulator.network import SimNetwork
from simulator.options import Chaos, Options
from simulator.resource_host import SimHost

RESTART_S = 0.1
PATHS_REPORTED_S = 1.0
"""How often the sentinel reports the state of all paths, in seconds, as in `node.sentinel.path_reports`."""
LEFTOVERS_TIMEOUT_S = 2.0
"""How long a new sentinel waits for the end of leftover processes before it gives up.

`node.sentinel.handles_server` has the same limit.
"""
SLOW_CONFIRMATION_S = 4.0
"""The longest delay in seconds until a sentinel confirms that all resources have ended.

The processes still end within the ending time G, but the sentinel may need longer to be certain.
"""


class SimSentinel:
    """Simulates the sentinel process of one node."""

    def __init__(
        self,
        machine: Machine,
        *,
        options: Options,
        chaos: Callable[[], Chaos],
        checker: Checker,
        troubles: Troubles,
        media: Media,
        network: SimNetwork,
        host: SimHost,
        disk: MemberDisk,
        channel: Channel,
        service: SimService,
        watchdog: Watchdog,
        sessions: Iterator[int],
        on_end_all: Callable[[str], None],
    ) -> None:
        self.loop: SentinelLoop | None = None
        self.routes = RouteSelector()
        self._machine = machine
        self._options = options
        self._chaos = chaos
        self._checker = checker
        self._troubles = troubles
        self._media = media
        self._network = network
        self._host = host
        self._disk = disk
        self._channel = channel
        self._service = service
        self.watchdog = watchdog
        self.promise = WatchdogPromise()
        self._sessions = sessions
        self._on_end_all = on_end_all
        self._timeline = machine.timeline
        self._timer = self._freezes = 0
        self._thaw_is_due = False
        self._killed_at = 0.0
        self._paths_looked_at = 0.0
        self._paths_reported_at = 0.0

    # ---------------------------------------------------------------- start and end

    def start(self, ended: str) -> None:
        """Start the sentinel. `ended` is the incarnation whose end it confirms; empty if it cannot confirm an end."""
        machine = self._machine
        self.watchdog.disarm()  # a previous sentinel may have armed it, but no process of that time runs any more
        self.loop, self._thaw_is_due = self._new_loop(next(self._sessions), ended), False
        machine.lease_until = machine.granted_until = 0.0
        machine.paused_until["sentinel"] = 0.0  # SIGSTOP was sent to the previous process
        self._host.thaw()
        self._host.start()
        self.step()
        machine.after(self._options.service_start_s * self._timeline.chance.uniform(0.1, 1), self._service.start)

    def _new_loop(self, session: int, ended: str) -> SentinelLoop:
        machine = self._machine
        self.routes = RouteSelector()
        parts = self._options.parts
        was_armed, self.promise = self.watchdog.is_armed, WatchdogPromise()
        if was_armed:
            self.promise.offer(0.0, machine.clock())
        loop = parts.sentinel(
            machine.number,
            self._options.timings,
            session=session,
            boot_id=machine.boot_id,
            ended=ended,
            now=machine.clock(),
            paces=self._options.paces(machine.number),
            lease=parts.lease,
            sessions=parts.sessions,
        )
        loop.exchange.seen_logs = self._disk.seen
        loop.set_peers({n: self._options.networks for n in self._media.nodes if n != machine.number}, machine.clock())
        return loop

    def replace_program(self, for_s: float) -> None:
        """Let the sentinel execute a new program, which continues after `for_s`, and then restart the daemon.

        Datagrams and messages that arrive meanwhile wait in the sockets. While resources are being ended, the sentinel
        keeps its program.
        """
        machine = self._machine
        previous, state = self.loop, self.loop.state() if self.loop is not None else None
        if previous is None or state is None or not machine.running("sentinel") or self._thaw_is_due:
            return
        self._timeline.counts[(0, "sentinel program replaced")] += 1
        machine.pause("sentinel", for_s)

        def resume() -> None:
            if self.loop is previous:
                self.loop = self._new_loop(state.session, state.lease.ended)
                self.loop.resume(state, machine.clock())
                self.loop.limit_suspension(previous.lease.limits)
                self._service.die()
                self.step()

        machine.after(for_s, resume)

    def power_off(self) -> None:
        """End the sentinel, because its machine lost power."""
        self.loop = None

    def die(self, *, end_confirmed: bool = True) -> None:
        """End the sentinel and all processes that it started, and start a new sentinel.

        If `end_confirmed` is True, the new sentinel finds no leftover process and confirms the end of the incarnation.
        If it is False, a process may still be left, and the end is not confirmed.
        """
        machine = self._machine
        if self.loop is None:
            return
        previous = self.loop.lease.order.incarnation
        limit = self._timeline.chance.uniform(0.0, 0.9) * self._machine.ending_s
        self._disk.stop()
        self._host.die(0.0 if end_confirmed else limit, restart=False)
        self._service.die(restart=False)
        self._channel.end()
        self.loop = None
        self._checker.acts_no_more(machine.number)
        pause = RESTART_S if end_confirmed else RESTART_S + LEFTOVERS_TIMEOUT_S
        self._media.stop_member(machine.number, self._timeline.now + pause + self._options.service_start_s)
        self._timeline.trace(machine.number, "loses its sentinel")
        self._troubles.restarted(machine.number)
        self._troubles.interrupt(machine.number, pause)
        self._timeline.disturb(pause)
        generation = machine.generation

        def again() -> None:
            if machine.generation == generation and self.loop is None:
                self.start(ended=previous if end_confirmed else "")

        machine.after(pause, lambda: machine.when_running("kernel", again))

    # ---------------------------------------------------------------- inputs

    def receive(self, network: str, frame: Frame) -> None:
        """Let the sentinel process a datagram that arrived."""
        if self.loop is None:
            return
        machine = self._machine
        if not machine.running("sentinel"):
            machine.when_running("sentinel", lambda: self.receive(network, frame))
            return
        if self._finish_thaw():
            self.loop.receive(network, frame, machine.clock())
            self.step()

    def obey(self, message: ToSentinel) -> None:
        """Let the sentinel process a message of its daemon. The message None means that the daemon makes progress."""
        if self.loop is None or not self._finish_thaw():
            return
        now = self._machine.clock()
        match message:
            case SentinelDesiredState():
                self.loop.on_order(message, now)
            case RenewLease():
                self.loop.on_renewal(message, now)
            case SuspendLimits(groups=groups):
                if self._options.can_suspend:
                    self.loop.limit_suspension({one.group: one.limit_s for one in groups})
            case WatchdogOrder():
                self.promise.apply_order(message, now)
            case None:
                self.loop.on_progress(now)
        self.step()

    def member_log(self, log: RaftLogPosition, *, in_use: bool, led: bool) -> None:
        """Let the sentinel process the daemon's report about the log of the node's etcd member."""
        if self.loop is None or not self._machine.running("sentinel"):
            return  # the daemon repeats it after the next report of the sentinel
        if (log, in_use, led) != (self.loop.log, self.loop.log_in_use, self.loop.log_led):
            self.loop.set_member_log(log, self._machine.clock(), in_use=in_use, led=led)
            self.step()

    def report_now(self) -> None:
        """Let the sentinel send the first report to a daemon that has connected."""
        if self.loop is not None:
            self.loop.report_now(self._machine.clock())
            self.step()

    def tick(self) -> None:
        """Let the sentinel run a step, because its timer has ended."""
        if self.loop is not None and self._machine.running("sentinel") and self._finish_thaw():
            self.loop.tick(self._machine.clock())
            self.step()

    # ---------------------------------------------------------------- outputs

    def step(self) -> None:
        """Carry out the outputs of the sentinel's loop, and set its timer."""
        machine, loop = self._machine, self.loop
        if loop is None:
            return
        assert machine.running("sentinel"), "the simulator lets a stopped sentinel run"
        if self._options.watchdog_s:
            self._serve_watchdog(loop, machine.clock())

        self._look_for_pause(loop)
        for output in loop.take_outputs():
            match output:
                case SendDatagram(node=to, network=network, frame=frame):
                    self._network.send(machine.number, to, network, frame)
                case SentinelReport():
                    self._channel.report(output)
                case StopAllResources(incarnation=incarnation, reason=reason):
                    self._timeline.counts[19, "told to be down"] += reason == DECLARED_DOWN_REASON
                    self._end_all(incarnation, reason)
                case FreezeGroups(groups=groups):
                    self._on_end_all(LEASE_EXPIRED_REASON)
                    self._freeze(groups, "suspend")
                case KillFrozenGroups(groups=groups):
                    self._freeze(groups, "limit of a group")
                case ThawGroups(by=by):
                    self._resume(by)
                case PublishLeaseExpiry(until=until, ending_s=ending_s):
                    machine.lease_until, machine.ending_s, machine.granted_until = until, ending_s, output.granted_until
                    machine.freezing_s = FREEZE_DEADLINE_FRACTION * ending_s * self._options.can_suspend
                    self._timeline.counts[(1, "lease moved")] += 1
                case ReportDaemonHang():
                    self._timeline.counts[(12, "service hung")] += 1
                    if self._channel.connected:
                        self._service.die()
        if self.loop is not loop:
            return
        now = machine.clock()
        self._look_at_paths(loop, now)
        self._tell_checker(loop, now)
        self._set_timer(loop.deadline())

    def _serve_watchdog(self, loop: SentinelLoop, now: float) -> None:
        """Arm, feed or disarm the watchdog, and report it, as `node.sentinel.watchdog` does."""
        promise, lease = self.promise, loop.lease
        if not promise.must_be_armed:
            self.watchdog.disarm()
        elif not self.watchdog.is_armed or lease.is_safe(now) or promise.is_stop_on_time(lease.run_until, now):
            self.watchdog.signal()
        timeout_s = promise.timeout_s(self._options.watchdog_s * promise.must_be_armed)
        loop.set_watchdog(timeout_s, WatchdogCondition(promise.serial, "/dev/watchdog0"), now)

    def _look_for_pause(self, loop: SentinelLoop) -> None:
        """Read the hypervisor's clock, as `node.sentinel.pause_detector` does."""
        machine, clock = self._machine, self._options.host_clock
        if not clock or not loop.needs_clock_offset(machine.clock()):
            return
        if gap := loop.on_clock_offset(machine.host_clock_offset(resolution_s=float(clock == "rtc"))):
            self._timeline.trace(machine.number, f"notices {gap}")
            self._timeline.counts[19, "gap"] += 1

    def _tell_checker(self, loop: SentinelLoop, now: float) -> None:
        """Tell the checker whether this node acts as the coordinator."""
        if loop.lease.acting(now) and not self._thaw_is_due:
            self._checker.acts(self._machine.number, loop.lease.order.epoch, self._timeline.now)
            if now >= loop.lease._store_role_until:  # only because all nodes acknowledge it
                self._timeline.counts[(4, "by all who are up")] += 1
        else:
            self._checker.acts_no_more(self._machine.number)

    def _look_at_paths(self, loop: SentinelLoop, now: float) -> None:
        """Move the routes of store connections, and report the paths to the daemon, as `node.sentinel` does."""
        if now < self._paths_looked_at + self._options.timings.heartbeat_s / 2:
            return  # the real sentinel checks the paths at every step, but here that would be a quarter of all work
        self._paths_looked_at = now
        paths = loop.exchange.paths
        if paths.detect_lost_paths(now) or now >= self._paths_reported_at + PATHS_REPORTED_S:
            self._paths_reported_at = now
            self._service.take_paths(paths.states(now), loop.exchange.sessions.duplicate_nodes(now))
        if self._media.small_ports or self.routes.chosen:
            networks = self._options.networks
            for peer in loop.peers:
                for network in self.routes.candidates(peer, networks, *loop.networks_to(peer, now), now)[:1]:
                    self.routes.record_route(peer, network)

    def _freeze(self, groups: frozenset[str], branch: str) -> None:
        """Freeze these groups, and kill the others. The kernel may report late that this is done."""
        machine, loop = self._machine, self.loop
        assert loop is not None
        self._timeline.counts[(15, branch)] += 1
        self._host.freeze(groups)
        within = self._timeline.chance.uniform(0.05, 0.9) * machine.ending_s
        if self._timeline.chance.random() < self._chaos().ending_slow and not self._options.nothing_ends:
            within += self._timeline.chance.uniform(0.0, 1.0) * SLOW_CONFIRMATION_S
        self._timeline.disturb(within)
        self._freezes += 1
        freezes = self._freezes

        def settled() -> None:
            if self.loop is loop and self._freezes == freezes and not self._host.leftovers:
                loop.on_settled(groups, machine.clock())
                self.step()

        machine.after(within, lambda: machine.when_running("sentinel", settled))

    def _resume(self, by: float) -> None:
        """Thaw the frozen groups. The sentinel may be stopped just before, and is then killed at the time `by`."""
        machine, loop = self._machine, self.loop
        self._timeline.counts[(15, "resume")] += 1
        self._timeline.trace(machine.number, "resumes")
        if self._timeline.chance.random() >= self._chaos().thaw_late:
            self._host.thaw()
            return
        for_s = self._timeline.chance.uniform(0.0, 3.0) * self._options.slowest.takeover_bound_s
        self._timeline.counts[(15, "late thaw")] += 1
        self._timeline.disturb(for_s)
        machine.pause("sentinel", for_s)
        self._thaw_is_due = True

        def kill() -> None:
            if self.loop is loop and self._thaw_is_due:
                self.die()

        if by < math.inf:
            machine.after(machine.true_time(by) - self._timeline.now, lambda: machine.when_running("kernel", kill))
        self._killed_at = by

    def _finish_thaw(self) -> bool:
        """Do the next step of a sentinel that was stopped before it thawed. Return False if it was killed."""
        if self._thaw_is_due and self._machine.clock() >= self._killed_at:
            self.die()
        elif self._thaw_is_due:
            self._thaw_is_due = False
            self._host.thaw()
        return self.loop is not None

    def _end_all(self, incarnation: str, reason: str) -> None:
        """End all resources within the ending time G. The confirmation that they have ended may come late, or never."""
        machine = self._machine
        if self._host.kept is None:  # otherwise, the suspension was judged
            self._on_end_all(reason)
        else:
            self._timeline.trace(machine.number, f"kills what is frozen: {reason}")
            self._timeline.counts[(15, "kill without thawing")] += 1
        machine.lease_until, machine.freezing_s = min(machine.lease_until, machine.clock()), 0.0
        machine.granted_until = 0.0
        within = self._timeline.chance.uniform(0.05, 0.9) * self._machine.ending_s
        self._host.die(within, restart=not self._host.leftovers)
        self._host.thaw()
        if self._host.leftovers:
            self._timeline.counts[(0, "ending never finishes")] += 1
            return
        fate = self._timeline.chance.random()
        if fate < self._chaos().ending_fails:
            self._timeline.counts[(0, "ending failed")] += 1
            machine.after(within, lambda: machine.when_running("sentinel", lambda: self.die(end_confirmed=False)))
            return
        if fate < self._chaos().ending_fails + self._chaos().ending_slow:
            self._timeline.counts[(0, "slow ending")] += 1
            within += self._timeline.chance.uniform(0.0, 1.0) * SLOW_CONFIRMATION_S
        self._timeline.disturb(within)
        loop = self.loop

        def ended() -> None:
            if loop is not None and self.loop is loop:
                loop.on_all_terminated(incarnation, machine.clock())
                self.step()

        machine.after(within + 0.0001, lambda: machine.when_running("sentinel", ended))

    def postpone_timer(self) -> None:
        """Set the timer again, because the machine's clock has stood still."""
        if self.loop is not None:
            self._set_timer(self.loop.deadline())

    def _set_timer(self, local: float) -> None:
        self._timer += 1
        machine, timer, generation = self._machine, self._timer, self._machine.generation

        def fire() -> None:
            if timer == self._timer and generation == machine.generation:
                machine.when_running("sentinel", self.tick)

        self._timeline.at(max(self._timeline.now + 1e-5, machine.true_time(local)), fire)
