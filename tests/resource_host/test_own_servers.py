"""Every built-in type knows its server by its process, and its port by its socket."""

from __future__ import annotations

import contextlib
import os
import re
import signal
import socket
import subprocess
import sys
from pathlib import Path
from typing import override

import msgspec
import pytest
from habits import HABITS
from kit_cases import CASES
from lookalikes import lookalike
from own_user import OWN_USER

from quorate.model.resources.resource_type import resolve_properties
from quorate.resources import BUILT_IN_TYPES, TYPE_FACTORY_BY_PREFIX, find_manifest, find_type
from quorate.resources.existing_data import require_no_unmanaged_server
from quorate.resources.redis.manifest import Settings
from quorate.resources.redis.server import redis_port_checker
from quorate.resources.sandboxed_service import DaemonTracker
from quorate.resources.server_ports import PortChecker
from quorate.resources.server_processes import (
    MIGRATION_MARKER_URI,
    SERVER_FINDERS,
    ServerSearchKey,
    find_server,
    find_vm,
)
from quorate.runtime.threads import in_thread
from quorate.sdk.memory import MemoryContext, MemorySandbox, World
from quorate.sdk.resource_type import CannotComeOnlineHere, MissingForNow, ResourceFailed

PAGE = Path(__file__).parents[2] / "docs/howto/commands-by-hand.md"
WITHOUT_LISTENING_PROCESS = {"network_name", "replicated_disk"}
"""Their `port` is that of a DNS server, and that of the kernel."""
WITH_PORT = [
    name for name in BUILT_IN_TYPES if find_manifest(name).find("port") and name not in WITHOUT_LISTENING_PROCESS
]


class SandboxWith(MemorySandbox):
    """A sandbox in memory to which real processes belong."""

    def __init__(self, *pids: int) -> None:
        super().__init__(World(), [], lambda: None)
        self._pids = pids

    @property
    @override
    def running(self) -> bool:
        return bool(self._pids)

    @override
    def contains(self, pid: int) -> bool:
        return pid in self._pids


def test_every_type_answers_the_questions_about_habits_in_a_test_and_in_the_manual() -> None:
    rows = re.findall(r"^\| `([^`]+)` (?:\| \w[^|]+){4}\|$", PAGE.read_text(), re.MULTILINE)
    assert set(rows) == HABITS.keys() == {*BUILT_IN_TYPES, *TYPE_FACTORY_BY_PREFIX}


@pytest.mark.parametrize("name", BUILT_IN_TYPES)
def test_node_looks_for_the_server_of_each_type_with_data(name: str) -> None:
    manifest = find_manifest(name)
    has_data = manifest.must_not_run_twice or any(one.holds_data for one in manifest.properties)
    assert name in SERVER_FINDERS or not has_data or name in {"file_system", "lvm_volume_group"}  # these have no server


@pytest.mark.needs("postgresql")
@pytest.mark.parametrize("name", WITH_PORT)
async def test_check_of_a_node_names_the_program_that_has_the_port(name: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        given = {**CASES[name].properties, "port": other.getsockname()[1]}
        given.pop("access", None)  # in the form of the command line
        checks = await find_type(name)(
            MemoryContext(resolve_properties(find_manifest(name), given), World())
        ).check_node()
    (check,) = (one for one in checks if one.code == "port_free")
    assert not check.passed
    assert f"(process {os.getpid()}" in check.reason


async def test_only_an_own_socket_at_each_address_of_the_node_counts() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port, own = listener.getsockname()[1], SandboxWith(os.getpid())
        assert await PortChecker(("127.0.0.1", "198.51.100.7"), port).listen_error(own) == ""
        assert "not listen at 127.0.0.2" in await PortChecker(("127.0.0.1", "127.0.0.2"), port).listen_error(own)
        assert "not listen at 127.0.0.1" in await PortChecker(("127.0.0.1",), port).listen_error(SandboxWith())
        await PortChecker(("127.0.0.2",), port).require_free()
        with pytest.raises(CannotComeOnlineHere, match=f"uses port {port}"):
            await PortChecker(("127.0.0.1",), port).require_free()


async def test_server_that_shares_its_port_with_another_program_has_a_fault() -> None:
    with socket.create_server(("127.0.0.1", 0), reuse_port=True) as own:
        ports = PortChecker(("127.0.0.1",), own.getsockname()[1])
        assert await ports.listen_error(SandboxWith(os.getpid())) == ""
        with socket.create_server(own.getsockname(), reuse_port=True):
            assert "shares port" in await ports.listen_error(SandboxWith())
            with pytest.raises(ResourceFailed, match="shares port"):
                await ports.wait_until_listening(SandboxWith(os.getppid()))


async def test_user_who_listens_at_the_address_of_another_node_causes_no_fault() -> None:
    with socket.create_server(("127.0.0.1", 0)) as own, socket.socket() as other:
        ports = PortChecker(("127.0.0.1", "198.51.100.7"), port := own.getsockname()[1])
        assert await ports.listen_error(SandboxWith(os.getpid())) == ""
        other.setsockopt(socket.IPPROTO_IP, 15, 1)  # IP_FREEBIND
        other.bind(("198.51.100.7", port))
        other.listen()
        assert await ports.listen_error(SandboxWith()) == ""


LATER_ADDRESS = """
import asyncio, subprocess
from quorate.resources.server_ports import PortChecker
from quorate.sdk.memory import MemorySandbox, World
def faults_after(script):
    subprocess.run(("sh", "-ec", script), check=True)
    return [bool(asyncio.run(one.listen_error(MemorySandbox(World(), [], print)))) for one in ports]
ports = [PortChecker((address,), 5432) for address in ("192.0.2.2", "2001:db8::2")]
assert not any(faults_after('''ip link add v0 type veth peer name v1; for x in lo v0 v1; do ip link set $x up; done
ip address add 192.0.2.1/24 dev v0; ip address add 2001:db8::1/64 dev v0 nodad'''))
assert not any(faults_after("echo 1 | tee /proc/sys/net/ipv?/ip_nonlocal_bind"))
assert all(faults_after("ip address add 192.0.2.2/24 dev v0; ip address add 2001:db8::2/64 dev v0 nodad"))
"""


@pytest.mark.root
def test_later_address_counts_only_if_the_node_really_has_it() -> None:
    subprocess.run(("unshare", "--net", sys.executable, "-c", LATER_ADDRESS), check=True)


@pytest.mark.parametrize(
    ("hosts", "is_content"), [("db", True), ("127.0.0.1 -127.0.0.2", True), ("127.0.0.1 127.0.0.2", False)]
)
async def test_redis_needs_one_address_of_a_name_and_no_optional_one(
    monkeypatch: pytest.MonkeyPatch, hosts: str, is_content: bool
) -> None:
    def resolve(host: str, _: None, family: int = 0, *_more: int, **_named: int) -> list[object]:
        found = ("::1", "127.0.0.1", "127.0.0.3") if host == "db" else (host,)
        return [(0, 0, 0, "", (one, 0)) for one in found if family != socket.AF_INET or ":" not in one]

    monkeypatch.setattr(socket, "getaddrinfo", resolve)
    given = resolve_properties(find_manifest("redis"), {**CASES["redis"].properties, "listen_addresses": [hosts]})
    with contextlib.ExitStack() as sockets:
        for _ in range(20):  # the second port can be taken
            port = sockets.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
            settings = msgspec.convert({**given, "port": port}, Settings)
            with contextlib.suppress(OSError):
                sockets.enter_context(socket.create_server(("127.0.0.1", settings.tls_port)))
                break
        else:
            pytest.fail("no two ports are free")
        assert (await redis_port_checker(settings).listen_error(SandboxWith(os.getpid())) == "") == is_content


async def test_redis_is_found_through_a_link_but_its_repair_tool_is_not(tmp_path: Path) -> None:
    (tmp_path / "link").symlink_to(tmp_path)
    key = ServerSearchKey("redis", str(tmp_path / "link"), OWN_USER)
    with lookalike("redis-check-rdb", tmp_path, name="redis-check-aof"):
        await require_no_unmanaged_server(key)
    with lookalike("redis-check-rdb", tmp_path, name="redis-server"), pytest.raises(MissingForNow, match="still runs"):
        await require_no_unmanaged_server(key)


def test_container_is_the_child_of_its_monitor(tmp_path: Path) -> None:
    with lookalike("conmon", tmp_path, "sh", "-n", "quorate-r", script="exec 3<&0; cat <&3 &") as monitor:
        found = find_server(ServerSearchKey("container", "quorate-r", OWN_USER))
        assert found is not None
        assert [one.parent for one in found.processes] == [monitor.pid]
        assert find_server(ServerSearchKey("container", "quorate-other", OWN_USER)) is None


@pytest.mark.parametrize(
    ("name", "counts"), [("quorate-x-2", True), ("quorate-x-debug", False), ("quorate-x; evil", False)]
)
def test_container_needs_the_whole_name(tmp_path: Path, name: str, counts: bool) -> None:
    own = f"quorate-{os.getpid()}"  # tests run at the same time
    with lookalike("conmon", tmp_path, "sh", "-n", name.replace("quorate", own), script="exec 3<&0; cat <&3 &"):
        assert (find_server(ServerSearchKey("container", f"{own}-x", OWN_USER)) is not None) == counts


def test_machine_counts_unless_it_waits_after_a_migration_by_the_cluster(tmp_path: Path) -> None:
    with lookalike("qemu", tmp_path, "guest=mail,debug-threads=on", "-incoming") as qemu:
        for domain in ("mail", "stale"):
            (tmp_path / f"{domain}.pid").write_text(str(qemu.pid))
            for state, mark, counts in (
                ("paused", MIGRATION_MARKER_URI, False),
                ("running", MIGRATION_MARKER_URI, True),
                ("paused", "", True),
            ):
                (tmp_path / f"{domain}.xml").write_text(f"<domstatus state='{state}'>{mark}")
                assert (find_vm(domain, tmp_path) is not None) == (counts and domain == "mail")
    assert find_vm("mail", tmp_path) is None


@pytest.mark.root
def test_user_who_gets_the_number_in_an_old_pid_file_is_no_machine(tmp_path: Path) -> None:
    with lookalike("qemu", tmp_path, "guest=mail", user=65_534) as imitation:
        (tmp_path / "mail.pid").write_text(str(imitation.pid))
        os.utime(tmp_path / "mail.pid", (0, 0))
        assert find_vm("mail", tmp_path) is None


def start_daemon(directory: Path, command: str) -> int:
    name, seconds = command.replace(" ", f"{os.getpid()} ").split()
    script = f"cp -f /bin/sleep {name}; ./{name} {seconds} >/dev/null & "
    script += f"until head -zn 1 /proc/$!/cmdline | grep -q {name}; do :; done; echo $!"
    return int(subprocess.run(("sh", "-c", script), cwd=directory, stdout=subprocess.PIPE, check=True).stdout)


@pytest.mark.parametrize(
    ("first", "successor", "fails"),
    [
        ("daemon", "daemon 61", True),
        ("daemon", "other 60", False),
        ("perl", "perl 60", True),
        ("perl", "perl 61", False),
    ],
)
async def test_empty_sandbox_is_a_failure_only_if_its_daemon_runs_outside(
    tmp_path: Path, first: str, successor: str, *, fails: bool
) -> None:
    daemons = DaemonTracker()
    own = await in_thread(start_daemon, tmp_path, f"{first} 60")
    await daemons.check(SandboxWith(own))
    os.kill(own, signal.SIGKILL)
    daemons.record_exit()
    pid = await in_thread(start_daemon, tmp_path, successor)
    try:
        with pytest.raises(ResourceFailed, match=f"process {pid}") if fails else contextlib.nullcontext():
            await daemons.check(SandboxWith())
    finally:
        os.kill(pid, signal.SIGKILL)
