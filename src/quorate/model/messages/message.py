"""The structure of a message in the catalog, and the substitution of its placeholders."""

from __future__ import annotations

import shlex
import string
from typing import NamedTuple, TypeAlias

from quorate.model.text.formatting import without_error_codes


class Message(NamedTuple):
    """The template of one user-facing error, warning or event, with its cause and remedy.

    `text` names the object and what is wrong, or what happened. `cause` says when the message appears; only
    docs/reference/messages.md shows it. `remedy` says what to do next, and is empty if there is nothing to do.

    `text` and `remedy` have placeholders such as `{group}`, for names, numbers and lists. There are two conversions:

    - `{node!n}`: prefix a node's name with "node", unless it already starts with that.
    - `{group!q}`: shell-quote a name inside a command.

    docs/reference/messages.md shows a placeholder as its name in capitals, or as the text after a colon:
    `{detail:NUMBER}`. Only `{steps}` takes whole sentences; the text after its colon is the most common remedy.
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
