"""Describe frozen values to the protobuf library, which encodes and decodes them for etcd.

A message is a class whose fields are annotated with their field numbers:

    class Header(Message, frozen=True):
        revision: Annotated[int, 3] = 0

A field is an unsigned `int`, a `bool`, `str`, `bytes`, another message, or a tuple of messages or strings. An enum is a
`Literal` that lists its names in numeric order from 0. The optional fields of a message form
a oneof. Unknown fields are ignored.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache, partial
from types import NoneType
from typing import Any, Final, Literal, get_args, get_origin, get_type_hints

import msgspec
from google.protobuf import descriptor_pool, message_factory
from google.protobuf import message as library
from google.protobuf.descriptor_pb2 import DescriptorProto, FileDescriptorProto
from google.protobuf.descriptor_pb2 import FieldDescriptorProto as Field

_SCALARS: Final = {int: Field.TYPE_UINT64, bool: Field.TYPE_BOOL, str: Field.TYPE_STRING, bytes: Field.TYPE_BYTES}


class Message(msgspec.Struct, frozen=True, gc=False):
    """The base class of protobuf messages."""


def encode(message: Message) -> bytes:
    """Serialize a message in the protobuf wire format."""
    return _library_class(type(message))(**msgspec.to_builtins(message, builtin_types=(bytes,))).SerializeToString()


def decode[MessageT: Message](data: bytes, kind: type[MessageT]) -> MessageT:
    """Parse `data` as a message of type `kind`. May raise ValueError."""
    try:
        return _frozen(kind, _library_class(kind).FromString(data))
    except (library.DecodeError, KeyError, TypeError) as error:  # or an unknown enum value, or a missing field
        raise ValueError(f"this is no {kind.__name__}: {error}") from error


@cache
def _fields(kind: type[Message]) -> dict[int, tuple[str, Any, Callable[[Any], object]]]:
    """Map each field number to the field's name, its type, and a function that converts the library's value."""
    hints = {name: get_args(annotated) for name, annotated in get_type_hints(kind, include_extras=True).items()}
    return {number: (name, hint, _converter(hint)) for name, (hint, number) in hints.items()}


def _converter(hint: Any) -> Callable[[Any], object]:  # noqa: ANN401 - a type hint
    if get_origin(hint) is Literal:
        return dict(enumerate(get_args(hint))).__getitem__
    if parts := get_args(hint):
        convert = _converter(parts[0])
        return (lambda items: tuple(map(convert, items))) if get_origin(hint) is tuple else convert
    return partial(_frozen, hint) if issubclass(hint, Message) else lambda value: value


def _frozen[MessageT: Message](kind: type[MessageT], parsed: library.Message) -> MessageT:
    fields, values = _fields(kind), {}
    for field, value in parsed.ListFields():
        name, _, convert = fields[field.number]
        values[name] = convert(value)
    return kind(**values)


@cache
def _library_class(kind: type[Message]) -> type[library.Message]:
    file = FileDescriptorProto(name="etcd.proto", syntax="proto3", message_type=[_describe(kind, kind.__name__)])
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(kind.__name__))


def _describe(kind: type[Message], title: str) -> DescriptorProto:
    """Return what `protoc` would compile from a definition of this message, with the types of its fields nested."""
    described = DescriptorProto(name=title)
    for number, (name, hint, _) in _fields(kind).items():
        field = described.field.add(name=name, number=number, label=Field.LABEL_OPTIONAL)
        if get_origin(hint) is tuple:
            field.label, hint = Field.LABEL_REPEATED, get_args(hint)[0]
        elif NoneType in get_args(hint):
            field.oneof_index, hint = 0, get_args(hint)[0]
        if hint in _SCALARS:
            field.type = _SCALARS[hint]
        elif names := get_args(hint):
            field.type, field.type_name = Field.TYPE_ENUM, f"Type{number}"
            described.enum_type.add(name=field.type_name, value=[{"name": n, "number": i} for i, n in enumerate(names)])
        else:
            field.type, field.type_name = Field.TYPE_MESSAGE, f"Type{number}"
            described.nested_type.append(_describe(hint, field.type_name))
    if any(field.HasField("oneof_index") for field in described.field):
        described.oneof_decl.add(name="choice")
    return described
