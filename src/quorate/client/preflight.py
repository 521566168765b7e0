"""Checks that the nodes could run a resource, before a client creates or changes the resource."""

from __future__ import annotations

from quorate.client.connection import Connection
from quorate.client.errors import OutcomeUnknown, Unavailable
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, warning
from quorate.model.resources.node_check import PATH_SAFE_CHECK_CODE
from quorate.schema import api
from quorate.schema.changes import ChangeResponse
from quorate.schema.preflight import ResourcePreflightRequest


def with_preflight_warnings(changed: ChangeResponse, found: tuple[Problem, ...]) -> ChangeResponse:
    """Return the response with the preflight warnings `found` added. They replace less specific warnings."""
    told = {("type_misses_something", one.where) for one in found}
    told |= {("type_misses_something", one.where.partition(".")[0]) for one in found}
    others = tuple(one for one in changed.warnings if (one.code, one.where) not in told)
    return replace(changed, warnings=(*dict.fromkeys(found), *others))


async def preflight_warnings(connection: Connection, request: ResourcePreflightRequest) -> tuple[Problem, ...]:
    """Check whether the nodes could run a resource, and return a warning for each failed prerequisite.

    If the check itself fails, return no warnings: the cluster still validates the actual change.
    """
    try:
        answer = await connection.send(api.RUN_PREFLIGHT(body=request))
    except Refused, Unavailable, OutcomeUnknown:
        return ()
    found = [
        warning("path_unsafe_on_nodes", where=f"properties.{one.property}", finding=one.what)
        if one.code == PATH_SAFE_CHECK_CODE
        else warning(
            "node_check_failed",
            where="type" if one.property == "type" else f"properties.{one.property}",
            finding=one.what,
        )
        for one in answer.checks
        if not one.passed
    ]
    if answer.unreachable:
        found.append(warning("nodes_not_checked", nodes=", ".join(answer.unreachable)))
    return tuple(found)
