"""The client's methods for services: `quorate add`, `remove`, `logs` and `events`."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import aclosing
from typing import Any, Final, Literal, Unpack, cast
from urllib.parse import parse_qsl, urlencode

from quorate.client.changes import (
    DEFAULT_WAIT_TIMEOUT_S,
    Options,
    Pending,
    Properties,
    Subject,
    as_names,
    check_keywords,
    send_change,
)
from quorate.client.connection import Connection
from quorate.client.errors import ChangeFailed, NotFinished
from quorate.client.modes import Mode, method
from quorate.client.preflight import preflight_warnings, with_preflight_warnings
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused
from quorate.schema import api
from quorate.schema.changes import BatchRequest, ChangeResponse
from quorate.schema.events import Event
from quorate.schema.objects import GroupView
from quorate.schema.preflight import preflight_request
from quorate.schema.support import LogLine, ResourceLog

DEFAULT_EVENT_COUNT: Final = 30
EVENT_IDLE_TIMEOUT_S: Final = 1.0
"""How long to wait for the next past event. The daemon sends them immediately."""


class AddOptions(Options, total=False):
    """The options of `quorate add`. Give one kind of service, or only `disk` or `address`."""

    unit: str
    """Run this systemd unit, such as `nginx`."""
    program: str
    """Run this command line. It needs the property `user`."""
    agent: str
    """Run this OCF agent, such as `heartbeat:nginx`."""
    container: str
    """Run this image with Podman."""
    vm: str
    """Run the virtual machine that this XML file on the nodes defines."""
    share: str
    """Export this directory over NFS. It needs the property `clients`."""
    smb: str
    """Share this directory over SMB. It needs the secret `users`."""
    postgresql: bool
    """Create a PostgreSQL database with replicas."""
    redis: bool
    """Create Redis with replicas. It needs the secret `password`."""
    type: str
    """Run a resource of this custom type."""
    address: str
    """The virtual IP for clients, such as `192.0.2.10/24`."""
    mode: Literal["arp", "routed"]
    """How the virtual IP is announced."""
    probe_port: int
    """The port for a load balancer's health probes."""
    cloud: str
    """The cloud that must route the virtual IP: `aws-route`, `aws-private`, `hetzner` or `command`."""
    route_tables: str
    """The tables for `aws-route`, separated by commas."""
    cloud_command: str
    """The program for the cloud `command`."""
    health_check: str
    """A probe, such as `http://192.0.2.10/` or `tcp://192.0.2.10:80`."""
    instances: int | Literal["all"]
    """Run this many instances, each on its own node."""
    disk: str
    """Mount this disk first. It needs `mount_point`."""
    replicated: bool
    """Format `disk` at the first start, and mirror it on two nodes."""
    mount_point: str
    """Mount the disk here."""
    file_system: str
    """The file system of the disk. The default is ext4."""


class Services[M: Mode](Subject[M]):
    """The commands of one word that are about services."""

    @method
    async def add(
        self,
        name: str,
        *,
        properties: Properties | None = None,
        common: Properties | None = None,
        secrets: Properties | None = None,
        disk_properties: Properties | None = None,
        preferred: Sequence[str] = (),
        possible_owners: Sequence[str] = (),
        start: bool = True,
        ignore_agent: bool = False,
        **options: Unpack[AddOptions],
    ) -> Pending[M]:
        """Make a service highly available: create the group `name` with its resources in one change, and start it.

        `properties` and `secrets` are those of the server's type, and `common` those that every resource has. The
        secret `token` is for the cloud. `disk_properties` are those of a replicated disk. `preferred` and
        `possible_owners` name nodes.

        Raise Refused with all invalid values; nothing is created then. `response.warnings` says what nodes lack, such
        as the program. `wait()` raises ChangeFailed if the service does not start. It needs an administrator.
        """
        from quorate.output import service_options as plan  # slow to import
        from quorate.output.service_templates import service_creation_requests

        check_keywords(options, AddOptions.__optional_keys__)
        own: dict[str, Any] = dict(options)
        given = {key: own.pop(key) for key in AddOptions.__optional_keys__ - Options.__optional_keys__ if key in own}
        of_disk = disk_properties or {}
        if of_disk and not given.get("replicated"):
            raise ValueError("disk_properties needs replicated=True")
        answers, resources = plan.plan_service(
            name, given, as_names(preferred), as_names(possible_owners), minor=of_disk.get("minor"), start=start
        )
        nodes = (await self._connection.send(api.LIST_NODES())).nodes if given.get("replicated") else ()
        resources = plan.with_disk_values(resources, of_disk, [node.name for node in nodes])
        resources = plan.with_values(resources, properties or {}, common or {}, secrets or {})
        found = list[Problem]()
        for new in resources:
            found += await preflight_warnings(self._connection, preflight_request(new))
        body = BatchRequest(changes=service_creation_requests(answers, resources), title=name)
        try:
            change = await self._change(api.APPLY_BATCH(body=body, ignore_agent=ignore_agent), cast("Options", own))
        except Refused as refused:
            raise plan.with_resource_locations(refused, resources) from None
        change.response = with_preflight_warnings(change.response, tuple(found))
        return change

    @method
    async def remove(
        self, name: str, *, timeout_s: float = DEFAULT_WAIT_TIMEOUT_S, ignore_locked: bool = False, reason: str = ""
    ) -> ChangeResponse:
        """Stop a service, and delete its group with its resources, secrets and checkpoints. Data on disks stay.

        The group with the virtual IP of a cloned service is removed, too. The method always waits. If a group is not
        offline after `timeout_s` seconds, NotFinished is raised, and the cluster deletes that group later.
        """

        async def destroy(group: GroupView) -> ChangeResponse:
            request = api.DESTROY_GROUP(group.name, ignore_locked=ignore_locked)
            changed = await send_change(self._connection, request, reason=reason, wait_s=timeout_s)
            if changed.outcome != "done":
                raise (NotFinished if changed.outcome == "pending" else ChangeFailed)(changed.problems)
            return changed

        group = await self._connection.send(api.SHOW_GROUP(name))
        for front in await address_groups(self._connection, group):
            await destroy(front)
        return await destroy(group)

    @method
    async def logs(self, name: str, *, limit: int = 30, after: str = "") -> ResourceLog:
        """Return the last `limit` log lines of a resource, or of all resources of a group, from all nodes.

        `lines` is sorted by time, and `unreachable` names the nodes whose lines are missing. To get only newer lines,
        pass the `after` of the previous result.
        """
        cursors = dict(parse_qsl(after, keep_blank_values=True)) if "=" in after else {}  # only that of a group has `=`
        if not cursors:
            try:
                return await self._connection.send(api.READ_RESOURCE_LOG(name, limit=limit, after=after))
            except Refused as refused:
                if refused.problems[0].code not in {"name_of_a_group", "name_unknown"} or "/" in name:
                    raise
            cursors = {one.full_name: "" for one in (await self._connection.send(api.SHOW_GROUP(name))).resources}
        lines, silent = list[LogLine](), set[str]()
        for resource, cursor in cursors.items():
            found = await self._connection.send(api.READ_RESOURCE_LOG(resource, limit=limit, after=cursor))
            cursors[resource] = found.after
            prefix = f"{resource.rpartition('/')[2]}: " if len(cursors) > 1 else ""
            lines += (replace(line, text=prefix + line.text) for line in found.lines)
            silent.update(found.unreachable)
        newest = sorted(lines, key=lambda line: line.at_us)[-limit:]
        return ResourceLog(lines=tuple(newest), unreachable=tuple(sorted(silent)), after=urlencode(cursors))

    @method
    async def events(self, *, limit: int = DEFAULT_EVENT_COUNT, after: str = "") -> tuple[Event, ...]:
        """Return the last `limit` events, or all after the event with the id `after`, oldest first.

        A node has no events from before the start of its daemon. `watch` yields new events.
        """
        async with aclosing(self._connection.events("", (), None, reconnects=False)) as stream:
            position = await anext(stream, None)  # a new stream begins with its position
        newest, found = position.id if position is not None else "", list[Event]()
        after = after or earlier_event_id(newest, limit)
        if after != newest:
            async with aclosing(self._connection.events(after, (), EVENT_IDLE_TIMEOUT_S, reconnects=False)) as stream:
                async for event in stream:
                    found.append(event)
                    if event.id == newest:
                        break
        return tuple(found)


def earlier_event_id(event_id: str, count: int) -> str:
    """Return the id of the event `count` events before this one. An id has the form RUN-NUMBER, or is empty."""
    run, _, number = event_id.rpartition("-")
    return event_id and f"{run}-{max(int(number) - count, 0)}"


async def address_groups(connection: Connection, group: GroupView) -> list[GroupView]:
    """Return the group with the virtual IP of a cloned service, if `quorate add` has created one."""
    name = f"{group.name}-address"
    found = (await connection.send(api.LIST_GROUPS(text=name))).groups
    return [one for one in found if one.name == name and one.properties.get("needs_instance_of") == [group.name]]
