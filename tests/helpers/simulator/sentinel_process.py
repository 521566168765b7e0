"""Simulate the sentinel of a node, with its real run loop and the effects of its outputs on the machine.

The simulation calls each step of the loop. In the simulation, the end of all resources can take long or fail. The
simulated process works like `node.sentinel` and `node.sentinel.holdings_server`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from quorate.core.authority.lease import EndAll, LeaseMoved, ServiceHung
from quorate.core.authority.messages import Order, Renewal, Report
from quorate.core.network.routes import RouteChoice
from quorate.model.quorum.member_log import MemberLog
from quorate.node.sentinel.loop import Send, SentinelLoop
from quorate.wire.heartbeat import Frame

if TYPE_CHECKING:
    from simulator.node import SimNode

RESTART_S = 0.1
PATHS_REPORTED_S = 1.0
"""How often the sentinel reports the state of all paths, in seconds, as in `node.sentinel.path_reports`."""
LEFTOVERS_LIMIT_S = 2.0
"""How long a new sentinel waits for the end of leftover processes before it gives up.

`node.sentinel.holdings_server` has the same limit.
"""
SLOW_CONFIRMATION_S = 4.0
"""The longest delay in seconds until a sentinel confirms that all resources have ended.

The processes still end within the ending time G, but the sentinel may need longer to be certain.
"""


class SimSentinel:
    """Simulates the sentinel process of one node."""

    def __init__(self, node: SimNode) -> None:
        self.loop: SentinelLoop | None = None
        self.routes = RouteChoice()
        self._node = node
        self._timer = 0
        self._paths_looked_at = 0.0
        self._paths_reported_at = 0.0

    # ---------------------------------------------------------------- start and end

    def start(self, ended: str) -> None:
        """Start the sentinel. `ended` is the incarnation whose end it confirms; empty if it cannot confirm an end."""
        node, world = self._node, self._node.world
        world.sessions += 1
        self.loop = self._new_loop(world.sessions, ended)
        node.lease_until = 0.0
        node.disarm()  # a former sentinel may have armed the watchdog, but no process of that time runs any more
        node.host.start()
        self.step()
        world.after(world.options.service_start_s * world.chance.uniform(0.1, 1), node.service.start, node)

    def _new_loop(self, session: int, ended: str) -> SentinelLoop:
        node, world = self._node, self._node.world
        self.routes = RouteChoice()
        parts = world.options.parts
        loop = parts.sentinel(
            node.number,
            world.options.timings,
            session=session,
            boot_id=node.boot_id,
            ended=ended,
            now=node.clock(),
            paces=world.options.paces(node.number),
            lease=parts.lease,
            sessions=parts.sessions,
        )
        loop.exchange.seen_logs = node.disk.seen
        loop.learn({n: world.options.networks for n in world.nodes if n != node.number}, node.clock())
        return loop

    def replace_program(self, for_s: float) -> None:
        """Let the sentinel execute a new program, which continues after `for_s`, and then restart the service.

        Datagrams and messages that arrive meanwhile wait in the sockets. While resources are being ended, the sentinel
        keeps its program.
        """
        node, world = self._node, self._node.world
        former, state = self.loop, self.loop.state() if self.loop is not None else None
        if former is None or state is None or not node.running("sentinel"):
            return
        world.counts[(0, "sentinel program replaced")] += 1
        node.pause("sentinel", for_s)

        def resume() -> None:
            if self.loop is former:
                self.loop = self._new_loop(state.session, state.lease.ended)
                self.loop.resume(state, node.clock())
                node.service.die()
                self.step()

        world.after(for_s, resume, node)

    def power_off(self) -> None:
        """End the sentinel, because its machine lost power."""
        self.loop = None

    def die(self, *, end_confirmed: bool = True) -> None:
        """End the sentinel and all processes that it started, and start a new sentinel.

        If `end_confirmed` is True, the new sentinel finds no leftover process and confirms the end of the incarnation.
        If it is False, a process may still be left, and the end is not confirmed.
        """
        node, world = self._node, self._node.world
        if self.loop is None:
            return
        former = self.loop.lease.order.incarnation
        limit = world.chance.uniform(0.0, 0.9) * world.options.timings.ending_s
        node.disk.stop()
        node.host.die(0.0 if end_confirmed else limit, restart=False)
        node.service.die(restart=False)
        node.channel.end()
        self.loop = None
        world.checker.acts_no_more(node.number)
        pause = RESTART_S if end_confirmed else RESTART_S + LEFTOVERS_LIMIT_S
        world.media.stop_member(node.number, world.now + pause + world.options.service_start_s)
        world.troubles.interrupt(node.number, pause)
        world.disturb(pause)
        generation = node.generation

        def again() -> None:
            if node.generation == generation and self.loop is None:
                self.start(ended=former if end_confirmed else "")

        world.after(pause, lambda: node.when_running("kernel", again), node)

    # ---------------------------------------------------------------- inputs

    def receive(self, network: str, frame: Frame) -> None:
        """Let the sentinel process a datagram that arrived."""
        if self.loop is None:
            return
        node = self._node
        if not node.running("sentinel"):
            node.when_running("sentinel", lambda: self.receive(network, frame))
            return
        self.loop.receive(network, frame, node.clock())
        self.step()

    def obey(self, message: Order | Renewal | None) -> None:
        """Let the sentinel process a message of its service. The message None means that the service makes progress."""
        if self.loop is None:
            return
        now = self._node.clock()
        match message:
            case Order():
                self.loop.order(message, now)
            case Renewal():
                self.loop.renewal(message, now)
            case None:
                self.loop.progress(now)
        self.step()

    def member_log(self, log: MemberLog, *, in_use: bool, led: bool) -> None:
        """Let the sentinel process the service's report about the log of the node's database member."""
        if self.loop is not None and (log, in_use, led) != (self.loop.log, self.loop.log_in_use, self.loop.log_led):
            self.loop.member_log(log, self._node.clock(), in_use=in_use, led=led)
            self.step()

    def tick(self) -> None:
        """Let the sentinel run a step, because its timer has ended."""
        if self.loop is not None:
            self.loop.tick(self._node.clock())
            self.step()

    # ---------------------------------------------------------------- outputs

    def step(self) -> None:
        """Carry out the outputs of the sentinel's loop, and set its timer."""
        node, world, loop = self._node, self._node.world, self.loop
        if loop is None:
            return
        for output in loop.take():
            match output:
                case Send(node=to, network=network, frame=frame):
                    world.send(node.number, to, network, frame)
                case Report():
                    node.channel.report(output)
                case EndAll(incarnation=incarnation, reason=reason):
                    self._end_all(incarnation, reason)
                case LeaseMoved(until=until):
                    node.lease_until = until
                    world.counts[(1, "lease moved")] += 1
                    loop.watchdog_s = world.options.watchdog_s
                case ServiceHung():
                    world.counts[(12, "service hung")] += 1
                    if node.channel.connected:
                        node.service.die()
        if self.loop is not loop:
            return
        now = node.clock()
        self._look_at_paths(loop, now)
        if loop.watchdog_s and loop.lease.safe(now):
            node.signal_watchdog()
        if loop.lease.acting(now):
            world.checker.acts(node.number, loop.lease.order.epoch, world.now)
            if loop.lease.acting(now) and now >= loop.lease._store_role_until:  # only because all nodes acknowledge it
                world.counts[(4, "by all who are up")] += 1
        else:
            world.checker.acts_no_more(node.number)
        self._set_timer(loop.deadline())

    def _look_at_paths(self, loop: SentinelLoop, now: float) -> None:
        """Move the routes of database connections, and report the paths to the service, as `node.sentinel` does."""
        if now < self._paths_looked_at + self._node.world.options.timings.heartbeat_s / 2:
            return  # the real sentinel checks the paths at every step, but here that would be a quarter of all work
        self._paths_looked_at = now
        paths = loop.exchange.paths
        if paths.check_time(now) or now >= self._paths_reported_at + PATHS_REPORTED_S:
            self._paths_reported_at = now
            self._node.service.take_paths(paths.states(now), loop.exchange.sessions.duplicate_nodes(now))
        if self._node.world.media.small_ports or self.routes.chosen:
            networks = self._node.world.options.networks
            for peer in loop.peers:
                for network in self.routes.candidates(peer, networks, *loop.networks_to(peer, now), now)[:1]:
                    self.routes.moved(peer, network)

    def _end_all(self, incarnation: str, reason: str) -> None:
        """End all resources within the ending time G. The confirmation that they have ended may come late, or never."""
        node, world = self._node, self._node.world
        world.ends(node, reason)
        node.lease_until = min(node.lease_until, node.clock())
        within = world.chance.uniform(0.05, 0.9) * world.options.timings.ending_s
        node.host.die(within)
        fate = world.chance.random()
        if fate < world.chaos.ending_fails:
            world.counts[(0, "ending failed")] += 1
            world.after(within, lambda: node.when_running("sentinel", lambda: self.die(end_confirmed=False)), node)
            return
        if fate < world.chaos.ending_fails + world.chaos.ending_slow:
            world.counts[(0, "slow ending")] += 1
            within += world.chance.uniform(0.0, 1.0) * SLOW_CONFIRMATION_S
        world.disturb(within)
        loop = self.loop

        def ended() -> None:
            if loop is not None and self.loop is loop:
                loop.all_ended(incarnation, node.clock())
                self.step()

        world.after(within + 0.0001, lambda: node.when_running("sentinel", ended), node)

    def _set_timer(self, local: float) -> None:
        self._timer += 1
        node, world, timer, generation = self._node, self._node.world, self._timer, self._node.generation

        def fire() -> None:
            if timer == self._timer and generation == node.generation:
                node.when_running("sentinel", self.tick)

        world.at(max(world.now + 1e-5, node.true_time(local)), fire)
