"""Refuse a change that gives a resource data on its owner's own disk, whichever request makes it."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Sequence

from quorate.control.execution.context import Context
from quorate.core.explain.local_state import possible_owners, refusal
from quorate.core.placement.local_state import (
    has_disk,
    may_get_unknown_disk,
    may_have_local_state,
    moving_paths_of,
    paths_left_behind,
)
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import decode, encode
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import MAX_REPORTED_PROBLEMS, Problem, Refused
from quorate.model.records import Put, Write
from quorate.model.resources.local_state import StatePath, can_declare_state
from quorate.model.resources.node_check import PREFLIGHT_TIMEOUT_S, PreflightRequest, PreflightResult
from quorate.model.resources.node_overrides import effective_values
from quorate.model.resources.workload import ResourceSpec
from quorate.schema import internal_api
from quorate.schema.api_operation import ApiRequest

type _Querier = Callable[[NodeSpec, ApiRequest[PreflightResult], float], Awaitable[PreflightResult | None]]


class LocalStateCheck:
    """Asks the possible owners where the resources of one request would keep their data.

    A node that does not respond refuses nothing: the owner looks again when the resource runs.
    """

    def __init__(self, context: Context, query_node: _Querier) -> None:
        self._context, self._query_node = context, query_node
        self._responses = dict[tuple[int, bytes], tuple[StatePath, ...]]()
        """A command runs again after each conflict. If the nodes were asked each time, it could lose every race."""

    async def __call__(self, writes: Sequence[Write]) -> None:
        """Raise Refused if `writes` create a resource with local state, or give one more of it."""
        view, problems = self._context.view, list[Problem]()
        if not (changes := list(_new_settings(view, writes))):
            return
        wanted = view.copy_with_writes((one.key, one.value if isinstance(one, Put) else None) for one in writes)
        for before, after in changes:
            if len(problems) < MAX_REPORTED_PROBLEMS and (paths := await self._local_paths(wanted, after)):
                # What the resource has had before keeps it on its node, but must not block other changes.
                paths -= await self._local_paths(wanted, before) if before is not None else set()
                problems += [refusal(wanted, after, tuple(sorted(paths)))] if paths else []
        if problems:
            raise Refused(problems)

    async def _local_paths(self, view: ClusterView, spec: ResourceSpec) -> set[StatePath]:
        owners = possible_owners(view, spec.group)
        if not may_have_local_state(view, spec) or may_get_unknown_disk(view, spec) or len(owners) < 2:
            return set()
        nodes = sorted(owners & view.authority.up().keys() & view.nodes.keys())
        found = await asyncio.gather(*(self._query(view, spec, node) for node in nodes))
        # Who gives a service a disk has probably told the service about it.
        return {one for paths in found for one in paths if one.evidence != "guessed" or not has_disk(view, spec)}

    async def _query(self, view: ClusterView, spec: ResourceSpec, node: int) -> tuple[StatePath, ...]:
        request = PreflightRequest(
            type=spec.type,
            stored_properties=effective_values(spec.properties, str(node)),
            finds_state=True,
            ignored_paths=(*spec.disposable_paths, *moving_paths_of(view, spec, node)),
        )
        if (key := (node, encode(request))) not in self._responses:
            if node == self._context.node:
                response = await self._context.check_node(request)
            else:
                call = internal_api.RUN_NODE_PREFLIGHT(str(node), body=request)
                response = await self._query_node(view.nodes[node].record, call, PREFLIGHT_TIMEOUT_S)
            self._responses[key] = response.local_state if response is not None else ()
        return paths_left_behind(view, spec, node, self._responses[key])


def _new_settings(view: ClusterView, writes: Sequence[Write]) -> Iterator[tuple[ResourceSpec | None, ResourceSpec]]:
    for write in writes:
        if isinstance(write, Put) and write.key.startswith(keys.SPEC_RESOURCE):
            after = decode(write.value, ResourceSpec, write.key)
            before = known.record if (known := view.resources.get(after.id)) is not None else None
            if can_declare_state(after.type) and (before is None or before.properties != after.properties):
                yield before, after
