"""The state machine of the sentinel (the node's supervisor process), which runs heartbeats and the lease.

The inputs are heartbeats, messages from the daemon, and timers. The outputs are datagrams, reports for the daemon, and
commands to freeze or terminate resources. There is no I/O here, so the simulator can run this module too.
"""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from quorate.core.authority.clock_gap import ClockGap, ClockOffset, compare_offsets
from quorate.core.authority.expiry_reports import ExpiryReports
from quorate.core.authority.forced_epoch import timeline_of
from quorate.core.authority.heartbeat_intervals import PeerTimings, transition_timings
from quorate.core.authority.lease import Lease, LeaseEffect, LeaseState, StopAllResources
from quorate.core.authority.messages import (
    Acknowledgement,
    Heartbeat,
    Peer,
    PeerObservation,
    RenewLease,
    SentinelDesiredState,
    SentinelReport,
)
from quorate.core.authority.suspension import SuspendLimitsByGroup
from quorate.core.authority.timings import Timings
from quorate.core.authority.watchdog_promise import WatchdogCondition
from quorate.core.network.heartbeat_pauses import HeartbeatPauseTracker
from quorate.core.network.heartbeat_schedule import HeartbeatSchedule
from quorate.core.network.liveness import PeerMonitor
from quorate.core.network.sessions import DUPLICATE_REPORT_TTL_S, PeerSessions
from quorate.model.quorum.member_log import RaftLogPosition
from quorate.node.sentinel.heartbeat_exchange import HeartbeatExchange
from quorate.wire.heartbeat import Frame

STALL_THRESHOLD_INTERVALS = 1.5
"""A gap of more than this many heartbeat intervals between calls of `tick` means that the sentinel has stalled.

Heartbeats missed during a stall prove nothing. This many intervals plus the delay of one heartbeat must be shorter
than the suspicion timeout. Otherwise a coordinator that stalled briefly would suspect every node (simulation seed
92)."""


TIMINGS_CHANGE_DELAY_S = 2.0
"""Seconds after which every reachable node knows the changed timings."""

RECENT_ACK_INTERVALS = 1.5
"""An acknowledgement may be piggybacked on the peer's next heartbeat if the peer has acknowledged a heartbeat sent
at most this many intervals ago.

Otherwise one was lost. The next is then sent immediately, so that the node need not renew through the store."""

HEARTBEATS_PER_GRACE = 5
"""How often a node asks for a renewal in the grace period after a gap in its clock.

A datagram can be lost, and a coordinator on the same host has had the same gap and must first renew its own role."""


class SendDatagram(NamedTuple):
    """An output: send one datagram to a node over a network."""

    node: int
    network: str
    frame: Frame


Output = SendDatagram | SentinelReport | LeaseEffect


class ReceivedFrame(NamedTuple):
    """The last datagram that proved a peer alive on a network, and when it arrived."""

    network: str
    frame: Frame
    at: float


@dataclass(frozen=True, slots=True)
class HeartbeatLoopState:
    """The heartbeat and lease state that the node's supervisor process keeps across a re-exec.

    After the re-exec, the process replays the datagrams in `heard` to learn which peers are alive.
    """

    lease: LeaseState
    session: int
    datagrams_sent: int
    serials: tuple[tuple[int, int], ...]
    """The serial number of the last heartbeat to each peer."""
    heard: tuple[ReceivedFrame, ...]
    log: RaftLogPosition | None
    log_in_use: bool
    log_led: bool
    watchdog_s: float
    clock_offset: ClockOffset | None = None


class SentinelLoop:
    """The sentinel's state machine for heartbeats and the lease. It does no I/O.

    Call the method for an input, then `take_outputs`, then wait for the next input or until `deadline`.
    """

    def __init__(
        self,
        node: int,
        timings: Timings,
        *,
        session: int,
        boot_id: str,
        ended: str,
        now: float,
        paces: PeerTimings | None = None,
        lease: type[Lease] = Lease,
        sessions: type[PeerSessions] = PeerSessions,
    ) -> None:
        self.node = node
        self.timings = timings
        """The hang timeout, and the heartbeat timings within a subnet."""
        self.paces = paces or PeerTimings(timings.pace)
        """The heartbeat interval and the suspicion timeout for each peer."""
        self._quickest_s, self._slowest = self.paces.min_interval_s, self.paces.slowest
        self.lease = lease(node, timings, now)
        self.lease.ended = ended
        self.links = PeerMonitor(self.paces)
        self.exchange = HeartbeatExchange(sessions(session), self.paces)
        self.resting = HeartbeatPauseTracker(node, self._excuse)
        self.peers: Mapping[int, tuple[str, ...]] = {}
        """The nodes, each with the networks on which this node can reach it."""
        self.log: RaftLogPosition | None = None
        """The log position of this node's etcd member."""
        self.log_in_use = False
        self.log_led = False
        self.pair_signal = ""
        self.watchdog_s = 0.0
        self._watchdog: WatchdogCondition | None = None
        self._wanted_timings = (timings, self.paces)
        self._retime_at = now
        self._boot_id = boot_id
        self._outputs: list[Output] = []
        self._serials: dict[int, int] = {}
        """Serial number of the last heartbeat to each peer.

        The heartbeats to each peer are numbered separately. With common numbers, a peer with a longer interval would
        count heartbeats to other peers as lost.
        """
        self._schedule = HeartbeatSchedule(self.paces, now)
        self._newest: dict[int, Heartbeat] = {}
        self._acknowledged_at: dict[int, float] = {}
        """For each peer, when this node sent the newest heartbeat that the peer has acknowledged."""
        self._ticked_at = now
        self._stall = 0.0, 0.0
        """The end time and duration of this process's last long stall."""
        self._clock_offset: ClockOffset | None = None
        self._extra_heartbeats_at: list[float] = []
        self._silent: frozenset[Peer] = frozenset()
        self._reported_at = 0.0
        self._expiry_reports = ExpiryReports()
        self._daemon_progress_at = now
        self._heard: dict[tuple[int, str], ReceivedFrame] = {}
        """For each node and network, the last datagram that proved the node alive."""

    def _excuse(self, peer: Peer, until: float) -> None:
        self.links.ignore_silence(peer, until)
        self.exchange.paths.ignore_silence(peer.node, until)

    # ---------------------------------------------------------------- re-exec

    def state(self) -> HeartbeatLoopState | None:
        """Return the state to hand over in a re-exec, or None while resources are frozen or being terminated."""
        lease = self.lease.state()
        if lease is None:
            return None
        sessions = self.exchange.sessions
        return HeartbeatLoopState(
            lease=lease,
            session=sessions.own,
            datagrams_sent=sessions.sent,
            serials=tuple(self._serials.items()),
            heard=tuple(self._heard.values()),
            log=self.log,
            log_in_use=self.log_in_use,
            log_led=self.log_led,
            watchdog_s=self.watchdog_s,
            clock_offset=self._clock_offset,
        )

    def resume(self, state: HeartbeatLoopState, now: float) -> None:
        """Restore the heartbeat and lease state that was saved before a re-exec. Call `set_peers` first.

        Heartbeats missed during the re-exec do not count toward a peer's timeout.
        """
        self.exchange.sessions.sent = state.datagrams_sent
        self._serials = dict(state.serials)
        self.log, self.log_in_use, self.log_led = state.log, state.log_in_use, state.log_led
        self.watchdog_s, self._clock_offset = state.watchdog_s, state.clock_offset
        self.lease.restore(state.lease)
        self.exchange.sessions.recorded = dict(state.lease.order.members)
        for one in sorted(state.heard, key=lambda one: one.at):
            frame = one.frame
            if not frame.acknowledges and self.resting.may_pause(state.lease.order, frame.message.sender):
                # This session was accepted before the re-exec. After a rest, its echo is too old to prove that again.
                frame = frame._replace(envelope=frame.envelope._replace(echo_sent_at=one.at, echo_here=False))
            self.receive(one.network, frame, one.at)
        self._outputs.clear()  # these datagrams were answered before the re-exec
        self.links.watch(state.lease.order.watched, now)
        self._schedule = HeartbeatSchedule(self.paces, now)

    # ---------------------------------------------------------------- inputs

    def set_peers(self, peers: Mapping[int, tuple[str, ...]], now: float) -> None:
        """Set the peers, each with the networks on which this node can reach it."""
        for node in self.peers:
            if peers.get(node) != self.peers[node]:
                self.resting.resume(node, now)
        self.peers = peers
        self.exchange.paths.set_paths(dict(peers), now)

    def networks_to(self, node: int, now: float) -> tuple[tuple[str, ...], tuple[str, ...]]:
        """Return the networks on which `node`'s heartbeats arrive, and the subset that passes the MTU probe."""
        working = self.links.alive_networks(node, now)
        return working, self.exchange.large_packet_networks(node, working)

    def set_member_log(self, log: RaftLogPosition | None, now: float, *, in_use: bool, led: bool) -> None:
        """Set the etcd member's log position and state for heartbeats. Announce a changed state immediately."""
        new = (log is None) != (self.log is None) or (in_use, led) != (self.log_in_use, self.log_led)
        self.log, self.log_in_use, self.log_led = log, in_use, led
        if new:
            self._send_heartbeats(now)

    def set_watchdog(self, timeout_s: float, condition: WatchdogCondition, now: float) -> None:
        """Set what this node promises about its watchdog. Report a change immediately."""
        if (timeout_s, condition) != (self.watchdog_s, self._watchdog):
            self.watchdog_s, self._watchdog = timeout_s, condition
            self._report(now)

    def receive(self, network: str, frame: Frame, now: float) -> None:
        """Handle an authenticated datagram. Ignore it if its sender is not in the cluster."""
        if frame.message.sender.node not in self.peers:
            return
        match frame.message:
            case Heartbeat() as heartbeat:
                self._receive_heartbeat(network, frame, heartbeat, now)
            case Acknowledgement() as reply if self.exchange.accept_acknowledgement(frame, reply, network):
                self._on_acknowledgement(reply, now)
            case _:
                pass

    def _on_acknowledgement(self, reply: Acknowledgement, now: float) -> None:
        node = reply.sender.node
        self._acknowledged_at[node] = max(self._acknowledged_at.get(node, 0.0), reply.sent_at)
        first = self.lease.acknowledged_since(reply.sender) == 0.0
        acting = self.lease.acting(now)
        reported_late = self._reported_at >= self._renewal_due_at()
        effects = self.lease.handle_acknowledgement(reply, now)
        self._outputs += effects
        acknowledged_first = first and self.lease.acknowledged_since(reply.sender)
        if acknowledged_first or acting != self.lease.acting(now) or (effects and reported_late):
            self._report(now)

    def _receive_heartbeat(self, network: str, frame: Frame, heartbeat: Heartbeat, now: float) -> None:
        node = heartbeat.sender.node
        timeout_s = self.paces.of(node).suspicion_s
        receipt = self.exchange.receive_heartbeat(frame, heartbeat, network, now, timeout_s)
        is_down = frame.envelope.reply == 0 and self._is_unaware_of_being_down(heartbeat)
        if receipt.needs_reply or is_down:
            own = self._heartbeat(self._serials.get(node, 0), now)
            reply = self.exchange.reply_frame(frame, network, own, refused=receipt.refused)
            self._outputs.append(SendDatagram(node, network, reply._replace(is_down=is_down)))
        if not receipt.proves_peer_alive:
            self.resting.resume(node, now)  # the peer may need a newer heartbeat to echo
            return
        if frame.is_down and (effects := self.lease.handle_down_notice(frame.envelope.echo_sent_at, now)):
            self._outputs += effects
            self._report(now)
        self._heard[node, network] = ReceivedFrame(network, frame, now)
        news = self.links.record_heartbeat(heartbeat, network, frame.envelope.session, now)
        before = self.lease.order.epoch
        self.lease.adopt_epoch(heartbeat)
        self._record_newest(frame, heartbeat, now)
        if frame.acknowledges:
            contained = self.lease.acknowledgement_in(heartbeat, frame.envelope.echo_sent_at)
            if contained is not None:
                self._on_acknowledgement(contained, now)
        acknowledgement = None if frame.can_wait else self.lease.acknowledge(heartbeat, now)
        if acknowledgement is not None:
            reply = self.exchange.acknowledgement_frame(node, network, acknowledgement, now)
            self._outputs.append(SendDatagram(node, network, reply))
        if self.resting.may_pause(self.lease.order, heartbeat.sender):
            # The next report carries the changes. After a fault every node has some, and each report covers all nodes.
            self._throttle_heartbeats(network, frame, heartbeat, now)
            return
        self.resting.resume(node, now)
        if news or self.lease.order.epoch != before:
            self._report(now)

    def _is_unaware_of_being_down(self, heartbeat: Heartbeat) -> bool:
        """Return True if the sender believes that it is up, and is not. A forced quorum has its own rules."""
        order = self.lease.order
        is_down = heartbeat.up and heartbeat.sender in order.down
        return is_down and timeline_of(heartbeat.epoch) == timeline_of(order.epoch)

    def _throttle_heartbeats(self, network: str, frame: Frame, heartbeat: Heartbeat, now: float) -> None:
        """Briefly pause the heartbeats to a healthy peer, to limit traffic. Larger clusters pause for longer."""
        node, paths = heartbeat.sender.node, self.exchange.paths
        if self.resting.record_heartbeat(heartbeat, network, self.peers[node], now) and paths.carry_large_packets(node):
            intervals = len(self.peers) + (2 if node < self.node else 0)  # only one of the two has to initiate
            self.resting.pause(heartbeat.sender, now + intervals * self.paces.of(node).heartbeat_s)
            if not frame.rests:
                self._send_to((node,), now, is_regular=False)

    def _record_newest(self, frame: Frame, heartbeat: Heartbeat, now: float) -> None:
        node = heartbeat.sender.node
        known = self._newest.get(node)
        if known is not None and known.boot_id == heartbeat.boot_id and heartbeat.sent_at <= known.sent_at:
            return  # the heartbeat came over another network before
        self._newest[node] = heartbeat
        if node == self.lease.order.coordinator and frame.envelope.reply == 0:
            self._schedule.align_to(node, now)

    def set_timings(self, timings: Timings, now: float, paces: PeerTimings | None = None) -> None:
        """Change the heartbeat interval and timeout. The lease duration is not affected.

        Nodes learn of a change at different times, which could cause false failure detection. So for
        `TIMINGS_CHANGE_DELAY_S`, this node uses the safer of each old and new value.
        """
        wanted = (timings, paces or PeerTimings(timings.pace))
        if wanted == self._wanted_timings:
            return
        self._wanted_timings, self._retime_at = wanted, now + TIMINGS_CHANGE_DELAY_S
        self._use(
            self.timings.with_heartbeat(self.timings.pace.max_tolerant(timings.pace)),
            transition_timings(self.paces, wanted[1]),
            now,
        )

    def _use(self, timings: Timings, paces: PeerTimings, now: float) -> None:
        self.timings = self.lease.timings = timings
        self.paces, self._quickest_s, self._slowest = paces, paces.min_interval_s, paces.slowest
        self.links.set_intervals(paces)
        self.exchange.paths.set_intervals(paces, now)
        self._schedule = HeartbeatSchedule(paces, now)
        self._send_heartbeats(now)

    def needs_clock_offset(self, now: float) -> bool:
        """Return True if a virtual node must call `on_clock_offset` before it takes the outputs.

        Reading an RTC is too slow to do it for every input. But no datagram may leave before it, because a coordinator
        that was paused would grant whole leases. A node that stops its resources must know why.
        """
        known = self._clock_offset
        is_due = known is None or now - known.at >= 0.9 * self._quickest_s  # the timer of a heartbeat is not exact
        return is_due or any(isinstance(output, SendDatagram | StopAllResources) for output in self._outputs)

    def on_clock_offset(self, measured: ClockOffset) -> ClockGap | None:
        """Compare the boot clock with the hypervisor's. After a gap, shorten the lease, and ask for a renewal."""
        self._clock_offset, gap = compare_offsets(self._clock_offset, measured)
        if gap is None or self.peers.keys() <= {self.node}:  # nobody can take over from the only node
            return None
        now, step_s = measured.at, self.lease.gap_grace_s / HEARTBEATS_PER_GRACE
        self._outputs = [output for output in self._outputs if not isinstance(output, SendDatagram)]
        self._outputs += self.lease.handle_gap(gap, now)
        self._extra_heartbeats_at = [now + count * step_s for count in range(1, HEARTBEATS_PER_GRACE)]
        self._send_heartbeats(now)
        self._report(now)
        return gap

    def on_order(self, order: SentinelDesiredState, now: float) -> None:
        """Apply the node role and cluster membership that the daemon has sent, and queue a status report."""
        asked, up = self.lease.order.admitting, self.lease.order.up
        self._outputs += self.lease.apply_order(order, now)
        self.links.watch(self.lease.order.watched, now)
        current = self.lease.order
        self.exchange.sessions.recorded = dict(current.members)
        if self.resting.apply_order(current, now) or set(current.admitting) - set(asked) or (current.up and not up):
            self._send_heartbeats(now)  # the peers then acknowledge immediately, or grant the first lease
        self._report(now)

    def on_renewal(self, renewal: RenewLease, now: float) -> None:
        """Extend this node's lease, or its term as cluster coordinator, after the daemon renewed it through etcd."""
        acting = self.lease.acting(now)
        reported_late = self._reported_at >= self._renewal_due_at()
        self._outputs += self.lease.renew(renewal, now)
        changes_role = acting != self.lease.acting(now)
        if changes_role:
            self._send_heartbeats(now)
        if changes_role or reported_late:
            self._report(now)

    def on_progress(self, now: float) -> None:
        """Record that the daemon is alive. Queue a status report for it, at most once per heartbeat interval."""
        self._daemon_progress_at = now
        self.lease.record_progress(now)
        if now - self._reported_at >= self._quickest_s:
            self._report(now)

    def on_all_terminated(self, incarnation: str, now: float) -> None:
        """Record that all resource processes and addresses of `incarnation` (one run of this node) are gone."""
        self._outputs += self.lease.confirm_stopped(incarnation, now)
        self.links.watch(self.lease.order.watched, now)
        self._send_heartbeats(now)
        self._report(now)

    def limit_suspension(self, limits: SuspendLimitsByGroup | None) -> None:
        """Set how long each group may stay frozen after the lease expires. With None, all groups are killed."""
        self.lease.limits = limits

    def on_settled(self, frozen: frozenset[str], now: float) -> None:
        """Record that, after the lease expired, the groups in `frozen` are frozen and all others are killed."""
        self._outputs += self.lease.confirm_frozen(frozen, now)
        self._report(now)

    def terminate(self, reason: str, now: float) -> None:
        """Permanently terminate all of this node's resources, whether running or frozen."""
        self._outputs += self.lease.revoke(reason, now)

    def on_daemon_stopping(self, now: float) -> None:
        """Release the coordinator role immediately, because the daemon is stopping (design §4, rule 12)."""
        self.lease.release_role()
        self._send_heartbeats(now)
        self._report(now)

    def tick(self, now: float) -> None:
        """Run the timers: send due heartbeats, and check for lease expiry and unreachable peers."""
        if (self.timings, self.paces) != self._wanted_timings and now >= self._retime_at:
            self._use(*self._wanted_timings, now)
        if now - self._ticked_at > STALL_THRESHOLD_INTERVALS * self._quickest_s:
            self.links.record_stall(now - self._ticked_at, now)
        if now - self._ticked_at > self.lease.times.lease_s / 2 + self._quickest_s:
            self._stall = now, now - self._ticked_at
        self._ticked_at = now
        released = self.lease.released_epoch
        effects = self.lease.tick(now)
        self._outputs += effects
        silent = frozenset(self.links.unreachable_peers(now))
        if now >= self._schedule.next_at:
            self._send_heartbeats(now, due_only=True)
        if self._extra_heartbeats_at and now >= self._extra_heartbeats_at[0]:
            self._extra_heartbeats_at = [at for at in self._extra_heartbeats_at if at > now]
            if self.lease.paused_s:
                self._send_heartbeats(now)
        if silent != self._silent or effects or now >= self._report_due_at():
            self._report(now)
        if self.lease.released_epoch != released:
            self._send_heartbeats(now)
        self._silent = silent

    def deadline(self) -> float:
        """Return the latest time at which `tick` must be called."""
        due = [self._schedule.next_at, self._report_due_at(), *self._extra_heartbeats_at]
        for when in (self.lease.deadline(), self.links.deadline(self._ticked_at)):
            if when is not None:
                due.append(when)
        return min(due)

    def _renewal_due_at(self) -> float:
        coordinator = self.lease.order.coordinator
        pace = self._slowest if coordinator == self.node else self.paces.of(coordinator)
        return self.lease.lease_until - self.timings.with_lease(self.lease.times).renew_margin_with(pace.heartbeat_s)

    def _report_due_at(self) -> float:
        due_at = self._renewal_due_at()
        return due_at if self._reported_at < due_at else self._reported_at + self._quickest_s

    def take_outputs(self) -> list[Output]:
        """Return and clear the queued datagrams, daemon reports, and commands such as freezing the resources."""
        outputs, self._outputs = self._outputs, []
        return outputs

    # ---------------------------------------------------------------- outputs

    def _send_heartbeats(self, now: float, *, due_only: bool = False) -> None:
        intervals = self._schedule.take_due(now, all_peers=not due_only)
        nodes = [node for node in self.peers if node != self.node and self.paces.of(node).heartbeat_s in intervals]
        if self.lease.order.may_rest:
            self.resting.resume_on_fault(self._health_indicators(now))
            for node in nodes:
                self.resting.resume_if_due(node, now)
        self._send_to([node for node in nodes if not (due_only and node in self.resting)], now, is_regular=due_only)

    def _health_indicators(self, now: float) -> set[object]:
        """Return a set of the working peers, working networks and lease phase. Losing an item means a fault."""
        coordinator = self.lease.order.coordinator
        newest = self._newest.get(coordinator)
        _, whole_networks = self.networks_to(coordinator, now)
        reached = {coordinator, *(newest.mutual if newest else ())}
        heard = (peer for peer in self.links.heard(now) if peer.node in reached)  # one loss must count only once
        return {*reached, *whole_networks, *heard, self.lease.phase}

    def _send_to(self, nodes: Sequence[int], now: float, *, is_regular: bool) -> None:
        beat, newest = None, max(self._serials.values(), default=0)
        for node in nodes:
            interval_s = self.paces.of(node).heartbeat_s
            serial = self._serials[node] = self._serials.get(node, newest) + 1
            beat = beat or self._heartbeat(serial, now)
            beat = beat if beat.serial == serial else beat._replace(serial=serial)
            heard = self._newest.get(node)
            may_acknowledge = heard is not None and self.lease.acknowledge(heard, now) is not None
            acknowledged_at = heard.sent_at if heard is not None and may_acknowledge else 0.0
            can_wait = is_regular and now - self._acknowledged_at.get(node, 0.0) <= RECENT_ACK_INTERVALS * interval_s
            rests = node in self.resting
            for network in self.peers[node]:
                frame = self.exchange.heartbeat_frame(
                    node, network, beat, now, acknowledged_at=acknowledged_at, can_wait=can_wait, rests=rests
                )
                self._outputs.append(SendDatagram(node, network, frame))
                large = self.exchange.large_frame(node, network, beat, now, rests=rests)
                if large is not None:
                    self._outputs.append(SendDatagram(node, network, large))

    def _heartbeat(self, serial: int, now: float) -> Heartbeat:
        order, lease = self.lease.order, self.lease
        heard = self.links.heard(now)
        mutual = {peer.node for peer, beat in heard.items() if self.node in beat.heard}
        runs_without_lease = now >= lease.lease_until and lease.keeps_running(now)
        return Heartbeat(
            sender=Peer(self.node, order.incarnation),
            epoch=order.epoch,
            sent_at=now,
            serial=serial,
            up=order.up and not lease.revoked,
            acting=lease.acting(now),
            heard=tuple(sorted({peer.node for peer in heard})),
            mutual=tuple(sorted(mutual)),
            ended=lease.ended,
            released_epoch=lease.released_epoch,
            service_age_ms=int((now - self._daemon_progress_at) * 1000),
            boot_id=self._boot_id,
            log=self.log,
            log_in_use=self.log_in_use,
            log_led=self.log_led,
            suspended=lease.suspension is not None or runs_without_lease,
            keeps_running=runs_without_lease,
            pair_signal=self.pair_signal,
        )

    def _report(self, now: float, *, is_first: bool = False) -> None:
        self._reported_at = now
        lease, heard = self.lease, self.links.heard(now)
        report = SentinelReport(
            serial=lease.order.serial,
            now=now,
            incarnation=lease.order.incarnation,
            lease_until=lease.lease_until,
            ended=lease.ended,
            released_epoch=lease.released_epoch,
            acting=lease.acting(now),
            heard=_summarize_peers(heard, self.links, self.lease, self.exchange, self.paces, now),
            silent=self.links.unreachable_peers(now),
            unsettled=lease.order.unsettled,
            watchdog_s=self.watchdog_s,
            watchdog=self._watchdog,
            lapsed_at=lease.lapsed_at,
            links_due_at=lease.links_due_at,
            stalled_at=self._stall[0],
            stalled_s=self._stall[1],
            suspended=None if lease.suspension is None else tuple(sorted(lease.suspension.groups)),
            keeps_running=lease.keeps_running(now),
            peers_kept_running=tuple(peer.node for peer, beat in heard.items() if beat.keeps_running),
            pair_signals=tuple((peer.node, beat.pair_signal) for peer, beat in heard.items() if beat.pair_signal),
            paused_s=lease.paused_s,
        )
        self._expiry_reports.add(report)
        if is_first:
            report = replace(report, order=lease.order, expiry_reports=self._expiry_reports.recent(now))
        self._outputs.append(report)

    def report_now(self, now: float) -> None:
        """Queue a status report for a newly connected daemon. Include the previous daemon's last instructions."""
        self._report(now, is_first=True)


def _summarize_peers(
    heard: Container[Peer],
    links: PeerMonitor,
    lease: Lease,
    exchange: HeartbeatExchange,
    paces: PeerTimings,
    now: float,
) -> tuple[PeerObservation, ...]:
    return tuple(
        PeerObservation(
            peer=beat.sender,
            epoch=beat.epoch,
            up=beat.up,
            acting=beat.acting,
            silent=beat.sender not in heard,
            heard=beat.heard,
            mutual=beat.mutual,
            ended=beat.ended,
            released_epoch=beat.released_epoch,
            acknowledged=lease.acknowledged_since(beat.sender) > now - paces.of(beat.sender.node).suspicion_s,
            boot_id=beat.boot_id,
            log=beat.log,
            log_in_use=beat.log_in_use,
            log_led=beat.log_led,
            seen_log=exchange.own_log_seen.get(beat.sender.node),
            refuses=now - exchange.refused_at.get(beat.sender.node, -DUPLICATE_REPORT_TTL_S) < DUPLICATE_REPORT_TTL_S,
            suspended=beat.suspended,
            at=at,
        )
        for beat, at in links.latest_heartbeats()
    )
