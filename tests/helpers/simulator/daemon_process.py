"""Simulate the daemon of a node, with its real run loop, its requests to the store, and its watch.

The simulation calls each step of the loop. The simulated process works like `node.daemon` and `node.store_client`.
"""

from __future__ import annotations

import math
from collections.abc import Callable

from fakes.store_engine import MemoryEngine

from quorate.core.authority.messages import RenewLease, SentinelDesiredState, SentinelReport, SuspendLimits
from quorate.core.authority.step_context import (
    CommitRequest,
    NotExecutedOutcome,
    Outcome,
    ReadRequest,
    Request,
    ResponseOutcome,
    RuleLogEntry,
    UnknownOutcome,
)
from quorate.core.authority.timings import PROFILES, LeaseTimes
from quorate.core.authority.watchdog_promise import WatchdogOrder
from quorate.core.network.paths import PathState
from quorate.model.base import replace
from quorate.model.cluster.versions import LOCAL_SOFTWARE_INFO
from quorate.model.records import CommitResult, StoreSnapshot
from quorate.model.resources.workload import ResourceState
from quorate.node.daemon.decisions.loop import MAX_STEP_INTERVAL_S, DaemonStateMachine
from quorate.node.daemon.decisions.outputs import (
    AssignmentDecided,
    ConnectToHost,
    GroupStateChanged,
    HostCommand,
    PrepareResources,
    ReplicaCommand,
    StoreRequest,
)
from simulator.channel import Channel
from simulator.cpu import Cpu
from simulator.fault_effects import Troubles
from simulator.machine import Machine
from simulator.member_disk import MemberDisk
from simulator.options import Options
from simulator.resource_host import Inventory, SimHost, State
from simulator.store import SimStore

READ_PAUSE_S = 0.1
"""How long the daemon waits before it tries to read the store again, as in `node.daemon`."""
WATCH_RETRY_S = 0.05


class SimService:
    """Simulates the daemon process of one node.

    `generation` counts how often the daemon started or exited. Events from before the last start or exit are ignored.
    """

    def __init__(
        self,
        machine: Machine,
        *,
        options: Options,
        troubles: Troubles,
        engine: MemoryEngine,
        store: SimStore,
        host: SimHost,
        disk: MemberDisk,
        channel: Channel,
        new_incarnation: Callable[[], str],
        sentinel_runs: Callable[[], bool],
    ) -> None:
        self.loop: DaemonStateMachine | None = None
        self.generation = 0
        self.watched_revision = 0
        self.software = LOCAL_SOFTWARE_INFO
        """The release that the next daemon reports."""
        self.cpu = Cpu(machine.timeline, 0.0)
        """Each step is a piece of work. Scenarios set its cost."""
        self._machine = machine
        self._options = options
        self._troubles = troubles
        self._engine = engine
        self._store = store
        self._host = host
        self._disk = disk
        self._channel = channel
        self._new_incarnation = new_incarnation
        self._sentinel_runs = sentinel_runs
        self._timeline = machine.timeline
        self._timer = 0
        self._stepped_at = 0.0
        self._watch_pending = False

    # ---------------------------------------------------------------- start and end

    def start(self) -> None:
        """Start the daemon.

        The sentinel reports to the new daemon which transactions of the previous daemon have an unknown outcome.
        """
        machine = self._machine
        if not machine.powered or not self._sentinel_runs() or self.loop is not None:
            return
        if not machine.running("sentinel"):  # it starts the daemon, and sends the first report
            machine.when_running("sentinel", self.start)
            return
        self.generation += 1
        parts = self._options.parts
        membership = parts.membership(
            machine.number,
            self._options.node_timings(machine.number),
            boot_id=machine.boot_id,
            new_incarnation=self._new_incarnation,
            now=machine.clock(),
            suspicions=parts.suspicions,
            admissions=parts.admissions,
            formation=parts.formation,
            handover=parts.handover,
            suspicion_delay=parts.patience,
            lease_change=parts.lease_change,
            keep_running=parts.keep_running,
        )
        membership.software = self.software
        membership.paces = self._options.paces(machine.number)
        ahead_s = (machine.number - 1) * self._options.wall_step_s
        self.loop = parts.service(membership, wall_s=lambda: self._timeline.wall_s + ahead_s, now=machine.clock())
        self.loop.update_shared_host(ready=False)
        self.watched_revision = 0
        self._watch_pending = False
        self._channel.connect()
        self._read_all()

    def die(self, *, restart: bool = True) -> None:
        """Stop the daemon, because it was killed or its connection to the sentinel broke.

        The sentinel starts a new daemon.
        """
        machine = self._machine
        if restart and self.loop is None:
            return  # the daemon has exited already, and a new one is being started
        self.loop = None
        self.generation += 1
        self._channel.service_ended()
        self._host.break_connection(0.0)
        machine.paused_until["service"] = 0.0
        if restart:
            delay = self._options.service_start_s * self._timeline.chance.uniform(0.5, 1.5)
            generation = self.generation
            machine.after(delay, lambda: self.start() if self.generation == generation else None)

    @property
    def ready(self) -> bool:
        """True if the daemon has a report of its sentinel and has read the store."""
        return self.has_read and self.loop is not None and self.loop.sentinel_report is not None

    @property
    def has_read(self) -> bool:
        """True if the daemon runs and has read the store."""
        return self.loop is not None and self.watched_revision > 0

    # ---------------------------------------------------------------- inputs

    def take_report(self, report: SentinelReport) -> None:
        """Let the daemon process a report of its sentinel."""
        if self.loop is not None:
            self.loop.on_report(report)
            self._disk.look(report)
            if not self._channel.has_newer_report:  # as in `node.daemon.sentinel_connection`
                self._look()

    def take_paths(self, paths: tuple[PathState, ...], duplicate_nodes: tuple[int, ...]) -> None:
        """Let the daemon process the sentinel's measurements of the paths to other nodes."""
        if self.loop is not None:
            self.loop.on_paths(paths, duplicate_nodes)

    def take_host(self, reported: State | Inventory) -> None:
        """Let the daemon process what the resource host reports, as `node.daemon.hosts` does.

        A host reports the state of one resource, or the list of all its resources.
        """
        loop = self.loop
        if loop is None:
            return
        if not isinstance(reported, dict):
            self._state_seen(*reported)
            return
        for resource, (state, detail) in reported.items():
            self._state_seen(resource, state, detail)
        if self.loop is loop:
            loop.hosts_ready = True
            loop.update_shared_host(ready=True)
            loop.dirty.everything = True
            loop.on_host_lost(_known_resources(loop) - reported.keys())
            self.step()

    def _state_seen(self, resource: str, state: ResourceState, detail: str) -> None:
        loop = self.loop
        if loop is not None and resource in _known_resources(loop):
            known = loop.view.resources.get(resource)
            running = (group for group, run in loop.runs.items() if resource in run.resources)
            loop.on_resource_state(known.record.group if known else next(running), resource, state, detail)
            self.step()

    def host_contact_lost(self) -> None:
        """Let the daemon process the loss of its connection to the resource host."""
        if self.loop is not None:
            self.loop.update_shared_host(ready=False)
            self.loop.on_contact_lost(_known_resources(self.loop))

    # ---------------------------------------------------------------- run loop

    def step(self) -> None:
        """Let the daemon run a step, execute the outputs of this step, and set the daemon's timer."""
        if wait_s := self.cpu.add_work():
            self._machine.after(wait_s, self._step)
        else:
            self._step()

    def _step(self) -> None:
        machine, loop = self._machine, self.loop
        if loop is None or not machine.running("service"):
            return
        spec, timings = loop.view.cluster_spec, self._options.node_timings(machine.number)
        wanted = LeaseTimes(spec.lease_ms / 1000, PROFILES[spec.profile].ending_s)
        loop.membership.timings = timings.with_lease(wanted) if spec.lease_ms else timings
        if self.has_read:
            loop.clear_stopping()
        loop.step(machine.clock())
        for output in loop.take_outputs():
            match output:
                case SentinelDesiredState() | RenewLease() | SuspendLimits() | WatchdogOrder():
                    self._channel.send(output)
                case StoreRequest(id=number, request=request, timeout_factor=patience):
                    self._store_request(number, request, patience)
                case HostCommand(group=group, command=command):
                    self._host.send(group, command)
                case RuleLogEntry(rule=rule, branch=branch):
                    self._timeline.counts[(rule, branch)] += 1
                case ReplicaCommand():
                    pass  # the simulated groups have no replicas: `simulator.replication` tests these rules
                case PrepareResources() | ConnectToHost() | GroupStateChanged():
                    pass
                case AssignmentDecided(assignment=assignment):
                    self._timeline.trace(
                        machine.number, f"assigns {assignment.group} to {assignment.owner} ({assignment.cause})"
                    )
        if self.loop is not loop:
            return
        self._stepped_at = machine.clock()
        self._wait()

    def _look(self) -> None:
        """Run a step if something has changed or is due, or if the last step was long ago."""
        loop, now = self.loop, self._machine.clock()
        if loop is None or loop.needs_step(now) or now - self._stepped_at >= MAX_STEP_INTERVAL_S:
            self.step()
        else:
            self._wait()

    def _wait(self) -> None:
        """Notify the sentinel that the daemon makes progress, and set the timer."""
        machine, loop = self._machine, self.loop
        if loop is None or not machine.running("service"):
            return
        self._channel.send(None)
        now, timings = machine.clock(), self._options.timings
        beat = now + (timings.heartbeat_s if loop.needs_step(now) else timings.progress_interval_s)
        self._set_timer(beat if loop.deadline is None else min(beat, loop.deadline))

    def _set_timer(self, local: float) -> None:
        self._timer += 1
        machine = self._machine
        timer, generation, service_generation = self._timer, machine.generation, self.generation

        def fire() -> None:
            if timer == self._timer and generation == machine.generation and service_generation == self.generation:
                machine.when_running("service", self._look)

        self._timeline.at(max(self._timeline.now + 1e-5, machine.true_time(local)), fire)

    # ---------------------------------------------------------------- long waits

    def next_timer_s(self) -> float:
        """Return in how many seconds the next decision about a group is due."""
        if (loop := self.loop) is None:
            return math.inf
        as_owner_s = min(loop._group_owner.due.values(), default=math.inf) - self._machine.clock()
        return min(as_owner_s, (loop._coordinator.next_check_s or math.inf) - self._timeline.wall_s)

    def skip(self, for_s: float) -> None:
        """Make the timers of the groups older, as if this time had passed."""
        if (loop := self.loop) is None:
            return

        def earlier(at: float | None) -> float | None:
            return None if at is None else at - for_s

        loop._group_owner.due = {group: at - for_s for group, at in loop._group_owner.due.items()}
        for one in (one for run in loop.runs.values() for one in run.resources.values()):
            one.retry_noted, one.restart_noted = earlier(one.retry_noted), earlier(one.restart_noted)
            one.counts = replace(
                one.counts,
                restarts=tuple(at - for_s for at in one.counts.restarts),
                restart_at=earlier(one.counts.restart_at),
                retry_at=earlier(one.counts.retry_at),
                started_at=one.counts.started_at - for_s,
            )
        self.step()

    # ---------------------------------------------------------------- store

    def _store_request(self, number: int, request: Request, patience: int) -> None:
        machine, generation, sent = self._machine, self.generation, self._machine.clock()

        def take(outcome: Outcome) -> None:
            if self.loop is not None and self.generation == generation:
                self.loop.on_outcome(number, outcome, machine.clock())
                self.step()

        def made(result: StoreSnapshot | CommitResult | None, *, sure: bool) -> None:
            outcome: Outcome
            if result is not None:
                outcome = ResponseOutcome(sent, result)
                self._count_older(result)
            else:
                outcome = NotExecutedOutcome() if sure or isinstance(request, ReadRequest) else UnknownOutcome()
            machine.when_running("service", lambda: take(outcome))

        if isinstance(request, CommitRequest):
            self._store.commit(machine.number, request.guards, request.writes, made, patience)
        else:
            self._store.read(machine.number, request.keys, made)

    def _count_older(self, result: StoreSnapshot | CommitResult) -> None:
        """Count that rule 9 was needed, if a response of the store is older than what the daemon already knows."""
        if self.loop is None:
            return
        authority = self.loop.view.authority
        items = result.items if isinstance(result, StoreSnapshot) else result.current
        if any(item.mod_revision < authority._revisions.get(item.key, 0) for item in items):
            self._timeline.counts[(9, "older answer not adopted")] += 1

    def _read_all(self) -> None:
        machine, generation = self._machine, self.generation

        def made(result: StoreSnapshot | CommitResult | None, *, sure: bool) -> None:
            del sure
            self._troubles.interrupt(machine.number)
            if self.loop is None or self.generation != generation:
                return
            if not isinstance(result, StoreSnapshot):
                machine.after(READ_PAUSE_S, lambda: self._read_all() if self.generation == generation else None)
                return
            self.loop.on_full_read(result.position, result.items)
            self.watched_revision = result.position.revision
            self.step()
            self.poke_watch()
            self._host.connect()  # only after this read the daemon knows the group of each resource

        self._store.read(
            machine.number,
            None,
            lambda result, *, sure: machine.when_running("service", lambda: made(result, sure=sure)),
        )

    def poke_watch(self) -> None:
        """Let the daemon's watch deliver new changes, after a delay or when the node reaches the store."""
        if self._watch_pending or self.loop is None or self.watched_revision == 0:
            return
        self._deliver_after(self._timeline.chance.uniform(0.3, 1.5) * self._options.store_delay_s)

    def _deliver_after(self, delay: float) -> None:
        self._watch_pending = True
        generation = self.generation
        self._machine.after(delay, lambda: self._deliver_watch() if self.generation == generation else None)

    def _deliver_watch(self) -> None:
        self._watch_pending = False
        machine, loop = self._machine, self.loop
        if loop is None or self.watched_revision == 0:
            return
        if not machine.running("service") or not self._store.reached_by(machine.number):
            self._deliver_after(WATCH_RETRY_S)
            return
        for batch in self._engine.changes_after(self.watched_revision, ""):
            loop.on_watch(batch.position, batch.changes)
            self.watched_revision = batch.position.revision
        self.step()


def _known_resources(loop: DaemonStateMachine) -> frozenset[str]:
    """Return all resources, with those of an instance that has left the view. The real daemon gets them from hosts."""
    return frozenset(loop.view.resources).union(*(run.resources for run in loop.runs.values()))
