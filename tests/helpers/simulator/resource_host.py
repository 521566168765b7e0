"""Simulate the resource hosts of a node, which start and stop resources and report their states.

The simulated host works like `resource_host/` and `node.daemon.host_connection`. A new connection between daemon and
host begins with the list of all resources. Commands and reports that are on their way are lost if the connection
breaks. A host that died is started again after all its resources have ended.
"""

from __future__ import annotations

from collections.abc import Callable

from quorate.core.group_run import BringOnline, Command, ForceOffline, TakeOffline, UpdateSpec
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.workload import ResourceState
from simulator.checkers import Checker
from simulator.fault_effects import Troubles
from simulator.local_socket import Pipe
from simulator.machine import Machine, ProcessName
from simulator.options import Options

RECONNECT_S = 0.02
"""How long the service waits before it connects to its host again, as in
`node.daemon.host_connection.RECONNECT_INTERVAL_S`."""
RESTART_S = 0.25
"""The time that a new resource host needs to start, in seconds."""

STOP_FAILS_S = 0.75
"""How long a host tries to stop a resource before it ends the rest by force, as a real resource host does."""
STOP_FAILED_AGAIN_S = 2.0

State = tuple[str, ResourceState, str]
RUNNING = frozenset({"online", "starting", "stopping", "unable_to_stop"})

Inventory = dict[str, tuple[ResourceState, str]]


class SimHost:
    """Simulates the shared resource host of one node."""

    def __init__(
        self,
        machine: Machine,
        *,
        options: Options,
        checker: Checker,
        troubles: Troubles,
        asking_service: Callable[[], int | None],
        on_report: Callable[[State | Inventory], None],
        on_break: Callable[[], None],
        on_stop: Callable[[str], None],
        on_kill: Callable[[str], None],
    ) -> None:
        self.states: dict[tuple[str, str], ResourceState] = {}
        """The state of each resource, by group and resource."""
        self.stuck: dict[tuple[str, str], float] = {}
        """The time until which a resource does not stop, even if its type tries to stop it. Scenarios set these
        times."""
        self.broken_groups: set[str] = set()
        """The groups that do not start on this machine, also after a reboot."""
        self.leftovers: set[str] = set()
        """The groups with changes of this machine that their stop does not undo. Only a reboot ends them."""
        self._by_force: dict[tuple[str, str], bool] = {}
        self.connected = False
        self.lose_next_command = False
        """True if the connection must break while the next command is on its way to the host."""
        self._machine = machine
        self._options = options
        self._checker = checker
        self._troubles = troubles
        self._asking_service = asking_service
        """Returns the generation of the daemon if it is ready for a connection."""
        self._on_break = on_break
        self._on_stop = on_stop
        self._on_kill = on_kill
        """Is told each group whose processes are killed with the host, or during a suspension."""
        self._timeline = machine.timeline
        self._tokens: dict[tuple[str, str], int] = {}
        self._alive = False
        self._generation = 0
        self._connection = 0
        self._broken_until = 0.0
        self._resources_end_at = 0.0
        """The time at which the resources of a dead host have ended at the latest; 0.0 while the host lives."""
        self._looking = False
        self.kept: frozenset[str] | None = None
        """The groups whose processes are frozen together with the host; None if the host is not frozen."""
        self._after_thaw: list[Callable[[], None]] = []
        self._reports: Pipe[State | Inventory] = Pipe(machine, options.channel_delay_s, "service", on_report)
        self._commands: Pipe[tuple[str, Command]] = Pipe(machine, options.channel_delay_s, "host", self._obey)

    # ---------------------------------------------------------------- start and end

    def start(self) -> None:
        """Start a host without resources."""
        self._generation += 1
        self._alive, self._looking, self._resources_end_at = True, False, 0.0
        self.states.clear()
        self._tokens.clear()

    def die(self, within_s: float = 0.0, *, restart: bool = True) -> None:
        """Kill the host (SIGKILL).

        The resources of a killed host end at most `within_s` seconds later, even if the host is stopped.
        """
        self._kill(self.running_groups())
        if self.kept is not None:
            self.states.clear()  # they were not active, and never are again
            self.kept, self._after_thaw = frozenset(), []
        end_at = self._timeline.now + within_s
        self._resources_end_at = min(self._resources_end_at, end_at) if self._resources_end_at else end_at
        self._alive, self._looking = False, False
        self._generation += 1
        self.break_connection(0.0)
        self._later(self._resources_end_at - self._timeline.now, self._resources_ended, "kernel")
        if restart:
            again = self._resources_end_at - self._timeline.now + self._timeline.chance.uniform(0.5, 1.5) * RESTART_S
            self._later(again, self.start, "kernel")

    def power_off(self) -> None:
        """Kill the host and all its resources immediately."""
        self._alive, self.kept, self._after_thaw = False, None, []
        for group in self.leftovers:
            del self._checker.leftovers[group]
        self.leftovers.clear()
        self._generation += 1
        self.states.clear()
        self.break_connection(0.0)

    def _resources_ended(self) -> None:
        for (group, _), state in self.states.items():
            if state in RUNNING:
                self._checker.deactivated(group, self._machine.number)
        self.states.clear()

    def _later(self, delay: float, action: Callable[[], None], runs: ProcessName = "host") -> None:
        """Call `action` after `delay` seconds, if the same resource host still runs at that time."""
        generation = self._generation

        def guarded() -> None:
            if self._generation == generation:
                self._machine.when_running(runs, again)

        def again() -> None:
            if self._generation == generation and self.kept is not None and runs == "host":
                self._after_thaw.append(again)
            elif self._generation == generation:
                action()

        self._machine.after(delay, guarded)

    # ---------------------------------------------------------------- suspension

    def freeze(self, groups: frozenset[str]) -> None:
        """Freeze the host with the processes of these groups, and kill those of all other groups."""
        for (group, _), state in self.states.items() if self.kept is None else ():
            if state in RUNNING:
                self._checker.deactivated(group, self._machine.number)
        self._kill(self.running_groups() - groups)
        self.kept = groups

    def thaw(self) -> None:
        """Let the host and the suspended groups go on, whether or not the node has a lease."""
        if self.kept is None:
            return
        kept, self.kept = self.kept, None
        for key in [key for key, state in self.states.items() if state in RUNNING]:
            if key[0] in kept:
                self._timeline.counts[(15, "resource goes on")] += 1
                self._checker.activated(key[0], self._machine.number, self._timeline.now)
            else:
                self._troubles.failed(key[0], self._machine.number)
                self._change_state(key, "offline", "it was killed during the suspension")
        waiting, self._after_thaw = self._after_thaw, []
        for action in waiting:
            self._machine.when_running("host", action)

    def running_groups(self) -> set[str]:
        """Return the groups that have a process on this node, running or frozen."""
        found = {group for (group, _), state in self.states.items() if state in RUNNING}
        return found if self.kept is None else found & self.kept

    def _kill(self, groups: set[str]) -> None:
        for group in sorted(groups):
            self._on_kill(group)

    # ---------------------------------------------------------------- connection

    def connect(self) -> None:
        """Connect the daemon to the host. Retry until they are connected or the daemon has exited."""
        machine = self._machine
        service = self._asking_service()
        if service is None or self.connected:
            return
        if self._alive and self._timeline.now >= self._broken_until and machine.running("service"):
            self.connected = True
            self._later(0.0, self._greet)
        else:
            again = max(RECONNECT_S, machine.resumes_at("service") - self._timeline.now)
            machine.after(again, lambda: self.connect() if self._asking_service() == service else None)

    def _greet(self) -> None:
        if self.connected:
            self._reports.send({resource: (state, "listed") for (_, resource), state in self.states.items()})

    def break_connection(self, for_s: float) -> None:
        """Break the connection between daemon and host.

        Messages that are in flight are lost, and the daemon connects again when it can.
        """
        self._broken_until = max(self._broken_until, self._timeline.now + for_s)
        self.lose_next_command = False
        self._connection += 1
        self._reports.clear()
        self._commands.clear()
        if self.connected:
            self.connected = False
            self._on_break()
            self._machine.after(RECONNECT_S, self.connect)

    def send(self, group: str, command: Command) -> None:
        """Send a command from the daemon to the host. The command is lost if there is no connection."""
        if not self.connected:
            return
        self._commands.send((group, command))
        if self.lose_next_command:
            self._timeline.counts[(0, "command to a host lost")] += 1
            self.break_connection(self._timeline.chance.uniform(0.0, 0.5))

    def _change_state(self, key: tuple[str, str], state: ResourceState, detail: str) -> None:
        self.states[key] = state
        if self.connected:
            self._reports.send((key[1], state, detail))

    # ---------------------------------------------------------------- commands

    def _obey_over(self, connection: int, message: tuple[str, Command]) -> None:
        if connection == self._connection:
            self._obey(message)

    def _obey(self, message: tuple[str, Command]) -> None:
        if self.kept is not None:
            self._after_thaw.append(lambda connection=self._connection: self._obey_over(connection, message))
            return
        group, command = message
        match command:
            case UpdateSpec(spec=spec):
                self._by_force[group, spec.id] = spec.stop_failure_action == "end"
            case BringOnline(spec=spec, token=token):
                self._by_force[group, spec.id] = spec.stop_failure_action == "end"
                self._begin((group, spec.id), token)
            case TakeOffline(resource=resource, token=token) | ForceOffline(resource=resource, token=token):
                self._stop((group, resource), token)

    def _begin(self, key: tuple[str, str], token: int) -> None:
        machine = self._machine
        if token < self._tokens.get(key, 0) or machine.clock() >= machine.lease_until:
            if self.connected:
                self._reports.send((key[1], "failed", "refused by its host"))
            return
        self._tokens[key] = token
        if self.states.get(key) in RUNNING:
            self._change_state(key, self.states[key], "runs already")
            return
        self.states[key] = "starting"
        self._checker.activated(key[0], machine.number, self._timeline.now)
        self.watch_lease()
        self._timeline.trace(machine.number, f"starts {key[0]}/{key[1]} as {token}")

        def up() -> None:
            if self.states.get(key) == "starting" and self._tokens.get(key) == token:
                if strip_instance_suffix(key[0]) in self.broken_groups:
                    self._end(key, "it does not start")
                else:
                    self._change_state(key, "online", "")

        self._later(self._timeline.chance.uniform(0.2, 1.0) * self._options.start_s, up)

    def _stop(self, key: tuple[str, str], token: int) -> None:
        if token < self._tokens.get(key, 0):
            return
        self._tokens[key] = token
        if self.states.get(key) == "online":
            self._on_stop(key[0])

        def down() -> None:
            if key[0] in self.leftovers and self.states.get(key) in RUNNING:
                self._change_state(key, "unable_to_stop", "its stop fails")
                return
            if self._timeline.now < self.stuck.get(key, 0.0) and self.states.get(key) in RUNNING:
                if self._by_force.get(key, True):
                    self.stuck.pop(key)
                    self._later(STOP_FAILS_S, down)
                    return
                if self.states[key] != "unable_to_stop":
                    self._change_state(key, "unable_to_stop", "it does not end")
                self._later(STOP_FAILED_AGAIN_S, down)
                return
            if self.states.get(key) in RUNNING:
                self._checker.deactivated(key[0], self._machine.number)
            self._change_state(key, "offline", "")

        if self.states.get(key) in RUNNING:
            self.states[key] = "stopping"
        self._later(self._timeline.chance.uniform(0.2, 1.0) * self._options.stop_s, down)

    # ---------------------------------------------------------------- failures and the end of the lease

    def serves(self, group: str) -> bool:
        """Return True if a client would reach the group, or one of its instances, on this node."""
        states = [state for (own, _), state in self.states.items() if strip_instance_suffix(own) == group]
        return self.kept is None and states.count("online") == (1 if group == "g9" else 2)

    def has_failed(self, group: str) -> bool:
        """Return True if a resource of the group has failed here, and has not started since."""
        return any(strip_instance_suffix(own) == group and state == "failed" for (own, _), state in self.states.items())

    def never_stop(self, group: str) -> None:
        """Let each stop of the group fail until the next reboot, if the group runs here."""
        if self.serves(group):
            self._timeline.trace(self._machine.number, f"will not be able to stop {group}")
            self.leftovers.add(group)
            self._checker.leftovers[group] = self._machine.number

    def set_broken(self, group: str, *, is_broken: bool) -> None:
        """Let the group crash and not start on this machine any more, or repair it."""
        self._timeline.trace(self._machine.number, f"{'cannot' if is_broken else 'can'} run {group}")
        (self.broken_groups.add if is_broken else self.broken_groups.discard)(group)
        for key, state in self.states.items() if is_broken and self.kept is None else ():
            if strip_instance_suffix(key[0]) == group and state == "online":
                self._end(key, "it crashed")

    def fail_resource(self) -> None:
        """Let a random online resource fail."""
        online = [key for key, state in self.states.items() if state == "online"]
        if online and self.kept is None:
            self._end(self._timeline.chance.choice(online), "it crashed")

    @property
    def ends_at(self) -> float:
        """When the host ends its resources, unless the lease is renewed or the host is frozen before."""
        return self._machine.lease_until + self._machine.freezing_s

    def watch_lease(self) -> None:
        """Let the host read the end of the lease by itself (design §2 a)."""
        if not self._looking:
            self._looking = True
            self._later(self._machine.true_time(self.ends_at) + 0.001 - self._timeline.now, self._look)

    def _look(self) -> None:
        self._looking = False
        self.look_at_lease()
        if any(state in RUNNING for state in self.states.values()):
            self.watch_lease()

    def look_at_lease(self) -> None:
        """End all resources if the lease is over."""
        if self._machine.clock() >= self.ends_at and self.kept is None:
            for key in [key for key, state in self.states.items() if state in RUNNING]:
                self._end(key, "its lease expired")

    def _end(self, key: tuple[str, str], why: str) -> None:
        self._troubles.failed(key[0], self._machine.number)
        if key[0] in self.leftovers and self._machine.clock() < self.ends_at:
            self._change_state(key, "unable_to_stop", "its stop fails")
            return
        self._checker.deactivated(key[0], self._machine.number)
        self._change_state(key, "failed", why)
