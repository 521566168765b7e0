"""Manage the daemon's connections to the resource hosts: the processes that run resources.

There is one shared host, and a dedicated host for each resource with `separate_monitor`. The sentinel, the node's
supervisor process, starts the hosts.

The daemon must read etcd before it connects to the hosts, to learn each resource's group. Otherwise a restarted daemon
could report a running group as stopped, and another node could start the group too.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Coroutine
from contextvars import Context
from functools import partial
from pathlib import Path

from quorate.core.group_run import BringOnline, Command, ForceOffline, TakeOffline, UpdateSpec
from quorate.core.programs.program_locks import ResourceLockTable
from quorate.core.replication.adoption import MakeDataAuthoritative
from quorate.core.replication.durability import ActiveSyncSetting, ApplySyncSetting
from quorate.core.replication.replica import (
    CloseReplica,
    CreateInitialData,
    FollowPrimary,
    OpenReplica,
    RebuildReplica,
    RejectOldPrimary,
    ReplicaState,
)
from quorate.model.base import replace
from quorate.model.cluster.versions import PROTOCOL_RELEASE
from quorate.model.resources.clones import instance_id, strip_instance_suffix
from quorate.model.resources.replication import PRIMARY_ONLY_QUORUM, CommitQuorum
from quorate.model.resources.workload import STOPPED_STATES, ResourceFlags, ResourceSpec, ResourceState
from quorate.node.daemon.decisions.loop import DaemonStateMachine
from quorate.node.daemon.decisions.outputs import SHARED_HOST_NAME, ReplicaCommand, resource_host_name
from quorate.node.daemon.host_connection import HostConnection, LogCallback
from quorate.node.daemon.host_notifier import HostNotifier
from quorate.wire import sentinel_channel as channel
from quorate.wire.host_channel import (
    Adoption,
    ClusterResponse,
    ControlResponse,
    Json,
    ReplicaAction,
    ReplicaReport,
    ReplicaStep,
    RequestToCluster,
)
from quorate.wire.host_names import DEDICATED_HOST_PREFIX, PREVIOUS_RELEASE_HOST_PREFIX
from quorate.wire.program_requests import ProgramAnswer

HOST_PROCESS_PREFIX = "host-"
"""The prefix of a host's name in the sentinel's process list."""


class HostConnections:
    """Manages the connections to this node's resource hosts. Calls `on_change` when a state has changed."""

    def __init__(
        self,
        directory: Path,
        decisions: DaemonStateMachine,
        on_change: Callable[[], None],
        send_to_sentinel: Callable[[channel.ToSentinel], None],
        on_log: LogCallback,
        restarts: Counter[str],
    ) -> None:
        self._directory = directory
        self._decisions = decisions
        self._on_change = on_change
        self._send_to_sentinel = send_to_sentinel
        self._on_log = on_log
        self._restarts = restarts
        self._connections: dict[str, HostConnection] = {}
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._children: frozenset[str] = frozenset()
        self._group: asyncio.TaskGroup | None = None
        self.save_last_changes: Callable[[ResourceSpec], Awaitable[str]] | None = None
        """The hook that saves a stopped resource's checkpoints before its stop is reported."""
        self.search_before_stop: Callable[[str], Awaitable[None] | None] = lambda _: None
        """The hook that looks at a resource while it still runs. It returns None if the stop need not wait."""
        self._delayed_stops: dict[str, TakeOffline] = {}
        self.handle_program_request: Callable[[str, RequestToCluster], Awaitable[ProgramAnswer | None]] | None = None
        """The handler of programs' requests. It gets the name of the program's resource host."""
        self.locks = ResourceLockTable()
        self._delayed_reports: dict[str, object] = {}
        """For each resource whose report is delayed: an object that identifies the newest report."""
        self._waiting_inventories: dict[str, frozenset[str]] = {}
        """Each host's inventory that is deferred until the hosts of a previous release have reported."""
        self._waiting_replicas: set[str] = set()
        """The resources whose replicas must get their orders again once all hosts of a previous release have
        reported."""
        self._undecided: set[str] = set()
        """The resources whose last report the daemon has not yet considered in a decision."""
        self.notifier = HostNotifier(
            decisions, self._connections.values, self.connection, lambda resource: restarts.pop(resource, 0)
        )
        decisions.update_shared_host(ready=False)

    def start(self, tasks: asyncio.TaskGroup) -> None:
        """Connect to the running resource hosts. Call this after the first read of etcd. Idempotent."""
        if self._group is None:
            self._group = tasks
            self.connection(SHARED_HOST_NAME)  # the sentinel has already started the shared host
            self._connect_dedicated()

    def stop(self) -> None:
        """Close all connections. The resource host processes keep running."""
        for task in self._tasks.values():
            task.cancel()

    def connection(self, name: str) -> HostConnection:
        """Get or create the connection to a resource host process, and request that process's start if needed."""
        connection = self._connections.get(name)
        if connection is None:
            connection = HostConnection(
                name,
                self._directory,
                self._on_state,
                self._on_contact_lost,
                self._on_inventory,
                self._on_log,
                self.notifier.related_names,
                self.notifier.node_name,
                self._on_request,
                self.locks.restore,
                self._on_replica_report,
            )
            self._connections[name] = connection
            if name != SHARED_HOST_NAME:
                self._decisions.update_dedicated_host(name, known=False)
                self._send_to_sentinel(channel.RunHost(name))
            self._tasks[name] = self._spawn(connection.run(), f"host {name}")
        return connection

    def _spawn(self, work: Coroutine[object, object, None], name: str) -> asyncio.Task[None]:
        assert self._group is not None, "nothing is decided about resources before the cluster database was read"
        return self._group.create_task(work, name=name, context=Context())  # not in the calling task's pool

    def on_processes(self, children: dict[str, int]) -> None:
        """Update the list of this node's processes, and connect to resource hosts that survived a daemon restart."""
        names = {child.removeprefix(HOST_PROCESS_PREFIX) for child in children if child.startswith(HOST_PROCESS_PREFIX)}
        self._children = frozenset(name for name in names if name.startswith(DEDICATED_HOST_PREFIX))
        if self._group is not None:
            self._connect_dedicated()
            self._take_waiting_inventories()

    def _connect_dedicated(self) -> None:
        for name in self._children:
            self.connection(name)

    def send_command(self, command: Command) -> None:
        """Route a resource command to the resource host that runs the resource."""
        resource = command.resource if isinstance(command, TakeOffline | ForceOffline) else command.spec.id
        if (earlier := self._delayed_stops.pop(resource, None)) is not None:
            self._send(earlier)  # the host must get the commands in their order
        elif isinstance(command, TakeOffline) and (search := self.search_before_stop(resource)) is not None:
            self._delayed_stops[resource] = command
            _ = self._spawn(self._stop_after(search, command), f"stop of {resource}")
            return
        self._send(command)

    async def _stop_after(self, search: Awaitable[None], command: TakeOffline) -> None:
        await search
        if self._delayed_stops.get(command.resource) is command:
            self._send(self._delayed_stops.pop(command.resource))

    def _send(self, command: Command) -> None:
        match command:
            case BringOnline(spec=spec, is_restart=is_restart):
                self._restarts[spec.id] += is_restart
                self._host_for(spec).send(command)
            case UpdateSpec(spec=spec):
                for connection in self._connections_with(spec.id):
                    connection.send(command)
            case TakeOffline(resource=resource) | ForceOffline(resource=resource):
                known = self._decisions.view.resources.get(resource)
                for connection in self._connections_with(resource):
                    if known is not None and resource in connection.running:
                        connection.send(
                            UpdateSpec(self._decisions.spec_for_host(known.record))
                        )  # the host must know the current action for a failed stop
                    connection.send(command)

    def _host_for(self, spec: ResourceSpec) -> HostConnection:
        """Return the connection to the resource host process that must start this resource.

        If a process has already loaded a replicated resource, that process is chosen. Otherwise two processes could run
        the replica on the same data.
        """
        specified = self.connection(resource_host_name(spec))
        if not spec.is_replicated:
            return specified
        holders = (one for one in self._connections.values() if spec.id in one.open_resources)
        return max(holders, key=lambda one: spec.id in one.running, default=specified)

    def announce_addresses(self) -> None:
        """Have the resource hosts resend gratuitous ARP or NDP for all of this node's virtual IPs."""
        known = self._decisions.view.resources
        for connection in self._connections.values():
            for resource in connection.running & known.keys():
                if known[resource].record.type == "ip_address":
                    connection.announce(resource)

    def send_replica_order(self, wanted: ReplicaCommand) -> None:
        """Send a replication command, such as follow or resync, to the resource host of a replicated resource."""
        spec, view = wanted.spec, self._decisions.view
        connection = self._host_for(spec)
        if self._awaits_previous_release_hosts():  # the primary may run there
            self._waiting_replicas.add(spec.id)
            return
        known = view.assignments.get(spec.group)
        number = known.record.number if known is not None else 0

        def order(action: ReplicaAction, primary: int = 0, setting: CommitQuorum = PRIMARY_ONLY_QUORUM) -> ReplicaStep:
            source = view.nodes[primary].record if primary in view.nodes else None
            return ReplicaStep(
                spec.id,
                number,
                action,
                source.name if source is not None else "",
                source.fabric_address if source is not None else "",
                tuple(view.nodes[node].record.name for node in setting.members if node in view.nodes),
                setting.copies,
                wanted.number,
            )

        match wanted.step:
            case OpenReplica():
                connection.open(spec)
            case CloseReplica():
                connection.close(spec.id, deleted=False)
            case CreateInitialData():
                connection.send_replica_step(order("create"))
            case RejectOldPrimary():
                connection.send_replica_step(order("seal"))
            case FollowPrimary(primary=primary, request=request):
                connection.send_replica_step(replace(order("follow", primary), request=request))
            case RebuildReplica(primary=primary, adoption=adoption, request=request):
                connection.send_replica_step(
                    replace(order("rebuild", primary), adoption=self._adoption(spec, adoption), request=request)
                )
            case MakeDataAuthoritative(adoption=adoption):
                connection.send_replica_step(replace(order("adopt"), adoption=self._adoption(spec, adoption)))
            case ApplySyncSetting(setting=setting):
                connection.send_replica_step(order("acknowledge", setting=setting))

    def _adoption(self, spec: ResourceSpec, number: int) -> Adoption:
        record = self._decisions.view.replication[spec.id].record
        return Adoption(
            number, record.adoption.directory if record.adoption else "", record.given_up, record.generation
        )

    async def control(self, resource: str, verb: str, body: Json) -> ControlResponse:
        """Run a type-specific operation on a resource, and return its response."""
        return await self._connections_with(resource)[0].control(resource, verb, body)

    def _on_replica_report(self, report: ReplicaReport) -> None:
        numbers = {known.record.name: node for node, known in self._decisions.view.nodes.items()}
        in_force = None
        if report.since is not None:
            members = tuple(sorted(numbers[name] for name in report.members if name in numbers))
            in_force = ActiveSyncSetting(
                setting=CommitQuorum(members=members, copies=report.copies), since=report.since
            )
        state = ReplicaState(
            number=report.number,
            data=report.data,
            adoption=report.adoption,
            used_generation=report.used_generation,
            position=report.position or (),
            is_exact=report.position is not None,
            has_crashed=report.has_crashed,
            public_key=report.public_key,
            complete=report.complete,
            has_data=report.has_data,
            fits=report.fits,
            in_force=in_force,
            order=report.order,
            problem=report.problem,
            is_not_followed=report.is_not_followed,
            details=report.details,
            request=report.request,
            followers={numbers[name]: position for name, position in report.followers.items() if name in numbers},
        )
        self._decisions.on_replica_state(report.resource_id, state)
        if self._decisions.dirty.ids:
            self._on_change()

    def prepare(self, specs: tuple[ResourceSpec, ...]) -> None:
        """Notify the resource hosts that these resources may soon be started on this node."""
        for spec in specs:
            if not self._awaits_previous_release_hosts():
                self._host_for(spec).prepare(spec)

    async def search(self, resource: str, *, may_stop: bool) -> str | None:
        """Check whether a resource that should be stopped is active here, and stop it if `may_stop` is set.

        Return a description of the active resource, "" if it is inactive, or None if the check cannot run now.
        """
        if self._group is None or not self.all_reported():
            return None
        if any(resource in connection.running for connection in self._connections.values()):
            return None  # it is still stopping
        known = self._decisions.view.resources.get(resource)
        spec = known.record if known is not None else None
        return await self.connection(resource_host_name(spec) if spec else SHARED_HOST_NAME).search(
            resource, spec, may_stop=may_stop
        )

    def stop_unused_hosts(self) -> None:
        """Stop each single-resource host process whose resource was deleted or no longer needs it."""
        if len(self._connections) == 1:
            return
        wanted = {resource_host_name(known.record) for known in self._decisions.view.resources.values()} | {
            SHARED_HOST_NAME
        }
        for name in [
            name
            for name, connection in self._connections.items()
            if name not in wanted and connection.has_reported and not connection.running
        ]:
            self._tasks.pop(name).cancel()
            self._forget_replicas(self._connections.pop(name))
            self.locks.restore(name, {})
            self._decisions.forget_dedicated_host(name)
            self._send_to_sentinel(channel.StopProcess(f"{HOST_PROCESS_PREFIX}{name}"))

    def _forget_replicas(self, connection: HostConnection) -> None:
        """Block promotion of the replicas in this host process until they have been loaded again."""
        self._decisions.on_host_connected(connection.open_resources)
        self._waiting_replicas |= connection.open_resources

    # ---------------------------------------------------------------- reports from hosts

    def _connections_with(self, resource: str) -> list[HostConnection]:
        """Return the connections to the processes that run a resource, or else to the one that would start it."""
        connections = [connection for connection in self._connections.values() if resource in connection.running]
        if connections:
            return connections
        known = self._decisions.view.resources.get(resource)
        return [self._host_for(known.record) if known else self.connection(SHARED_HOST_NAME)]

    def _on_state(self, resource: str, state: ResourceState, detail: str, flags: ResourceFlags) -> None:
        self._delayed_reports.pop(resource, None)  # the new report replaces a delayed one
        known = self._decisions.view.resources.get(resource)
        spec = known.record if known is not None else None
        report = partial(self._report_state, resource, state, detail)
        if spec is None or not spec.checkpoints or state not in STOPPED_STATES or self.save_last_changes is None:
            report(flags)
        elif self._group is not None and self.all_reported() and self._decisions.runs_here(spec.group, resource):
            token = self._delayed_reports[resource] = object()
            _ = self._spawn(
                self._report_after(self.save_last_changes(spec), token, resource, report, flags), f"end of {resource}"
            )
        else:
            report(flags)

    def _on_request(self, host: str, message: RequestToCluster, reply: Callable[[ClusterResponse], None]) -> None:
        async def respond() -> None:
            assert self.handle_program_request is not None
            reply(ClusterResponse(message.request_id, await self.handle_program_request(host, message)))

        _ = self._spawn(respond(), f"request of {message.resource_id}")

    def has_old_hosts(self) -> bool:
        """Return True if resources still run in a resource host of an earlier release."""
        return any(one.running and one.release < PROTOCOL_RELEASE for one in self._connections.values())

    def all_reported(self) -> bool:
        """Return True if every resource host has sent its initial list of resource states."""
        return all(connection.has_reported for connection in self._connections.values())

    async def _report_after(
        self,
        saving: Awaitable[str],
        token: object,
        resource: str,
        report: Callable[[ResourceFlags], None],
        flags: ResourceFlags,
    ) -> None:
        flags = replace(flags, unsaved_checkpoint=await saving)
        if (
            self._delayed_reports.get(resource) is token
        ):  # otherwise there is a newer report, or the connection was lost
            del self._delayed_reports[resource]
            report(flags)

    def _report_state(self, resource: str, state: ResourceState, detail: str, flags: ResourceFlags) -> None:
        known = self._decisions.view.resources.get(resource)
        group = known.record.group if known else self._group_of(resource)
        if group:
            if resource in self._undecided:
                self._decide()  # otherwise the new report would hide the previous one
            self._decisions.on_resource_state(group, resource, state, detail, flags)
            self._decide_soon(resource)
        if state in STOPPED_STATES:
            self.stop_unused_hosts()

    def _decide_soon(self, resource: str) -> None:
        """Schedule one run of the daemon's state machine for a whole batch of resource state reports.

        If hundreds of resources come online together, one run per report would take seconds.
        """
        if not self._undecided:
            asyncio.get_running_loop().call_soon(self._decide)
        self._undecided.add(resource)

    def _decide(self) -> None:
        if self._undecided:
            self._undecided.clear()
            self._on_change()

    def _group_of(self, resource: str) -> str:
        return next((group for group, run in self._decisions.runs.items() if resource in run.resources), "")

    def _resources_of(self, host: str) -> frozenset[str]:
        view = self._decisions.view.resources
        specified = {resource for resource, known in view.items() if resource_host_name(known.record) == host}
        # The instance of a node that was declared down has left the cache, but the daemon may still think that it runs.
        specified |= {instance_id(strip_instance_suffix(resource), self._decisions.node) for resource in specified}
        connection = self._connections.get(host)  # there is no connection if the host was just stopped
        if connection is not None:
            had = connection.open_resources | connection.previous_open
            specified |= {one for one in had if one in view and view[one].record.is_replicated}
            specified |= connection.running | connection.previous_running
        return frozenset(specified)

    def _on_contact_lost(self, host: str) -> None:
        self._waiting_inventories.pop(host, None)
        self._decide()  # afterwards, the states of the resources count as unknown
        if host == SHARED_HOST_NAME:
            self._decisions.update_shared_host(ready=False)
        elif host in self._connections:
            self._decisions.update_dedicated_host(host, known=False)
        for resource in self._resources_of(host):
            self._delayed_reports.pop(resource, None)  # the next report of all resources shows the state
        self._decisions.on_contact_lost(self._resources_of(host))

    def _on_inventory(self, host: str, current: frozenset[str]) -> None:
        """Handle `current`, the list of all resources that run in the resource host process `host`.

        The process's unlisted resources count as stopped: the process restarts only after all its resources are gone.
        After an upgrade, this method first waits for the lists of the old release's processes, which may still run
        resources.
        """
        if not host.startswith(PREVIOUS_RELEASE_HOST_PREFIX) and self._awaits_previous_release_hosts():
            self._waiting_inventories[host] = current
            return
        if host == SHARED_HOST_NAME:
            self._decisions.hosts_ready = True
            self._decisions.update_shared_host(ready=True)
        else:
            self._decisions.update_dedicated_host(host, known=True)
        elsewhere = {
            resource
            for name, connection in self._connections.items()
            if name != host
            for resource in connection.running
        }
        self._decisions.dirty.everything = True
        self._decisions.on_host_connected(self._resources_of(host))
        self._decisions.on_host_lost(self._resources_of(host) - current - elsewhere)
        for resource in current:
            if resource not in self._decisions.view.resources and not self._group_of(resource):
                # The resource was deleted while no daemon was running to stop it.
                self._connections[host].close(
                    resource, deleted=strip_instance_suffix(resource) not in self._decisions.view.resources
                )
        self.notifier.send_missed_changes(self._connections[host])
        self._undecided.clear()
        self._on_change()
        self._take_waiting_inventories()
        if not current:
            self.stop_unused_hosts()

    def _take_waiting_inventories(self) -> None:
        if self._waiting_replicas and not self._awaits_previous_release_hosts():
            replicas, self._waiting_replicas = frozenset(self._waiting_replicas), set()
            self._decisions.on_host_connected(replicas)
            self._decisions.dirty.everything = True
            self._on_change()
        if self._waiting_inventories and not self._awaits_previous_release_hosts():
            waiting, self._waiting_inventories = self._waiting_inventories, {}
            for host, current in waiting.items():
                self._on_inventory(host, current)

    def _awaits_previous_release_hosts(self) -> bool:
        previous = (name for name in self._children if name.startswith(PREVIOUS_RELEASE_HOST_PREFIX))
        return any(name not in self._connections or not self._connections[name].has_reported for name in previous)
