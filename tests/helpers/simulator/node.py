"""Simulate one machine with its clock, its power, its watchdog, and its processes.

Each process of a node has its own module: `sentinel_process`, `service_process` and `host`. `Channel` connects the
sentinel with the service.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Literal

from quorate.core.authority.messages import Order, Renewal, Report
from simulator.local_socket import Pipe
from simulator.resource_host import RUNNING, SimHost
from simulator.sentinel_process import SimSentinel
from simulator.service_process import SimService
from simulator.storage_process import SimStorageProcess

if TYPE_CHECKING:
    from simulator.world import World

ProcessName = Literal["sentinel", "service", "host", "kernel"]
"""The processes of a simulated node that can stand still.

The kernel stands still only together with the whole machine.
"""


RESET_S = 6.0
"""The time in seconds from a reset by the watchdog until the node starts again."""


class SimNode:
    """Simulates one machine.

    `generation` counts how often the machine was switched on or off. Events from before the last switch are ignored.
    """

    def __init__(self, world: World, number: int, rate: float, offset: float) -> None:
        self.world = world
        self.number = number
        self.rate = rate
        self.offset = offset
        self.generation = 0
        self.powered = False
        self.frozen_until = 0.0
        self._clock_stopped_at: float | None = None
        self.paused_until: dict[ProcessName, float] = {"sentinel": 0.0, "service": 0.0, "host": 0.0, "kernel": 0.0}
        self.lease_until = 0.0
        """The end of the node's lease, which a real node keeps in shared memory."""
        self.host = SimHost(self)
        self.disk = world.options.parts.disk(self)
        self.channel = Channel(self)
        self.sentinel = SimSentinel(self)
        self.service = SimService(self)
        self.storage_process = SimStorageProcess(self, world.storage)
        self._boots = 0
        self._watchdog_signals = 0

    # ---------------------------------------------------------------- time

    def clock(self) -> float:
        """Return the time of this node's clock, in seconds."""
        return self.offset + self.rate * (self.world.now if self._clock_stopped_at is None else self._clock_stopped_at)

    def true_time(self, local: float) -> float:
        """Return the true time at which this node's clock shows `local`."""
        return (local - self.offset) / self.rate

    def resumes_at(self, process: ProcessName) -> float:
        """Return the time from which a process of this node can run.

        The returned time is in the past if the process can run now.
        """
        return max(self.frozen_until, self.paused_until[process])

    def running(self, process: ProcessName) -> bool:
        """Return True if a process of this node can run now."""
        return self.powered and self.world.now >= self.resumes_at(process)

    def when_running(self, process: ProcessName, action: Callable[[], None]) -> None:
        """Call `action` now, or as soon as `process` runs again."""
        if self.running(process):
            action()
        elif self.powered:
            delay = self.resumes_at(process) - self.world.now + 1e-4
            self.world.after(delay, lambda: self.when_running(process, action), self)

    # ---------------------------------------------------------------- power

    @property
    def boot_id(self) -> str:
        """The id of the machine's present boot."""
        return f"boot-{self.number}-{self._boots}"

    def new_incarnation(self) -> str:
        """Return a new incarnation of this node, which was never used before."""
        self.world.incarnations += 1
        return f"{self.number}.{self.world.incarnations}"

    def power_on(self) -> None:
        """Boot the machine.

        After a boot no former process runs, and the sentinel does not confirm the end of a former incarnation.
        """
        self.generation += 1
        self._boots += 1
        self.powered = True
        self._clock_stopped_at = None
        self.paused_until = dict.fromkeys(self.paused_until, 0.0)
        self.frozen_until = 0.0
        self.sentinel.start(ended="")
        self.storage_process.start()

    def power_off(self) -> None:
        """Switch the machine off, so that all its processes stop at once."""
        self.generation += 1
        self.powered = False
        self.disk.stop()
        self.sentinel.power_off()
        self.service.die(restart=False)
        self.storage_process.die(restart=False)
        self.channel.end()
        self.host.power_off()
        self.world.checker.all_off(self.number)
        self.world.checker.acts_no_more(self.number)

    # ---------------------------------------------------------------- watchdog

    def signal_watchdog(self) -> None:
        """Arm the watchdog, or start its time-out again.

        The time-out is counted in true time, because the watchdog works even if the node stands still.
        """
        self._watchdog_signals += 1
        signals, generation, world = self._watchdog_signals, self.generation, self.world

        def fire() -> None:
            if self._watchdog_signals == signals and self.generation == generation and self.powered:
                world.trace(self.number, "is reset by its watchdog")
                world.counts[(0, "watchdog fired")] += 1
                world.power_off(self)
                world.at(world.now + RESET_S, lambda: world.power_on(self))

        world.at(world.now + world.options.watchdog_s, fire)

    def disarm(self) -> None:
        """Disarm the watchdog, so that it does not reset the node."""
        self._watchdog_signals += 1

    # ---------------------------------------------------------------- stopped processes

    def pause(self, process: ProcessName, for_s: float) -> None:
        """Stop a process (SIGSTOP), and continue it later (SIGCONT)."""
        self.paused_until[process] = max(self.paused_until[process], self.world.now + for_s)
        if process != "host":
            self.world.troubles.interrupt(self.number, for_s)
        if process == "sentinel":
            self.world.checker.acts_no_more(self.number)

    def freeze(self, for_s: float) -> None:
        """Let the whole machine stand still for some time.

        No process of the node can act, and its addresses do not answer.
        """
        if not self.powered:
            return
        world = self.world
        self.frozen_until = max(self.frozen_until, world.now + for_s)
        world.troubles.interrupt(self.number, for_s)
        world.media.alive.discard(self.number)
        world.checker.all_off(self.number)
        world.checker.acts_no_more(self.number)
        world.at(self.frozen_until, lambda generation=self.generation: self._thaw(generation))  # type: ignore[misc]

    def suspend(self, for_s: float) -> None:
        """Stop all processes of the node and also its clock, as a hypervisor does with a suspended guest.

        After the suspension, the node continues as if no time had passed. A lease does not protect against a suspended
        clock (design §4). Therefore only clusters whose groups require a stronger proof get this fault.
        """
        if not self.powered or self._clock_stopped_at is not None:
            return
        self._clock_stopped_at, generation = self.world.now, self.generation

        def resume() -> None:
            if self.generation == generation:
                self.offset -= self.rate * for_s
                self._clock_stopped_at = None

        self.world.at(self.world.now + for_s, resume)
        self.freeze(for_s)

    @property
    def suspended(self) -> bool:
        """True if the node is suspended, so that its clock stands still."""
        return self._clock_stopped_at is not None

    def _thaw(self, generation: int) -> None:
        if self.generation != generation or self.world.now < self.frozen_until:
            return
        world = self.world
        world.trace(self.number, "runs again")
        world.media.alive.add(self.number)
        if self.clock() < self.lease_until:
            for (group, _), state in self.host.states.items():
                if state in RUNNING:
                    world.checker.activated(group, self.number, world.now)
        else:
            self.host.look_at_lease()  # resource hosts read the clock before any other process runs (design §2 a)
        if world.chance.random() < 0.5:
            self.sentinel.tick()  # in the other case the sentinel first reads the messages that wait in its sockets


class Channel:
    """Simulates the connection between the sentinel and the service of one node, with delays and breaks (design §2).

    The simulated connection works like `node.sentinel.service_connection` and `node.service.sentinel_connection`. Only
    the first report of a connection contains the order that a former service left. A service ends if its connection to
    the sentinel breaks. The sentinel still reads what a service wrote before it ended.
    """

    def __init__(self, node: SimNode) -> None:
        self.connected = False
        self._node = node
        self._up: Pipe[Report] = Pipe(node, "service", self._reported)
        self._down: Pipe[Order | Renewal | None] = Pipe(node, "sentinel", self._obeyed)

    def connect(self) -> None:
        """Connect the sentinel with a new service, and send the new service a first report."""
        sentinel = self._node.sentinel
        if sentinel.loop is None:
            return
        self._up.clear()
        self._down.clear()
        self.connected = True
        sentinel.loop.report_now(self._node.clock())
        sentinel.step()

    def service_ended(self) -> None:
        """Close the service's end of the connection.

        Reports to the service are lost, but the sentinel still reads what the service wrote.
        """
        self._up.clear()
        self.connected = False

    def end(self) -> None:
        """Close the sentinel's end of the connection, or both ends if the node lost power."""
        self._up.clear()
        self._down.clear()
        self._up.stalled_until = self._down.stalled_until = 0.0
        self.connected = False

    def stall(self, until: float) -> None:
        """Delay all messages between sentinel and service until `until`. No message is lost."""
        self._node.world.troubles.interrupt(self._node.number, until - self._node.world.now)
        self._up.stalled_until = self._down.stalled_until = until

    # ---------------------------------------------------------------- messages

    def report(self, report: Report) -> None:
        """Send a report to the service.

        If the service is reading, a newer report replaces a report that is still on its way.
        """
        if not self.connected:
            return
        last = self._up.last()
        if last is not None and last.order is None and report.order is None and self._up.flows:
            self._up.replace_last(report)
        else:
            self._up.send(report)

    def send(self, message: Order | Renewal | None) -> None:
        """Send an order, a renewal or only a sign of progress (None) from the service to the sentinel."""
        if self.connected and not (message is None and self._down.waits):
            self._down.send(message)

    def _reported(self, report: Report) -> None:
        self._node.service.take_report(report)

    def _obeyed(self, message: Order | Renewal | None) -> None:
        self._node.sentinel.obey(message)
