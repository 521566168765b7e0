"""Validate and apply the writes of a group's programs to its key-value data and node attributes."""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import Final

from quorate.model.base import replace
from quorate.model.problems import Problem, error, quote_name
from quorate.model.resources.group_data import (
    MAX_ATTRIBUTE_BYTES,
    MAX_GROUP_DATA_BYTES,
    MAX_IDEMPOTENCY_KEYS,
    MAX_KEYS_PER_GROUP,
    MAX_NODE_ATTRIBUTES,
    MAX_VALUE_BYTES,
    GroupData,
    NodeAttribute,
    StoredValue,
)

_NAME: Final = re.compile(r"[A-Za-z0-9._-]+(/[A-Za-z0-9._-]+)*")
MAX_KEY_NAME_LENGTH: Final = 200


def validate_key_name(name: str) -> Problem | None:
    """Return an error if the name of a group's shared key or lock is invalid, otherwise None."""
    if len(name) <= MAX_KEY_NAME_LENGTH and _NAME.fullmatch(name):
        return None
    return error("group_key_name", where="name", name=quote_name(name), maximum=MAX_KEY_NAME_LENGTH)


def apply_key_write(
    data: GroupData, name: str, value: bytes | None, *, condition: str = "", request: str
) -> GroupData | Problem:
    """Return a group's key-value data with the key `name` written, or a `Problem` if the write is refused.

    A `value` of None deletes the key. A non-empty `condition` is the version that the key must have; "0" requires a new
    key. `request` is the id of the write: repeating an id changes nothing.
    """
    if request in data.writes:
        return data
    if problem := validate_key_name(name):
        return problem
    known = data.keys.get(name)
    current = str(known.version) if known is not None else "0"
    if condition and condition != current:
        return error("group_key_changed", where=name, key=name, version=current, expected=quote_name(condition))
    version = data.version + 1
    stored = {other: entry for other, entry in data.keys.items() if other != name}
    if value is not None:
        if len(value) > MAX_VALUE_BYTES:
            return error("group_key_too_large", where=name, key=name, size=len(value), maximum=MAX_VALUE_BYTES)
        stored[name] = StoredValue(value=value, version=version)
        size_bytes = sum(len(other) + len(entry.value) for other, entry in stored.items())
        if len(stored) > MAX_KEYS_PER_GROUP or size_bytes > MAX_GROUP_DATA_BYTES:
            return error("group_keys_full", where=name, keys=MAX_KEYS_PER_GROUP, size=MAX_GROUP_DATA_BYTES)
    return _written(replace(data, keys=stored), request)


def apply_attribute_write(
    data: GroupData, key: str, value: str | None, *, incarnation: str, incarnations: Collection[str], request: str
) -> GroupData | Problem:
    """Return a group's shared data with a node attribute set, or a `Problem` if a size limit is exceeded.

    A `value` of None deletes the attribute. An incarnation is one run of a node. An attribute that is set with an
    `incarnation` is deleted by the first write whose `incarnations` no longer lists that incarnation.
    """
    if request in data.writes:
        return data
    kept = {
        other: attribute
        for other, attribute in data.attributes.items()
        if other != key and attribute.incarnation in ("", *incarnations)
    }
    if value is not None:
        kept[key] = NodeAttribute(value=value, incarnation=incarnation)
        if len(kept) > MAX_NODE_ATTRIBUTES or max(len(key), len(value.encode())) > MAX_ATTRIBUTE_BYTES:
            return error("node_attributes_full", where=key, maximum=MAX_NODE_ATTRIBUTES, size=MAX_ATTRIBUTE_BYTES)
    return _written(replace(data, attributes=kept), request)


def _written(data: GroupData, request: str) -> GroupData:
    version = data.version + 1
    newest = [*data.writes.items(), (request, version)][-MAX_IDEMPOTENCY_KEYS:]
    return replace(data, version=version, writes=dict(newest))
