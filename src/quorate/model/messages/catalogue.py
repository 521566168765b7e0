"""Collect all messages of the catalog, and look up a message by its code."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.model.messages import (
    access,
    alerts,
    backup,
    checks,
    clones,
    cluster,
    command_line,
    configuration,
    groups,
    imports,
    lab,
    nodes,
    program_requests,
    programs,
    properties,
    quorum,
    registered_types,
    requests,
    resources,
    setup,
    status,
    storage,
    validation,
    witnesses,
)
from quorate.model.messages.message import Message, Messages, fill_template

PROBLEMS_BY_AREA: Final[dict[str, Messages]] = {
    "access": access.PROBLEMS,
    "alerts": alerts.PROBLEMS,
    "checks and labels": checks.PROBLEMS,
    "backup": backup.PROBLEMS,
    "cluster": cluster.PROBLEMS,
    "command line": command_line.PROBLEMS,
    "configuration files": configuration.PROBLEMS,
    "imports": imports.PROBLEMS,
    "groups": groups.PROBLEMS,
    "cloned groups": clones.PROBLEMS,
    "status": status.PROBLEMS,
    "nodes": nodes.PROBLEMS,
    "programs": programs.PROBLEMS,
    "requests of programs to the cluster": program_requests.PROBLEMS,
    "properties": properties.PROBLEMS,
    "quorum": quorum.PROBLEMS,
    "requests": requests.PROBLEMS,
    "resources": resources.PROBLEMS,
    "registered resource types": registered_types.PROBLEMS,
    "setup": setup.PROBLEMS,
    "storage": storage.PROBLEMS,
    "validation": validation.PROBLEMS,
    "witnesses": witnesses.PROBLEMS,
    "labs and simulations": lab.PROBLEMS,
}


HTTP_STATUS_PRECEDENCE: Final = (403, 429, 503, 413, 409, 422, 406, 404)
"""The HTTP statuses of errors, by precedence. A response with several problems gets the first that applies."""

_BY_CODE: Final[Messages] = {
    code: get_message for area in PROBLEMS_BY_AREA.values() for code, get_message in area.items()
}


def is_known_code(code: str) -> bool:
    """Return True if the message catalog has an error or warning with this code."""
    return code in _BY_CODE


def get_message(code: str) -> Message:
    """Return the error or warning message with this code. Raise KeyError if the catalog has none."""
    return _BY_CODE[code]


def http_status(codes: Iterable[str]) -> int:
    """Return the HTTP status for a request that is refused with these error codes.

    Unknown codes, which a newer node can send, are treated as 422.
    """
    found = {_BY_CODE[code].status if code in _BY_CODE else 422 for code in codes}
    return min(found, key=HTTP_STATUS_PRECEDENCE.index, default=422)


def render_message(code: str, values: dict[str, object]) -> tuple[str, str]:
    """Return the text and the remedy of the message `code`, with its placeholders filled from `values`."""
    found = get_message(code)
    return fill_template(found.text, values), fill_template(found.remedy, values)
