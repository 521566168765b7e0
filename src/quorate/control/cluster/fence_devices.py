"""Commands that create, change, delete, show and test fence devices.

The values of secrets are never shown. `core.fencing` decides when a fence device is used.
"""

from __future__ import annotations

from collections import defaultdict
from typing import Final

from quorate.control.execution.change import (
    ChangeContext,
    ChangeResult,
    Transaction,
    no_change,
    put,
    with_audit_record,
)
from quorate.control.execution.context import Context
from quorate.control.execution.fence_agents import FenceCaller
from quorate.control.execution.lookup import find_each, find_node, find_object
from quorate.control.execution.read_context import cache_freshness
from quorate.control.execution.secret_values import decrypt_secrets, with_secrets
from quorate.control.planner import change_object, with_properties
from quorate.control.rules.fence_devices import parameter_problems
from quorate.core.fencing.targets import proven_levels, tested_form, untested_devices
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.cluster.fencing import (
    FOUND_OFF,
    FenceDevice,
)
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.common_properties import to_property_values
from quorate.model.kinds import FENCE_DEVICE, key_of
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.records import unchanged_guard
from quorate.model.security.secret_rule import is_secret_name
from quorate.model.text.formatting import join_names
from quorate.ports.fencing import STATUS_OFF, STATUS_ON, FenceAgentResult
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

NONEXISTENT_PLUG: Final = "no-such-plug.invalid"
"""A plug that no device has. Some agents use the plug as a host name."""


def create_device(
    view: ClusterView, request: NewFenceDevice, installed: bool, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Create a fence device. The result has a warning if the fence agent is not `installed` on this node."""
    problems, blank = list[Problem](), FenceDevice(name=request.name, agent="")
    given = FenceDeviceChange(
        properties={"agent": None, **request.properties},
        plugs=request.plugs,
        parameters={**request.parameters},
        secrets={**request.secrets},
    )
    device = requested_device(view, blank, given, change_context, problems)
    problems += [] if installed else [warning("fence_agent_missing", where="properties.agent", agent=device.agent)]
    detail = f"{device.agent} for {', '.join(sorted(request.plugs))}"
    return change_object(view, None, device, change_context, "create", detail, problems=problems)


def change_device(
    view: ClusterView, name: str, request: FenceDeviceChange, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Change properties, plugs or parameters of a fence device."""
    device, problems = find_object(view, FENCE_DEVICE, name), list[Problem]()
    changed = requested_device(view, device, request, change_context, problems)
    return change_object(view, device, changed, change_context, "set", problems=problems)


def requested_device(
    view: ClusterView,
    device: FenceDevice,
    request: FenceDeviceChange,
    change_context: ChangeContext,
    problems: list[Problem],
) -> FenceDevice:
    """Return the record that a request asks for, and add the faults of the request to `problems`.

    A parameter is stored as a secret if it was one before, or if its name suggests one, such as `password`.
    """
    if twice := [name for name in request.secrets if request.parameters.get(name) is not None]:
        problems.append(error("fence_parameter_twice", where="secrets", parameters=", ".join(sorted(twice))))
    given = {**request.parameters, **request.secrets}
    secrets = {n: v for n, v in given.items() if n in request.secrets or n in device.secrets or is_secret_name(n)}
    for field, values in (("parameters", request.parameters), ("secrets", request.secrets)):
        # The record's rules cannot read the values of secrets.
        problems += parameter_problems(field, {n: v for n, v in values.items() if v is not None and n in secrets})
    clear = {n: v for n, v in {**device.parameters, **given}.items() if v is not None and n not in secrets}
    if request.plugs is not None:
        plugs = request.plugs

        def find_plug(view: ClusterView, name: str, problems: list[Problem], _: str) -> tuple[str, str] | None:
            node = find_node(view, name, problems, f"plugs.{name}")
            return None if node is None else (str(node.node), plugs[name])

        device = replace(device, plugs=dict(find_each(find_plug, view, plugs, problems, "plugs")))
    return with_secrets(
        with_properties(replace(device, parameters=clear), request.properties, problems), secrets, change_context
    )


def delete_device(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Delete a fence device. A fencing operation that has already started is not canceled."""
    return change_object(view, find_object(view, FENCE_DEVICE, name), None, change_context, "delete")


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
    return _device(context.view, find_object(context.view, FENCE_DEVICE, name))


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
            detail=attempt.detail or (FOUND_OFF if attempt.was_off else ""),
        )
        for node, known in view.fence_histories.items()
        for attempt in known.record.attempts
        if attempt.device == device.name
    ]
    return FenceDeviceView(
        name=device.name,
        properties=to_property_values(device, FENCE_DEVICE.properties),
        plugs={node_name(view, int(node)): plug for node, plug in sorted(device.plugs.items())},
        parameters=device.parameters,
        secrets=tuple(sorted(device.secrets)),
        secrets_missing=tuple(sorted(name for name, secret in device.secrets.items() if secret.missing)),
        proven_for=tuple(
            node_name(view, n) for n in sorted(view.nodes) if any(device in one for one in proven_levels(view, n))
        ),
        history=tuple(sorted(history, key=lambda attempt: attempt.at)),
    )


async def run_device_test(context: Context, name: str) -> FenceTestResult:
    """Test a fence device without powering anything off: query the status of the device and of every plug.

    Raises Refused if the device is unknown, or if its secrets cannot be decrypted.
    """
    view = context.view
    device = find_object(view, FENCE_DEVICE, name)
    try:
        await in_thread(decrypt_secrets, device, context.secret_keys)
    except DecryptionError as problem:
        refusal = error("fence_secret_unreadable", where="secrets", device=device.name, why=problem)
        raise Refused([refusal]) from problem
    caller = FenceCaller(context.agents, context.secret_keys)
    result = await caller.call(device, 0, "", "monitor")
    checks = [FenceCheck(action="monitor", succeeded=result.status == 0, found=_result_text(result, "answers"))]
    for number in sorted(map(int, device.plugs)):
        checks.append(_plug_check(view, number, await caller.call(device, number, node_name(view, number), "status")))
    if len(device.plugs) > 1 and all(check.found == "on" for check in checks[1:]):
        # An agent for a single machine, such as fence_ipmilan, ignores the plug and would fence the wrong node.
        wrong = replace(device, plugs={"0": NONEXISTENT_PLUG})
        if (await caller.call(wrong, 0, NONEXISTENT_PLUG, "status")).status == STATUS_ON:
            found = "the agent ignores the plug, and would power off the wrong machine; create one device for each node"
            checks.append(FenceCheck(action="status", succeeded=False, found=found))
    # Some single-plug agents exit with 2 from "monitor" if the plug is off, so only the plug checks count.
    plugs_good = all(check.succeeded for check in checks[1:])
    if not plugs_good:
        context.request_device_check(device.name)
    return FenceTestResult(
        device=device.name,
        answered_by=node_name(view, context.node),
        succeeded=plugs_good and bool(device.plugs),
        checks=tuple(checks),
    )


def record_device_test(
    view: ClusterView, tested: FenceDevice, result: FenceTestResult, change_context: ChangeContext
) -> Transaction[FenceTestResult]:
    """Let a device count for each node with a new machine, if the device has seen that running machine as on."""
    is_valid = result.succeeded and view.spec(key_of(tested)) == tested and view.rebuild_hold is None
    on = {check.node for check in result.checks if check.found == "on"} if is_valid else set()
    up = (
        view.nodes[n] for n, known in view.authority.up().items() if known.record.suspicion is None and n in view.nodes
    )
    nodes = [one for one in up if one.record.name in on and tested in untested_devices(view, one.record.node)]
    if not nodes:
        return no_change(result)
    name, names = tested.name.casefold(), tuple(one.record.name for one in nodes)

    def with_test(node: NodeSpec) -> NodeSpec:
        others = (one for one in node.tested_fence_devices or () if one.rpartition(":")[0] != name)
        return replace(node, tested_fence_devices=(*others, tested_form(tested, node.node)))

    specs = (with_test(one.record) for one in nodes)
    change = Transaction(
        tuple(unchanged_guard(key_of(one.record), one) for one in nodes),
        tuple(put(key_of(spec), spec) for spec in specs),
        replace(result, accepted_for=names),
    )
    return with_audit_record(
        change, change_context, verb="test", kind="fence_device", object_id=name, object_name=tested.name,
        detail=f"for {', '.join(names)}",
    )  # fmt: skip


def untested_device_warnings(view: ClusterView) -> list[Problem]:
    """Return a warning for each fence device that does not count for a running node until it is tested."""
    nodes = defaultdict[str, list[str]](list)
    for node in sorted(view.authority.up()) if view.rebuild_hold is None else ():
        for device in untested_devices(view, node):
            nodes[device.name].append(node_name(view, node))
    return [
        warning("fence_device_untested", where=f"fence.{name}", device=name, nodes=join_names(names))
        for name, names in nodes.items()
    ]


def _plug_check(view: ClusterView, node: int, result: FenceAgentResult) -> FenceCheck:
    """Convert a fence agent's `status` result for `node` into a test result. "Off" for a running node is a failure."""
    name, member = node_name(view, node), view.authority.up().get(node)
    if result.status != STATUS_OFF:
        return FenceCheck(action="status", node=name, succeeded=result.status == 0, found=_result_text(result, "on"))
    if member is not None and member.record.suspicion is None:
        found = "off, but the node runs; check the plug and the address of the device"
        return FenceCheck(action="status", node=name, succeeded=False, found=found)
    return FenceCheck(action="status", node=name, succeeded=True, found="off")


def _result_text(result: FenceAgentResult, succeeded: str) -> str:
    return result.failure or succeeded
