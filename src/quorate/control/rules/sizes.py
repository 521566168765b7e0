"""The limits of texts and records, for all kinds of objects. What is stored already may exceed them."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from quorate.model.base import Value, encode
from quorate.model.cluster.fault_domains import FaultDomainTree
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.common_properties import to_property_values
from quorate.model.kinds import RESOURCE, kind_of
from quorate.model.problems import Problem, error
from quorate.model.resources.properties import PropertyForm
from quorate.model.text.amounts import format_size

MAX_TEXT_CHARS: Final = 4096
"""The limit of a description and of other free text. Every status of the cluster contains them."""
MAX_RECORD_BYTES: Final = 256 << 10
"""The limit of an object with all its properties and secrets. One request to etcd must hold it, and its history."""


def size_problems(before: Value | None, after: Value) -> list[Problem]:
    """Return a problem for each new text that is too long, or else for a record that becomes too large."""
    long = [(where, text) for where, text in _texts(after) if len(text) > MAX_TEXT_CHARS]
    old = {text for _, text in _texts(before)} if long and before is not None else set()
    found = [
        error("field_too_long", where=where, field=where.rpartition(".")[2], maximum=MAX_TEXT_CHARS)
        for where, text in long
        if text not in old
    ]
    if (
        not found
        and len(encode(after)) > MAX_RECORD_BYTES
        and (before is None or len(encode(before)) <= MAX_RECORD_BYTES)
    ):
        found.append(error("object_too_large", kind=kind_of(after).noun, maximum=format_size(MAX_RECORD_BYTES)))
    return found


def _texts(spec: Value) -> Iterator[tuple[str, str]]:
    """Yield the place and the value of each free text. Values with a form have a limit of their own."""
    kind = kind_of(spec)
    free = tuple(one for one in kind.properties if one.form is PropertyForm.ANY)
    for name, value in to_property_values(spec, free).items():
        for text in value if isinstance(value, list) else [value]:
            if isinstance(text, str):
                yield f"{'common' if kind is RESOURCE else 'properties'}.{name}", text
    if isinstance(spec, FaultDomainTree):
        for key, domain in spec.domains.items():
            yield f"domains.{key}.description", domain.description
            yield f"domains.{key}.location", domain.location
    if isinstance(spec, NetworkSpec):
        yield from (("properties.description", text) for text in spec.interface_descriptions.values())
