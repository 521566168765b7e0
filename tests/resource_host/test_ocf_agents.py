"""Resource types made of OCF agents: their metadata, and real agents with their real services in a resource host."""

from __future__ import annotations

import contextlib
import itertools
import os
import pwd
import re
import shlex
import shutil
import signal
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from free_ports import free_port
from in_soak import variant
from real_nodes.host_under_test import HostUnderTest, bring_online
from real_nodes.under_watch import until

from quorate.adapters.process.proc import stat_fields
from quorate.model.resources.agents import unsupported_agent_reason
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.readiness import ReadinessRequest
from quorate.model.resources.resource_type import resolve_properties
from quorate.resources import UnknownType, find_type
from quorate.resources.ocf import metadata
from quorate.resources.ocf.agent import agent_type
from quorate.resources.ocf.metadata import AgentLoadError, parse_metadata
from quorate.sdk.memory import MemoryContext, World
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed
from quorate.sdk.testing import run_calls
from quorate.wire.host_channel import FindRunningResource, Offline, Online, Open, ReportedState, Terminate

METADATA = b"""<?xml version="1.0"?>
<resource-agent name="web">
 <shortdesc lang="en">A  web
  server</shortdesc>
 <parameters>
  <parameter name="Config" required="1"><shortdesc>settings</shortdesc><content type="string"/></parameter>
  <parameter name="port" required="yes"><longdesc>where
   it listens</longdesc><content type="integer" default="80"/></parameter>
  <parameter name="mode"><content type="select"><option value="a"/><option value="b"/></content></parameter>
 </parameters>
 <actions>
  <action name="start" timeout="40s"/><action name="stop" timeout="2m"/><action name="meta-data" timeout="5"/>
  <action name="monitor" timeout="20" depth="0"/><action name="monitor" timeout="30s" depth="10"/>
  <action name="monitor" timeout="60s" depth="20" role="Promoted"/>
 </actions>
</resource-agent>"""


PAGE = Path(__file__).parents[2] / "docs/howto/services.md"

SLOW_S = 60.0
"""Some agents wait a whole second again and again, until their service has started or stopped."""


def test_metadata_of_an_agent_become_properties_and_timeouts() -> None:
    found = parse_metadata(METADATA, "web")
    assert found.description == "A web server"
    assert [(one.name, one.required, one.default, one.choices) for one in found.parameters] == [
        ("Config", True, "", ()),
        ("port", False, "80", ()),  # the agent has a default, so the value is not required
        ("mode", False, "", ("a", "b")),
    ]
    assert [found.timeout_ms(action) for action in ("start", "stop", "monitor", "notify")] == [
        40_000,
        120_000,
        60_000,
        60_000,
    ]
    assert found.depths == (0, 10)
    assert "monitor" in found.actions


@pytest.mark.parametrize("text", [b"", b"<a>", b"not XML", b'<!DOCTYPE a [<!ENTITY b "b">]><a>&b;</a>'])
def test_metadata_that_cannot_be_read_make_an_agent_unusable(text: bytes) -> None:
    with pytest.raises(AgentLoadError, match="metadata of web"):
        parse_metadata(text, "web")


@pytest.mark.parametrize(
    "name", ["ocf:heartbeat:none", "ocf:..:x", "ocf:heartbeat:../x", "ocf:", "systemd:", "systemd:a b"]
)
def test_type_name_without_an_agent_or_unit_is_unknown(name: str) -> None:
    with pytest.raises(UnknownType):
        find_type(name)


class Copies:
    """An agent that manages several instances of a service, in memory. It can promote the service unless `fails`."""

    def __init__(self, *, fails: bool) -> None:
        self.fails = fails
        self.calls: list[str] = []
        self.is_primary = False

    def __call__(self, action: str, running: bool) -> tuple[int, bool]:
        self.calls.append(action)
        if action == "monitor":
            return (8 if self.is_primary else 0 if running else 7), running
        self.is_primary = action == "promote" and not self.fails
        return 0, action != "stop"


@pytest.mark.needs("ocf")
async def test_all_that_an_agent_prints_when_it_fails_is_in_the_log() -> None:
    world = World(
        answer_call=lambda action, _: (7 if action == "monitor" else 1, False), output="no /var/log/db\nfailed\n"
    )
    outcome = await run_calls(find_type("ocf:heartbeat:Dummy"), {}, world, "online")
    assert str(outcome.problem).endswith("start: failed")
    assert outcome.log == ("warning: start: no /var/log/db", "warning: start: failed")


@pytest.mark.needs("ocf")
async def test_service_of_a_promotable_agent_is_online_only_as_primary() -> None:
    kind = find_type("ocf:heartbeat:Stateful")
    agent = Copies(fails=False)
    outcome = await run_calls(kind, {}, World(answer_call=agent), "online", "is_alive", "offline")
    assert outcome.problem is None
    expected = ["monitor", "start", "monitor", "promote", "monitor", "monitor", "demote", "stop"]
    assert agent.calls == expected
    outcome = await run_calls(kind, {}, World(answer_call=Copies(fails=True)), "online")
    assert isinstance(outcome.problem, ResourceFailed)
    agent = Copies(fails=True)
    outcome = await run_calls(kind, {"promote": False}, World(answer_call=agent), "online", "is_alive", "offline")
    assert outcome.problem is None
    assert "promote" not in agent.calls


@pytest.mark.needs("ocf")
async def test_daemon_that_an_agent_starts_outside_of_its_sandbox_is_stopped_and_refused() -> None:
    calls = []

    def through_systemd(action: str, _: bool) -> tuple[int, bool]:
        calls.append(action)
        runs = calls.count("start") > calls.count("stop")
        return (7 if action == "monitor" and not runs else 0), False

    kind = find_type("ocf:heartbeat:postfix")
    agent = kind(MemoryContext(resolve_properties(kind.manifest, {}), World(answer_call=through_systemd)))
    with pytest.raises(CannotComeOnlineHere, match="outside of the cluster"):
        await agent.online()
    await agent.terminate()
    assert calls == ["monitor", "start", "monitor", "stop"]


@pytest.mark.needs("ocf")
async def test_agent_tells_its_daemon_not_to_call_systemd() -> None:
    kind = find_type("ocf:heartbeat:postfix")
    world = World(answer_call=lambda action, runs: (7, False) if action == "monitor" and not runs else (0, True))
    context = MemoryContext(resolve_properties(kind.manifest, {}), world)
    await kind(context).online()
    assert context.processes.started[0].program.environment["INVOCATION_ID"]


LEVEL_AGENT = """#!/bin/sh
[ "$1" = meta-data ] &&
    echo '<resource-agent name="a"><actions><action name="validate-all" timeout="5"/></actions></resource-agent>'
[ "$1" = validate-all ] && [ "$OCF_CHECK_LEVEL" = 10 ] && echo "ocf-exit-reason:no program" && exit 5
exit 0
"""


@pytest.mark.parametrize(
    ("name", "waits_for", "is_ready"), [("pgsql", (), False), ("pgsql", ("disk",), True), ("IPsrcaddr", (), True)]
)
async def test_readiness_lets_an_agent_look_at_the_node_if_a_standby_can_pass(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, waits_for: tuple[str, ...], is_ready: bool
) -> None:
    (script := tmp_path / "resource.d/heartbeat" / name).parent.mkdir(parents=True)
    script.write_text(LEVEL_AGENT)
    script.chmod(0o755)
    monkeypatch.setattr(metadata, "OCF_ROOT", tmp_path)
    kind = agent_type(f"ocf:heartbeat:{name}")
    request = ReadinessRequest(resource_id="r", name="r", type=kind.manifest.name, waits_for=waits_for)
    checks = await kind(MemoryContext(resolve_properties(kind.manifest, {}), World())).check_readiness(request)
    assert all(one.passed for one in checks) == is_ready
    assert kind.validate("r", {}) is None, "a new resource is checked on a node that may never run it"


@pytest.mark.needs("ocf")
@pytest.mark.parametrize("first_refusal", ["monitor", "start"])
async def test_agent_that_is_not_installed_lets_its_group_try_another_node(first_refusal: str) -> None:
    def answer(action: str, _: bool) -> tuple[int, bool]:
        return (7 if action == "monitor" != first_refusal else 5), False

    kind, values = find_type("ocf:heartbeat:symlink"), {"link": "/a", "target": "/b"}
    world = World(answer_call=answer)
    context = MemoryContext(resolve_properties(kind.manifest, values), world)
    agent = kind(context)
    with pytest.raises(CannotComeOnlineHere, match=f"code 5 when it was called with {first_refusal}"):
        await agent.online()
    await agent.terminate()  # an error would keep the group on this node


@pytest.mark.parametrize("name", ["linbit:drbd", "heartbeat:galera", "heartbeat:conntrackd", "pacemaker:ping"])
def test_agent_that_needs_several_instances_is_refused(name: str) -> None:
    with pytest.raises(UnknownType, match=f"the agent {name.partition(':')[2]} only "):
        find_type(f"ocf:{name}")


@pytest.mark.needs("ocf")
def test_unknown_agent_is_refused_if_it_talks_to_its_other_instances() -> None:
    assert unsupported_agent_reason("own", {"start", "promote", "notify"})
    assert not unsupported_agent_reason("own", {"start", "promote"})
    kind = agent_type("ocf:heartbeat:pgsql")
    violation = kind.validate("db", {"rep_mode": "sync"})
    assert violation is not None
    assert "needs instances on several nodes" in violation.reason


# ---------------------------------------------------------------- real agents


@pytest.fixture
def host(tmp_path: Path) -> Iterator[HostUnderTest]:
    """A resource host on a machine with the shared mounts of systemd. Only there, a sandbox has its own /proc."""
    with HostUnderTest(tmp_path, prefix=("unshare", "--mount", "--propagation", "shared")) as running:
        yield running


@pytest.fixture
def data() -> Iterator[Path]:
    """A directory that services of other users can reach."""
    with tempfile.TemporaryDirectory(prefix="ocf", ignore_cleanup_errors=True) as directory:
        Path(directory).chmod(0o755)
        yield Path(directory)


def in_sandboxes(host: HostUnderTest) -> list[int]:
    """Return the processes in the sandboxes of a host, without the init process of each."""
    namespaces: dict[int, str] = {}
    for entry in Path("/proc").iterdir():
        with contextlib.suppress(OSError):
            if entry.name.isdigit():
                namespaces[int(entry.name)] = str((entry / "ns/pid").readlink())
    first = {pid for pid in namespaces if parent(pid) == host.process.pid}
    sandboxes = {namespaces[pid] for pid in first} - {namespaces[os.getpid()]}
    return [pid for pid, namespace in namespaces.items() if namespace in sandboxes and pid not in first]


def parent(pid: int) -> int:
    with contextlib.suppress(OSError):
        return int(stat_fields(pid)[1])
    return 0


def answers(port: int, request: bytes) -> bytes:
    """Return the response of a service. Return nothing if no program listens."""
    with contextlib.suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", port), 5) as link:
        link.sendall(request)
        return link.recv(100)
    return b""


def nginx(data: Path, port: int) -> dict[str, PropertyValue]:
    lines = (
        f"pid {data}/nginx.pid;",
        f"error_log {data}/error.log;",
        "events {}",
        f"http {{ access_log off; server {{ listen 127.0.0.1:{port}; location / {{ return 200 ready; }} }} }}",
    )
    (data / "nginx.conf").write_text("\n".join(lines))
    return {"configfile": f"{data}/nginx.conf", "httpd": "/usr/sbin/nginx"}


def pgsql(data: Path, port: int) -> dict[str, PropertyValue]:
    shutil.chown(data, "postgres", "postgres")
    (binaries,) = Path("/usr/lib/postgresql").glob("*/bin")
    user = pwd.getpwnam("postgres").pw_uid
    subprocess.run(
        (binaries / "initdb", "-D", data / "db", "--no-sync", "-A", "trust"), user=user, check=True, cwd=data
    )
    return {
        "pgctl": f"{binaries}/pg_ctl",
        "psql": f"{binaries}/psql",
        "pgdata": f"{data}/db",
        "pgport": str(port),
        "pghost": "127.0.0.1",
        "socketdir": str(data),
        "start_opt": f"-c listen_addresses=127.0.0.1 -c unix_socket_directories={data}",
    }


SERVICES = {
    "nginx": (nginx, b"GET / HTTP/1.0\r\n\r\n", b"HTTP/1.1 200"),
    "pgsql": (pgsql, b"\0\0\0\x08\x04\xd2\x16\x2f", b"N"),  # asks for TLS, which is not configured
}


@pytest.mark.shows("ocf:")
@pytest.mark.needs("ocf", "nginx", "postgresql")
@pytest.mark.root
@pytest.mark.parametrize("name", SERVICES)
def test_service_of_an_agent_responds_until_it_is_taken_offline(host: HostUnderTest, data: Path, name: str) -> None:
    prepare, request, expected = SERVICES[name]
    port = free_port()
    service = host.connect()
    service.send(Open("r", f"ocf:heartbeat:{name}", "db", prepare(data, port)), Online("r", 1))
    service.state(ReportedState.ONLINE, wait_s=SLOW_S)
    assert answers(port, request).startswith(expected)
    for pid in in_sandboxes(host):
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    service.state(ReportedState.FAILED, wait_s=SLOW_S)
    service.send(Online("r", 1))
    service.state(ReportedState.ONLINE, wait_s=SLOW_S)
    assert answers(port, request).startswith(expected)
    service.send(Offline("r", 1))
    service.state(ReportedState.OFFLINE, wait_s=SLOW_S)
    assert answers(port, request) == b""


DEBIAN = """
ip link set lo up
for folder in /etc /run /var/lib /var/log; do
  mkdir -p $folder/postgresql
  mount -t tmpfs -o mode=755 tmpfs $folder/postgresql
  chown postgres:postgres $folder/postgresql
done
pg_createcluster "$1" main -- --no-sync >&2
mount --make-rshared / # as on a machine with systemd
shift
exec "$@"
"""
"""Runs a program on a machine that has the network and the PostgreSQL of a fresh Debian. Its first argument is the
version of PostgreSQL."""


@pytest.mark.needs("ocf", "nginx", "postgresql")
@variant
@pytest.mark.root
def test_postgresql_of_debian_runs_with_the_command_of_the_how_to(tmp_path: Path) -> None:
    """The page had left out the settings, which Debian keeps in another directory."""
    (command,) = re.findall(r"sudo (quorate resource create db (?:.*\\\n)*.*)", PAGE.read_text())
    (installed,) = Path("/usr/lib/postgresql").iterdir()
    words = shlex.split(command.replace("/15/", f"/{installed.name}/"))
    values = dict(after.split("=", 1) for word, after in itertools.pairwise(words) if word == "--set")
    new_machine = ("unshare", "--mount", "--net", "sh", "-ec", DEBIAN, "-", installed.name)
    with HostUnderTest(tmp_path, prefix=new_machine) as host:
        until("the host runs", host.path.exists, SLOW_S)
        service = host.connect()
        service.send(Open("r", words[words.index("--type") + 1], "db", dict(values)), Online("r", 1))
        service.state(ReportedState.ONLINE, wait_s=SLOW_S)
        service.send(Offline("r", 1))
        service.state(ReportedState.OFFLINE, wait_s=SLOW_S)


@pytest.mark.needs("ocf", "nginx", "postgresql")
@pytest.mark.root
def test_agent_without_a_process_is_checked_by_its_monitor_action(host: HostUnderTest, data: Path) -> None:
    service, state = host.connect(), data / "state"
    spec = Open("r", "ocf:heartbeat:Dummy", "d", {"state": str(state)}, looks_alive_poll_interval_ms=100)
    service.send(spec, Online("r", 1))
    service.state(ReportedState.ONLINE)
    state.unlink()
    reason = "the agent exited with code 7 when it was called with monitor"
    assert service.state(ReportedState.FAILED).detail.startswith(reason)
    service.send(Online("r", 1))
    service.state(ReportedState.ONLINE)
    service.send(Offline("r", 1))
    service.state(ReportedState.OFFLINE)
    assert not state.exists()


@pytest.mark.needs("ocf", "nginx", "postgresql")
@pytest.mark.root
def test_agent_undoes_its_changes_of_the_node_also_if_its_resource_is_ended_by_force(tmp_path: Path) -> None:
    own_network = ("unshare", "--net", "sh", "-c", 'ip link set lo up; exec "$@"', "sh")
    route = "198.51.100.0/24"

    def routes(host: HostUnderTest) -> str:
        words = ("nsenter", "--net", "--target", str(host.process.pid), "ip", "route", "show", route)
        return subprocess.run(words, check=True, capture_output=True, text=True).stdout

    with HostUnderTest(tmp_path, prefix=own_network) as host:
        service = host.connect()
        service.send(Open("r", "ocf:heartbeat:Route", "way", {"destination": route, "device": "lo"}), Online("r", 1))
        service.state(ReportedState.ONLINE, wait_s=SLOW_S)
        assert route in routes(host)
        service.send(Terminate("r", 1))
        service.state(ReportedState.OFFLINE, wait_s=SLOW_S)
        assert routes(host) == ""


@pytest.mark.needs("ocf", "nginx", "postgresql")
@pytest.mark.root
def test_agent_says_why_no_node_can_run_its_service(host: HostUnderTest, data: Path) -> None:
    service = host.connect()
    service.send(Open("r", "ocf:heartbeat:nginx", "web", {"configfile": f"{data}/missing.conf"}), Online("r", 1))
    state = service.state(ReportedState.CANNOT_ANYWHERE)
    assert state.detail.endswith(f"called with start: Cannot parse config file [{data}/missing.conf]")


@pytest.mark.needs("ocf", "nginx", "postgresql")
@pytest.mark.root
def test_timeout_of_an_agent_is_a_property_that_its_failure_names(host: HostUnderTest) -> None:
    service, values = host.connect(), {"startdelay": "3600", "mondelay": "0", "stopdelay": "0"}
    name = f"slow-{os.getpid()}"  # the agent keeps its state in a file with this name
    service.send(Open("r", "ocf:heartbeat:Delay", name, {**values, "start_timeout_ms": 300}), Online("r", 1))
    assert service.state(ReportedState.FAILED).detail.endswith("start: the limit is start_timeout_ms=300")
    service.send(Open("r", "ocf:heartbeat:Delay", name, {**values, "startdelay": "0"}), Online("r", 1))
    service.state(ReportedState.ONLINE)
    service.send(Offline("r", 1))
    service.state(ReportedState.OFFLINE)


@pytest.mark.needs("ocf", "nginx", "postgresql")
@pytest.mark.root
def test_host_stops_a_deleted_resource_that_an_earlier_boot_has_left(tmp_path: Path) -> None:
    link, notes = tmp_path / "link", ("--start-notes", str(tmp_path / "notes"))
    spec = Open("r", "ocf:heartbeat:symlink", "link", {"link": str(link), "target": "/etc/hostname"})
    for directory in ("first boot", "second boot"):
        (tmp_path / directory).mkdir()
    with HostUnderTest(tmp_path / "first boot", *notes) as host:
        bring_online(host.connect(), spec)
    with HostUnderTest(tmp_path / "second boot", *notes) as host:
        service = host.connect()
        service.send(FindRunningResource(1, "r", None, may_stop=False))
        assert (bool(service.answer(1).body), link.is_symlink()) == (True, True)
        service.send(FindRunningResource(2, "r", None, may_stop=True))
        assert (service.answer(2).body, link.is_symlink()) == ("", False)
        link.symlink_to("/etc/hostname")
        service.send(FindRunningResource(3, "r", spec, may_stop=True))
        assert (bool(service.answer(3).body), link.is_symlink()) == (True, True), "the cluster has not made this link"
