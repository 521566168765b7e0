"""Changes of the configuration have one order: each is checked against all that came before it."""

from __future__ import annotations

import asyncio
import json
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, make_resource
from in_memory.node_in_memory import faces_world
from servers.rest_server import codes, rest_server

from quorate.model.problems import Refused


async def test_two_commands_cannot_give_two_databases_one_directory(tmp_path: Path) -> None:
    async with faces_world(tmp_path) as world:
        for group in "ab":
            await make_group(world, group)
        commands = (make_resource(world, "server", group, type="postgresql") for group in "ab")
        _, second = await asyncio.gather(*commands, return_exceptions=True)
    assert isinstance(second, Refused)
    assert "data_directory_in_use" in {problem.code for problem in second.problems}


@pytest.mark.parametrize(("resources", "accepted"), [({"server": {"type": "postgresql"}}, 1), ({}, 6)])
async def test_files_that_are_applied_concurrently_are_checked_against_each_other(
    tmp_path: Path, resources: dict[str, object], accepted: int
) -> None:
    files = (json.dumps({"managed_by": name, "groups": {name: {"resources": resources}}}) for name in "abcdef")
    async with rest_server(tmp_path) as rest, rest.local() as http:
        responses = await asyncio.gather(
            *(http.post("/v1/configuration/apply?ignore_agent=true", json={"text": text}) for text in files)
        )
        assert len(rest.world.view.groups) == accepted
    assert all(one.is_success or "data_directory_in_use" in codes(one) for one in responses)


async def test_many_concurrent_changes_all_succeed(tmp_path: Path) -> None:
    async with faces_world(tmp_path) as world:
        await asyncio.gather(*(make_group(world, f"g{number}") for number in range(50)))
        assert len(world.view.groups) == 50
