"""The structure of a message in the catalog, and the substitution of its placeholders."""

from __future__ import annotations

import shlex
import string
from typing import NamedTuple, TypeAlias

from quorate.model.text.formatting import without_error_codes


class Message(NamedTuple):
    """The template of one user-facing error, warning or event, with its cause and remedy.

    `text` says what is wrong or what happened. `cause` explains when the message appears, and is shown only in
    docs/reference/messages.md. `remedy` says what to do next, and may be empty.

    `text` and `remedy` can have placeholders:

    - `{group}`: a name, number or list. Only `{steps}` may hold whole sentences.
    - `{node!n}`: a node's name, prefixed with "node" unless it already starts with that word.
    - `{group!q}`: a shell-quoted name, for use in a command.
    - `{detail:NUMBER}`: the documentation shows `NUMBER` here, instead of the default `DETAIL`.
    """

    text: str
    cause: str
    remedy: str = ""
    status: int = 422
    """The HTTP status of a request that is refused for this reason. 422: the request is invalid. 409: it is valid,
    but conflicts with the current state of the cluster."""


Messages: TypeAlias = dict[str, Message]
"""Messages by code. A code is a stable snake_case identifier."""


def with_node_prefix(name: str) -> str:
    """Prefix a node's name with "node ", unless it already begins with "node", as node1 does."""
    return name if name.casefold().startswith("node") else f"node {name}"


def fill_template(template: str, values: dict[str, object]) -> str:
    """Fill the placeholders of a message template from `values`. Raise KeyError if a value is missing."""
    if "{" not in template:
        return template
    parts: list[str] = []
    for text, name, _, conversion in string.Formatter().parse(template):
        parts.append(text)
        if name is not None:
            value = without_error_codes(str(values[name]))
            parts.append(
                with_node_prefix(value) if conversion == "n" else shlex.quote(value) if conversion == "q" else value
            )
    whole = ""
    for part in parts:  # another program's error text may already end with a period
        whole = (whole.removesuffix(".") if part.startswith(". ") else whole) + part
    return whole
