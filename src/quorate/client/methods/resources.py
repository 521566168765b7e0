"""The client's methods for resources and their types."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Unpack

from quorate.client.changes import Options, Pending, Subject, send_change
from quorate.client.errors import ChangeFailed
from quorate.client.modes import Mode, method
from quorate.model.resources.properties import PropertyValue
from quorate.schema import api
from quorate.schema.changes import RenameRequest
from quorate.schema.dependencies import DependencyRequest, DependencyResponse, DependencyView, OfflineImpactView
from quorate.schema.explanations import ResourceExplanation
from quorate.schema.groups import MaintenanceRequest
from quorate.schema.objects import ResourceView
from quorate.schema.preflight import ResourcePreflightRequest, ResourcePreflightResponse
from quorate.schema.properties import ObjectPropertiesRequest, SetPropertiesRequest
from quorate.schema.resource_types import RegisterTypeRequest, TypeList, TypeView
from quorate.schema.resources import (
    CheckpointView,
    ControlVerbRequest,
    CopyRequest,
    JobRunView,
    MoveResourceRequest,
    NewCheckpoint,
    NewResource,
    ResourceChange,
)


class Resources[M: Mode](Subject[M]):
    """`quorate resource`: what the cluster starts, monitors and stops. If a name is ambiguous, write `GROUP/NAME`."""

    @method
    async def list(self, text: str = "", *, after: str = "", limit: int | None = None) -> tuple[ResourceView, ...]:
        """Return the resources whose names contain `text`, sorted by name.

        For paging, `limit` is the maximum number of resources, and `after` is the last name of the previous page.
        """
        return (await self._connection.send(api.LIST_RESOURCES(text=text, after=after, limit=limit))).resources

    @method
    async def show(self, name: str, *, with_defaults: bool = False) -> ResourceView:
        """Return a resource with its `state` and its `properties`.

        With `with_defaults`, `settings` also has the properties that have their default values.
        """
        return await self._connection.send(api.SHOW_RESOURCE(name, all=with_defaults))

    @method
    async def explain(self, name: str) -> ResourceExplanation:
        """Return what a resource waits for, and what happens if it fails."""
        return await self._connection.send(api.EXPLAIN_RESOURCE(name))

    @method
    async def runs(self, name: str) -> tuple[JobRunView, ...]:
        """Return the last runs of a scheduled job, newest first."""
        return (await self._connection.send(api.LIST_JOB_RUNS(name))).runs

    @method
    async def dependencies(self, name: str) -> DependencyView:
        """Return what a resource depends on directly, and what depends on it."""
        return await self._connection.send(api.SHOW_DEPENDENCIES(name))

    @method
    async def impact(self, name: str) -> OfflineImpactView:
        """Return which resources would go offline together with this one."""
        return await self._connection.send(api.SHOW_OFFLINE_IMPACT(name))

    @method
    async def can_depend(self, name: str, provider: str) -> DependencyResponse:
        """Check if a resource could depend on the resource `provider`. If not, `problems` says why."""
        return await self._connection.send(api.CAN_DEPEND(name, on=provider))

    @method
    async def preflight(self, request: ResourcePreflightRequest) -> ResourcePreflightResponse:
        """Check on the nodes if they have what a new resource needs, such as its program. Nothing is created."""
        return await self._connection.send(api.RUN_PREFLIGHT(body=request))

    @method
    async def create(self, new: NewResource, *, ignore_agent: bool = False, **options: Unpack[Options]) -> Pending[M]:
        """Create a resource. If its group is online, it starts immediately.

        Raise Refused with all invalid values. With `ignore_agent`, continue if an OCF agent rejects the properties, or
        if no node has the systemd unit.
        """
        return await self._change(api.CREATE_RESOURCE(body=new, ignore_agent=ignore_agent), options)

    @method
    async def set(
        self, name: str, change: ResourceChange, *, ignore_agent: bool = False, **options: Unpack[Options]
    ) -> Pending[M]:
        """Change the properties or dependencies of a resource. If one value is invalid, nothing is changed.

        `response.warnings` says if a value takes effect only at the next start. `ignore_agent` is as for `create`.
        """
        return await self._change(api.CHANGE_RESOURCE(name, body=change, ignore_agent=ignore_agent), options)

    @method
    async def copy(self, name: str, new: CopyRequest, **options: Unpack[Options]) -> Pending[M]:
        """Copy a resource with its properties and dependencies. The copy is offline."""
        return await self._change(api.COPY_RESOURCE(name, body=new), options)

    @method
    async def rename(self, name: str, new_name: str, **options: Unpack[Options]) -> Pending[M]:
        """Rename a resource. It keeps running."""
        return await self._change(api.RENAME_RESOURCE(name, body=RenameRequest(name=new_name)), options)

    @method
    async def move_to_group(self, name: str, group: str, **options: Unpack[Options]) -> Pending[M]:
        """Move a resource to another group, with all resources that dependencies connect to it.

        Raise Refused unless they are offline, and both groups are on the same node.
        """
        return await self._change(api.MOVE_TO_GROUP(name, body=MoveResourceRequest(group=group)), options)

    @method
    async def depends_on(
        self, name: str, provider: str, *, remove: bool = False, **options: Unpack[Options]
    ) -> Pending[M]:
        """Let a resource run only while `provider` is online. `remove` removes this dependency.

        Raise Refused unless both resources are in the same group.
        """
        operation = api.REMOVE_DEPENDENCY if remove else api.ADD_DEPENDENCY
        return await self._change(operation(name, body=DependencyRequest(on=provider)), options)

    @method
    async def start(self, name: str, *, ignore_locked: bool = False, **options: Unpack[Options]) -> Pending[M]:
        """Start a resource and those that it depends on, and keep them online."""
        return await self._change(api.START_RESOURCE(name, ignore_locked=ignore_locked), options)

    @method
    async def stop(self, name: str, *, ignore_locked: bool = False, **options: Unpack[Options]) -> Pending[M]:
        """Stop a resource, and keep it offline. Resources that depend on it stop first."""
        return await self._change(api.STOP_RESOURCE(name, ignore_locked=ignore_locked), options)

    @method
    async def restart(self, name: str, *, ignore_locked: bool = False, **options: Unpack[Options]) -> Pending[M]:
        """Restart a resource and those that depend on it. That does not count as a failure."""
        return await self._change(api.RESTART_RESOURCE(name, ignore_locked=ignore_locked), options)

    @method
    async def reload(self, name: str, *, reason: str = "") -> None:
        """Make a systemd unit read its configuration again, and wait. Raise ChangeFailed if the reload fails."""
        changed = await send_change(self._connection, api.RELOAD_RESOURCE(name), reason=reason)
        if changed.outcome == "failed":
            raise ChangeFailed(changed.problems)

    @method
    async def fail(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """Treat a resource as failed, to test its restart or failover. Raise Refused unless it is online."""
        return await self._change(api.FAIL_RESOURCE(name), options)

    @method
    async def control(self, name: str, verb: str, body: object = None, *, reason: str = "") -> object:
        """Call the method `control` of a resource's custom type, and return its result. Both are JSON values.

        The history records `verb` and `reason`. Raise Refused if the resource is not online, if its type is built in,
        or if the verb fails or takes more than 8 seconds. The call is never repeated.
        """
        request = ControlVerbRequest(verb=verb, body=body)
        return (await self._connection.send(api.CONTROL_RESOURCE(name, body=request, reason=reason))).result

    @method
    async def maintenance(
        self, name: str, *, off: bool = False, for_s: int = 0, **options: Unpack[Options]
    ) -> Pending[M]:
        """Begin maintenance, in which the cluster ignores the resource's failed health checks. `off` ends it.

        It expires after `for_s` seconds, or never if that is 0. Raise Refused if it begins without a `reason`.
        """
        return await self._change(
            api.SET_RESOURCE_MAINTENANCE(name, body=MaintenanceRequest(on=not off, for_s=for_s)), options
        )

    @method
    async def checkpoints(self, name: str) -> tuple[CheckpointView, ...]:
        """Return the files and directories that are replicated with a resource."""
        return (await self._connection.send(api.LIST_CHECKPOINTS(name))).checkpoints

    @method
    async def add_checkpoint(
        self, name: str, path: str, *, secret: bool = False, **options: Unpack[Options]
    ) -> Pending[M]:
        """Replicate the file or directory at the absolute `path` with a resource. `secret` encrypts the saved files."""
        return await self._change(api.ADD_CHECKPOINT(name, body=NewCheckpoint(path=path, secret=secret)), options)

    @method
    async def remove_checkpoint(self, name: str, path: str, **options: Unpack[Options]) -> Pending[M]:
        """Stop replicating `path`, and delete its saved copy. The node keeps its files."""
        return await self._change(api.REMOVE_CHECKPOINT(name, path=path), options)

    @method
    async def delete(self, name: str, *, force: bool = False, **options: Unpack[Options]) -> Pending[M]:
        """Delete a resource. Raise Refused unless it is offline.

        Also raise it if other resources depend on it. With `force`, they lose this dependency instead.
        """
        return await self._change(api.DELETE_RESOURCE(name, drop_dependencies=force), options)


class ResourceTypes[M: Mode](Subject[M]):
    """`quorate resource type`: the types that a resource can have."""

    @method
    async def list(self, text: str = "") -> TypeList:
        """Return the names of the types that contain `text`."""
        return await self._connection.send(api.LIST_TYPES(text=text))

    @method
    async def show(self, name: str) -> TypeView:
        """Return a type with the names, defaults and meanings of its properties."""
        return await self._connection.send(api.SHOW_TYPE(name))

    @method
    async def set(self, name: str, properties: Mapping[str, PropertyValue], **options: Unpack[Options]) -> Pending[M]:
        """Set a type's default timeouts and check intervals in milliseconds, such as `pending_timeout_ms`.

        Resources that have the previous default follow. None restores the value of the type's manifest.
        """
        wanted = ObjectPropertiesRequest(kind="type", name=name, properties=dict(properties))
        return await self._change(api.SET_PROPERTIES(body=SetPropertiesRequest(objects=(wanted,))), options)

    @method
    async def register(self, name: str, code: str, **options: Unpack[Options]) -> Pending[M]:
        """Register a type on all nodes, or replace its code. Call `wait()` before you use the type.

        `code` is the source of a Python file. It runs as root on every node.
        """
        return await self._change(api.REGISTER_TYPE(name, body=RegisterTypeRequest(code=code)), options)

    @method
    async def unregister(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """Remove a registered type. Raise Refused if a resource uses it."""
        return await self._change(api.UNREGISTER_TYPE(name), options)
