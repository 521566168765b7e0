"""Runs commands on a node in memory, as the API does."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import pytest
from in_memory.node_in_memory import NodeInMemory

from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.executor import execute, new_change_context
from quorate.control.groups.group import create_group
from quorate.control.groups.resource_definition import create_resource
from quorate.control.queries.properties import list_properties, precompute_properties
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import Value
from quorate.model.problems import Problem, Refused
from quorate.schema.groups import NewGroup
from quorate.schema.properties import PropertyList
from quorate.schema.resources import NewResource

Command = Callable[[ClusterView, ChangeContext], Transaction[ChangeResult]]


async def run[A: Value](
    world: NodeInMemory,
    command: Callable[[ClusterView, ChangeContext], Transaction[A]],
    reason: str = "",
    author: str = "ann",
) -> A:
    return await execute(world, command, new_change_context(world, author, reason))


async def problems_of(world: NodeInMemory, attempt: Awaitable[object]) -> tuple[Problem, ...]:
    """Return the problems with which an attempt is refused, and check that nothing was written."""
    before = world.engine.engine.revision
    with pytest.raises(Refused) as caught:
        await attempt
    assert world.engine.engine.revision == before
    return caught.value.problems


async def refused(world: NodeInMemory, command: Command, reason: str = "") -> set[str]:
    """Return the codes of the problems with which a command is refused, and check that nothing was written."""
    return {problem.code for problem in await problems_of(world, run(world, command, reason))}


async def make_group(world: NodeInMemory, name: str = "web", **fields: object) -> ChangeResult:
    """Create a group. `fields` are further fields of `NewGroup`."""
    request = NewGroup(name=name, **fields)
    return await run(world, lambda view, change_context: create_group(view, request, change_context))


async def make_resource(world: NodeInMemory, name: str, group: str = "web", **fields: object) -> ChangeResult:
    """Create a resource. `fields` are further fields of `NewResource`. Without a type, the resource is a program."""
    program = {"type": "generic_application", "properties": {"command_line": "/bin/sleep 9", "user": "root"}}
    request = NewResource(name=name, group=group, **(fields if "type" in fields else program | fields))
    return await run(world, lambda view, change_context: create_resource(view, request, change_context))


def properties_of(world: NodeInMemory, kind: str, name: str) -> PropertyList:
    """Return the properties of objects, in the two steps of the API."""
    return list_properties(world, kind, name, precompute_properties(world, kind, name))
