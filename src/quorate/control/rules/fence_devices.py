"""The rules of fence devices."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Final

from quorate.control.rules.base import Plan, Rules
from quorate.control.rules.keep_running import device_change_problems
from quorate.core.fencing.targets import proven_levels
from quorate.core.membership.keep_running import relies_on_fencing
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.cluster.fence_agents import POWER_AGENTS, unsafe_setting
from quorate.model.cluster.fencing import (
    RESERVED_AGENT_PARAMETERS,
    FenceDevice,
    is_fence_agent_name,
    is_unsafe_cycle_method,
)
from quorate.model.kinds import FENCE_DEVICE
from quorate.model.problems import Problem, error, quote_name, warning
from quorate.model.text.formatting import join_names

_PARAMETER: Final = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,60}")


def _validate(plan: Plan, device: FenceDevice) -> Iterator[Problem]:
    if not is_fence_agent_name(device.agent):
        yield error("fence_agent_form", where="properties.agent", agent=quote_name(device.agent))
    elif unsafe_setting(device) and not (plan.restores or _was_unsafe(plan, device)):
        yield error("fence_agent_no_proof", where="properties.agent", agent=unsafe_setting(device))
    if not device.plugs:
        yield error("fence_without_nodes", where="plugs")
    for node, plug in device.plugs.items():
        if not plug or not plug.isprintable():
            yield error("fence_plug_form", where=f"plugs.{node_name(plan.view, int(node))}", plug=quote_name(plug))
    yield from parameter_problems("parameters", device.parameters)
    yield from parameter_problems("secrets", dict.fromkeys(device.secrets, ""))
    if twice := device.parameters.keys() & device.secrets.keys():
        yield error("fence_parameter_twice", where="secrets", parameters=", ".join(sorted(twice)))


def _was_unsafe(plan: Plan, device: FenceDevice) -> bool:
    """Return True if an earlier release has stored the device so. It counts for nothing, but must block no change."""
    known = plan.view.fence_devices.get(device.name.casefold())
    return known is not None and unsafe_setting(known.record) == unsafe_setting(device)


def _change(plan: Plan, before: FenceDevice | None, after: FenceDevice) -> Iterator[Problem]:
    yield from device_change_problems(plan, before)
    yield from uncounted_device_warnings(plan.wanted, after, "properties.agent")


def uncounted_device_warnings(view: ClusterView, device: FenceDevice, where: str) -> Iterator[Problem]:
    """Warn if the device's agent is no proof, or not yet."""
    if unsafe_setting(device):
        yield warning("fence_device_unsafe", where=where, device=device.name, agent=unsafe_setting(device))
    elif device.agent not in POWER_AGENTS and not relies_on_fencing(view):  # else every agent needs the test
        nodes = sorted(view.nodes.keys() & map(int, device.plugs))
        if names := [node_name(view, n) for n in nodes if not any(device in one for one in proven_levels(view, n))]:
            yield warning(
                "fence_agent_unknown",
                where=where,
                device=device.name,
                agent=device.agent,
                nodes=join_names(names),
                node=names[0],
            )


def parameter_problems(field: str, given: Mapping[str, str]) -> Iterator[Problem]:
    """Check the parameters of a fence agent. `field` is `parameters` or `secrets`. No problem shows a value."""
    for name, value in given.items():
        where = f"{field}.{name}"
        if not _PARAMETER.fullmatch(name):
            yield error("fence_parameter_form", where=where, parameter=quote_name(name))
        elif name in RESERVED_AGENT_PARAMETERS:
            yield error("fence_parameter_reserved", where=where, parameter=name)
        elif is_unsafe_cycle_method(name, value):
            yield error("fence_method_unsafe", where=where)
        if not value.isprintable():
            yield error("fence_value_form", where=where, parameter=quote_name(name))


FENCE_DEVICE_RULES: Final = Rules(
    FENCE_DEVICE,
    _validate,
    change=_change,
    delete=device_change_problems,
)
