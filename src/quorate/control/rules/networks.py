"""The rules of networks.

A change is refused if the nodes would lose their last working heartbeat network, or if a network with a virtual IP
would be closed to clients.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterator
from typing import Final

from quorate.control.rules.base import Effect, Plan, Rules
from quorate.core.network.network_state import network_status
from quorate.core.view.cluster_view import ClusterView
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.kinds import NETWORK
from quorate.model.problems import Problem, error
from quorate.model.records import unchanged_guard
from quorate.model.resources.properties import PropertyValue


def _change(plan: Plan, before: NetworkSpec | None, after: NetworkSpec) -> Iterator[Effect]:
    if before is not None and before.role != after.role:
        yield from _role_change_problems(plan.wanted, before, after)
        # Two concurrent changes could each rely on the network that the other takes away.
        yield from (unchanged_guard(key, plan.view.known(key)) for key in plan.view.specs(NETWORK))


def _role_change_problems(view: ClusterView, spec: NetworkSpec, wanted: NetworkSpec) -> list[Problem]:
    """Return problems if a network's new role bars clients from a virtual IP, or leaves no heartbeat network."""
    problems: list[Problem] = []
    if wanted.role in {"none", "cluster"} and spec.role not in {"none", "cluster"}:
        for resource in virtual_ips_on_network(view, spec):
            problems.append(error("network_in_use", where="properties.role", resource=resource, network=spec.name))
    if spec.carries_heartbeats and not wanted.carries_heartbeats:
        others = [k.record for k in view.networks.values() if k.record.carries_heartbeats and k.record.id != spec.id]
        if not any(network_status(view, other).state == "up" for other in others):
            problems.append(error("network_is_needed", where="properties.role", network=spec.name))
    return problems


def virtual_ips_on_network(view: ClusterView, spec: NetworkSpec) -> tuple[str, ...]:
    """Return the names of the `ip_address` resources that use this network, by address or by name."""
    subnets = [ipaddress.ip_network(prefix) for prefix in spec.prefixes]

    def refers(value: PropertyValue) -> bool:
        if not isinstance(value, str):
            return False
        if value.casefold() == spec.name.casefold():
            return True
        try:
            return any(ipaddress.ip_address(value) in subnet for subnet in subnets)
        except ValueError:
            return value in spec.prefixes

    found = [k.record for k in view.stored_resources.values() if k.record.type == "ip_address"]
    return tuple(
        sorted(
            view.resource_name(r)
            for r in found
            if any(refers(r.properties.get(name)) for name in ("address", "network"))
        )
    )


NETWORK_RULES: Final = Rules(NETWORK, change=_change)
