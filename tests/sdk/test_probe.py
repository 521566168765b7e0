"""Programs and addresses that already run: the built-in types find them, for example by a PID file."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from quorate.model.resources.properties import PropertyValue
from quorate.resources.generic_application import GenericApplication
from quorate.resources.ip_address import IpAddress
from quorate.resources.stray_process import _command_line, _has_command_line
from quorate.sdk.facilities import ServiceAddress
from quorate.sdk.memory import MemoryContext, World
from quorate.sdk.resource_type import CannotComeOnlineHere
from quorate.sdk.testing import run_calls

ADDRESS: dict[str, PropertyValue] = {"address": "192.0.2.7", "prefix_length": 24}
NOT_GIVEN: dict[str, PropertyValue] = {"mode": "arp", "subnet_mask": "", "network": "", "interface_wait_ms": 0}


@contextmanager
def running(path: Path, *words: str, directory: Path | None = None) -> Iterator[subprocess.Popen[bytes]]:
    """Run a program that somebody started by hand, and write its PID file."""
    with subprocess.Popen(words, cwd=directory) as process:
        while process.poll() is None and not Path(f"/proc/{process.pid}/cmdline").read_bytes():
            pass  # the kernel reports the start of a program a moment before it shows the command line
        path.write_text(f"{process.pid}\n")
        yield process
        process.kill()


@pytest.fixture
def stray(tmp_path: Path) -> Iterator[tuple[subprocess.Popen[bytes], Path]]:
    """A program that was started by hand, and its PID file."""
    path = tmp_path / "program.pid"
    with running(path, "sleep", "600") as process:
        yield process, path


async def test_program_started_by_hand_is_found_by_its_pid_file_and_ended(
    stray: tuple[subprocess.Popen[bytes], Path],
) -> None:
    process, path = stray
    properties: dict[str, PropertyValue] = {"command_line": "/usr/bin/sleep 600", "user": "root", "pid_file": str(path)}
    found = await run_calls(GenericApplication, properties, World(), "open", "probe")
    assert found.answer == f"process {process.pid} (sleep)"
    assert process.poll() is None, "a probe ends nothing"
    await run_calls(GenericApplication, properties, World(), "open", "end_found")
    assert process.wait(5) == -15
    assert (await run_calls(GenericApplication, properties, World(), "open", "probe")).answer == ""
    assert (await run_calls(GenericApplication, properties, World(), "open", "end_found")).problem is None


async def test_process_in_the_pid_file_is_not_ended_if_it_is_another_program(
    stray: tuple[subprocess.Popen[bytes], Path],
) -> None:
    process, path = stray
    properties: dict[str, PropertyValue] = {"command_line": "/usr/bin/server", "user": "root", "pid_file": str(path)}
    assert (await run_calls(GenericApplication, properties, World(), "open", "probe", "end_found")).problem is None
    assert process.poll() is None


def test_process_that_ends_during_the_check_is_not_the_program() -> None:
    with subprocess.Popen(["true"]) as process:
        process.wait()
    assert not _has_command_line(process.pid, _command_line(process.pid), ["true"])


async def test_process_of_another_user_is_reported_but_not_ended(stray: tuple[subprocess.Popen[bytes], Path]) -> None:
    """The PID file can lie in a directory of the user, who can write the number of any process into it."""
    process, path = stray
    properties: dict[str, PropertyValue] = {"command_line": "sleep 600", "user": "nobody", "pid_file": str(path)}
    found = await run_calls(GenericApplication, properties, World(), "open", "probe", "end_found")
    assert "may be this program" in str(found.problem)
    assert process.poll() is None


async def test_script_is_recognised_although_its_interpreter_runs_it(tmp_path: Path) -> None:
    script, path = tmp_path / "server", tmp_path / "server.pid"
    script.write_text(f"#!{sys.executable} -S\nimport signal; signal.pause()\n")
    script.chmod(0o755)
    properties: dict[str, PropertyValue] = {
        "command_line": f"{script} 'one word'",
        "user": "root",
        "pid_file": str(path),
    }
    with running(path, str(script), "one word") as process:
        found = await run_calls(GenericApplication, properties, World(), "open", "probe")
        assert found.answer == f"process {process.pid} (server)"


async def test_program_of_root_that_only_reads_the_script_is_not_ended(tmp_path: Path) -> None:
    """An ordinary user who can write the PID file can name any process there."""
    script, path = tmp_path / "server", tmp_path / "server.pid"
    script.touch(0o755)
    properties: dict[str, PropertyValue] = {"command_line": str(script), "user": "root", "pid_file": str(path)}
    with running(path, "tail", "-f", str(script)) as reader:
        found = await run_calls(GenericApplication, properties, World(), "open", "end_found")
        assert reader.poll() is None
        assert isinstance(found.problem, CannotComeOnlineHere)


async def test_process_is_recognised_only_if_it_runs_in_the_same_working_directory(tmp_path: Path) -> None:
    script, path = tmp_path / "worker.py", tmp_path / "worker.pid"
    script.write_text("import signal; signal.pause()")
    properties: dict[str, PropertyValue] = {
        "command_line": f"{sys.executable} worker.py",
        "user": "root",
        "pid_file": str(path),
    }
    with running(path, sys.executable, "worker.py", directory=tmp_path) as process:
        elsewhere = await run_calls(GenericApplication, properties, World(), "open", "probe")
        assert isinstance(elsewhere.problem, CannotComeOnlineHere)
        here = {**properties, "working_directory": str(tmp_path)}
        found = await run_calls(GenericApplication, here, World(), "open", "probe")
        assert str(process.pid) in str(found.answer)


async def test_process_with_the_same_interpreter_but_another_script_is_not_ended(tmp_path: Path) -> None:
    """An old PID file names a process with the same interpreter, but with another program."""
    innocent, path = tmp_path / "innocent.py", tmp_path / "worker.pid"
    innocent.write_text("import signal; signal.pause()")
    properties: dict[str, PropertyValue] = {
        "command_line": f"{sys.executable} worker.py",
        "user": "root",
        "pid_file": str(path),
    }
    with running(path, sys.executable, str(innocent)) as process:
        for call in ("probe", "end_found"):
            problem = (await run_calls(GenericApplication, properties, World(), "open", call)).problem
            assert isinstance(problem, CannotComeOnlineHere)
            for told in (f"process {process.pid}", str(innocent), f"kill {process.pid}", f"rm {path}"):
                assert told in str(problem)
        assert process.poll() is None


def handles() -> int:
    return len(list(Path("/proc/self/fd").iterdir()))


@pytest.mark.parametrize("text", ["", "nobody", "-1", "0", "99999999999999999999", "4194304999"])
async def test_pid_file_that_names_no_process_is_ignored(tmp_path: Path, text: str) -> None:
    path = tmp_path / "file"
    path.write_text(text)
    before = handles()
    properties: dict[str, PropertyValue] = {"command_line": "sleep 600", "user": "root", "pid_file": str(path)}
    outcome = await run_calls(GenericApplication, properties, World(), "open", "probe")
    assert (outcome.answer, outcome.problem) == ("", None)
    assert handles() == before


async def test_probe_of_a_program_without_a_pid_file_finds_nothing() -> None:
    given = {"command_line": "/bin/sleep 1", "user": "root"}
    assert (await run_calls(GenericApplication, given, World(), "open", "probe")).answer == ""
    assert (await run_calls(GenericApplication, given, World(), "open", "online", "probe")).answer == ""


async def test_address_that_is_already_on_the_interface_is_reported_and_taken_over() -> None:
    outcome = await run_calls(IpAddress, ADDRESS, World(), "open", "probe")
    assert outcome.answer == ""
    properties = {**ADDRESS, **NOT_GIVEN, "probe_timeout_ms": 0, "probe_fresh_ms": 0}
    context = MemoryContext(properties, World())
    address = IpAddress(context)
    find_interface = context.addresses.find_interface("192.0.2.7", 24, "")
    assert isinstance(find_interface, ServiceAddress)
    context.addresses.protected.add("192.0.2.7")
    await context.addresses.add(find_interface, lambda _: None)
    assert await address.probe() == f"192.0.2.7 is on {find_interface.interface_name}"
    await address.end_found()
    assert context.addresses.present(find_interface), "taken over without a gap"
    await address.online()
    assert await address.probe() == ""


async def test_address_that_another_machine_uses_is_reported_as_found() -> None:
    properties = {**ADDRESS, **NOT_GIVEN, "probe_timeout_ms": 10, "probe_fresh_ms": 0}
    context = MemoryContext(properties, World(answering={"192.0.2.7": "02:00:00:00:00:07"}))
    with pytest.raises(Exception, match="in use"):
        await IpAddress(context).online()
    assert "02:00:00:00:00:07" in context.found
