"""Store a resource type's small values in the cluster database, through the daemon."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from http import HTTPStatus
from typing import Final, override

from quorate.model.base import CorruptData, Value, decode
from quorate.model.problems import Problem
from quorate.sdk.stored_values import NotStored, StoredValues
from quorate.wire.program_requests import ProgramAnswer, ProgramRequest

KEY_URL_PREFIX: Final = "/v1/keys/"


class _Refusal(Value, frozen=True, kw_only=True):
    problems: tuple[Problem, ...]


class StoredValuesClient(StoredValues):
    """Reads and writes a resource's key-value data in the cluster database, through requests to the daemon."""

    def __init__(self, send_request: Callable[[ProgramRequest], Awaitable[ProgramAnswer]]) -> None:
        self._send_request = send_request

    @override
    async def read(self, name: str) -> bytes | None:
        response = await self._send_request(ProgramRequest(method="GET", path=KEY_URL_PREFIX + name, sender="type"))
        if response.status == HTTPStatus.NOT_FOUND:
            return None
        _raise_for_status(response)
        return response.body

    @override
    async def write(self, name: str, value: bytes | None) -> None:
        method = "DELETE" if value is None else "PUT"
        request = ProgramRequest(method=method, path=KEY_URL_PREFIX + name, body=value or b"", sender="type")
        _raise_for_status(await self._send_request(request))


def _raise_for_status(response: ProgramAnswer) -> None:
    if response.status >= HTTPStatus.MULTIPLE_CHOICES:
        raise NotStored(response_error_text(response))


def response_error_text(response: ProgramAnswer) -> str:
    """Extract the error text from an error response of the daemon."""
    try:
        problems = decode(response.body, _Refusal, "response").problems
    except CorruptData:
        problems = ()
    return "; ".join(problem.what for problem in problems) or f"status {response.status}"
