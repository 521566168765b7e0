"""Handlers for preflight checks, which test if the nodes could run a new resource."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Any

from quorate.api.call import ApiCall
from quorate.control.execution.executor import TemporarilyRefused
from quorate.control.groups.already_running import RunningProbeResult
from quorate.control.groups.property_preflight import preflight_problems, properties_for_preflight
from quorate.control.queries import resource_preflight as checks
from quorate.control.rules.disk_conflicts import DiskComparison
from quorate.control.rules.replicated_disks import disks_by_device
from quorate.core.placement.replicas import possible_owner_nodes
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Problem, Refused, error, has_errors
from quorate.model.resources.node_check import (
    NOT_YET_RUNNING_CHECK_CODE,
    PREFLIGHT_TIMEOUT_S,
    PreflightRequest,
    PreflightResult,
)
from quorate.model.resources.node_overrides import effective_values
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.replicated_disks import drbd_device_path
from quorate.model.resources.resource_type import ResourceClass
from quorate.model.resources.units import unit_name_of_type
from quorate.model.resources.workload import ResourceSpec
from quorate.runtime.threads import in_thread
from quorate.schema import internal_api
from quorate.schema.preflight import ResourcePreflightRequest, ResourcePreflightResponse


async def run_preflight(call: ApiCall[ResourcePreflightRequest]) -> ResourcePreflightResponse:
    """Check whether the possible owners could run a resource that does not exist yet.

    Nothing is changed. Only nodes that are up are queried.
    """
    context, request = call.context, call.body
    await in_thread(context.types.why_unusable, request.type)  # reloads the type
    preflight, nodes = checks.build_preflight_request(context, request)
    return checks.merge_preflight_results(context, request, preflight, await _query_nodes(call, preflight, nodes))


class PropertyChecks:
    """Tests the new property values of the resources in one change on their possible owners."""

    def __init__(self, call: ApiCall[Any]) -> None:
        self._call = call

    @cached_property
    def _disks(self) -> DiskComparison:
        return DiskComparison(self._call.context.view, self._call.context.types)

    async def run(
        self, name: str, type_name: str, given: Mapping[str, PropertyValue], current: ResourceSpec | None
    ) -> list[Problem]:
        """Return the problems of one resource, if its type tests its values or they name a disk."""
        call = self._call
        view, manifest = call.context.view, await in_thread(call.context.types.find, type_name)
        if (
            manifest is None
            or not (manifest.tries_values or manifest.resource_class is ResourceClass.STORAGE)
            or (values := properties_for_preflight(manifest, given, current)) is None
        ):
            return []
        preflight = PreflightRequest(type=manifest.name, stored_properties=values)
        owners = possible_owner_nodes(view, current) if current is not None else sorted(view.nodes)
        nodes = [view.nodes[node].record for node in owners if node in view.authority.up()]
        problems = list[Problem]()
        if (disks := self._disks.add(name, preflight, current, owners)) is not None:
            problems += self._disks.problems(await _query_nodes(call, disks, nodes))
        if manifest.tries_values:
            responses = dict.fromkeys(owners) | await _query_nodes(call, preflight, nodes)
            problems += preflight_problems(view, manifest, responses, is_new=current is None)
        return problems


async def check_disks(call: ApiCall[Any], new: ResourcePreflightRequest) -> list[Problem]:
    """Check the backing disks of a new DRBD resource on both nodes, and return the errors that they report."""
    manifest = await in_thread(call.context.types.find, new.type)
    if manifest is None or not manifest.is_pair or len(new.possible_owners) != 2:
        return []
    try:
        preflight, nodes = checks.build_preflight_request(call.context, new)
    except Refused:  # the change itself reports the invalid request
        return []
    responses = await _query_nodes(call, preflight, nodes)
    failed = [
        one for one in checks.merge_preflight_results(call.context, new, preflight, responses).checks if not one.passed
    ]
    if drbd_device_path(preflight.properties.get("minor")) in disks_by_device(call.context.view):
        failed = [one for one in failed if one.property != "minor"]  # the change names the resource and a free number
    places = ("type" if one.property == "type" else f"properties.{one.property}" for one in failed)
    return [error("disk_refused", where=where, finding=one.what) for where, one in zip(places, failed, strict=True)]


async def _query_nodes(
    call: ApiCall[Any], preflight: PreflightRequest, nodes: Sequence[NodeSpec]
) -> dict[int, PreflightResult | None]:
    context = call.context

    async def query(node: NodeSpec) -> PreflightResult | None:
        own = replace(preflight, stored_properties=effective_values(preflight.properties, node.name))
        if node.node == context.node:
            return await context.check_node(replace(own, node=node.name))
        return await call.query_node(
            node, internal_api.RUN_NODE_PREFLIGHT(str(node.node), body=own), PREFLIGHT_TIMEOUT_S
        )

    return dict(zip((node.node for node in nodes), await asyncio.gather(*map(query, nodes)), strict=True))


async def check_systemd_unit(
    call: ApiCall[Any], new: ResourcePreflightRequest, violations: Sequence[Problem] = ()
) -> Sequence[Problem]:
    """Check that the systemd unit of a new resource is usable on at least one possible owner.

    Return an error if no owner can use the unit. Otherwise return `violations`, the problems already found locally. The
    owners are queried only if `violations` has warnings but no errors, or is empty and the request names the owners.
    """
    unit = unit_name_of_type(new.type)
    if not unit or has_errors(violations) or not (violations or new.possible_owners):
        return violations
    try:
        response = await run_preflight(replace(call, body=new))
    except Refused:  # the change itself reports the invalid request
        return violations
    nowhere = {one.code: one.what for one in response.checks if not one.passed_on and not response.unreachable}
    if "unit_exists" in nowhere:
        return [error("unit_on_no_node", where="type", override="--ignore-agent", unit=unit)]
    if "unit_usable" in nowhere:
        return [error("unit_usable_on_no_node", where="type", override="--ignore-agent", found=nowhere["unit_usable"])]
    return violations


async def find_already_running(call: ApiCall[Any], new: ResourcePreflightRequest) -> RunningProbeResult:
    """Return the nodes on which a new resource's service already runs, if a second instance would endanger data."""
    manifest = await in_thread(call.context.types.find, new.type)
    if manifest is None or not manifest.must_not_run_twice:
        return RunningProbeResult()
    new = replace(new, possible_owners=())
    try:
        preflight, nodes = checks.build_preflight_request(call.context, new)
    except Refused:  # the change itself reports the invalid request
        return RunningProbeResult()
    responses = await _query_nodes(call, preflight, nodes)
    merged = checks.merge_preflight_results(call.context, new, preflight, responses)
    found_on = {node for one in merged.checks if one.code == NOT_YET_RUNNING_CHECK_CODE for node in one.failed_on}
    return RunningProbeResult(tuple(sorted(found_on)), merged.unreachable)


async def run_node_preflight(call: ApiCall[PreflightRequest]) -> PreflightResult:
    """Check whether one node could run a resource that does not exist yet. Nothing is changed."""
    context = call.context
    name = node_name(context.view, context.node)
    response = await context.check_node(replace(call.body, node=name))
    if response is None:
        raise TemporarilyRefused(Refused([error("node_check_late", where="type", node=name, type=call.body.type)]))
    return response
