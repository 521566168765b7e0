"""The query parameters of the REST API, with their meanings and allowed values.

A parameter means the same on every route that accepts it.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any, Final

from quorate.api.inputs import parse_flag_parameter, parse_limit_parameter, parse_seconds_parameter
from quorate.control.execution.lookup import parse_uint
from quorate.control.execution.names import unknown_value_error
from quorate.control.execution.pagination import MAX_PAGE_SIZE
from quorate.control.history.past_changes import DEFAULT_PAGE_SIZE
from quorate.control.queries.availability import MONTH_PATTERN
from quorate.model.base import LocalValue, field
from quorate.model.common_properties import PROPERTY_SCHEMAS
from quorate.model.history.change_id import CHANGE_ID_PATTERN, change_id_time_s
from quorate.model.problems import Refused, build_capped_problems, error, quote_name

MAX_REASON_CHARACTERS: Final = 1000

_TEXT: Final = {"type": "string"}
_FLAG: Final = {"type": "boolean", "default": False}
_SECONDS: Final = {"type": "number", "minimum": 0}


class QueryParameter(LocalValue):
    """The description and JSON schema of one query parameter of the REST API."""

    meaning: str
    schema: Mapping[str, Any] = field(default_factory=lambda: _TEXT)
    """The allowed values, as a JSON schema."""
    required: bool = False


QUERY_PARAMETERS: Final = {
    "reason": QueryParameter(
        "The reason of the change, for the history.", {"type": "string", "maxLength": MAX_REASON_CHARACTERS}
    ),
    "wait_s": QueryParameter("Wait at most this many seconds until the operation has finished.", _SECONDS),
    "preview": QueryParameter("Show the effects of the change, and change nothing.", _FLAG),
    "if_preview": QueryParameter(
        "The `digest` of a preview. The change is made only if its effects are still the same."
    ),
    "if_revision": QueryParameter(
        "The `as_of.revision` of an earlier response. The change is made only if no configuration has changed since.",
        {"type": "string", "pattern": "^[0-9]{1,18}$"},
    ),
    "change_id": QueryParameter(
        "An id that the client has chosen: a ULID with the current time. If the client sends the request again with "
        "the same id, the change is made only once.",
        {"type": "string", "pattern": CHANGE_ID_PATTERN},
    ),
    "follow": QueryParameter(
        "Change nothing, and wait for the effect of the change `change_id`. The value is the `id` in its response."
    ),
    "ignore_locked": QueryParameter("Execute the request even if a resource forbids it with a lock.", _FLAG),
    "force": QueryParameter("Stop the instances of a group although other groups need them.", _FLAG),
    "ignore_agent": QueryParameter(
        "Accept the resource even if its OCF agent refuses the properties, if no node has its systemd unit or an "
        "interface for its virtual IP, or if a node that could start the unit is down.",
        _FLAG,
    ),
    "all": QueryParameter("Include the properties that have their default values in `settings`.", _FLAG),
    "states": QueryParameter("Write for each group if it should be online or offline.", _FLAG),
    "with_resources": QueryParameter("Delete the resources of the group, too.", _FLAG),
    "drop_dependencies": QueryParameter("Remove the dependencies of other resources on the deleted resource.", _FLAG),
    "now": QueryParameter("Start without waiting for dependencies or the start order.", _FLAG),
    "to": QueryParameter("The name of the node on which the group should start."),
    "accept_loss": QueryParameter(
        "Continue without the missing replicas, although changes that only these replicas have are lost.", _FLAG
    ),
    "on": QueryParameter("The name of the resource on which the other one would depend.", required=True),
    "path": QueryParameter("The path of the file or directory.", required=True),
    "text": QueryParameter("Return only entries that contain this text. Upper and lower case do not matter."),
    "kind": QueryParameter("Return only objects of this kind.", {"type": "string", "enum": list(PROPERTY_SCHEMAS)}),
    "object": QueryParameter("Return only this object, which is given by its name or id."),
    "managed_by": QueryParameter("Return only the objects that the configuration file with this label manages."),
    "group": QueryParameter("Return only incidents of the group with this name."),
    "without": QueryParameter(
        "The names of the lost nodes, separated by commas. `quorum` stands for the quorum resource.", required=True
    ),
    "limit": QueryParameter(
        "The largest number of objects in the response. Without it, a list is complete. Only the history has a "
        f"default: {DEFAULT_PAGE_SIZE} changes.",
        {"type": "integer", "minimum": 1, "maximum": MAX_PAGE_SIZE},
    ),
    "since": QueryParameter("The first revision, or the id of its change.", required=True),
    "until": QueryParameter("The last revision, or the id of its change. The default is the newest revision."),
    "kinds": QueryParameter("Send only events of these kinds, which are separated by commas."),
    "month": QueryParameter(
        "The month, such as 2026-12. Without it, the current month.", {"type": "string", "pattern": MONTH_PATTERN}
    ),
    "after": QueryParameter(
        "The last object that the client has received. The response continues after it. A group or resource is given "
        "by its name or id, a change by its id or revision, an incident by its id, and an event as in `Last-Event-ID`."
    ),
    "idle_s": QueryParameter("End the response if no event has come for this many seconds.", _SECONDS),
    "changes": QueryParameter(
        "Send only an event `changed` after each change of the cluster database. It names the changed groups.", _FLAG
    ),
}
"""All query parameters, by name."""


def check_query(given: Mapping[str, str], known: Collection[str]) -> None:
    """Raise Refused if a query parameter is unknown to the route, or its value is malformed.

    All values are checked here, because a handler may not read all of them.
    """
    problems = build_capped_problems(
        [name for name in given if name not in known], lambda name: unknown_value_error("parameter", name, known, name)
    )
    for name in (name for name in given if name in known):
        try:
            _check_value(name, given[name])
        except Refused as refused:
            problems += refused.problems
    if problems:
        raise Refused(problems)


def _check_value(name: str, value: str) -> None:
    match QUERY_PARAMETERS[name].schema["type"]:
        case "boolean":
            parse_flag_parameter(value, name)
        case "number":
            parse_seconds_parameter(value, name)
        case "integer":
            parse_limit_parameter(value)
        case _ if name == "reason" and len(value) > MAX_REASON_CHARACTERS:
            raise Refused([error("reason_too_long", where=name, length=len(value), maximum=MAX_REASON_CHARACTERS)])
        case _ if name == "change_id" and change_id_time_s(value) is None:
            raise Refused([error("change_id_form", where=name, id=quote_name(value))])
        case _ if name == "if_revision" and parse_uint(value) is None:
            raise Refused([error("field_form", where=name, text=quote_name(value), example="4711")])
        case _ if name == "kind" and value not in PROPERTY_SCHEMAS:
            raise Refused([unknown_value_error("class", value, PROPERTY_SCHEMAS, name)])
        case _:
            pass
