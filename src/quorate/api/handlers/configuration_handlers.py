"""Handlers for configuration files: export, compare and apply."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterable, Sequence
from typing import Final

from quorate.api.call import ApiCall, Command
from quorate.api.handlers.configuration_input import read_configuration
from quorate.api.handlers.preflight_handlers import (
    PropertyChecks,
    check_disks,
    check_systemd_unit,
    find_already_running,
)
from quorate.api.inputs import truncate_problems
from quorate.control.configuration.apply import apply_configuration, compare_configuration, validate_resource_properties
from quorate.control.configuration.export import commands_to_set_secrets, desired_state, export_configuration
from quorate.control.configuration.wanted import ApplyConfigInput
from quorate.control.execution import wait
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.executor import TemporarilyRefused, with_config_unchanged_guard
from quorate.control.execution.read_context import cache_freshness, cluster_not_formed_error, freeze_context
from quorate.control.groups.already_running import RunningProbeResult
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error
from quorate.model.resources.names import full_name
from quorate.model.resources.workload import CORE_GROUP_ID
from quorate.ports.worker import pass_by_reference
from quorate.runtime.threads import in_thread
from quorate.schema.api_operation import NoInput
from quorate.schema.changes import ChangeResponse
from quorate.schema.configuration import Configuration, ConfigurationDifference, ConfigurationRequest, ConfigurationText
from quorate.schema.preflight import ResourcePreflightRequest
from quorate.wire.configuration_file import ParsedConfigurationFile, serialize_configuration

MAX_CONFIG_APPLY_ATTEMPTS: Final = 20
CONFIG_APPLY_LOCK_TIMEOUT_S: Final = 300.0


async def export_configuration_file(call: ApiCall[NoInput]) -> ConfigurationText:
    """Export the cluster's configuration as an editable file.

    With `managed_by`, export only objects with that label.
    """
    context, view = call.context, call.context.view
    if view.cluster is None:
        raise cluster_not_formed_error(context)
    found = export_configuration(view, context.types, call.query.get("managed_by"), states=call.flag("states"))
    comments = [
        f"Configuration of cluster {view.cluster.record.name}.",
        "Change this file, look at the plan, and then let the cluster follow:",
        "  quorate apply -f FILE --dry-run",
        "  quorate apply -f FILE",
    ]
    notes = commands_to_set_secrets(view, found)
    if notes:
        comments += ["", "The values of secrets are not in this file. These commands set them:"]
        comments += [f"  {note}" for note in notes]
    return ConfigurationText(as_of=cache_freshness(context), text=serialize_configuration(found, comments))


async def compare_configuration_file(call: ApiCall[ConfigurationRequest]) -> ConfigurationDifference:
    """Return the differences between the cluster and a configuration file."""
    wanted, content = read_configuration(call.body.text, call.context.types)
    if content.problems:
        raise Refused(_with_line_numbers(content, content.problems))
    objects, problems = compare_configuration(
        call.context.view, ApplyConfigInput(wanted, prune=call.body.prune), call.step_context()
    )
    shown = truncate_problems(_with_line_numbers(content, problems))
    listed, groups = set(map(str.casefold, wanted.groups)), call.context.view.stored_groups.values()
    others = sorted(one.record.name for one in groups if not one.record.managed_by and one.record.id != CORE_GROUP_ID)
    return ConfigurationDifference(
        as_of=cache_freshness(call.context),
        objects=objects,
        problems=shown,
        unmanaged_groups=tuple(
            name for name in others if name.casefold() not in listed and not (wanted.managed_by or call.body.prune)
        ),
    )


async def apply_configuration_file(call: ApiCall[ConfigurationRequest]) -> ChangeResponse:
    """Apply a configuration file atomically, with one entry in the history."""
    if call.committed is not None:
        return await call.run_change(_use_once(Transaction((), (), call.committed.result)))
    context = call.context
    wanted, content = await context.workers["plans"].run(
        read_configuration, call.body.text, pass_by_reference(context.types)
    )
    violations = dict[str, Sequence[Problem]]()
    if not call.flag("ignore_agent"):
        view = freeze_context(context).view
        violations = await in_thread(validate_resource_properties, view, wanted, context.types)
        entries = ((g, n, e) for g, group in wanted.groups.items() for n, e in group.resources.items())
        checks = PropertyChecks(call)
        for group_name, own, entry in entries:
            if (name := full_name(group_name, own)) in violations:
                new = ResourcePreflightRequest(type=entry.type, possible_owners=entry.possible_owners)
                group = view.find(view.groups, group_name)
                current = view.find_resource(group.id, own) if group is not None else None
                values = {**dict.fromkeys(current.properties if current is not None else ()), **entry.properties}
                violations[name] = [
                    *await check_systemd_unit(call, new, violations[name]),
                    *await checks.run(name, entry.type, values, current),
                    *(() if current else await check_disks(call, replace(new, properties=entry.properties))),
                ]
    agents = {str(device.settings.get("agent")) for device in wanted.fence_devices.values()}
    absent = frozenset(agent for agent in agents if not context.agents.has(agent))
    given = ApplyConfigInput(
        wanted,
        not content.problems,
        call.body.prune,
        call.body.secrets,
        violations,
        absent,
        await _already_running(call, wanted),
    )
    return await _plan_and_commit(call, given, content)


async def _plan_and_commit(
    call: ApiCall[ConfigurationRequest], given: ApplyConfigInput, content: ParsedConfigurationFile
) -> ChangeResponse:
    """Plan and commit a configuration file under a lock, because a concurrent commit would invalidate the plan."""
    try:
        async with asyncio.timeout(CONFIG_APPLY_LOCK_TIMEOUT_S):
            await call.context.plan_lock.acquire()
    except TimeoutError:
        raise Refused([error("worker_busy", seconds=f"{CONFIG_APPLY_LOCK_TIMEOUT_S:g}")]) from None
    with contextlib.ExitStack() as turn:
        turn.callback(call.context.plan_lock.release)
        call = replace(call, on_committed=turn.close)  # the next file does not wait until the groups are online
        for _ in range(MAX_CONFIG_APPLY_ATTEMPTS):
            with contextlib.suppress(_PlanOutdated):
                return await call.run_change(
                    _use_once(await _plan(call, given, content)), _states_reached, steady=_groups_with_new_state
                )
    raise TemporarilyRefused(Refused([error("too_many_collisions")]))


async def _already_running(call: ApiCall[ConfigurationRequest], wanted: Configuration) -> dict[str, RunningProbeResult]:
    """For each new resource in a configuration file, find the nodes on which it already runs.

    The keys are `GROUP/NAME`. Offline groups are skipped, because a previous cluster may still run their services.
    """
    view, found = call.context.view, dict[str, RunningProbeResult]()
    for group_name, group in wanted.groups.items():
        spec = view.find(view.groups, group_name)
        state = group.state or (desired_state(view, spec.id) if spec is not None else "offline")
        for name, entry in group.resources.items() if state == "online" else ():
            if spec is None or view.find_resource(spec.id, name) is None:
                new = ResourcePreflightRequest(type=entry.type, name=name, properties=entry.properties)
                found[full_name(group_name, name)] = await find_already_running(call, new)
    return found


def _groups_with_new_state(done: ChangeResult) -> set[str]:
    return {one.key.removeprefix(keys.INTENT_GROUP) for one in done.objects if one.key.startswith(keys.INTENT_GROUP)}


def _states_reached(view: ClusterView, done: ChangeResult) -> wait.WaitCondition:
    return wait.all_of([wait.until_desired_state(view, group) for group in _groups_with_new_state(done)])


class _PlanOutdated(Exception):
    """Raised if the configuration changed before the plan was committed."""


async def _plan(
    call: ApiCall[ConfigurationRequest], given: ApplyConfigInput, content: ParsedConfigurationFile
) -> Transaction[ChangeResult]:
    """Return the transaction that applies a configuration file. Raises Refused, listing all problems.

    Planning can take seconds, so it runs in a worker process on a copy of the cluster state.
    """
    context = call.context
    lent = replace(
        call.change_context(),
        types=pass_by_reference(context.types),
        secret_keys=pass_by_reference(context.secret_keys),
    )
    return await context.workers["plans"].run(_make_plan, freeze_context(context).view, given, content, lent)


def _make_plan(
    view: ClusterView, given: ApplyConfigInput, content: ParsedConfigurationFile, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    try:
        change = apply_configuration(view, given, change_context)
    except Refused as refused:
        raise Refused(_with_line_numbers(content, (*content.problems, *refused.problems))) from refused
    if content.problems:
        raise Refused(_with_line_numbers(content, content.problems))
    warnings = _with_line_numbers(content, change.result.warnings)
    return with_config_unchanged_guard(view, replace(change, result=replace(change.result, warnings=warnings)))


def _use_once(planned: Transaction[ChangeResult]) -> Command:
    """Return a command that returns the precomputed transaction once, and raises _PlanOutdated on a retry."""
    plans = [planned]

    def command(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
        del view, change_context  # the plan has guards on everything that it changes
        if not plans:
            raise _PlanOutdated
        return plans.pop()

    return command


def _with_line_numbers(content: ParsedConfigurationFile, problems: Iterable[Problem]) -> tuple[Problem, ...]:
    ordered = sorted(problems, key=lambda one: content.line(one.where))
    return tuple(replace(one, where=content.location(one.where)) for one in ordered)
