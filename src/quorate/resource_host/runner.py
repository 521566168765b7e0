"""Run a resource host: the process that starts, monitors and stops resources on the daemon's commands.

The resource host rejects commands with an outdated fencing token. It leaves groups, dependencies and policies to the
daemon. If the daemon disconnects, the resources keep running.

When the node's lease expires, the resource host terminates all resources, and starts none until there is a new lease.
Alternatively, the node's supervisor process may freeze the resource host.

On SIGTERM, the resource host rejects further commands, terminates all resources, kills any remaining programs, and
exits with status 0.
"""

from __future__ import annotations

import asyncio
import functools
import gc
import os
import signal
from collections import defaultdict
from collections.abc import Coroutine
from functools import partial
from pathlib import Path
from typing import Any, Final, assert_never

from quorate.adapters.encryption import keyring_from_file
from quorate.adapters.process.launcher import Launcher
from quorate.model.cluster.versions import PROTOCOL_RELEASE
from quorate.model.problems import Refused
from quorate.model.resources.resource_type import resolve_properties
from quorate.ports.secret_keys import SecretKeys
from quorate.resource_host.daemon_requests import DaemonRequestForwarder
from quorate.resource_host.facilities.address_table import AddressTable
from quorate.resource_host.facilities.addresses import VirtualIpManager
from quorate.resource_host.facilities.bundle import Facilities
from quorate.resource_host.facilities.derived_ca import DerivedCa
from quorate.resource_host.facilities.handles import HandlesClient
from quorate.resource_host.facilities.mounts import MountManager
from quorate.resource_host.facilities.processes import ProcessManager
from quorate.resource_host.facilities.program_socket import ProgramSocket
from quorate.resource_host.facilities.reservations import ScsiReservationManager
from quorate.resource_host.facilities.start_markers import AgentAction, StartMarkerStore
from quorate.resource_host.facilities.stored_values import StoredValuesClient
from quorate.resource_host.facilities.units import SystemdUnitManager
from quorate.resource_host.lifecycle import phases
from quorate.resource_host.lifecycle.calls import CallTable
from quorate.resource_host.lifecycle.instance import PROBE_INSTANCE_ID_SUFFIX, Instance
from quorate.resource_host.outages import OutageDetector
from quorate.resource_host.process_observer import ProcessObserver
from quorate.resource_host.program_api import ProgramApi
from quorate.resource_host.secret_registry import SecretRegistry
from quorate.resource_host.server import CommandConnection, CommandServer
from quorate.resource_host.settings import HostSettings
from quorate.resource_host.stray_resources import StrayResourceCleaner
from quorate.resource_host.type_code import sanitize_report_text
from quorate.resource_host.type_limits import ResourceTypeLimiter
from quorate.resource_host.watchdog_thread import WatchdogThread
from quorate.resources import UnknownType, find_type, is_ocf_agent_type
from quorate.runtime.clock import boot_time_s, set_frozen_time_source, total_frozen_s
from quorate.runtime.tasks import start_task
from quorate.runtime.threads import in_thread
from quorate.sdk.replicated_type import Promotion
from quorate.sdk.resource_type import LogLevel
from quorate.wire import host_channel as channel
from quorate.wire.handles import OtherHandle
from quorate.wire.host_names import DEDICATED_HOST_PREFIX
from quorate.wire.lease_page import LeaseReader

RESOURCE_CLOSE_TIMEOUT_S: Final = 5.0

MIN_IMPORT_TIMEOUT_S: Final = 30.0
COLLECTION_DELAY_S: Final = 5.0
"""Seconds from the deletion of a resource to a full garbage collection. Many deletions share one collection."""


class ResourceHostRunner:
    """The main object of a resource host process: dispatches the daemon's commands to resources, and sends reports."""

    def __init__(self, settings: HostSettings) -> None:
        """Set up the resource host, and start its program launcher process. May raise OSError or BadLeasePage."""
        self._settings = settings
        self._lease = lease = LeaseReader(settings.lease) if settings.lease is not None else None
        if lease is not None:
            before_s = lease.read().suspended_s
            set_frozen_time_source(lambda: lease.read().suspended_s - before_s)
        self._paused_s = 0.0
        self.calls = CallTable()
        self.known_secrets = SecretRegistry()
        self._instances: dict[str, Instance] = {}
        self._metadata_locks = defaultdict[str, asyncio.Lock](asyncio.Lock)
        self._opening: dict[str, asyncio.Task[None]] = {}
        self._pending_starts: dict[str, channel.Online] = {}
        """The `Online` commands that wait for their resource's `open` to return. `inventory` must include them."""
        self._highest_tokens: dict[str, int] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._stopping = asyncio.Event()
        self._collection: asyncio.TimerHandle | None = None
        self._launcher = Launcher(settings.lease)
        self._type_limits: ResourceTypeLimiter | None = None
        if settings.name.startswith(
            DEDICATED_HOST_PREFIX
        ):  # after starting the helper, which must not inherit these limits
            self._type_limits = ResourceTypeLimiter(settings.socket.with_suffix(".group"))
        self._handles = HandlesClient(settings.name, settings.handles)
        self._watchdog_thread = WatchdogThread(
            asyncio.get_running_loop(),
            self.calls,
            lease,
            settings.socket.with_suffix(".offender"),
            self._on_lease_expired,
            self.handle_resume,
        )
        self._addresses = AddressTable(settings.guard)
        self.process_observer = ProcessObserver()
        self.outages = OutageDetector()
        self._watchdog_thread.periodic_calls += [partial(self.outages.watch_lease, lease), self._addresses.refresh]
        self._requests = DaemonRequestForwarder(
            lambda request: self._server.send_to_newest(request)  # noqa: PLW0108 - created below
        )
        self._server = CommandServer(
            self.inventory, self._command, self._requests.on_connected, self.known_secrets.mask_report
        )
        self.start_notes = StartMarkerStore(settings.start_notes, settings.socket.parent, settings.name)
        self._leftovers = StrayResourceCleaner(self.start_notes, self._handles, self._run_agent, self._server.broadcast)
        self.secret_keys: SecretKeys = keyring_from_file(settings.secret_keys)

    async def run(self) -> None:
        """Run the resource host until SIGTERM. Raises OSError if its socket cannot be opened."""
        loop = asyncio.get_running_loop()
        for number in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(number, self._stopping.set)
        self._watchdog_thread.start()
        try:
            for note in self.start_notes.left_by_dead_host():
                if note.changes_more:
                    self._block_commands(note.spec.resource_id, self._leftovers.stop_after_crash(note))
            await self._server.start(self._settings.socket)
            await self._stopping.wait()
            for instance in self._instances.values():
                instance.handle_event(phases.TerminateRequested("the resource host is stopping"))
            for instance in list(self._instances.values()):
                await instance.offline_event.wait()
                await instance.terminate_standby()
            if self._tasks:  # the daemon stops a deleted resource's host while its type still cleans up
                await asyncio.wait(self._tasks, timeout=RESOURCE_CLOSE_TIMEOUT_S)
        finally:
            self._launcher.close()
            self._watchdog_thread.stop()
            await self._server.stop(self._settings.socket)
            self._handles.close()
            self._addresses.close()
            if self._type_limits is not None:
                self._type_limits.close()

    async def stop_agents(self) -> list[str]:
        """Stop OCF resources as `--stop` or `--stop-leftovers` says. Return a message for each failure."""
        self._watchdog_thread.start()
        try:
            if self._settings.stops_leftovers:
                return await self._leftovers.stop_all_found()
            return await self._leftovers.stop_without_lease(self._settings.stop)
        finally:
            self._launcher.close()
            self._watchdog_thread.stop()

    def inventory(self) -> channel.InventoryReport:
        """Return the state of every resource in this resource host."""
        return channel.InventoryReport(
            host=self._settings.name,
            pid=os.getpid(),
            states=(
                *(instance.state() for instance in self._instances.values()),
                *self._leftovers.stopping.values(),
                *(
                    _waiting_state(command)
                    for command in self._pending_starts.values()
                    if command.resource_id not in {*self._instances, *self._leftovers.stopping}
                ),
            ),
            highest_tokens=dict(self._highest_tokens),
            locks={own: sorted(locks) for own, one in self._instances.items() if (locks := one.reports.locks)},
            release=PROTOCOL_RELEASE,
        )

    def report(self, state: channel.StateReport | channel.ReplicaReport) -> None:
        """Send the state of a resource to every connected daemon."""
        self._server.broadcast(state)

    def replica_file(self, resource_id: str) -> Path:
        """Return the path of the file with the persistent state of this node's replica of a resource."""
        return self._settings.replicas / f"{resource_id}.json"

    def log(self, resource_id: str, level: LogLevel, text: str) -> None:
        """Send a line to the cluster log."""
        self._server.broadcast(
            channel.LogRecord(resource_id.removesuffix(PROBE_INSTANCE_ID_SUFFIX), level, text, boot_time_s())
        )

    def set_active(self, resource_id: str, *, active: bool) -> None:
        """Tell the watchdog thread whether the resource must be terminated when the lease expires."""
        (self._watchdog_thread.add_resource if active else self._watchdog_thread.remove_resource)(resource_id)
        if self._type_limits is not None and (killed := self._type_limits.set_active(active=active)):
            message = f"the resource type had started {killed} processes without context.processes; they were killed"
            self.log(resource_id, "warning", message)

    async def register_side_effects(self, instance: Instance) -> None:
        """Tell the node's supervisor that this resource makes changes that killing its processes does not undo."""
        if instance.kind.manifest.changes_more:
            await self._handles.register(instance.resource_id, OtherHandle(instance.resource_id))

    async def release_side_effects(self, instance: Instance) -> None:
        """Tell the node's supervisor (the sentinel) that the resource has undone all its changes to this node."""
        if instance.kind.manifest.changes_more:
            await self._handles.release(instance.resource_id, OtherHandle(instance.resource_id))

    def facilities(self, instance: Instance) -> Facilities:
        """Create the APIs with which a resource type starts programs, adds virtual IPs, mounts disks and so on."""
        resource_id = instance.resource_id
        lease_is_valid = self._watchdog_thread.lease_is_valid
        api = ProgramApi(instance, lease_is_valid, self._requests.request)
        # Resource ids never equal host names, so this path cannot collide with a host's socket.
        socket = ProgramSocket(self._settings.socket.with_name(f"{resource_id}.sock"), api.handle_request)

        def extra_environment() -> dict[str, str]:
            return {
                "QUORATE_TOKEN": str(instance.token),
                "QUORATE_RESOURCE": resource_id,
                "QUORATE_RESOURCE_NAME": instance.spec.name,
                "QUORATE_NODE": instance.spec.node,
            }

        def log_output(line: str) -> None:
            self.log(resource_id, "info", line)

        processes = ProcessManager(
            resource_id,
            self._launcher,
            self._handles,
            lease_is_valid,
            extra_environment,
            log_output,
            socket,
            lambda: self.known_secrets.mask_of(instance.spec.resource_id).parts,
        )
        on_wait = instance.report_network_wait
        addresses = VirtualIpManager(
            resource_id, self._addresses, self._handles, lease_is_valid, log_output, on_wait, self.outages
        )
        units = SystemdUnitManager(resource_id, self._handles, lease_is_valid, extra_environment, socket)
        send_request = functools.partial(self._requests.request, instance)
        mounts = MountManager(
            resource_id,
            self._handles,
            lease_is_valid,
            log_output,
            send_request,
            instance.report_disk_hang,
            self.outages,
        )

        async def force_cleanup() -> None:  # programs first, because they use file systems and addresses
            for remove in (processes.kill_all, units.kill_all, mounts.force_unmount_all, addresses.remove_all):
                await remove()

        reservations = ScsiReservationManager(resource_id, lease_is_valid, log_output)
        authority = DerivedCa(resource_id, instance.spec.node, self._settings.heartbeat_keys.read_bytes)
        return Facilities(
            processes,
            addresses,
            units,
            mounts,
            reservations,
            StoredValuesClient(send_request),
            authority,
            force_cleanup,
            socket.close,
            lambda: processes.pids() | units.pids(),
            reservations.holds_all,
        )

    def handle_resume(self) -> None:
        """If this process was frozen and has just been thawed, terminate the resources that may not resume."""
        if self._lease is not None and (total_s := total_frozen_s()) != self._paused_s:
            self._paused_s = total_s
            self._on_lease_expired(frozenset(self._instances) - self._lease.resumed_resources())

    def release_locks(self, instance: Instance) -> None:
        """Release the locks that the programs of a resource have taken."""
        self._requests.release_locks(instance)

    def _command(self, command: channel.ResourceHostCommand, connection: CommandConnection) -> None:
        self.handle_resume()
        match command:
            case channel.InventoryRequest():
                connection.send(self.inventory())
            case channel.Open():
                self._open(command)
            case channel.Close():
                self._close(command)
            case channel.Prepare():
                self._prepare(command)
            case channel.ReplicaStep():
                self._replica_step(command)
            case channel.FindRunningResource():
                self._search(command, connection)
            case channel.ClusterResponse():
                self._requests.on_response(command)
            case channel.ControlRequest(request_id, resource_id, verb, body):
                instance = self._instances.get(resource_id)
                if instance is None:
                    connection.send(
                        channel.ControlResponse(request_id, problem="the resource is not open in this resource host")
                    )
                else:
                    instance.control(request_id, verb, body, functools.partial(self._respond, connection, resource_id))
            case channel.Online() | channel.Offline() | channel.Terminate():
                self._change_state(command)
            case _ as unreachable:
                assert_never(unreachable)

    def _respond(self, connection: CommandConnection, resource_id: str, response: channel.ControlResponse) -> None:
        connection.send(self.known_secrets.mask_response(resource_id, response))

    def _search(self, command: channel.FindRunningResource, connection: CommandConnection) -> None:
        instance = self._instances.get(command.resource_id)
        runs = instance is not None and instance.resource.phase is not phases.Phase.OFFLINE
        if runs or command.resource_id in self._opening or not self._watchdog_thread.lease_is_valid():
            connection.send(channel.ControlResponse(command.request_id))
            return

        async def answer() -> None:
            self._respond(connection, command.resource_id, await self._leftovers.search(command))

        self._block_commands(command.resource_id, start_task(answer(), f"search {command.resource_id}"))

    def _block_commands(self, resource_id: str, task: asyncio.Task[None]) -> None:
        self._opening[resource_id] = task
        task.add_done_callback(lambda _: self._opening.pop(resource_id))

    async def _run_agent(self, spec: channel.Open, action: AgentAction) -> str:
        """Run an OCF agent action on a temporary resource instance that is built from `spec`."""
        kind = await in_thread(find_type, spec.type_name)
        properties = resolve_properties(kind.manifest, spec.properties, spec.secrets)
        return await Instance(spec, kind, properties, self, is_probe_only=True).search(action)

    def _prepare(self, command: channel.Prepare) -> None:
        opening = self._opening.get(command.resource_id)
        instance = self._instances.get(command.resource_id)
        if opening is not None:
            opening.add_done_callback(lambda _: self._prepare(command))
        elif instance is not None:
            instance.prepare()
            if "process" in instance.kind.manifest.handle_kinds and instance.resource.phase is phases.Phase.OFFLINE:
                self._launcher.prepare(command.resource_id)

    def _replica_step(self, command: channel.ReplicaStep) -> None:
        opening = self._opening.get(command.resource_id)
        instance = self._instances.get(command.resource_id)
        if opening is not None:
            opening.add_done_callback(lambda _: self._replica_step(command))
        elif instance is not None and instance.replica is not None:
            instance.replica.submit(command)

    def _close(self, command: channel.Close) -> None:
        opening = self._opening.get(command.resource_id)
        if opening is not None:
            self._pending_starts.pop(command.resource_id, None)
            opening.add_done_callback(lambda _: self._close(command))
            return
        instance = self._instances.pop(command.resource_id, None)
        if is_gone := command.is_gone:
            self._highest_tokens.pop(command.resource_id, None)

        async def close(instance: Instance) -> None:
            await instance.close(deleted=command.deleted)
            if is_gone and command.resource_id not in {*self._instances, *self._opening}:  # a revert brings it back
                self.known_secrets.forget(command.resource_id)
                self._collect_garbage_soon()

        if instance is not None:
            self._spawn(close(instance))

    def _collect_garbage_soon(self) -> None:
        """Free deleted resources, whose objects refer to each other. An idle process almost never does so by itself."""
        if self._collection is not None:
            self._collection.cancel()
        self._collection = asyncio.get_running_loop().call_later(COLLECTION_DELAY_S, gc.collect)

    def _change_state(self, command: channel.Online | channel.Offline | channel.Terminate) -> None:
        resource_id = command.resource_id
        opening = self._opening.get(resource_id)
        if opening is not None:
            if isinstance(command, channel.Online):
                self._pending_starts[resource_id] = command
            opening.add_done_callback(lambda _: self._change_state(command))
            return
        self._pending_starts.pop(resource_id, None)
        highest = self._highest_tokens.get(resource_id, 0)
        if command.token < highest:
            self._refuse(
                command,
                channel.RefusalCode.STALE_TOKEN,
                f"the command has token {command.token}, which is older than {highest}",
            )
            return
        self._highest_tokens[resource_id] = command.token
        instance = self._instances.get(resource_id)
        if instance is None:
            self._refuse(command, channel.RefusalCode.NOT_OPEN, "the resource is not open in this resource host")
            return
        match command:
            case channel.Online():
                if not self._watchdog_thread.lease_is_valid():
                    self._refuse(command, channel.RefusalCode.LEASE_OVER, "this node's lease has expired")
                    return
                if self._stopping.is_set():
                    self._refuse(command, channel.RefusalCode.BUSY, "the resource host is stopping")
                    return
                if self._has_new_code(instance):
                    self._open(instance.spec)
                    self._change_state(command)  # waits until the resource is open
                    return
                instance.token, given = command.token, command.promotion
                if given is not None:
                    instance.promotion = Promotion(given.generation, given.members, given.copies, given.reached)
                instance.handle_event(phases.OnlineRequested())
            case channel.Offline():
                instance.token = command.token
                instance.moves_to = command.moves_to
                instance.handle_event(phases.OfflineRequested(command.reason))
            case channel.Terminate():
                instance.token = command.token
                instance.handle_event(phases.TerminateRequested("killed on request"))
            case _ as unreachable:
                assert_never(unreachable)

    def _open(self, command: channel.Open, *, is_read: bool = False) -> None:
        opening = self._opening.get(command.resource_id)
        if opening is not None:  # a previous daemon may have sent it; never run two instances of a resource
            opening.add_done_callback(lambda _: self._open(command))
            return
        if is_ocf_agent_type(command.type_name) and not is_read:
            self._opening[command.resource_id] = start_task(self._read_and_open(command), f"read {command.type_name}")
            return
        try:
            timeout_s = max(MIN_IMPORT_TIMEOUT_S, command.deadlock_timeout_ms / 1000)
            with self.calls.track(command.resource_id, "import", timeout_s):
                kind = find_type(command.type_name)
            properties = resolve_properties(kind.manifest, command.properties, command.secrets)
        except UnknownType as problem:
            self._refuse(command, channel.RefusalCode.TYPE_UNKNOWN, sanitize_report_text(problem))
            return
        except Refused as problem:
            self._refuse(command, channel.RefusalCode.PROPERTIES_INVALID, str(problem))
            return
        previous = self._instances.get(command.resource_id)
        if previous is not None and previous.kind is not kind and not self._can_replace(previous, command):
            self._refuse(command, channel.RefusalCode.BUSY, "the resource is open with another type; close it first")
        elif previous is not None and previous.kind is kind:
            previous.update_spec(command, properties)
            self.report(previous.state())
        else:
            try:
                instance = Instance(command, kind, properties, self)
            except (Exception, SystemExit) as problem:  # noqa: BLE001 - a type may raise anything
                self._refuse(command, channel.RefusalCode.OPEN_FAILED, sanitize_report_text(problem))
                return
            opening = start_task(self._finish_open(instance, previous), f"open {command.resource_id}")
            self._opening[command.resource_id] = opening

    async def _read_and_open(self, command: channel.Open) -> None:
        """Load an OCF agent's metadata in a thread, so that it blocks no other resource. Then open the resource."""
        try:
            async with self._metadata_locks[
                command.type_name
            ]:  # the first result is cached for all resources of the agent
                await in_thread(find_type, command.type_name)
        except UnknownType as problem:
            self._refuse(command, channel.RefusalCode.TYPE_UNKNOWN, sanitize_report_text(problem))
            return
        finally:
            del self._opening[command.resource_id]
        self._open(command, is_read=True)

    def _can_replace(self, previous: Instance, command: channel.Open) -> bool:
        """Return True if a resource's type can be reloaded: the resource is offline and alone in this process."""
        is_offline = previous.resource.phase is phases.Phase.OFFLINE
        return self._type_limits is not None and is_offline and previous.spec.type_name == command.type_name

    def _has_new_code(self, instance: Instance) -> bool:
        if not self._can_replace(instance, instance.spec):
            return False
        try:
            return find_type(instance.spec.type_name) is not instance.kind
        except UnknownType:
            return False  # the previous code still works

    async def _finish_open(self, instance: Instance, previous: Instance | None) -> None:
        try:
            if previous is not None:
                del self._instances[instance.resource_id]
                await previous.close()
            await instance.open()
        except Exception as problem:  # noqa: BLE001 - a type may raise anything
            self._refuse(instance.spec, channel.RefusalCode.OPEN_FAILED, sanitize_report_text(problem))
        else:
            self._instances[instance.resource_id] = instance
            self.report(instance.state())
        finally:
            del self._opening[instance.resource_id]

    def _refuse(
        self,
        command: channel.Open | channel.Online | channel.Offline | channel.Terminate,
        code: channel.RefusalCode,
        detail: str,
    ) -> None:
        token = 0 if isinstance(command, channel.Open) else command.token
        name = type(command).__name__.lower()
        self._server.broadcast(channel.CommandRefused(command.resource_id, name, code, detail, token))

    def _on_lease_expired(self, resources: frozenset[str]) -> None:
        for instance in self._instances.values():
            if instance.resource_id in resources and instance.resource.phase is not phases.Phase.OFFLINE:
                instance.handle_event(phases.TerminateRequested("this node's lease has expired"))
            elif instance.resource_id in resources and instance.replica is not None:
                ending = start_task(instance.terminate_standby(), f"end standby {instance.resource_id}")
                if instance.resource_id not in self._opening:  # the next command must not start it meanwhile
                    self._block_commands(instance.resource_id, ending)

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        task = start_task(work, "command")
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)


def _waiting_state(command: channel.Online) -> channel.StateReport:
    return channel.StateReport(
        resource_id=command.resource_id,
        token=command.token,
        state=channel.ReportedState.STARTING,
        detail="waiting until the resource is open",
        since_boot_s=boot_time_s(),
    )
