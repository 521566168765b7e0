"""Simulate one node: a machine with its processes.

Each process has its own module: `sentinel_process`, `daemon_process`, `storage_process` and `resource_host`.
"""

# ruff: noqa: PLW0108 - the lambdas name processes that are made after them

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from fakes.quorum_storage_memory import MemoryStorage
from fakes.store_engine import MemoryEngine

from simulator.channel import Channel
from simulator.checkers import Checker
from simulator.connections import Media
from simulator.daemon_process import SimService
from simulator.fault_effects import Troubles
from simulator.machine import Machine, Watchdog
from simulator.member_disk import MemberDisk
from simulator.network import SimNetwork
from simulator.options import Chaos, Options
from simulator.resource_host import RUNNING, SimHost
from simulator.sentinel_process import SimSentinel
from simulator.storage_process import SimStorageProcess
from simulator.store import SimStore
from simulator.timeline import Timeline

RESET_S = 6.0
"""The time in seconds from a reset by the watchdog until the node starts again."""


class SimNode(Machine):
    """Simulates a machine with the processes of a node."""

    def __init__(
        self,
        timeline: Timeline,
        number: int,
        rate: float,
        offset: float,
        *,
        options: Options,
        chaos: Callable[[], Chaos],
        checker: Checker,
        troubles: Troubles,
        media: Media,
        network: SimNetwork,
        engine: MemoryEngine,
        store: SimStore,
        storage: MemoryStorage | None,
        disks: Mapping[int, MemberDisk],
        incarnations: Iterator[int],
        sessions: Iterator[int],
        on_stop: Callable[[SimNode, str], None],
        on_kill: Callable[[SimNode, str], None],
        on_end_all: Callable[[SimNode, str], None],
    ) -> None:
        """Connect the processes. A process gets those that it controls, and reaches the others through functions.

        `on_stop` gets the group of a resource that is stopped, `on_kill` a group that is killed, and `on_end_all` the
        reason why all resources end or are frozen.
        """
        super().__init__(timeline, number, rate, offset, checker=checker, troubles=troubles)
        self._media = media
        self.host: SimHost = SimHost(
            self,
            options=options,
            checker=checker,
            troubles=troubles,
            asking_service=lambda: self.service.generation if self.service.has_read else None,
            on_report=lambda reported: self.service.take_host(reported),
            on_break=lambda: self.service.host_contact_lost(),
            on_stop=lambda group: on_stop(self, group),
            on_kill=lambda group: on_kill(self, group),
        )
        self.disk: MemberDisk = options.parts.disk(
            self,
            media=media,
            engine=engine,
            disks=disks,
            on_log=lambda log, in_use, led: self.sentinel.member_log(log, in_use=in_use, led=led),
        )
        self.channel: Channel = Channel(
            self,
            options.channel_delay_s,
            troubles=troubles,
            on_connect=lambda: self.sentinel.report_now(),
            on_report=lambda report: self.service.take_report(report),
            on_message=lambda message: self.sentinel.obey(message),
        )
        self.service: SimService = SimService(
            self,
            options=options,
            troubles=troubles,
            engine=engine,
            store=store,
            host=self.host,
            disk=self.disk,
            channel=self.channel,
            new_incarnation=lambda: f"{number}.{next(incarnations)}",
            sentinel_runs=lambda: self.sentinel.loop is not None,
        )
        self.sentinel: SimSentinel = SimSentinel(
            self,
            options=options,
            chaos=chaos,
            checker=checker,
            troubles=troubles,
            media=media,
            network=network,
            host=self.host,
            disk=self.disk,
            channel=self.channel,
            service=self.service,
            watchdog=Watchdog(self, options.watchdog_s, self._reset),
            sessions=sessions,
            on_end_all=lambda reason: on_end_all(self, reason),
        )
        self.storage_process = SimStorageProcess(self, storage, options=options, media=media, service=self.service)

    # ---------------------------------------------------------------- power

    def power_on(self) -> None:
        """Boot the machine, if it is off.

        After a boot no earlier process runs, and the sentinel does not confirm the end of a previous incarnation.
        """
        if self.powered:
            return
        self.timeline.trace(self.number, "is switched on")
        self._media.alive.add(self.number)
        self._troubles.interrupt(self.number)
        self.generation += 1
        self._boots += 1
        self.powered = True
        self._clock_stopped_at = None
        self.paused_until = dict.fromkeys(self.paused_until, 0.0)
        self.frozen_until = 0.0
        self.sentinel.start(ended="")
        self.storage_process.start()

    def power_off(self) -> None:
        """Power the machine off, if it is on. All its processes stop immediately."""
        if not self.powered:
            return
        self.timeline.trace(self.number, "loses power")
        self._media.alive.discard(self.number)
        self.generation += 1
        self.powered = False
        self.disk.stop()
        self.sentinel.power_off()
        self.service.die(restart=False)
        self.storage_process.die(restart=False)
        self.channel.end()
        self.host.power_off()
        self._checker.all_off(self.number)
        self._checker.acts_no_more(self.number)
        self._media.settle(self.timeline.now)

    def _reset(self) -> None:
        self.timeline.trace(self.number, "is reset by its watchdog")
        self.timeline.counts[(0, "watchdog fired")] += 1
        self.power_off()
        self.timeline.at(self.timeline.now + RESET_S, self.power_on)

    # ---------------------------------------------------------------- stopped processes

    def freeze(self, for_s: float) -> None:
        """Let the whole machine stall for some time.

        No process of the node can act, and its addresses do not respond.
        """
        if not self.powered:
            return
        self.frozen_until = max(self.frozen_until, self.timeline.now + for_s)
        self._troubles.interrupt(self.number, for_s)
        self._media.alive.discard(self.number)
        self._checker.all_off(self.number)
        self._checker.acts_no_more(self.number)
        self.timeline.at(self.frozen_until, lambda generation=self.generation: self._thaw(generation))

    def suspend(self, for_s: float) -> None:
        """Stop all processes of the node and also its clock, as a hypervisor does with a suspended guest.

        After the suspension, the node continues as if no time had passed, until it notices the pause (rule 19).
        """
        if not self.powered or self._clock_stopped_at is not None:
            return
        self._clock_stopped_at, generation = self.timeline.now, self.generation

        def resume() -> None:
            if self.generation == generation:
                self.offset -= self.rate * for_s
                self._clock_stopped_at = None
                self.sentinel.postpone_timer()

        self.timeline.at(self.timeline.now + for_s, resume)
        self.freeze(for_s)

    @property
    def suspended(self) -> bool:
        """True if the node is suspended, so that its clock is stopped."""
        return self._clock_stopped_at is not None

    def _thaw(self, generation: int) -> None:
        if self.generation != generation or self.timeline.now < self.frozen_until:
            return
        self.timeline.trace(self.number, "runs again")
        self._media.alive.add(self.number)
        if self.clock() < self.host.ends_at and self.host.kept is None:
            for (group, _), state in self.host.states.items():
                if state in RUNNING:
                    self._checker.activated(group, self.number, self.timeline.now)
        else:
            self.host.look_at_lease()  # resource hosts read the clock before any other process runs (design §2 a)
        if self.timeline.chance.random() < 0.5:
            self.sentinel.tick()  # in the other case the sentinel first reads the messages that wait in its sockets
