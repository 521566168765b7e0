"""Base classes of Quorate's immutable data types, and their JSON serialization.

Decoding drops unknown fields, so an older release would lose new ones. The cluster therefore writes a new field only
after its functional level has been raised, which locks out older releases.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping
from functools import cache
from types import GenericAlias, UnionType
from typing import TYPE_CHECKING, Any, Final, Union, cast, dataclass_transform, get_args, get_origin

import msgspec
from msgspec import field as field  # noqa: PLC0414 - for the modules that define values

DECODING_ERRORS: Final = (msgspec.MsgspecError, ValueError, RecursionError)
"""All exceptions that msgspec raises for invalid input, including UnicodeDecodeError for bad UTF-8 and
RecursionError for deep nesting."""


class Value(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Base class of frozen values that are serialized as JSON."""


@dataclass_transform(frozen_default=True, field_specifiers=(field,))
class LocalValue(msgspec.Struct, frozen=True):
    """Base class of frozen values that stay in one process and are never serialized.

    A subclass is much faster to define than a dataclass. The process helper cannot load this module, and uses
    dataclasses instead.
    """


@dataclass_transform(field_specifiers=(field,))
class MutableState(msgspec.Struct):
    """Base class of mutable structs that stay in one process."""


set_frozen_field: Final = msgspec.structs.force_setattr
"""Sets a field of a frozen value. Only for `__post_init__`."""


class CorruptData(ValueError):
    """Raised if bytes cannot be decoded to the expected value. `where` names the key or file."""

    def __init__(self, where: str, why: str) -> None:
        super().__init__(f"{where}: {why}")
        self.where = where


if TYPE_CHECKING:
    # mypy checks field names and types only for this function, and treats structs as dataclasses.
    from dataclasses import replace as replace  # noqa: PLC0414
else:

    def replace[T](value: T, /, **changes: object) -> T:
        """Return a copy of a struct or dataclass with some fields changed."""
        try:  # checking the type first would double the time
            return msgspec.structs.replace(value, **changes)  # noqa: TID251
        except TypeError:
            if isinstance(value, msgspec.Struct):
                raise
        import dataclasses  # everyday commands do not load this module

        return dataclasses.replace(value, **changes)


def with_fields[T](value: T, fields: Mapping[str, object]) -> T:
    """Return a copy of a struct with some fields changed, whose names are known only at run time."""
    return cast("T", replace(cast("Any", value), **fields))


def with_required_fields[T](kind: Callable[..., T], values: Mapping[str, object]) -> T:
    """Return a struct whose required fields have these values. All other fields have their defaults."""
    return kind(**{one.name: values[one.name] for one in msgspec.structs.fields(cast("Any", kind)) if one.required})


@cache
def field_types_and_defaults(kind: type[Value]) -> dict[str, tuple[Any, Any]]:
    """Return the type and the default of every field that has a default."""
    return {
        field.name: (
            field.type,
            field.default if field.default_factory is msgspec.NODEFAULT else field.default_factory(),
        )
        for field in msgspec.structs.fields(kind)
        if not field.required
    }


def field_values(record: Value) -> dict[str, Any]:
    """Return a record's fields by name. A field `stored_x` is replaced by the record's property `x`."""
    names = (name.removeprefix("stored_") for name in record.__struct_fields__)
    return {name: getattr(record, name) for name in names}


def to_builtins_with_defaults(value: object) -> Any:  # noqa: ANN401 - JSON is what it is
    """Convert a value to built-in types, including the fields that have their default value."""
    if isinstance(value, dict):
        return {key: to_builtins_with_defaults(entry) for key, entry in value.items()}
    if isinstance(value, list | tuple):
        return [to_builtins_with_defaults(entry) for entry in value]
    return msgspec.to_builtins(_without_defaults(value) if isinstance(value, Value) else value)


def encode_all_fields(value: Value) -> bytes:
    """Serialize a value as JSON, including the fields that have their default value."""
    return msgspec.json.encode(_without_defaults(value))


def _without_defaults(value: Value) -> msgspec.Struct:
    # msgspec does this for the status of 1,000 groups in a tenth of the time that a loop in Python takes.
    return msgspec.convert(value, prepare_for_decoding(_type_without_defaults(type(value))), from_attributes=True)


@cache
def _type_without_defaults(kind: type[Value]) -> type[msgspec.Struct]:
    """Derive a struct type without defaults, so that msgspec serializes every field."""
    fields = [(field.name, _hint_without_defaults(field.type)) for field in msgspec.structs.fields(kind)]
    encoded = dict(zip(kind.__struct_fields__, kind.__struct_encode_fields__, strict=True))
    return msgspec.defstruct(kind.__name__, fields, kw_only=True, rename=encoded)


def _hint_without_defaults(hint: Any) -> Any:  # noqa: ANN401 - a type hint
    if isinstance(hint, type) and not isinstance(hint, GenericAlias) and issubclass(hint, Value):
        return _type_without_defaults(hint)
    inner = tuple(
        entry if entry in {..., None, type(None)} else _hint_without_defaults(entry) for entry in get_args(hint)
    )
    if all(entry in {Any, ..., None, type(None)} for entry in inner):
        return Any
    origin = get_origin(hint)
    return Union[inner] if origin in {Union, UnionType} else origin[inner]  # noqa: UP007 - made at run time


_preparing: Final = threading.RLock()
_prepared: Final[dict[object, object]] = {}


def prepare_for_decoding[T](kind: type[T]) -> type[T]:
    """Have msgspec analyze `kind` under a lock, and return `kind`. Call this before decoding in threads.

    Otherwise msgspec analyzes a type on first use, and crashes the process if two threads do so at once.
    """
    if kind not in _prepared:
        with _preparing:
            _prepared[kind] = msgspec.json.Decoder(kind)
    return kind


def encode(value: object) -> bytes:
    """Serialize a value as JSON. Equal values give equal bytes."""
    return msgspec.json.encode(value)


def decode[T](data: bytes, kind: type[T], where: str = "value") -> T:
    """Parse JSON as a value of type `kind`. Raise CorruptData if it is invalid."""
    try:
        return msgspec.json.decode(data, type=prepare_for_decoding(kind))
    except DECODING_ERRORS as error:
        raise CorruptData(where, str(error)) from error
