"""Programs in sandboxes: how they start and end, and what happens when their host or its helper dies."""

from __future__ import annotations

import asyncio
import contextlib
import os
import re
import resource
import select
import signal
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest
from user_directories import USER, Directories

from quorate import _compat
from quorate.adapters.process.launcher import ExitStatus, Launcher, LaunchSpec, SandboxedProcess
from quorate.adapters.process.log_file import MAX_BACKLOG_BYTES
from quorate.adapters.process.output import MAX_LINES_PER_PERIOD, RATE_LIMIT_PERIOD_S, OutputWriter
from quorate.adapters.process.sandbox import LaunchFailed
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.clock import boot_time_s
from quorate.wire.lease_page import LeaseWriter


def launch(*arguments: str, **rest: object) -> LaunchSpec:
    given: dict[str, object] = {"working_directory": "/", "environment": {"PATH": os.environ["PATH"]}, **rest}
    return LaunchSpec(arguments=arguments, **given)


async def grant(pid: int, start_time_ticks: int) -> None:
    assert pid > 1
    assert start_time_ticks > 0


@pytest.fixture
async def launcher() -> AsyncIterator[Launcher]:
    opened = Launcher()
    yield opened
    opened.close()


async def finish(process: SandboxedProcess) -> ExitStatus:
    async with asyncio.timeout(60):
        return await process.wait()


async def finish_log(process: SandboxedProcess) -> None:
    """Wait until a program has ended, and until its log file is written. Then the helper for this file ends."""
    await finish(process)
    async with asyncio.timeout(60):
        while len(helpers()) > 1:  # noqa: ASYNC110 - nothing reports this end
            await asyncio.sleep(0.01)


@pytest.mark.root
async def test_output_and_exit_code_of_a_program_are_returned(launcher: Launcher) -> None:
    lines: list[str] = []
    process = await launcher.launch(launch("sh", "-c", "echo one; echo two >&2; exit 3"), grant, lines.append)
    assert await finish(process) == ExitStatus(code=3)
    assert lines == ["one", "two"]


@pytest.mark.root
async def test_program_starts_in_a_spare_sandbox_and_an_unused_one_ends() -> None:
    launcher, registered = Launcher(spare_ttl_s=0.5), list[int]()

    async def note(pid: int, _: int) -> None:
        registered.append(pid)

    try:
        for name in ("one", "one", "two"):
            launcher.prepare(name)
        spares = await asyncio.gather(*launcher._spares.values())
        assert await finish(await launcher.launch(launch("true"), note)) == ExitStatus(code=0)
        assert len(spares) == 2
        assert registered[0] in {spare.pid for spare in spares}
        async with asyncio.timeout(60):
            await asyncio.gather(*(spare.ended for spare in spares))
        assert await finish(await launcher.launch(launch("true"), note)) == ExitStatus(code=0)
    finally:
        launcher.close()


@pytest.mark.root
async def test_program_gets_its_limit_of_open_files_and_new_privileges_only_if_allowed(launcher: Launcher) -> None:
    """`su` and `sudo` need setuid. With the flag `NoNewPrivs` of the kernel they stay the user that started them."""
    words = ("sh", "-c", "ulimit -n; grep NoNewPrivs /proc/self/status")
    for asked, limit, flag in (({"open_files": 77}, "77", "1"), ({"allow_new_privileges": True}, "", "0")):
        lines: list[str] = []
        assert await finish(await launcher.launch(launch(*words, **asked), grant, lines.append)) == ExitStatus(code=0)
        assert lines[1].split() == ["NoNewPrivs:", flag]
        assert lines[0] == (limit or str(resource.getrlimit(resource.RLIMIT_NOFILE)[0]))


@pytest.mark.root
async def test_program_without_a_network_has_no_address(launcher: Launcher) -> None:
    for has_network in (True, False):
        program = launch("grep", "-q", "127.0.0.1", "/proc/net/fib_trie", has_network=has_network)
        assert await finish(await launcher.launch(program, grant, print)) == ExitStatus(code=0 if has_network else 1)


@pytest.mark.root
async def test_program_gets_the_stop_signal_and_is_killed_after_the_grace_period(launcher: Launcher) -> None:
    ready = asyncio.Event()
    gentle_words = launch("sh", "-c", "trap 'exit 7' TERM; echo ready; while :; do sleep 0.05; done")
    gentle = await launcher.launch(gentle_words, grant, lambda _: ready.set())
    await ready.wait()
    assert await gentle.stop(5) == ExitStatus(code=7)
    hears = asyncio.Event()
    deaf_words = launch("sh", "-c", "trap '' TERM; echo deaf; while :; do sleep 0.05; done")
    deaf = await launcher.launch(deaf_words, grant, lambda _: hears.set())
    await hears.wait()
    assert await deaf.stop(0.2) == ExitStatus()
    stopped = await launcher.launch(launch("sleep", "86400"), grant)
    assert await stopped.stop(5) == ExitStatus(signal_number=signal.SIGTERM)


@pytest.mark.root
async def test_programs_can_start_and_end_while_the_host_has_many_open_files() -> None:
    """`select` refuses descriptors above 1023, and each program needs some descriptors in its host."""
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limits[1], limits[1]))
    many = [os.open("/dev/null", os.O_RDONLY) for _ in range(1100)]
    other = Launcher()
    try:
        assert await finish(await other.launch(launch("true"), grant)) == ExitStatus(code=0)
        left = await other.launch(launch("sleep", "86400"), grant)
    finally:
        other.close()
        for descriptor in many:
            os.close(descriptor)
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
    assert await finish(left) == ExitStatus()


@pytest.mark.root
@pytest.mark.parametrize(
    ("wrong", "named"),
    [
        (launch("/no/such/program"), "/no/such/program"),
        (launch("true", working_directory="/no/such/folder"), "working directory"),
        (launch("true", user="no-such-user"), "user no-such-user"),
        (launch("true", working_directory="/no\nstarted"), "/no.*started"),
        (launch("true", environment={"X": "y" * 200_000}), "limit"),
    ],
)
async def test_failed_start_of_a_program_names_the_step_that_failed(
    launcher: Launcher, wrong: LaunchSpec, named: str
) -> None:
    with pytest.raises(LaunchFailed, match=named):
        await launcher.launch(wrong, grant)
    assert await finish(await launcher.launch(launch("true"), grant)) == ExitStatus(code=0)


@pytest.mark.root
@pytest.mark.parametrize(
    ("first_line", "reason"),
    [
        ("#!/no/such/python -I", "its interpreter '/no/such/python' does not exist"),
        ("#! /bin/sh\r", r"its interpreter '/bin/sh\r' does not exist"),
        ("#!/etc/passwd", "its interpreter '/etc/passwd' cannot be executed by this user"),
        ("exit 0", "its first line does not name an interpreter, such as #!/bin/sh"),
    ],
)
async def test_failed_start_of_a_script_names_its_interpreter(
    launcher: Launcher, tmp_path: Path, first_line: str, reason: str
) -> None:
    """Linux only says that there is no such file, although the script exists."""
    script = tmp_path / "script"
    script.write_text(f"{first_line}\n")
    with pytest.raises(LaunchFailed, match="Permission denied"):
        await launcher.launch(launch(str(script)), grant)
    script.chmod(0o755)
    with pytest.raises(LaunchFailed, match=re.escape(f"program {script}: {reason}")):
        await launcher.launch(launch(str(script)), grant)


@pytest.mark.root
async def test_program_runs_as_the_given_user_and_cannot_kill_process_1(launcher: Launcher) -> None:
    lines: list[str] = []
    program = launch("sh", "-c", "id -un; id -G; kill -9 1 || echo refused; echo $$", user="nobody")
    await finish(await launcher.launch(program, grant, lines.append))
    assert lines[0] == "nobody"
    assert lines[1] == "65534"
    assert "refused" in lines
    assert int(lines[-1]) < 10, "it counts pids in a namespace of its own"


@pytest.mark.root
async def test_program_is_not_executed_if_its_registration_is_refused(launcher: Launcher, tmp_path: Path) -> None:
    seen: list[int] = []

    async def refuse(pid: int, start_time_ticks: int) -> None:
        seen.append(pid)
        raise PermissionError("no")

    with pytest.raises(PermissionError):
        await launcher.launch(launch("touch", str(tmp_path / "ran")), refuse)
    assert not Path(f"/proc/{seen[0]}").exists()  # noqa: ASYNC240 - nothing else runs here
    assert not (tmp_path / "ran").exists()


@pytest.mark.root
async def test_next_program_starts_normally_after_a_start_was_cancelled(launcher: Launcher) -> None:
    for turns in range(12):
        start = asyncio.create_task(launcher.launch(launch("sleep", "86400"), grant))
        for _ in range(turns):
            await asyncio.sleep(0)
        start.cancel()
        result = (await asyncio.gather(start, return_exceptions=True))[0]
        if isinstance(result, SandboxedProcess):
            await result.kill()
        lines: list[str] = []
        await finish(await launcher.launch(launch("echo", str(turns)), grant, lines.append))
        assert lines == [str(turns)]


@pytest.mark.root
async def test_program_that_runs_in_the_background_can_count_until_its_last_process_ends(
    launcher: Launcher, tmp_path: Path
) -> None:
    alone = tmp_path / "alone"
    daemon = f"while kill -0 $0; do sleep 0.01; done; touch {alone}; exec sleep 86400"
    daemonises = launch("sh", "-c", f"setsid sh -c '{daemon}' $$ & exit 0", ends_with_last=True)
    process = await launcher.launch(daemonises, grant)
    while process.running and not alone.exists():  # noqa: ASYNC110 - a file reports no changes
        await asyncio.sleep(0.01)
    assert process.running
    await process.kill()
    first = await launcher.launch(launch("sh", "-c", "setsid sleep 86400 & exit 0"), grant)
    assert await finish(first) == ExitStatus(code=0)


@pytest.mark.root
async def test_log_file_of_a_program_stays_below_its_size_limit(launcher: Launcher, tmp_path: Path) -> None:
    log = tmp_path / "log"
    noisy = launch("sh", "-c", "seq 1 20000", log_path=str(log), log_limit_bytes=40_000)
    await finish_log(await launcher.launch(noisy, grant))
    older, newer = (Path(f"{log}.1").read_text(), log.read_text())  # noqa: ASYNC240 - nothing else runs here
    assert newer.endswith("20000\n")
    assert len(older) == 20_000
    assert len(newer) <= 20_000


@pytest.mark.root
async def test_log_is_not_written_through_a_symlink_of_an_ordinary_user(
    launcher: Launcher, directories: Directories
) -> None:
    target = directories.roots / "ld.so.preload"
    target.write_text("")
    log = directories.link_of_user(directories.users / "log", target)
    lines: list[str] = []
    program = launch("echo", "/home/eve/evil.so", user=USER, log_path=str(log))
    await finish_log(await launcher.launch(program, grant, lines.append))
    assert target.read_text() == ""
    assert "the output of the program is lost" in lines[0]
    await finish_log(await launcher.launch(launch("echo", "as root", log_path=str(log)), grant, lines.append))
    assert target.read_text() == "", "nor for a program of root"
    elsewhere = directories.link_of_user(directories.users / "logs", directories.roots)
    for user in ("", "root"):
        await finish_log(await launcher.launch(launch("echo", "x", user=user, log_path=str(elsewhere / "app")), grant))
        assert not (directories.roots / "app").exists(), "nor by a link on the way"
    directories.roots.chmod(0o775)
    os.chown(directories.roots, 0, 1)
    told = launch("echo", "x", user=USER, log_path=str(directories.roots / "log"))
    await finish_log(await launcher.launch(told, grant, lines.append))
    assert "user nobody cannot write to it" in lines[-1]


@pytest.mark.root
async def test_symlink_that_appears_while_a_log_is_written_is_not_followed(
    launcher: Launcher, directories: Directories
) -> None:
    log, target = directories.users / "log", directories.roots / "target"
    target.write_text("")
    written = f"until [ -s {log} ]; do sleep 0.01; done"
    swaps = f"echo first; {written}; rm {log}; ln -s {target} {log}; ln -s {target} {log}.1; seq 1 20000"
    program = launch("sh", "-c", swaps, user=USER, log_path=str(log), log_limit_bytes=20_000)
    await finish_log(await launcher.launch(program, grant))
    assert target.read_text() == ""
    assert (log.owner(), log.read_text()[-6:]) == (USER, "20000\n")
    assert log.stat().st_size <= 10_000


@pytest.mark.root
async def test_log_is_written_through_a_symlink_that_only_root_can_change(
    launcher: Launcher, directories: Directories
) -> None:
    (directories.roots / "disk").mkdir()
    (directories.roots / "log").symlink_to("disk")
    program = launch("echo", "well", user=USER, log_path=str(directories.roots / "log/app"))
    await finish_log(await launcher.launch(program, grant))
    assert (directories.roots / "disk/app").read_text() == "well\n"


@pytest.mark.root
async def test_log_gets_all_output_of_a_program_that_is_faster_than_the_backlog(
    launcher: Launcher, tmp_path: Path
) -> None:
    size = 8 * MAX_BACKLOG_BYTES
    program = launch("head", "-c", str(size), "/dev/zero", log_path=str(tmp_path / "log"), log_limit_bytes=4 * size)
    await finish_log(await launcher.launch(program, grant))
    assert (tmp_path / "log").stat().st_size == size


@pytest.mark.root
async def test_program_continues_while_the_disk_of_its_log_hangs(launcher: Launcher, tmp_path: Path) -> None:
    async def shell(script: str) -> None:
        done = await ChildProgram(("sh", "-ec", script), timeout_s=60, directory=str(tmp_path)).run()
        assert done.status == 0, done.errors

    log, size, lines = tmp_path / "at/log", 4 * MAX_BACKLOG_BYTES, list[str]()
    program = launch("head", "-c", str(size), "/dev/zero", log_path=str(log), log_limit_bytes=4 * size)
    await shell("truncate -s 16M disk; mkfs.ext4 -q disk; mkdir at; mount -o loop disk at; fsfreeze -f at")
    try:
        try:
            process = await launcher.launch(program, grant, lines.append)
            assert await finish(process) == ExitStatus(code=0)
        finally:
            await shell("fsfreeze -u at")
        await finish_log(process)
        kept, _, gap = log.read_bytes().partition(b"\n")
    finally:
        await shell("umount --lazy at")
    assert gap.decode() == f"[{size - len(kept)} bytes of output were lost: the disk did not respond]\n"
    assert lines == [f"the disk of {log} hangs; the output of the program is dropped until it responds"]


@pytest.mark.root
async def test_program_inherits_only_the_three_standard_descriptors() -> None:
    kept = os.open("/dev/null", os.O_RDONLY)
    os.set_inheritable(kept, True)
    lines: list[str] = []
    other = Launcher()
    look = "for number in $(seq 0 99); do if [ -e /proc/self/fd/$number ]; then echo $number; fi; done"
    try:
        await finish(await other.launch(launch("sh", "-c", look), grant, lines.append))
    finally:
        other.close()
        os.close(kept)
    assert lines == ["0", "1", "2"]


def test_output_above_the_rate_limit_is_dropped_and_counted() -> None:
    reading, writing = os.pipe()
    os.set_blocking(reading, False)
    now = 0.0
    output = OutputWriter(writing, now=lambda: now)
    for _ in range(20):
        output.write(b"x" * 10_000)
    assert len(os.read(reading, 1 << 20)) < 200_000, "nobody read, and nothing waited"
    now = RATE_LIMIT_PERIOD_S
    output.write(b"y\n" * 10_000)
    said, _, rest = os.read(reading, 1 << 20).partition(b"]\n")
    assert b"bytes of output were lost" in said
    assert rest == b"y\n" * MAX_LINES_PER_PERIOD
    output.close()
    assert f"[{2 * (10_000 - MAX_LINES_PER_PERIOD)} bytes of output were lost".encode() in os.read(reading, 1 << 20)
    os.close(reading)


@pytest.mark.root
async def test_launcher_helper_kills_programs_when_the_lease_expires(tmp_path: Path) -> None:
    """A stopped host and a stopped sentinel end no program, while another node already starts the group."""
    page = LeaseWriter(tmp_path / "lease")
    page.write(1, boot_time_s() + 60.0)
    launcher = Launcher(tmp_path / "lease")
    try:
        process = await launcher.launch(launch("sleep", "86400"), grant)
        until_s = boot_time_s() + 0.4
        page.write(1, until_s, stop_timeout_s=0.1)
        await finish(process)
        assert boot_time_s() >= until_s, "not before the lease is over"
        page.write(2, boot_time_s() + 60.0)
        assert await finish(await launcher.launch(launch("true"), grant)) == ExitStatus(code=0)
    finally:
        launcher.close()
        page.close()


HOST = """
import asyncio, os, sys
from quorate.adapters.process.launcher import LaunchSpec, Launcher
async def main():
    launcher = Launcher()
    async def grant(pid, ticks): print(pid, flush=True)
    words = ("sh", "-c", sys.argv[1])
    spec = LaunchSpec(arguments=words, working_directory="/", environment=dict(os.environ))
    await launcher.launch(spec, grant, print)
    await asyncio.Event().wait()
asyncio.run(main())
"""
"""A process that starts one program, as a resource host does. It prints the pid of the init process."""
AS_ORDINARY_USER = (
    *("setpriv", "--reuid", "65534", "--clear-groups"),
    *("--inh-caps", "+dac_read_search", "--ambient-caps", "+dac_read_search"),
)
"""The capability lets the user read the Python of the tests, which may be in a directory of root."""
MANY_PROCESSES = "trap '' TERM HUP; setsid sh -c 'sleep 86411 & sleep 86412 & echo ready; wait' & sleep 86413"


@contextlib.contextmanager
def running_host(program: str, *prefix: str) -> Iterator[tuple[subprocess.Popen[str], int]]:
    """Run a host with this program in a shell, until the program has printed `ready`."""
    words = [*prefix, sys.executable, "-c", HOST, program]
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as host:
        assert host.stdout is not None
        try:
            init_process = int(host.stdout.readline())
            assert host.stdout.readline() == "ready\n"
            yield host, init_process
        finally:
            host.kill()


@pytest.mark.root
@pytest.mark.parametrize("helper_too", [False, True])
def test_all_processes_of_a_program_end_if_the_host_is_killed(*, helper_too: bool) -> None:
    with running_host(MANY_PROCESSES) as (host, init_process):
        below = descendants(init_process)
        assert len(below) >= 4
        (helper,) = set(children(host.pid)) - {init_process}
        for pid in (helper, host.pid) if helper_too else (host.pid,):
            os.kill(pid, signal.SIGKILL)
        for pid in (init_process, *below):
            wait_until_ended(pid)


@pytest.mark.root
def test_end_of_a_sandbox_is_proved_while_host_and_helper_are_stopped() -> None:
    """The sentinel kills the init process. Its exit must not depend on a process that reads exit statuses."""
    with running_host(MANY_PROCESSES) as (host, init_process):
        below = descendants(init_process)
        for pid in (host.pid, *children(host.pid)):
            if pid != init_process:
                os.kill(pid, signal.SIGSTOP)
        os.kill(init_process, signal.SIGKILL)
        wait_until_ended(init_process)
        assert [pid for pid in below if Path(f"/proc/{pid}").exists()] == []


@pytest.mark.root
def test_program_that_forks_without_end_is_ended_completely() -> None:
    bomb = "echo ready; exec prlimit --nproc=200 setpriv --reuid 64321 --clear-groups perl -e 'fork while 1'"
    with running_host(bomb) as (_, init_process):
        while len(descendants(init_process)) < 50:
            pass
        os.kill(init_process, signal.SIGKILL)
        wait_until_ended(init_process)
        assert user_processes(64321) == []


@pytest.mark.needs("pid-namespaces")
def test_ordinary_user_can_run_programs_in_a_sandbox() -> None:
    """Without root, a user namespace contains the processes."""
    prefix = AS_ORDINARY_USER if os.geteuid() == 0 else ()
    with running_host(MANY_PROCESSES, *prefix) as (host, init_process):
        below = descendants(init_process)
        assert len(below) >= 4
        host.kill()
        for pid in (init_process, *below):
            wait_until_ended(pid)


@pytest.mark.root
def test_program_has_its_own_proc_and_its_other_mounts_reach_the_node(tmp_path: Path) -> None:
    """Agents look into /proc for their processes, and mount file systems for the whole node."""
    program = f"grep -q quorate-sandbox /proc/1/cmdline && mount -t tmpfs tmpfs {tmp_path} && touch {tmp_path}/here"
    with running_host(f"{program} && echo ready", "unshare", "--mount", "--propagation", "shared") as (host, _):
        assert Path(f"/proc/{host.pid}/root{tmp_path}/here").exists()
        assert not Path(f"/proc/{host.pid}/root/proc/1/cmdline").read_bytes().startswith(b"quorate-sandbox")


@pytest.mark.root
def test_refusal_of_a_program_names_the_missing_perl() -> None:
    hide = ("unshare", "--mount", "sh", "-c", 'mount --bind /dev/null /usr/bin/perl && exec "$@"', "sh")
    words = [*hide, sys.executable, "-c", HOST, "true"]
    done = subprocess.run(words, capture_output=True, text=True, timeout=60, check=False)
    assert "LaunchFailed" in done.stderr
    assert "/usr/bin/perl" in done.stderr


@pytest.mark.root
async def test_programs_and_their_output_survive_the_end_of_the_helper(launcher: Launcher) -> None:
    lines: asyncio.Queue[str] = asyncio.Queue()
    program = launch("sh", "-c", "trap 'echo bye; exit 7' TERM; while :; do echo on; sleep 0.01; done")
    process = await launcher.launch(program, grant, lines.put_nowait)
    (helper,) = helpers()
    os.kill(helper, signal.SIGKILL)
    other = await launcher.launch(launch("true"), grant)
    assert await finish(other) == ExitStatus(code=0)
    assert process.running
    while not lines.empty():
        lines.get_nowait()
    async with asyncio.timeout(60):
        assert await lines.get() == "on"
    assert await process.stop(20) == ExitStatus(code=7)


def helpers() -> list[int]:
    """Return the process helpers of this process. It can have other children: the machines of a lab."""
    return [pid for pid in children(os.getpid()) if b"process.helper" in Path(f"/proc/{pid}/cmdline").read_bytes()]


def children(pid: int) -> list[int]:
    return [int(word) for word in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


def descendants(pid: int) -> list[int]:
    found = []
    with contextlib.suppress(OSError):
        for child in children(pid):
            found += [child, *descendants(child)]
    return found


def user_processes(user: int) -> list[str]:
    found = []
    for entry in Path("/proc").iterdir():
        with contextlib.suppress(OSError):
            if entry.name.isdigit() and entry.stat().st_uid == user:
                found.append(entry.name)
    return found


def wait_until_ended(pid: int) -> None:
    try:
        descriptor = _compat.pidfd_open(pid)
    except ProcessLookupError:
        return
    ended = select.select([descriptor], [], [], 20)[0]
    os.close(descriptor)
    if not ended:
        os.kill(pid, signal.SIGKILL)
    assert ended, f"process {pid} was left behind"


@pytest.mark.needs("pid-namespaces")
async def test_failed_start_says_that_the_user_does_not_exist(launcher: Launcher) -> None:
    with pytest.raises(LaunchFailed, match=r"^user nobdy: this node has no such user$"):
        await launcher.launch(launch("/bin/true", user="nobdy"), grant)
