"""Defines the form of a message in the catalogue, and fills the gaps of a message with values."""

from __future__ import annotations

import shlex
import string
from typing import NamedTuple, TypeAlias

from quorate.model.text.formatting import without_error_codes


class Message(NamedTuple):
    """What Quorate says in one situation.

    `text` names the object and what is wrong, or what happened. `cause` says when the message appears; only
    docs/reference/messages.md shows it. `remedy` says what to do next, and is empty if there is nothing to do.

    `text` and `remedy` have gaps such as `{group}`. The code that reports the message fills them with names, numbers
    and lists, and not with sentences. Two conversions help with names:

    - `{node!n}`: the name of a node after the word "node", but not "node node3".
    - `{group!q}`: a name inside a command, in quotes if the shell needs them.

    docs/reference/messages.md shows a gap as its name in capitals, or as the words after a colon: `{detail:NUMBER}`.
    The gap `{steps}` is the only one that gets whole sentences. The words after its colon are the most frequent steps.
    """

    text: str
    cause: str
    remedy: str = ""
    status: int = 422
    """The HTTP status of a request that is refused for this reason. 422: the request is wrong. 409: the request is
    right, but the state of the cluster does not allow it now."""


Messages: TypeAlias = dict[str, Message]
"""Messages by their codes. A code is a word in snake_case that never changes its meaning."""


def with_kind(name: str) -> str:
    """Return the name of a node after the word "node".

    A name that begins with "node", such as node1, stays unchanged.
    """
    return name if name.casefold().startswith("node") else f"node {name}"


def filled(template: str, values: dict[str, object]) -> str:
    """Return the template with its gaps filled.

    Raises KeyError if a value is missing.
    """
    if "{" not in template:
        return template
    parts: list[str] = []
    for text, name, _, conversion in string.Formatter().parse(template):
        parts.append(text)
        if name is not None:
            value = without_error_codes(str(values[name]))
            parts.append(with_kind(value) if conversion == "n" else shlex.quote(value) if conversion == "q" else value)
    whole = ""
    for part in parts:  # a cause from another program can have a full stop of its own
        whole = (whole.removesuffix(".") if part.startswith(". ") else whole) + part
    return whole
