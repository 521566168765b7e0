"""Programs of a lab without PID namespaces, and the rule that no other node runs programs in this way."""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import sys
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from real_nodes.real_processes import has_ended, wait_until

from quorate.adapters.process.launcher import ExitStatus, Launcher, LaunchSpec, SandboxedProcess
from quorate.adapters.process.sandbox import LaunchFailed
from quorate.files.lab_isolation import WEAK_ISOLATION_MARKER, has_weak_isolation
from quorate.lab.plan import MACHINE_ENV_VAR
from quorate.node.config.paths import ROOT_ENV_VAR

DAEMON = "setsid --fork sh -c 'echo $$; exec sleep 100'"


@pytest.fixture
def node(tmp_path: Path) -> dict[str, str]:
    """The environment of a lab node with weak isolation."""
    (tmp_path / WEAK_ISOLATION_MARKER).touch()
    return {MACHINE_ENV_VAR: str(tmp_path), ROOT_ENV_VAR: str(tmp_path / "root")}


@pytest.fixture
async def launcher(node: dict[str, str], monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Launcher]:
    for name, value in node.items():
        monkeypatch.setenv(name, value)
    opened = Launcher()
    yield opened
    opened.close()


def shell(script: str, directory: str = "/") -> LaunchSpec:
    return LaunchSpec(arguments=("sh", "-c", script), working_directory=directory, environment={"PATH": os.defpath})


async def grant(_pid: int, _ticks: int) -> None:
    pass


async def started(launcher: Launcher, script: str) -> tuple[SandboxedProcess, list[int]]:
    """Start a script, and return the pids in its first line."""
    lines = asyncio.Queue[str]()
    process = await launcher.launch(shell(script), grant, lines.put_nowait)
    async with asyncio.timeout(60):
        return process, [int(word) for word in (await lines.get()).split()]


def test_weak_isolation_needs_a_lab_node_with_the_marker(node: dict[str, str], tmp_path: Path) -> None:
    assert has_weak_isolation(node)
    for name, value in node.items():
        assert not has_weak_isolation({name: value})
    for root in ("/", "/tmp/..", "/srv/other"):
        assert not has_weak_isolation(node | {ROOT_ENV_VAR: root})
    (tmp_path / WEAK_ISOLATION_MARKER).unlink()
    assert not has_weak_isolation(node)


@pytest.mark.parametrize("linked", ["", "var", "var/lib/quorate"])
def test_symlink_does_not_give_an_installed_node_weak_isolation(node: dict[str, str], linked: str) -> None:
    link = Path(node[ROOT_ENV_VAR], linked)
    link.parent.mkdir(parents=True, exist_ok=True)
    link.symlink_to(Path("/", linked))
    assert not has_weak_isolation(node)


INSTALLED_HOST = """
import asyncio
from quorate.adapters.process.launcher import Launcher
async def main():
    await Launcher().open_sandbox(lambda *_: asyncio.sleep(0))
asyncio.run(main())
"""


@pytest.mark.root
def test_installed_node_in_a_container_refuses_to_start_programs(node: dict[str, str]) -> None:
    words = (str(Path(__file__).parents[2] / "scripts/restricted"), "container", sys.executable, "-c", INSTALLED_HOST)
    environment = os.environ | node | {ROOT_ENV_VAR: "/"}
    done = subprocess.run(words, env=environment, capture_output=True, text=True, check=False, timeout=60)
    assert "LaunchFailed: [Errno 1] clone: Operation not permitted" in done.stderr


async def test_weak_sandbox_reports_exit_codes_and_failed_starts(launcher: Launcher) -> None:
    process = await launcher.launch(shell("exit 3"), grant)
    assert await process.wait() == ExitStatus(code=3)
    with pytest.raises(LaunchFailed, match="working directory /missing"):
        await launcher.launch(shell("true", "/missing"), grant)


async def test_stop_signal_reaches_a_daemon_in_a_weak_sandbox(launcher: Launcher) -> None:
    process, (daemon,) = await started(launcher, f"{DAEMON}; exec sleep 100")
    async with asyncio.timeout(60):
        assert await process.stop(100) == ExitStatus(signal_number=signal.SIGTERM)
    assert has_ended(daemon)


async def test_daemon_dies_with_the_init_process_of_its_weak_sandbox(launcher: Launcher) -> None:
    process, (daemon,) = await started(launcher, f"{DAEMON}; exec sleep 100")
    os.kill(process.pid, signal.SIGKILL)
    await asyncio.to_thread(wait_until, lambda: has_ended(daemon))
    assert await process.wait() == ExitStatus()


async def test_weak_sandbox_ends_only_after_the_daemon_of_a_call(launcher: Launcher) -> None:
    sandbox = await launcher.open_sandbox(grant)
    _, output = await launcher.call(sandbox, shell("setsid sleep 100 & echo $!"), 60, print)
    assert sandbox.contains(int(output))
    assert not sandbox.contains(os.getpid())
    assert not sandbox.is_empty
    sandbox.kill()
    await sandbox.ended
    assert has_ended(int(output))


async def test_program_dies_with_its_subreaper(launcher: Launcher) -> None:
    process, (program, subreaper) = await started(launcher, "echo $$ $PPID; exec sleep 100")
    os.kill(subreaper, signal.SIGKILL)
    async with asyncio.timeout(60):
        assert await process.wait() == ExitStatus()
    await asyncio.to_thread(wait_until, lambda: has_ended(program))
