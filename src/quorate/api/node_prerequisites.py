"""Refuse a change that the machines cannot carry out, whichever request makes it.

The checks see the writes of the transaction, so they also apply to batches, files, reverts and dry runs.
"""

from __future__ import annotations

import asyncio
import functools
import ipaddress
import itertools
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from typing import Final

from quorate.control.execution.context import Context
from quorate.control.queries.resource_preflight import merge_preflight_results
from quorate.core.explain.persistence import must_keep_data, persistence_problem
from quorate.core.placement.replicas import possible_owner_nodes
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import decode, encode
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import MAX_REPORTED_PROBLEMS, Problem, Refused, error
from quorate.model.records import Put, Write
from quorate.model.resources.node_check import PREFLIGHT_TIMEOUT_S, PreflightRequest, PreflightResult
from quorate.model.resources.node_overrides import effective_values, override_property_name
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.redis_servers import may_run_redis
from quorate.model.resources.resource_type import resolve_properties
from quorate.model.resources.units import unit_name_of_type
from quorate.model.resources.workload import ResourceSpec
from quorate.model.text.formatting import join_names
from quorate.schema import internal_api
from quorate.schema.api_operation import ApiRequest
from quorate.schema.preflight import ResourcePreflightRequest

type _Querier = Callable[[NodeSpec, ApiRequest[PreflightResult], float], Awaitable[PreflightResult | None]]

_INTERFACE_PROPERTIES: Final = frozenset({"address", "mode", "network", "prefix_length", "subnet_mask"})
"""The properties of a virtual IP that select its network interface."""


class PrerequisiteCheck:
    """Checks the resources that one request creates or changes. `override` is the option that skips this check."""

    def __init__(self, context: Context, query_node: _Querier, override: str | None = None) -> None:
        self._context, self._query_node, self._override = context, query_node, override
        self._responses = dict[tuple[int, bytes], PreflightResult | None]()
        """A command runs again after each conflict. If the nodes were asked each time, it could lose every race."""

    async def __call__(self, writes: Sequence[Write]) -> None:
        """Raise Refused for a virtual IP without an interface, a unit that a node may start, or a volatile Redis."""
        view, problems = self._context.view, list[Problem]()
        wanted = functools.cache(
            lambda: view.copy_with_writes((one.key, one.value if isinstance(one, Put) else None) for one in writes)
        )
        for write in writes:
            if isinstance(write, Put) and write.key.startswith(keys.SPEC_RESOURCE):
                spec = decode(write.value, ResourceSpec, write.key)
                before = view.stored_resources.get(spec.id)
                if before is None:
                    problems += self._unit_problems(view, spec)
                if spec.type == "ip_address" and (before is None or _interface(before.record) != _interface(spec)):
                    problems += await self._address_problems(view, spec)
                if may_run_redis(spec.type, spec.properties):
                    problems += await self._persistence_problems(wanted(), before.record if before else None, spec)
            if len(problems) >= MAX_REPORTED_PROBLEMS:
                break
        if problems:
            raise Refused(problems)

    def _unit_problems(self, view: ClusterView, spec: ResourceSpec) -> Iterator[Problem]:
        unit = unit_name_of_type(spec.type)
        unblocked = [
            view.nodes[node].record.name
            for node in (sorted(view.nodes.keys() - view.authority.up().keys()) if unit else ())
            if node not in view.units or view.units[node].record.units.get(unit) != "controlled"
        ]
        if unblocked:
            yield error("unit_node_down", where="type", override=self._override, unit=unit, nodes=join_names(unblocked))

    async def _persistence_problems(
        self, view: ClusterView, before: ResourceSpec | None, spec: ResourceSpec
    ) -> list[Problem]:
        """What a resource has lacked before is an error of the status, but must not block other changes."""
        settings = [one and (one.properties, must_keep_data(view, one)) for one in (before, spec)]
        if settings[0] == settings[1] or not (nodes := await self._volatile_nodes(view, spec)):
            return []
        is_known = before is not None and await self._volatile_nodes(view, before)
        return [] if is_known else [persistence_problem(view, spec, nodes)]

    async def _volatile_nodes(self, view: ClusterView, spec: ResourceSpec) -> list[int]:
        async def is_volatile(node: int) -> bool:
            values = effective_values(spec.properties, str(node))
            request = PreflightRequest(type=spec.type, stored_properties=values, checks_persistence=True)
            return (response := await self._query(node, request)) is not None and response.lacks_append_only_file

        owners = possible_owner_nodes(view, spec) if must_keep_data(view, spec) else ()
        nodes = [node for node in owners if node in view.authority.up()]
        return list(itertools.compress(nodes, await asyncio.gather(*map(is_volatile, nodes))))

    async def _address_problems(self, view: ClusterView, spec: ResourceSpec) -> list[Problem]:
        nodes = [node for node in possible_owner_nodes(view, spec) if node in view.authority.up()]
        values = {node: effective_values(_interface(spec), str(node)) for node in nodes}
        if any(_has_interface(view, node, own) for node, own in values.items()):
            return []
        requests = {node: self._request({**own, "probe_timeout_ms": 0}) for node, own in values.items()}
        results = await asyncio.gather(*itertools.starmap(self._query, requests.items()))
        responses = dict(zip(nodes, results, strict=True))
        asked = ResourcePreflightRequest(type=spec.type, possible_owners=tuple(map(str, spec.possible_owners)))
        found = merge_preflight_results(self._context, asked, self._request(spec.properties), responses)
        return [
            error("address_on_no_node", where="properties.address", finding=one.what)
            for one in found.checks
            if one.code == "interface_exists" and not one.passed_on and not found.unreachable
        ]

    def _request(self, values: Mapping[str, PropertyValue]) -> PreflightRequest:
        manifest = self._context.types.find("ip_address")
        assert manifest is not None, "the type is built in"
        return PreflightRequest(type=manifest.name, stored_properties=resolve_properties(manifest, values))

    async def _query(self, node: int, request: PreflightRequest) -> PreflightResult | None:
        if (key := (node, encode(request))) not in self._responses:
            call = internal_api.RUN_NODE_PREFLIGHT(str(node), body=request)
            self._responses[key] = await (
                self._context.check_node(request)
                if node == self._context.node
                else self._query_node(self._context.view.nodes[node].record, call, PREFLIGHT_TIMEOUT_S)
            )
        return self._responses[key]


def _interface(spec: ResourceSpec) -> dict[str, PropertyValue]:
    return {
        key: value for key, value in spec.properties.items() if override_property_name(key) in _INTERFACE_PROPERTIES
    }


def _has_interface(view: ClusterView, node: int, values: Mapping[str, PropertyValue]) -> bool:
    """Return True if the cluster already knows an interface of the node for the address. A query starts a process."""
    if values.get("mode") == "routed":
        return True
    known, address = view.adapters.get(node), ipaddress.ip_address(str(values["address"]))
    return any(
        address in (subnet := ipaddress.ip_interface(own).network)
        and values.get("prefix_length", 0) in {0, subnet.prefixlen}
        and values.get("subnet_mask", "") in {"", str(subnet.netmask)}
        and values.get("network", "") in {"", adapter.name}
        for adapter in (known.record.adapters if known is not None else ())
        for own in adapter.addresses
    )
