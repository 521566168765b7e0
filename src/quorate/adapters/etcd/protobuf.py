"""Encode and decode the protobuf wire format, which etcd uses for its API and its files (decision 0200).

A message is a class whose fields are annotated with their field numbers:

    class Header(Message, frozen=True):
        revision: Annotated[int, 3] = 0

A field is an unsigned `int`, a `bool`, `str`, `bytes`, another message, or a tuple of messages or strings. An enum is a
`Literal` that lists its names in numeric order from 0. An optional field is encoded unless it is None, like a member of
a oneof. Unknown fields are ignored.
"""

from __future__ import annotations

from functools import cache
from types import NoneType
from typing import Any, Final, Literal, NamedTuple, TypeVar, get_args, get_origin, get_type_hints

import msgspec

MessageT = TypeVar("MessageT", bound="Message")

_VARINT, _BYTES = 0, 2
"""The two wire types that etcd uses: varint and length-delimited."""

_MAX_BITS: Final = 64
_SMALL_NUMBERS: Final = tuple(bytes((number,)) for number in range(0x80))


class Message(msgspec.Struct, frozen=True, gc=False):
    """The base class of protobuf messages."""


class _Field(NamedTuple):
    name: str
    tag: bytes
    """The encoded field number and wire type."""
    kind: type
    names: tuple[str, ...]
    is_repeated: bool
    is_alternative: bool


def encode(message: Message) -> bytes:
    """Serialize a message in the protobuf wire format."""
    parts: list[bytes] = []
    for name, tag, kind, names, is_repeated, is_oneof in _fields(type(message)):
        value = getattr(message, name)
        if value is None or not (value or is_oneof):
            continue
        for item in value if is_repeated else (value,):
            if tag[0] & 7 == _VARINT:
                parts += tag, _encode_varint(names.index(item) if names else item)
            else:
                content = item if kind is bytes else item.encode() if kind is str else encode(item)
                parts += tag, _encode_varint(len(content)), content
    return b"".join(parts)


def decode(data: bytes, kind: type[MessageT]) -> MessageT:
    """Parse `data` as a message of type `kind`. May raise ValueError."""
    try:
        return _decode(data, kind, 0, len(data))
    except (IndexError, TypeError) as error:  # truncated, or a required field is missing
        raise ValueError(f"this is no {kind.__name__}: {error}") from error


def _decode(data: bytes, kind: type[MessageT], at: int, end: int) -> MessageT:
    """Parse the protobuf message in `data[at:end]`. This is a hot path, so its helper functions are inlined."""
    readers, values, repeated = _readers(kind), dict[str, Any](), dict[str, list[Any]]()
    while at < end:
        tag = data[at]
        at += 1
        if tag > 0x7F:
            tag, at = _decode_varint(data, at - 1)
        value = data[at]
        at += 1
        if value > 0x7F:
            value &= 0x7F
            shift = 7
            while (byte := data[at]) > 0x7F and shift < _MAX_BITS:
                value |= (byte & 0x7F) << shift
                shift += 7
                at += 1
            if byte > 0x7F:
                raise ValueError(f"a number has more than {_MAX_BITS} bits")
            value |= byte << shift
            at += 1
        wire_type = tag & 7
        start = at
        if wire_type == _BYTES:
            at += value
        elif wire_type != _VARINT:
            raise ValueError(f"etcd has no fields of form {wire_type}")
        if at > end:
            raise ValueError("a field is longer than its message")
        if tag not in readers:
            continue
        name, field_kind, names, is_repeated = readers[tag]
        item: Any
        if wire_type == _VARINT:
            item = names[value] if names else value if field_kind is int else value != 0
        elif field_kind is bytes:
            item = data[start:at]
        elif field_kind is str:
            item = data[start:at].decode()
        else:
            item = _decode(data, field_kind, start, at)
        if is_repeated:
            repeated.setdefault(name, []).append(item)
        else:
            values[name] = item
    for name, items in repeated.items():
        values[name] = tuple(items)
    return kind(**values)


def _encode_varint(value: int) -> bytes:
    if value < 0x80:
        return _SMALL_NUMBERS[value]
    written = bytearray()
    while value > 0x7F:
        written.append(value & 0x7F | 0x80)
        value >>= 7
    written.append(value)
    return bytes(written)


def _decode_varint(data: bytes, at: int) -> tuple[int, int]:
    value = 0
    for shift in range(0, _MAX_BITS, 7):
        byte = data[at]
        value |= (byte & 0x7F) << shift
        at += 1
        if byte < 0x80:
            return value, at
    raise ValueError(f"a number has more than {_MAX_BITS} bits")


@cache
def _fields(kind: type[Message]) -> tuple[_Field, ...]:
    found = []
    for name, annotated in get_type_hints(kind, include_extras=True).items():
        hint, number = get_args(annotated)
        parts = get_args(hint)
        is_repeated, is_oneof = get_origin(hint) is tuple, NoneType in parts
        hint = parts[0] if is_repeated or is_oneof else hint
        names = get_args(hint) if get_origin(hint) is Literal else ()
        wire_type = _VARINT if names or hint in {int, bool} else _BYTES
        found.append(_Field(name, _encode_varint(number << 3 | wire_type), hint, names, is_repeated, is_oneof))
    return tuple(found)


@cache
def _readers(kind: type[Message]) -> dict[int, tuple[str, type, tuple[str, ...], bool]]:
    """Map each protobuf tag of the message class `kind` to (field name, type, enum names, is repeated)."""
    return {
        _decode_varint(field.tag, 0)[0]: (field.name, field.kind, field.names, field.is_repeated)
        for field in _fields(kind)
    }
