"""Convert the HTTP responses of the REST API into values and exceptions."""

from __future__ import annotations

from typing import NamedTuple

from quorate.client.errors import OutcomeUnknown, Unavailable
from quorate.model.base import CorruptData, Value, decode
from quorate.model.problems import Refused, error
from quorate.schema.problems import ProblemDocument


class Response(NamedTuple):
    """The status code and body of an HTTP response."""

    status: int
    content: bytes


def decode_response[V: Value](response: Response, kind: type[V]) -> V:
    """Decode the body of a successful response. Raise Unavailable if it is malformed."""
    try:
        return decode(response.content, kind, "response")
    except CorruptData as problem:
        raise Unavailable([error("unexpected_response", status=response.status, problem=problem)]) from problem


def raise_for_status(response: Response) -> None:
    """Raise the client exception that matches an HTTP error response. Do nothing for a successful one."""
    if response.status < 300:
        return
    try:
        problems = decode(response.content, ProblemDocument, "response").problems
    except CorruptData:
        text = response.content[:200].decode(errors="replace")
        problems = (error("unexpected_response", status=response.status, problem=text),)
    match response.status:
        case 503:
            raise Unavailable(problems)
        case status if status >= 500:
            raise OutcomeUnknown(problems)
        case _:
            raise Refused(problems)
