"""If the daemon does not respond, the console tells whether a change can have been made."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable
from pathlib import Path

import pytest

from quorate.schema import api
from quorate.schema.groups import MoveRequest
from quorate.schema.tokens import TokenRequest
from quorate.web.daemon_client import DaemonClient, RequestFailed

MOVE = api.MOVE_GROUP("web", body=MoveRequest())


async def problem_of(request: Awaitable[object]) -> str:
    with pytest.raises(RequestFailed) as raised:
        await request
    (problem,) = raised.value.problems
    return problem.code


async def test_outcome_is_unknown_only_if_the_daemon_has_received_a_change(tmp_path: Path) -> None:
    async def end_without_answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.close()

    async with DaemonClient(tmp_path / "console.sock") as service:
        assert await problem_of(service.change("a session", MOVE)) == "daemon_unresponsive", "nothing was sent"
        async with await asyncio.start_unix_server(end_without_answer, tmp_path / "console.sock"):
            assert await problem_of(service.change("a session", MOVE)) == "response_lost"
            assert (
                await problem_of(service.change("a session", api.CREATE_TOKEN(body=TokenRequest()))) == "response_lost"
            )
            assert await problem_of(service.change("a session", MOVE.with_query(preview=True))) == "daemon_unresponsive"
            assert await problem_of(service.read("a session", api.WHO_AM_I())) == "daemon_unresponsive"
