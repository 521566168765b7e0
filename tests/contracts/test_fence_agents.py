"""The guarantees for calls of fence agents, tested with the fake and with real programs."""

from __future__ import annotations

import os
import select
import tracemalloc
from pathlib import Path
from typing import Protocol

import pytest
from fakes.fencing_memory import MemoryAgents
from fence_program import install

from quorate import _compat
from quorate.adapters.fencing import FenceAgentRunner
from quorate.ports.fencing import FenceAgentResult, FenceAgents


class World(Protocol):
    """Fence agents. One of them has one plug, which is on."""

    @property
    def agents(self) -> FenceAgents: ...
    @property
    def name(self) -> str: ...
    @property
    def inputs(self) -> dict[str, str]: ...


class Fake:
    def __init__(self, root: Path) -> None:
        del root
        self.agents = MemoryAgents(plugs={"7": True})
        self.name = "fence_ipdu"
        self.inputs: dict[str, str] = {}


class Real:
    def __init__(self, root: Path) -> None:
        self.name = install(root / "agents")
        self.agents = FenceAgentRunner(str(root / "agents"))
        (root / "7").write_text("on")
        self.inputs = {"folder": str(root), "passwd": "very secret"}


@pytest.fixture(params=[Fake, Real])
def world(request: pytest.FixtureRequest, tmp_path: Path) -> World:
    made: World = request.param(tmp_path)
    return made


async def call(world: World, action: str, plug: str = "7", **more: str) -> FenceAgentResult:
    return await world.agents.call(world.name, {**world.inputs, **more, "plug": plug, "action": action}, 20.0)


async def test_fence_agent_switches_a_plug_off_and_on_and_reports_its_status(world: World) -> None:
    assert (await call(world, "status")).status == 0
    assert (await call(world, "off")).status == 0
    assert (await call(world, "status")).status == 2
    assert (await call(world, "on")).status == 0
    assert (await call(world, "status")).status == 0
    assert (await call(world, "monitor")).status == 0


async def test_unknown_plug_is_a_failure_with_a_message(world: World) -> None:
    answer = await call(world, "off", "9")
    assert answer.status == 1
    assert "plug" in answer.detail


async def test_missing_fence_agent_gives_a_message_and_no_exit_status(world: World) -> None:
    assert world.agents.has(world.name)
    assert not world.agents.has("fence_nowhere")
    answer = await world.agents.call("fence_nowhere", {"action": "off"}, 1.0)
    assert answer.status is None
    assert answer.detail


@pytest.mark.slow
async def test_fence_agent_that_hangs_is_killed_with_its_child_process(tmp_path: Path) -> None:
    world = Real(tmp_path)
    answer = await world.agents.call(world.name, {**world.inputs, "how": "hang", "action": "off"}, 2.0)
    assert answer == FenceAgentResult(None, "the fence agent did not exit within 2 s and was killed")
    child = int((tmp_path / "child").read_text())
    assert _ends(child)


async def test_secrets_are_not_in_the_output_or_the_arguments_of_a_fence_agent(tmp_path: Path) -> None:
    world = Real(tmp_path)
    answer = await call(world, "off", how="echo")
    assert "passwd" in answer.detail
    assert "very secret" not in answer.detail
    assert (tmp_path / "calls").read_text() == "off 7 1\n"


async def test_program_that_is_not_a_fence_agent_in_the_directory_is_not_run(tmp_path: Path) -> None:
    world = Real(tmp_path)
    (tmp_path / "fence_outside").symlink_to(tmp_path / "agents" / world.name)
    (tmp_path / "agents" / "reboot").symlink_to(world.name)
    for name in ("../fence_outside", str(tmp_path / "fence_outside"), "reboot", ""):
        assert not world.agents.has(name)
        answer = await world.agents.call(name, {**world.inputs, "plug": "7", "action": "off"}, 20.0)
        assert answer.status is None
    assert not (tmp_path / "calls").exists()


async def test_secrets_that_contain_each_other_are_removed_from_the_output(tmp_path: Path) -> None:
    world = Real(tmp_path)
    answer = await call(world, "off", how="echo", token="hunter2", passwd="hunter2horse")
    assert "hunter" not in answer.detail
    assert "horse" not in answer.detail


async def test_encoded_password_is_removed_from_the_output(tmp_path: Path) -> None:
    answer = await call(Real(tmp_path), "off", how="encode", passwd="hun ter/2 horse")
    headers = "Authorization: Basic *** Authorization: Basic cm9vdDp***"  # the user, root
    assert answer.detail == f"GET /off?password=*** GET /off?password=*** {headers}"


async def test_short_password_is_removed_from_the_output(tmp_path: Path) -> None:
    answer = await call(Real(tmp_path), "off", how="echo", passwd="apc")
    assert "***" in answer.detail
    assert "apc" not in answer.detail


async def test_only_the_end_of_a_very_long_output_is_kept(tmp_path: Path) -> None:
    world = Real(tmp_path)
    tracemalloc.start()
    try:
        answer = await call(world, "off", how="flood")
        _, max_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert answer.detail == "…the end", "the line that the limit divides is dropped"
    assert max_bytes < 8 << 20, "it prints 32 MiB"


async def test_password_at_the_cut_of_a_long_output_is_removed_completely(tmp_path: Path) -> None:
    assert (await call(Real(tmp_path), "off", how="far")).detail == "…the end"


def _ends(process: int) -> bool:
    """Return True if the process ends within a minute. It was killed, but no parent waits for it."""
    try:
        waited = _compat.pidfd_open(process)
    except ProcessLookupError:
        return True
    try:
        return bool(select.select([waited], [], [], 60.0)[0])
    finally:
        os.close(waited)


async def test_only_secrets_are_masked(tmp_path):
    world = Real(tmp_path)
    inputs = {**world.inputs, "how": "echo", "ip": "192.0.2.9", "code": "by choice", "url": "ftp://a:in-a-url@b"}
    detail = (await world.agents.call(world.name, inputs, 20.0, {"code"})).detail
    assert [text in detail for text in ("192.0.2.9", "by choice", "in-a-url")] == [True, False, False]
