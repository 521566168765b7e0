"""The daemon's connection to a resource host process: it sends commands and receives resource states."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Final

from quorate.core.group_run import BringOnline, Command, ForceOffline, TakeOffline, UpdateSpec
from quorate.core.membership.versions import properties_added_after
from quorate.core.replication.replica import Promotion
from quorate.model.base import LocalValue, replace
from quorate.model.cluster.versions import PROTOCOL_RELEASE
from quorate.model.resources.node_overrides import effective_values
from quorate.model.resources.probation import health_check_digest
from quorate.model.resources.workload import (
    EMPTY_RESOURCE_FLAGS,
    STOPPED_STATES,
    ResourceFlags,
    ResourceSpec,
    ResourceState,
)
from quorate.wire import host_channel as channel

RESOURCE_OPERATION_TIMEOUT_S: Final = 8.0
"""The timeout of a control operation. It is shorter than that of a node that has forwarded the request."""
RECONNECT_INTERVAL_S = 0.02

_REASONS = {
    "moved": channel.OfflineReason.MOVE,
    "drained": channel.OfflineReason.MOVE,
    "failback": channel.OfflineReason.MOVE,
    "check_failed": channel.OfflineReason.MOVE,
    "resource_failed": channel.OfflineReason.FAILOVER,
    "shutdown": channel.OfflineReason.SHUTDOWN,
}

StateCallback = Callable[[str, ResourceState, str, ResourceFlags], None]
ContactLostCallback = Callable[[str], None]
InventoryCallback = Callable[[str, frozenset[str]], None]
"""A callback that gets a host's name and the resources that it has.

It is called after the state of each of these resources was reported. All other resources of this host are stopped."""


class ResourceContext(LocalValue):
    """The data that is sent to a resource's host process with its spec: group, cluster, node, dependencies."""

    group: str = ""
    depends_on: Mapping[str, str] = {}
    cluster: str = ""
    node: str = ""
    is_alternative: bool = False
    node_number: int = 0
    replicas: Mapping[str, str] = {}
    public_keys: Mapping[str, str] = {}
    may_use_disk: bool = True


EMPTY_RESOURCE_CONTEXT: Final = ResourceContext()
ResourceContextLookup = Callable[[ResourceSpec], ResourceContext]
LogCallback = Callable[[str, str, str], None]
RequestCallback = Callable[[str, channel.RequestToCluster, Callable[[channel.ClusterResponse], None]], None]
"""A callback that gets a host's name, a program's request, and a function that sends the response."""


class HostConnection:
    """The daemon's connection to one resource host, maintained by `run`."""

    def __init__(
        self,
        name: str,
        directory: Path,
        on_state: StateCallback,
        on_lost: ContactLostCallback,
        on_inventory: InventoryCallback,
        on_log: LogCallback,
        related_names: ResourceContextLookup = lambda _: EMPTY_RESOURCE_CONTEXT,
        node_name: Callable[[int], str] = str,
        on_request: RequestCallback = lambda *_: None,
        on_locks: Callable[[str, Mapping[str, Iterable[str]]], None] = lambda *_: None,
        on_replica_report: Callable[[channel.ReplicaReport], None] = lambda _: None,
    ) -> None:
        self.name = name
        self.running: frozenset[str] = frozenset()
        """The resources that run in this host, as far as the host has reported."""
        self.has_reported = False
        """True if the host has reported all its resources on the current connection."""
        self.previous_running: frozenset[str] = frozenset()
        self.previous_open: frozenset[str] = frozenset()
        """The previous `running` and `open_resources` while an inventory is processed; otherwise empty."""
        self._path = directory / f"{name}.sock"
        self.release = PROTOCOL_RELEASE
        """The protocol release of the host, which can outlive an in-place upgrade."""
        self._open_resources: set[str] = set()
        """The resources that are open in the host, online or not. The host is notified of their changes."""
        self._find_related_names = related_names
        self._node_name = node_name
        self._on_state = on_state
        self._on_lost = on_lost
        self._on_inventory = on_inventory
        self._on_log = on_log
        self._on_request = on_request
        self._on_locks = on_locks
        self._on_replica_report = on_replica_report
        self._writer: asyncio.StreamWriter | None = None
        self._opened: dict[str, channel.Open] = {}
        self._pending: dict[int, asyncio.Future[channel.ControlResponse | None]] = {}
        """The awaited responses, by request id. None means that the connection was lost."""
        self._request_ids = itertools.count(1)
        self._maintained: set[str] = set()
        self._awaiting_online: dict[str, tuple[ResourceState, str] | None] = {}
        """The resources that were sent `Online` and have not responded yet.

        The value is the reason if the host has refused to open the resource, otherwise None."""

    async def run(self) -> None:
        """Connect to the resource host and read its reports, reconnecting as needed. Never returns."""
        while True:
            try:
                reader, self._writer = await asyncio.open_unix_connection(self._path)
                await self._read(reader)
            except OSError, channel.BadFrame:
                pass
            finally:
                self._drop()
            await asyncio.sleep(RECONNECT_INTERVAL_S)

    def _drop(self) -> None:
        if self._writer is not None:
            self._writer.close()
            self._writer = None
            self.has_reported = False
            self._opened.clear()
            self._awaiting_online.clear()
            for waiting in self._pending.values():
                if not waiting.done():
                    waiting.set_result(None)
            self._on_lost(self.name)

    async def _read(self, reader: asyncio.StreamReader) -> None:
        decoder = channel.report_decoder()
        while data := await reader.read(1 << 16):
            for report in decoder.feed(data):
                self._handle_report(report)

    def _handle_report(self, report: channel.ResourceHostReport) -> None:
        match report:
            case channel.StateReport(resource_id=resource, state=state) if (
                resource in self._awaiting_online and state.value in STOPPED_STATES
            ):
                pass  # the host sent this before it read our Online, so it is not the response
            case channel.StateReport(resource_id=resource, state=state, detail=detail):
                self._awaiting_online.pop(resource, None)
                self._record_maintenance(report)
                self.running = self.running - {resource} if state.value in STOPPED_STATES else self.running | {resource}
                self._on_state(resource, state.value, detail, flags_from_report(report))
            case channel.InventoryReport(states=running, locks=locks):
                self.release = report.release
                self._on_locks(self.name, locks)
                self._awaiting_online.clear()
                # The host has only the resources that it lists; in case of doubt, Open is sent again.
                self._opened.clear()
                self.previous_open, self._open_resources = self.open_resources, {one.resource_id for one in running}
                self.previous_running, self.running = self.running, _running(running)
                for one in running:
                    self._record_maintenance(one)
                    self._on_state(one.resource_id, one.state.value, one.detail, flags_from_report(one))
                self.has_reported = True
                # This call comes last: before all states are known, a part of a group would seem not to run.
                self._on_inventory(self.name, frozenset(one.resource_id for one in running))
                self.previous_running = self.previous_open = frozenset()
            case channel.CommandRefused(resource_id=resource, command=command, code=code, detail=detail):
                self._on_log(resource, "warning", f"{command} refused ({code.value}): {detail}")
                self._on_refused(resource, command, code, detail)
            case channel.LogRecord(resource_id=resource, level=level, text=text):
                self._on_log(resource, level, text)
            case channel.ReplicaReport():
                self._on_replica_report(report)
            case channel.ControlResponse(request_id=request):
                if (waiting := self._pending.get(request)) is not None and not waiting.done():
                    waiting.set_result(report)
            case channel.RequestToCluster():
                self._on_request(self.name, report, self._write)

    def _on_refused(self, resource: str, command: str, code: channel.RefusalCode, detail: str) -> None:
        here = code in {channel.RefusalCode.TYPE_UNKNOWN, channel.RefusalCode.OPEN_FAILED}
        outcome: tuple[ResourceState, str] = ("cannot_here" if here else "failed", f"{code.value}: {detail}")
        if command == "open":
            self._opened.pop(resource, None)
            if resource not in self._awaiting_online and resource in self.running:
                return  # the resource keeps running unchanged; the refused Open was only an update
            self._open_resources.discard(resource)
            if resource not in self._awaiting_online:
                self._on_state(resource, *outcome, EMPTY_RESOURCE_FLAGS)
            else:
                self._awaiting_online[resource] = outcome  # the next command may still bring an older instance online
        elif command == "online":
            outcome = self._awaiting_online.pop(resource, None) or outcome
            self.running -= {resource}
            self._on_state(resource, *outcome, EMPTY_RESOURCE_FLAGS)

    def send(self, command: Command) -> None:
        """Send a command to the resource host. If disconnected, drop it; states are resynchronized on reconnect."""
        match command:
            case BringOnline(spec=spec, token=token, promotion=promotion):
                self._open(spec)
                if self._writer is not None:
                    self._awaiting_online[spec.id] = None
                    self.running |= {spec.id}
                self._write(channel.Online(spec.id, token, self._promotion(promotion)))
            case UpdateSpec(spec=spec, maintained=maintained):
                self._open(spec, maintained=spec.id in self._maintained if maintained is None else maintained)
            case TakeOffline(resource=resource, token=token, reason=reason, to=to):
                target = self._node_name(to) if to else ""
                reason_of_host = _REASONS.get(reason, channel.OfflineReason.REQUEST)
                self._write(channel.Offline(resource, token, reason_of_host, target))
            case ForceOffline(resource=resource, token=token):
                self._write(channel.Terminate(resource, token))

    @property
    def open_resources(self) -> frozenset[str]:
        """The IDs of the resources that are instantiated in this resource host, whether online or not."""
        return frozenset(self._open_resources)

    def close(self, resource: str, *, deleted: bool, notifies_type: bool = True) -> None:
        """Unload a resource from the resource host. The type of a `deleted` one is notified, unless that is off."""
        self._open_resources.discard(resource)
        self._opened.pop(resource, None)
        self._write(channel.Close(resource, deleted and notifies_type, is_gone=deleted))

    def delete_unopened(self, spec: ResourceSpec) -> None:
        """Briefly load a deleted resource into the resource host, so that its type is notified of the deletion."""
        self._open(spec)
        self.close(spec.id, deleted=True)

    def _promotion(self, given: Promotion | None) -> channel.Promotion | None:
        if given is None:
            return None
        members = tuple(self._node_name(node) for node in given.setting.members)
        return channel.Promotion(given.generation, members, given.setting.copies, given.reached)

    def open(self, spec: ResourceSpec) -> None:
        """Load a replicated resource into the resource host, so that it reports its replica's state."""
        self._open(spec)

    def send_replica_step(self, step: channel.ReplicaStep) -> None:
        """Send a replication command, such as follow or resync, to the resource host."""
        self._write(step)

    def announce(self, resource: str) -> None:
        """Have the resource host resend gratuitous ARP or NDP for an `ip_address` resource."""
        self._write(channel.ControlRequest(0, resource, "announce"))

    def prepare(self, spec: ResourceSpec) -> None:
        """Notify the resource host that the resource may soon be started on this node."""
        self._open(spec)
        self._write(channel.Prepare(spec.id))

    async def search(self, resource: str, spec: ResourceSpec | None, *, may_stop: bool) -> str | None:
        """Check whether a resource that should be stopped is active here, and stop it if `may_stop` is set.

        Return a description of the active resource, "" if it is inactive, or None if the check cannot run now.
        """
        if not self.has_reported:
            return None
        request = next(self._request_ids)
        self._pending[request] = asyncio.get_running_loop().create_future()
        opened = build_open_message(spec, self._find_related_names(spec)) if spec is not None else None
        self._write(channel.FindRunningResource(request, resource, opened, may_stop))
        try:
            response = await self._pending[request]
        finally:
            del self._pending[request]
        if response is None:
            return None
        if response.problem:
            return f"the cluster has started it there earlier, and cannot stop it: {response.problem}"
        return response.body if isinstance(response.body, str) else None

    async def control(self, resource: str, verb: str, body: channel.Json) -> channel.ControlResponse:
        """Run a type-specific operation on a resource, and return its response."""
        request = next(self._request_ids)
        self._pending[request] = asyncio.get_running_loop().create_future()
        self._write(channel.ControlRequest(request, resource, verb, body))
        try:
            await asyncio.wait({self._pending[request]}, timeout=RESOURCE_OPERATION_TIMEOUT_S)
        finally:
            waiting = self._pending.pop(request)
        if waiting.done() and (response := waiting.result()) is not None:
            return response
        problem = "the connection to its resource host was lost"
        late = f"it has not responded within {RESOURCE_OPERATION_TIMEOUT_S:g} s"
        return channel.ControlResponse(request, problem=problem if waiting.done() else late)

    def _open(self, spec: ResourceSpec, *, maintained: bool = False) -> None:
        if unknown := properties_added_after(spec.type, spec.properties, self.release):  # it would refuse all changes
            spec = replace(
                spec, stored_properties={name: one for name, one in spec.properties.items() if name not in unknown}
            )
            self._on_log(spec.id, "warning", f"{', '.join(unknown)} has no effect before `quorate node restart`")
        wanted = build_open_message(spec, self._find_related_names(spec), maintained=maintained)
        if self._writer is not None and self._opened.get(spec.id) != wanted:
            self._opened[spec.id] = wanted
            self._open_resources.add(spec.id)
            self._write(wanted)

    def _record_maintenance(self, state: channel.StateReport) -> None:
        (self._maintained.add if state.maintained else self._maintained.discard)(state.resource_id)

    def _write(self, message: channel.ResourceHostCommand) -> None:
        if self._writer is not None:
            self._writer.write(channel.encode(message))


def flags_from_report(state: channel.StateReport) -> ResourceFlags:
    """Return the flags that a resource type reports together with the state of a resource."""
    embedded = state.detail or "no detail" if state.failure is channel.FailureKind.EMBEDDED else ""
    network = state.failure is channel.FailureKind.NETWORK_LOSS
    return ResourceFlags(
        embedded=embedded,
        locked=state.locked,
        network_failure=network,
        transient_failure=state.is_transient,
        found=state.found,
        maintained=state.maintained,
        check=state.check,
        waits_for_network=state.waits_for_network,
        disk_hangs=state.disk_hangs,
        is_reserved=state.is_reserved,
        waiting_properties=state.waiting_properties,
        processes=state.processes,
    )


def _running(states: Iterable[channel.StateReport]) -> frozenset[str]:
    return frozenset(one.resource_id for one in states if one.state.value not in STOPPED_STATES)


def build_open_message(
    spec: ResourceSpec, related_names: ResourceContext = EMPTY_RESOURCE_CONTEXT, *, maintained: bool = False
) -> channel.Open:
    """Build the `Open` message, which instantiates or updates a resource in a resource host."""
    return channel.Open(
        resource_id=spec.id,
        type_name=spec.type,
        name=spec.name,
        stored_properties=effective_values(spec.properties, str(related_names.node_number)),
        looks_alive_poll_interval_ms=spec.looks_alive_poll_interval_ms,
        is_alive_poll_interval_ms=spec.is_alive_poll_interval_ms,
        pending_timeout_ms=spec.pending_timeout_ms,
        deadlock_timeout_ms=spec.deadlock_timeout_ms,
        end_by_force=spec.stop_failure_action == "end",
        already_running_action=spec.already_running_action,
        health_check=spec.health_check,
        health_check_user=spec.health_check_user,
        health_check_interval_ms=spec.health_check_interval_ms,
        health_check_timeout_ms=spec.health_check_timeout_ms,
        health_check_failures=spec.health_check_failures,
        health_check_start_ms=spec.health_check_start_ms,
        health_check_id=health_check_digest(spec),
        maintained=maintained,
        disposable_paths=spec.disposable_paths,
        group_id=spec.group,
        group=related_names.group,
        depends_on=dict(related_names.depends_on),
        secrets=spec.secrets,
        cluster=related_names.cluster,
        node=related_names.node,
        is_alternative=related_names.is_alternative,
        replicas=dict(related_names.replicas),
        public_keys=dict(related_names.public_keys),
        may_use_disk=related_names.may_use_disk,
    )
