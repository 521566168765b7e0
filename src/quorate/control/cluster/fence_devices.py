"""Commands that create, change, delete, show and test fence devices (decision 0061).

The values of secrets are never shown. `core.fencing` decides when a fence device is used.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from quorate.control.execution.change import (
    ChangeContext,
    ChangeResult,
    Transaction,
    delete,
    no_change,
    put,
    with_audit,
)
from quorate.control.execution.context import Context
from quorate.control.execution.lookup import find_node
from quorate.control.execution.names import name_in_use_error, name_problems, unknown_name_error
from quorate.control.execution.read_context import cache_freshness
from quorate.control.execution.secret_values import decrypt_secrets, with_secrets
from quorate.core.fencing.targets import agent_parameters
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.fencing import (
    AGENTS_WITHOUT_POWER_OFF,
    FENCE_SETTING_RANGES,
    PACEMAKER_ONLY_AGENTS,
    RESERVED_AGENT_PARAMETERS,
    FenceDevice,
    is_fence_agent_name,
    is_unsafe_cycle_method,
)
from quorate.model.problems import Problem, Refused, error, quote_name, warning
from quorate.model.records import unchanged_guard
from quorate.model.security.secret_rule import is_secret_name
from quorate.ports.fencing import FenceAgentResult
from quorate.ports.secret_keys import DecryptionError
from quorate.runtime.threads import in_thread
from quorate.schema.fencing import (
    FenceAttemptView,
    FenceCheck,
    FenceDeviceChange,
    FenceDeviceList,
    FenceDeviceView,
    FenceTestResult,
    NewFenceDevice,
)

DEVICE_SETTING_NAMES: Final = ("agent", "action", "level", "delay_ms", "retries", "timeout_s", "managed_by")
"""The settings of a fence device, except for its plugs and the parameters of its agent."""

NONEXISTENT_PLUG: Final = "no-such-plug.invalid"
"""A plug that no device has. Some agents use the plug as a host name."""

_PARAMETER: Final = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,60}")


def create_device(
    view: ClusterView, request: NewFenceDevice, installed: bool, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Create a fence device. The result has a warning if the fence agent is not `installed` on this node."""
    problems = device_problems(request)
    if view.find(view.fence_devices, request.name) is not None:
        problems.append(name_in_use_error("fence_device", request.name, "name"))
    plugs = _plugs_by_number(view, request.plugs, problems)
    if problems:
        raise Refused(problems)
    device = FenceDevice(
        name=request.name,
        agent=request.agent,
        plugs=plugs,
        parameters={name: value for name, value in request.parameters.items() if not is_secret_name(name)},
        action=request.action,
        level=request.level,
        delay_ms=request.delay_ms,
        retries=request.retries,
        timeout_s=request.timeout_s,
        managed_by=request.managed_by,
    )
    secrets = {**{n: v for n, v in request.parameters.items() if is_secret_name(n)}, **request.secrets}
    device = with_secrets(device, secrets, change_context)
    warnings = () if installed else (warning("fence_agent_missing", where="agent", agent=request.agent),)
    key = _key(request.name)
    result = ChangeResult(id=request.name, name=request.name, warnings=warnings)
    change = Transaction((unchanged_guard(key, None),), (put(key, device),), result)
    return with_audit(
        change, change_context, "create", "fence_device", f"{request.agent} for {', '.join(sorted(request.plugs))}"
    )


def device_problems(request: NewFenceDevice | FenceDevice) -> list[Problem]:
    """Return the validation errors in a fence device's settings. Node names are not checked."""
    problems = name_problems(request.name, "name")
    if not is_fence_agent_name(request.agent):
        problems.append(error("fence_agent_form", where="agent", agent=quote_name(request.agent)))
    elif request.agent in PACEMAKER_ONLY_AGENTS | AGENTS_WITHOUT_POWER_OFF:
        problems.append(error("fence_agent_no_proof", where="agent", agent=request.agent))
    for name, plug in request.plugs.items():
        if not plug or not _one_line(plug):
            problems.append(error("fence_plug_form", where=f"plugs.{name}", plug=quote_name(plug)))
    if not request.plugs:
        problems.append(error("fence_without_nodes", where="plugs"))
    problems += _parameter_problems(request)
    for field, (minimum, maximum) in FENCE_SETTING_RANGES.items():
        number: int = getattr(request, field)
        if not minimum <= number <= maximum:
            problems.append(
                error("fence_out_of_range", where=field, setting=field, value=number, minimum=minimum, maximum=maximum)
            )
    return problems


def change_device(
    view: ClusterView, name: str, request: FenceDeviceChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Change settings, plugs or parameters of a fence device.

    A parameter is stored as a secret if it was one before, or if its name suggests one, such as `password`.
    """
    device = find_device(view, name)
    given = {**request.parameters, **request.secrets}
    secret_names = {n for n in given if n in request.secrets or n in device.secrets or is_secret_name(n)}
    values = {n: v for n, v in given.items() if v is not None}
    requested = NewFenceDevice(
        name=device.name,
        plugs=device.plugs if request.plugs is None else request.plugs,
        parameters={n: v for n, v in values.items() if n not in secret_names},
        secrets={n: v for n, v in values.items() if n in secret_names},
        **{n: getattr(device if getattr(request, n) is None else request, n) for n in DEVICE_SETTING_NAMES},
    )
    problems = device_problems(requested)
    plugs = device.plugs if request.plugs is None else _plugs_by_number(view, request.plugs, problems)
    if problems:
        raise Refused(problems)
    device = replace(device, plugs=plugs, **{n: getattr(requested, n) for n in DEVICE_SETTING_NAMES})
    left = {n: v for n, v in device.parameters.items() if n not in given}
    changed = with_secrets(
        replace(device, parameters={**left, **requested.parameters}),
        {n: given[n] for n in secret_names},
        change_context,
    )
    current = view.fence_devices[name.casefold()]
    result = ChangeResult(id=device.name, name=device.name, changed=changed != current.record)
    if changed == current.record:
        return no_change(result)
    key = _key(device.name)
    change = Transaction((unchanged_guard(key, current),), (put(key, changed),), result)
    return with_audit(change, change_context, "set", "fence_device")


def _plugs_by_number(view: ClusterView, plugs: Mapping[str, str], problems: list[Problem]) -> dict[str, str]:
    found = ((find_node(view, name, problems, f"plugs.{name}"), plug) for name, plug in plugs.items())
    return {str(node.node): plug for node, plug in found if node is not None}


def delete_device(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Delete a fence device. A fencing operation that has already started is not canceled."""
    device = find_device(view, name)
    key = _key(device.name)
    known = view.fence_devices[device.name.casefold()]
    change = Transaction((unchanged_guard(key, known),), (delete(key),), ChangeResult(id=device.name, name=device.name))
    return with_audit(change, change_context, "delete", "fence_device")


def find_device(view: ClusterView, name: str) -> FenceDevice:
    """Return the fence device with this name. Raises Refused if there is no such device."""
    known = view.fence_devices.get(name.casefold())
    if known is None:
        names = [entry.record.name for entry in view.fence_devices.values()]
        raise Refused([unknown_name_error("fence_device", name, names, "fence_device")])
    return known.record


def _parameter_problems(request: NewFenceDevice | FenceDevice) -> list[Problem]:
    found: list[Problem] = []
    both: tuple[tuple[str, Mapping[str, object]], ...] = (
        ("parameters", request.parameters),
        ("secrets", request.secrets),
    )
    for field, given in both:
        for name, value in given.items():
            where = f"{field}.{name}"
            if not _PARAMETER.fullmatch(name):
                found.append(error("fence_parameter_form", where=where, parameter=quote_name(name)))
            elif name in RESERVED_AGENT_PARAMETERS:
                found.append(error("fence_parameter_reserved", where=where, parameter=name))
            elif isinstance(value, str) and is_unsafe_cycle_method(name, value):
                found.append(error("fence_method_unsafe", where=where))
            if isinstance(value, str) and not _one_line(value):  # the value may be a password, so do not show it
                found.append(error("fence_value_form", where=where, parameter=quote_name(name)))
    twice = request.parameters.keys() & request.secrets.keys()
    if twice:
        found.append(error("fence_parameter_twice", where="secrets", parameters=", ".join(sorted(twice))))
    return found


def _one_line(text: str) -> bool:
    return text.isprintable()


def _key(name: str) -> str:
    return f"{keys.SPEC_FENCE_DEVICE}{name.casefold()}"


def list_devices(context: Context) -> FenceDeviceList:
    """Return all fence devices, sorted by name."""
    view = context.view
    names = sorted(view.fence_devices)
    covered = {node for known in view.fence_devices.values() for node in known.record.plugs}
    without = tuple(node_name(view, node) for node in sorted(view.nodes) if str(node) not in covered)
    return FenceDeviceList(
        as_of=cache_freshness(context),
        devices=tuple(_device(view, view.fence_devices[name].record) for name in names),
        without=without if names else (),
    )


def show_device(context: Context, name: str) -> FenceDeviceView:
    """Return one fence device. Raises Refused if there is no such device."""
    return _device(context.view, find_device(context.view, name))


def _device(view: ClusterView, device: FenceDevice) -> FenceDeviceView:
    history = [
        FenceAttemptView(
            at=attempt.at,
            node=node_name(view, node),
            device=attempt.device,
            action=attempt.action,
            succeeded=attempt.succeeded,
            duration_ms=attempt.duration_ms,
            by=node_name(view, attempt.by),
            detail=attempt.detail,
        )
        for node, known in view.fence_histories.items()
        for attempt in known.record.attempts
        if attempt.device == device.name
    ]
    return FenceDeviceView(
        name=device.name,
        agent=device.agent,
        plugs={node_name(view, int(node)): plug for node, plug in sorted(device.plugs.items())},
        parameters=device.parameters,
        secrets=tuple(sorted(device.secrets)),
        secrets_missing=tuple(sorted(name for name, secret in device.secrets.items() if secret.missing)),
        action=device.action,
        level=device.level,
        delay_ms=device.delay_ms,
        retries=device.retries,
        timeout_s=device.timeout_s,
        history=tuple(sorted(history, key=lambda attempt: attempt.at)),
    )


async def run_device_test(context: Context, name: str) -> FenceTestResult:
    """Test a fence device without powering anything off: query the status of the device and of every plug.

    Raises Refused if the device is unknown, or if its secrets cannot be decrypted.
    """
    view = context.view
    device = find_device(view, name)
    timeout_s = float(device.timeout_s)
    try:
        secrets = await in_thread(decrypt_secrets, device, context.secret_keys)
    except DecryptionError as problem:
        refusal = error("fence_secret_unreadable", where="secrets", device=device.name, why=problem)
        raise Refused([refusal]) from problem
    result = await context.agents.call(device.agent, agent_parameters(device, secrets, 0, "", "monitor"), timeout_s)
    checks = [FenceCheck(action="monitor", succeeded=result.status == 0, found=_result_text(result, "answers"))]
    for number in sorted(map(int, device.plugs)):
        node = node_name(view, number)
        result = await context.agents.call(
            device.agent, agent_parameters(device, secrets, number, node, "status"), timeout_s
        )
        checks.append(_plug_check(view, number, result))
    if len(device.plugs) > 1 and all(check.found == "on" for check in checks[1:]):
        # An agent for a single machine, such as fence_ipmilan, ignores the plug and would fence the wrong node.
        inputs = agent_parameters(
            replace(device, plugs={"0": NONEXISTENT_PLUG}), secrets, 0, NONEXISTENT_PLUG, "status"
        )
        if (await context.agents.call(device.agent, inputs, timeout_s)).status == 0:
            found = "the agent ignores the plug, and would power off the wrong machine; create one device for each node"
            checks.append(FenceCheck(action="status", succeeded=False, found=found))
    # Some single-plug agents exit with 2 from "monitor" if the plug is off, so only the plug checks count.
    plugs_good = all(check.succeeded for check in checks[1:])
    return FenceTestResult(
        device=device.name,
        answered_by=node_name(view, context.node),
        succeeded=plugs_good and bool(device.plugs),
        checks=tuple(checks),
    )


def _plug_check(view: ClusterView, node: int, result: FenceAgentResult) -> FenceCheck:
    """Convert a fence agent's `status` result for `node` into a test result. "Off" for a running node is a failure."""
    name, member = node_name(view, node), view.authority.up().get(node)
    if result.status != 2:
        return FenceCheck(action="status", node=name, succeeded=result.status == 0, found=_result_text(result, "on"))
    if member is not None and member.record.suspicion is None:
        found = "off, but the node runs; check the plug and the address of the device"
        return FenceCheck(action="status", node=name, succeeded=False, found=found)
    return FenceCheck(action="status", node=name, succeeded=True, found="off")


def _result_text(result: FenceAgentResult, succeeded: str) -> str:
    if result.status == 0:
        return succeeded
    return result.detail or f"exit status {result.status}"
