"""The parts of the OpenAPI document besides the routes: tags, error responses and examples."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from quorate.model.base import Value
from quorate.model.resources.properties import PropertyValue
from quorate.schema.changes import BatchRequest, ChangeRequest, PropertyChange, RenameRequest
from quorate.schema.fencing import NewFenceDevice
from quorate.schema.groups import MaintenanceRequest, MoveRequest, NewGroup, ReplicaActionRequest
from quorate.schema.properties import ObjectPropertiesRequest, SetPropertiesRequest
from quorate.schema.resources import NewResource, ResourceChange

API_DESCRIPTION: Final = """Every node offers this API, and any node can handle any request.

A request that changes the cluster gets its response as soon as the change is stored. With `wait_s`, the response
comes when the change has taken effect. With `preview`, nothing is changed, and the response shows the effects.

A request that is not executed gets a list of all problems. Unknown fields and parameters are problems, too.

Read requests with the header `Accept: text/plain` get the text that the command line prints, if the view
has such a form. Otherwise, the status is 406.

Times are in UTC. The format `unixtime` means seconds since 1970, and `unixtime-microseconds` means microseconds.
New versions add fields, and values of enums."""


class Tag(NamedTuple):
    """An OpenAPI tag, and the URL path segments that select the routes listed under it."""

    name: str
    description: str
    segments: frozenset[str]


def _tag(name: str, description: str, *more: str) -> Tag:
    return Tag(name, description, frozenset({name, *more}))


OPENAPI_TAGS: Final = (
    _tag("cluster", "The cluster as a whole: state, checks, address, certificate, keys, backup, stop.", "validation"),
    _tag("nodes", "The machines of the cluster, and their fault domains.", "fault-domains"),
    _tag("groups", "Groups of resources, each of which runs on one node.", "places"),
    _tag("sets", "Group sets, for which other groups wait when they start."),
    _tag("resources", "Resources: what the cluster starts, checks and stops.", "can-run"),
    _tag("resource-types", "The types that a resource can have."),
    _tag("properties", "Properties of all objects."),
    _tag("configuration", "The configuration as a file that people edit."),
    _tag("changes", "Several changes that are made as one, and operations that are under way.", "operations"),
    _tag("quorum", "Which part of the cluster may continue after a failure."),
    _tag("networks", "Networks, network interfaces, and the paths between nodes.", "interfaces", "paths"),
    _tag("fence", "Fence devices, which power off unreachable nodes."),
    _tag("checks", "What every node tests about itself, so that groups leave failing nodes."),
    _tag("alerts", "Messages about problems, and who gets them.", "alert-receivers"),
    _tag("forecast", "What would happen after a failure, and drills.", "what-if", "drills"),
    _tag("history", "Past changes and failures, and the availability of groups.", "incidents", "availability"),
    _tag("events", "Events, as they happen."),
    _tag("users", "Users, their access and their sessions.", "me", "sessions", "sign-in-link"),
    _tag("joining", "Tokens, with which machines join, and the requests of these machines.", "tokens", "join",
         "witness-join", "witness-keys", "witness-log", "keys"),
)  # fmt: skip


def tag_for_path(path: str) -> str:
    """Return the name of the OpenAPI tag under which a URL path is listed."""
    segment = path.split("/")[2]
    return next(tag.name for tag in OPENAPI_TAGS if segment in tag.segments)


class ErrorResponse(NamedTuple):
    """The OpenAPI description of one HTTP error status."""

    name: str
    description: str
    if_names: bool = False
    """True if only requests that name an object can get this response."""
    if_changes: bool = False
    """True if only requests that change something can get this response."""


ERROR_RESPONSES: Final[Mapping[int, ErrorResponse]] = {
    403: ErrorResponse("NotAllowed", "The caller may not send this request. Nothing was changed."),
    404: ErrorResponse("NotFound", "An object that the request names does not exist. Nothing was changed.", True),
    409: ErrorResponse(
        "Conflict", "The current state of the cluster does not allow this request. Nothing was changed.", True
    ),
    413: ErrorResponse("TooLarge", "The body of the request is too large. Nothing was changed.", if_changes=True),
    422: ErrorResponse("WrongRequest", "The request is invalid. Nothing was changed."),
    429: ErrorResponse("TooManyRequests", "The caller has too many requests on this node. Nothing was changed."),
    500: ErrorResponse("Fault", "Internal error. The result of the request is not known."),
    503: ErrorResponse("Unavailable", "The node cannot execute the request now. Nothing was changed."),
    504: ErrorResponse("ResultUnknown", "The response was lost. The result of the request is not known."),
}
"""The error responses, by status code."""

_PROGRAM: Final[dict[str, PropertyValue]] = {"command_line": "/usr/local/bin/shop --port 8080", "user": "shop"}

REQUEST_EXAMPLES: Final[Mapping[type[Value], Value]] = {
    one.__class__: one
    for one in (
        NewGroup(name="shop", preferred_owners=("node1", "node2")),
        MoveRequest(to="node2", queue=True),
        ReplicaActionRequest(node="node2"),
        MaintenanceRequest(for_s=3600),
        RenameRequest(name="web-shop"),
        PropertyChange(properties={"description": "the web shop"}),
        NewResource(name="shop-program", group="shop", type="generic_application", properties=_PROGRAM),
        ResourceChange(common={"restart_threshold": 3}, depends_on="[address] and [disk]"),
        SetPropertiesRequest(
            objects=(ObjectPropertiesRequest(kind="group", name="shop", properties={"failover_threshold": 3}),)
        ),
        NewFenceDevice(
            name="pdu",
            properties={"agent": "fence_apc_snmp"},
            plugs={"node1": "7", "node2": "8"},
            parameters={"ip": "192.0.2.9"},
        ),
        BatchRequest(
            title="the shop",
            changes=(
                ChangeRequest(path="/v1/groups", body={"name": "shop"}),
                ChangeRequest(path="/v1/groups/shop/start"),
            ),
        ),
    )
}
"""One example per input type."""
