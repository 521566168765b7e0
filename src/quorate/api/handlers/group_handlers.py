"""API handlers for groups, resources and resource types."""

from __future__ import annotations

from collections.abc import Sequence

from quorate.api.call import ApiCall, changed_object, single_change_handler, until_committed
from quorate.api.handlers.preflight_handlers import (
    PropertyChecks,
    check_disks,
    check_systemd_unit,
    find_already_running,
)
from quorate.api.handlers.readiness_handlers import check_targets
from quorate.api.procedures import run_procedure
from quorate.control.cluster import registered_types
from quorate.control.execution import wait
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.lookup import find_group, find_node, find_resource
from quorate.control.execution.stable_start import FIRST_HEALTH_CHECK_WAIT_S, wait_for_new_health_checks
from quorate.control.groups import group as groups
from quorate.control.groups import move as moving
from quorate.control.groups import procedures, resource_definition
from quorate.control.groups.control_verbs import call_control_verb, record_reload, reload_and_watch
from quorate.control.groups.resource_maintenance import set_resource_maintenance
from quorate.control.groups.start_on_node import start_group_on_node
from quorate.control.history import set_properties as several
from quorate.control.queries import resource_types
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error
from quorate.model.resources.probation import health_check_digest
from quorate.runtime.threads import in_thread
from quorate.schema.api_operation import NoInput
from quorate.schema.changes import ChangeResponse
from quorate.schema.groups import MaintenanceRequest, MoveRequest
from quorate.schema.preflight import preflight_request
from quorate.schema.properties import SetPropertiesRequest
from quorate.schema.resource_types import RegisterTypeRequest, TypeList, TypeView
from quorate.schema.resources import ControlVerbRequest, ControlVerbResult, NewResource, ResourceChange

DESTROY_STOP_TIMEOUT_S = 15.0


@single_change_handler
async def start_group(call: ApiCall[NoInput]) -> ChangeResponse:
    """Bring a group online and keep it online. With `to`, start it on that node."""
    ignore, now, to = call.flag("ignore_locked"), call.flag("now"), call.query.get("to")
    accept_loss = call.flag("accept_loss")
    if to is not None and accept_loss:
        raise Refused([error("loss_with_target", where="to")])
    if to is None:
        return await call.run_change(
            lambda view, change_context: groups.start_group(
                view, call.name, change_context, ignore_locked=ignore, ignore_start_order=now, accept_loss=accept_loss
            ),
            lambda _, done: wait.until_group_online(done.id),
            steady=changed_object,
        )
    target = find_node(call.context.view, to, [], "to")
    return await call.run_change(
        lambda view, change_context: start_group_on_node(
            view, call.name, to, change_context, ignore_locked=ignore, ignore_start_order=now
        ),
        lambda _, done: wait.until_group_online(done.id, target.node if target is not None else 0, done.operation),
        steady=changed_object,
    )


@single_change_handler
async def move_group(call: ApiCall[MoveRequest]) -> ChangeResponse:
    """Move a group to another node."""
    ignore, to = call.flag("ignore_locked"), call.body.to
    view, target = call.context.view, find_node(call.context.view, to, [], "to") if to else None
    if (spec := find_group(view, call.name, [])) is not None and not call.body.force:
        await check_targets(call, [spec], target.node if target is not None else 0)
    return await call.run_change(
        lambda view, change_context: moving.move_group(
            view, call.name, call.body, change_context, ignore_locked=ignore
        ),
        lambda _, done: wait.until_group_moved(
            done.id, done.operation, lambda owner: owner == target.node if target is not None else owner != done.left
        ),
        steady=changed_object,
    )


@single_change_handler
async def set_maintenance(call: ApiCall[MaintenanceRequest]) -> ChangeResponse:
    """Start or end maintenance of a resource. During maintenance, failed health checks are ignored."""
    on = call.body.on
    return await call.run_change(
        lambda view, change_context: set_resource_maintenance(view, call.name, call.body, change_context),
        lambda _, done: wait.until_resource_maintenance(done.id, on=on),
    )


async def destroy_group(call: ApiCall[NoInput]) -> ChangeResponse:
    """Stop a group, then delete it with its resources. The cluster finishes that, however long the stop takes.

    Without `wait_s`, the request waits for 15 s.
    """
    ignore = call.flag("ignore_locked")
    return await run_procedure(
        call,
        "delete",
        lambda view, change_context: procedures.begin_deletion(view, call.name, change_context, ignore_locked=ignore),
        call.wait_s if call.wait_s is not None else DESTROY_STOP_TIMEOUT_S,
    )


async def restart_replicas(call: ApiCall[NoInput]) -> ChangeResponse:
    """Restart the standbys of a database one at a time, and then do a switchover. The cluster carries out all steps."""
    if (spec := find_group(call.context.view, call.name, [])) is not None:
        await check_targets(call, [spec], 0)
    return await run_procedure(
        call,
        "rolling-restart",
        lambda view, change_context: procedures.begin_rolling_restart(view, call.name, change_context),
        call.wait_s,
    )


@single_change_handler
async def create_resource(call: ApiCall[NewResource]) -> ChangeResponse:
    """Create a resource in a group."""
    types, new = call.context.types, call.body
    await in_thread(types.why_unusable, new.type)  # reloads the type
    violations: Sequence[Problem] = ()
    if not call.flag("ignore_agent"):
        violations = await in_thread(
            resource_definition.validate_type_properties, types, new.name, new.type, new.properties, None, new.secrets
        )
        violations = await check_systemd_unit(call, preflight_request(new), violations)
        violations = [*violations, *await PropertyChecks(call).run(new.name, new.type, new.properties, None)]
        violations = [*violations, *await check_disks(call, preflight_request(new))]
    running = await find_already_running(call, preflight_request(new))
    return await call.run_change(
        lambda view, change_context: resource_definition.create_resource(
            view, new, change_context, violations=violations, running_on=running
        ),
        until_committed,
    )


@single_change_handler
async def change_resource(call: ApiCall[ResourceChange]) -> ChangeResponse:
    """Change a resource's properties, dependencies or possible owners. A new health check is run immediately."""
    view, violations = call.context.view, list[Problem]()
    current = find_resource(view, call.name, [])
    if current is not None and call.body.properties and not call.flag("ignore_agent"):
        violations = await in_thread(
            resource_definition.validate_type_properties,
            *(call.context.types, current.name, current.type, call.body.properties, current, call.body.secrets),
        )
        violations += await PropertyChecks(call).run(current.name, current.type, call.body.properties, current)
    check_before = health_check_digest(current) if current is not None else ""
    response = await call.run_change(
        lambda view, change_context: resource_definition.change_resource(
            view, call.name, call.body, change_context, violations=violations
        ),
        until_committed,
    )
    now = call.context.view.resources.get(response.id)
    if now is None or health_check_digest(now.record) == check_before:
        return response
    found = await wait_for_new_health_checks(call.context, {response.id}, FIRST_HEALTH_CHECK_WAIT_S, until_passed=False)
    return replace(response, warnings=(*response.warnings, *found))


@single_change_handler
async def set_properties(call: ApiCall[SetPropertiesRequest]) -> ChangeResponse:
    """Set properties of several objects atomically."""
    violations = dict[str, list[Problem]]()
    if not call.flag("ignore_agent"):
        violations = await in_thread(
            several.validate_resource_properties, call.context.view, call.context.types, call.body
        )
        checks = PropertyChecks(call)
        for name, spec, given in several.resource_property_changes(call.context.view, call.context.types, call.body):
            violations[name] = [*violations.get(name, ()), *await checks.run(name, spec.type, given, spec)]
    return await call.run_change(
        lambda view, change_context: several.set_properties(view, call.body, change_context, violations=violations)
    )


async def list_types(call: ApiCall[NoInput]) -> TypeList:
    """List this node's resource types. With `text`, list every type whose name contains it."""
    view, types = call.context.view, call.context.types
    return await in_thread(resource_types.list_types, view, types, call.query.get("text", ""))


async def show_type(call: ApiCall[NoInput]) -> TypeView:
    """Show the properties of one of this node's resource types."""
    return await in_thread(resource_types.show_type, call.context.view, call.context.types, call.name)


async def register_type(call: ApiCall[RegisterTypeRequest]) -> ChangeResponse:
    """Register a resource type for all nodes, or replace its code. The code runs as root on every node."""
    name, types = call.name, call.context.types

    def command(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
        return registered_types.register_type(view, name, call.body, change_context)

    if call.committed is None and not call.is_preview:
        # Load the code again, in a thread: a module that it imports may have been installed since the last attempt.
        change_context = replace(call.change_context(), preview=True)
        if command(call.context.view, change_context).writes:
            call.context.note("info", "code of a resource type runs", author=call.author, object=name)
            await in_thread(types.read_code, name, call.body.code)
    response = await call.run_change(command, lambda _, done: registered_types.until_type_distributed(done.id))
    return replace(
        response, warnings=(*response.warnings, *resource_types.unusable_type_warnings(call.context.view, name))
    )


async def control_resource(call: ApiCall[ControlVerbRequest]) -> ControlVerbResult:
    """Call a verb of an online resource of a custom type, on its node. The history records the call."""
    return await call_control_verb(call.context, call.name, call.body, call.change_context())


async def reload_resource(call: ApiCall[NoInput]) -> ChangeResponse:
    """Make a systemd unit read its configuration again, on its node. The response comes when the reload has ended."""
    recorded = await call.run_change(lambda view, change_context: record_reload(view, call.name, change_context))
    if why := await reload_and_watch(call.context, recorded.id):
        resource = recorded.name  # with its group, if the name is ambiguous
        return replace(recorded, outcome="failed", problems=(error("reload_failed", resource=resource, why=why),))
    return replace(recorded, outcome="done")
