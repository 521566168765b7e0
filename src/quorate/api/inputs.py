"""Parses a request's body and parameters into typed input, and reports all errors together (design §7).

Each field is converted separately, because msgspec stops at the first error.

Parsing runs in the daemon's event loop, and anyone who can reach a node can send a body. So the work per field and the
number of reported errors are limited.
"""

from __future__ import annotations

import functools
from collections.abc import Collection, Iterator, Mapping
from typing import Any, Final, Literal, NamedTuple, get_args, get_origin

import msgspec

from quorate.control.execution.lookup import parse_uint
from quorate.control.execution.names import unknown_value_error
from quorate.control.execution.pagination import MAX_PAGE_SIZE
from quorate.model.base import DECODING_ERRORS, Value, prepare_for_decoding
from quorate.model.problems import Problem, Refused, build_capped_problems, error, quote_name

MAX_ERROR_CHARACTERS: Final = 200
MAX_SHOWN_PROBLEMS: Final = 200
MAX_JSON_VALUES_PER_BODY: Final = 5000
"""A command validates all values of a request without yielding to the event loop."""


def truncate_problems(problems: tuple[Problem, ...]) -> tuple[Problem, ...]:
    """Truncate a list of errors and warnings to the maximum for one API response. Idempotent."""
    if len(problems) <= MAX_SHOWN_PROBLEMS + 1:
        return problems
    return tuple(build_capped_problems(problems, lambda problem: problem, MAX_SHOWN_PROBLEMS))


def parse_body[ValueT: Value](data: bytes, kind: type[ValueT], *, is_large: bool = False) -> ValueT:
    """Parse a JSON request body into the type `kind`. Raise Refused with all errors.

    An empty body counts as `{}`. `is_large` disables the limit on the number of JSON values in the body.
    """
    try:
        raw = msgspec.json.decode(data) if data.strip() else {}
    except DECODING_ERRORS as problem:
        raise Refused([error("body_not_json", where="body", problem=problem)]) from problem
    if not isinstance(raw, dict):
        raise Refused([error("body_not_object", where="body")])
    if not is_large and _has_too_many_values(raw):
        raise Refused([error("too_many_values", where="body", maximum=MAX_JSON_VALUES_PER_BODY)])
    return parse_fields(raw, kind)


def _has_too_many_values(raw: object) -> bool:
    values = [raw]
    for value in values:
        values.extend(value.values() if isinstance(value, dict) else value if isinstance(value, list) else ())
        if len(values) > MAX_JSON_VALUES_PER_BODY:
            return True
    return False


def parse_fields[ValueT: Value](raw: Mapping[str, Any], kind: type[ValueT]) -> ValueT:
    """Convert raw fields to a value of type `kind`. Raise Refused with all problems."""
    fields = _fields_of(kind)
    # Keep these names as strings: hundreds of thousands of objects would keep the garbage collector busy.
    unknown: list[str | _UnknownField] = [name for name in raw if name not in fields]
    problems = list[Problem]()
    good: dict[str, Any] = {}
    for name in (known for known in fields if known in raw):
        try:
            good[name] = msgspec.convert(raw[name], prepare_for_decoding(fields[name].type))
            unknown += _ignored_fields(raw[name], good[name], name)
        except DECODING_ERRORS as problem:
            why = str(problem)[:MAX_ERROR_CHARACTERS]  # the message can contain the whole invalid value
            if choices := _choices(fields[name].type):
                why += f"; the values are {', '.join(choices)}"
            problems.append(error("field_ill_typed", where=name, field=name, problem=why))
    problems = build_capped_problems(unknown, lambda one: _unknown_field(one, fields)) + problems
    missing = [name for name, field in fields.items() if field.required and name not in raw]
    problems += [error("field_missing", where=name, field=name) for name in missing]
    if problems:
        raise Refused(problems)
    return kind(**{fields[name].name: value for name, value in good.items()})


@functools.cache
def _fields_of(kind: type[Value]) -> Mapping[str, msgspec.structs.FieldInfo]:
    """Return a type's fields by their names in JSON.

    Cached, because msgspec evaluates the annotations on every call.
    """
    return {field.encode_name: field for field in msgspec.structs.fields(kind)}


def _choices(annotation: object) -> list[str]:
    """Return the values of a `Literal`, also inside a union or a list."""
    if get_origin(annotation) is Literal:
        return [str(choice) for choice in get_args(annotation) if choice != ""]
    return [choice for inner in get_args(annotation) for choice in _choices(inner)]


def _unknown_field(found: str | _UnknownField, fields: Collection[str]) -> Problem:
    where, name, known = found if isinstance(found, _UnknownField) else (found, found, fields)
    return unknown_value_error("field", name, known, where)


class _UnknownField(NamedTuple):
    where: str
    name: str
    known: Collection[str]


def _ignored_fields(raw: object, value: object, where: str) -> Iterator[_UnknownField]:
    """Yield the unknown fields of nested values, which msgspec silently ignored."""
    if isinstance(value, Value) and isinstance(raw, dict):
        fields = _fields_of(type(value))
        for name, inner in raw.items():
            if name in fields:
                yield from _ignored_fields(inner, getattr(value, fields[name].name), f"{where}.{name}")
            else:
                yield _UnknownField(f"{where}.{name}", name, fields)
    elif isinstance(value, tuple) and isinstance(raw, list):
        for number, (inner, read) in enumerate(zip(raw, value, strict=True)):
            yield from _ignored_fields(inner, read, f"{where}.{number}")


def parse_seconds_parameter(text: str | None, name: str) -> float | None:
    """Parse a query parameter as seconds. Raise Refused if it is invalid."""
    if text is None:
        return None
    try:
        seconds = float(text)
    except ValueError:
        seconds = -1.0
    if not 0 <= seconds < float("inf"):
        raise Refused([error("parameter_not_seconds", where=name, parameter=name, value=quote_name(text))])
    return seconds


def parse_limit_parameter(text: str | None) -> int | None:
    """Parse the `limit` query parameter. Return None if it is absent.

    Raise Refused unless it is an integer from 1 to `MAX_PAGE_SIZE`.
    """
    limit = parse_uint(text or "")
    if text is not None and (limit is None or not 0 < limit <= MAX_PAGE_SIZE):
        raise Refused([error("limit_invalid", where="limit", limit=quote_name(text), maximum=MAX_PAGE_SIZE)])
    return limit


def parse_flag_parameter(text: str | None, name: str) -> bool:
    """Parse a boolean query parameter. Return False if it is absent, and raise Refused if it is invalid."""
    if text is None or text.casefold() in {"false", "0", "no"}:
        return False
    if text.casefold() in {"true", "1", "yes"}:
        return True
    raise Refused([error("parameter_not_flag", where=name, parameter=name, value=quote_name(text))])
