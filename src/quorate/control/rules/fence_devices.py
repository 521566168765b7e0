"""The rules of fence devices."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Final

from quorate.control.rules.base import Plan, Rules
from quorate.control.rules.keep_running import device_change_problems
from quorate.core.view.reasons import node_name
from quorate.model.cluster.fencing import (
    AGENTS_WITHOUT_POWER_OFF,
    PACEMAKER_ONLY_AGENTS,
    RESERVED_AGENT_PARAMETERS,
    FenceDevice,
    is_fence_agent_name,
    is_unsafe_cycle_method,
)
from quorate.model.kinds import FENCE_DEVICE
from quorate.model.problems import Problem, error, quote_name

_PARAMETER: Final = re.compile(r"[A-Za-z][A-Za-z0-9_-]{0,60}")


def _validate(plan: Plan, device: FenceDevice) -> Iterator[Problem]:
    if not is_fence_agent_name(device.agent):
        yield error("fence_agent_form", where="properties.agent", agent=quote_name(device.agent))
    elif device.agent in PACEMAKER_ONLY_AGENTS | AGENTS_WITHOUT_POWER_OFF:
        yield error("fence_agent_no_proof", where="properties.agent", agent=device.agent)
    if not device.plugs:
        yield error("fence_without_nodes", where="plugs")
    for node, plug in device.plugs.items():
        if not plug or not plug.isprintable():
            yield error("fence_plug_form", where=f"plugs.{node_name(plan.view, int(node))}", plug=quote_name(plug))
    yield from parameter_problems("parameters", device.parameters)
    yield from parameter_problems("secrets", dict.fromkeys(device.secrets, ""))
    if twice := device.parameters.keys() & device.secrets.keys():
        yield error("fence_parameter_twice", where="secrets", parameters=", ".join(sorted(twice)))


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
    change=lambda plan, before, _: device_change_problems(plan, before),
    delete=device_change_problems,
)
