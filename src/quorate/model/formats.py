"""Types of fields that have a format or a list of values in the OpenAPI document.

They change neither encoding nor decoding, so stored records and messages between nodes can use them.
"""

from __future__ import annotations

from typing import Annotated, TypeAlias

from msgspec import Meta

Timestamp: TypeAlias = Annotated[str, Meta(extra_json_schema={"format": "date-time"})]
"""A time in RFC 3339 and UTC, such as `2026-12-01T22:07:00Z`. It can have a fraction of a second."""
TimestampOrEmpty: TypeAlias = Annotated[
    str, Meta(extra_json_schema={"anyOf": [{"type": "string", "format": "date-time"}, {"type": "string", "const": ""}]})
]
"""A `Timestamp`, or the empty string if there is no such time."""
UnixTime: TypeAlias = Annotated[float, Meta(extra_json_schema={"format": "unixtime"})]
"""The seconds since 1970-01-01 UTC."""
WholeUnixTime: TypeAlias = Annotated[int, Meta(extra_json_schema={"format": "unixtime"})]
"""A `UnixTime` without a fraction."""
UnixMicroseconds: TypeAlias = Annotated[int, Meta(extra_json_schema={"format": "unixtime-microseconds"})]
"""The microseconds since 1970-01-01 UTC."""


def one_of(*values: str) -> Meta:
    """List the values of an `Annotated[str, ...]` field, which still decodes any string.

    Prefer a `Literal`. Use this for a record that another release may write, and for a request whose command reports a
    wrong value together with its other problems.
    """
    return Meta(extra_json_schema={"enum": sorted(values)})
