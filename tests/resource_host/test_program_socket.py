"""The socket through which the programs of a resource reach the cluster, with real resource hosts."""

from __future__ import annotations

import http.client
import json
import pwd
import select
import socket
import time
from collections.abc import Iterator
from pathlib import Path
from typing import override

import pytest
from own_user import OWN_USER
from real_nodes.host_under_test import HostUnderTest, ServiceEnd, bring_online, open_program

from quorate.model.resources.properties import PropertyValue
from quorate.wire.host_channel import (
    ClusterResponse,
    LogRecord,
    Offline,
    Online,
    Open,
    ReportedState,
    RequestToCluster,
    StateReport,
    Terminate,
)
from quorate.wire.program_requests import NO_CONTENT_RESPONSE, ProgramAnswer

pytestmark = pytest.mark.needs("curl")


class Socket(http.client.HTTPConnection):
    """The way from this test to the cluster, as a program of the resource has it."""

    def __init__(self, path: Path) -> None:
        super().__init__("cluster", timeout=60)
        self.path = path

    @override
    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(60)
        self.sock.connect(str(self.path))


def listens(path: Path) -> bool:
    """Return True if somebody listens at the socket. Its file appears a moment before that."""
    with socket.socket(socket.AF_UNIX) as connection:
        return connection.connect_ex(str(path)) == 0


def ask(path: Path, method: str, what: str, body: bytes | None = None) -> tuple[int, bytes]:
    connection = Socket(path)
    connection.request(method, what, body)
    answer = connection.getresponse()
    return answer.status, answer.read()


@pytest.fixture
def host(tmp_path: Path) -> Iterator[HostUnderTest]:
    with HostUnderTest(tmp_path) as running:
        yield running


def lines(service: ServiceEnd) -> list[str]:
    return [report.text for report in service.seen if isinstance(report, LogRecord)]


@pytest.mark.root
def test_program_reads_the_state_of_its_resource_with_curl(tmp_path: Path, host: HostUnderTest) -> None:
    service = host.connect()
    curl = 'curl -sS --unix-socket "$QUORATE_SOCKET" http://cluster/v1/state'
    command = f"sh -c '{curl} >{tmp_path}/answer; echo done; exec sleep 86400'"
    properties: dict[str, PropertyValue] = {"command_line": command, "user": "root"}
    spec = Open("r", "generic_application", "web", properties, group="shop", cluster="c", node="n1")
    service.send(spec, Online("r", 7))
    service.until(lambda report: isinstance(report, LogRecord))
    state = json.loads((tmp_path / "answer").read_bytes())
    assert state.pop("properties")["command_line"] == command
    assert state == {
        "cluster": "c",
        "node": "n1",
        "group": "shop",
        "resource": "web",
        "assignment": 7,
        "lease_valid": True,
        "stopping": False,
    }


@pytest.mark.root
def test_only_root_and_the_user_of_the_program_can_use_the_socket(tmp_path: Path, host: HostUnderTest) -> None:
    service = host.connect()
    bring_online(service, open_program("sleep 86400"))
    path = tmp_path / "r.sock"
    assert path.stat().st_mode & 0o777 == 0o600
    assert path.stat().st_uid == pwd.getpwnam(OWN_USER).pw_uid
    service.send(Offline("r", 1))
    service.state(ReportedState.OFFLINE)
    assert not path.exists()


@pytest.mark.root
def test_resource_is_online_when_its_program_says_that_it_is_ready(tmp_path: Path, host: HostUnderTest) -> None:
    service, path = host.connect(), tmp_path / "r.sock"
    properties: dict[str, PropertyValue] = {"command_line": "sleep 86400", "user": "root", "wait_for_ready": True}
    service.send(Open("r", "generic_application", "web", properties), Online("r", 1))
    while not listens(path):
        time.sleep(0.01)
    assert ask(path, "PUT", "/v1/progress", b"loading data")[0] == 204
    progress = service.until(lambda report: isinstance(report, StateReport) and report.checkpoint == 1)
    assert isinstance(progress, StateReport)
    assert (progress.state, progress.detail) == (ReportedState.STARTING, "loading data")
    assert ask(path, "PUT", "/v1/ready", b"7 tables")[0] == 204
    service.state(ReportedState.ONLINE)
    assert "a program is ready: 7 tables" in lines(service)
    assert ask(path, "PUT", "/v1/failed", b"a table is missing")[0] == 204
    assert service.state(ReportedState.FAILED).detail == "a program has reported a failure: a table is missing"


@pytest.mark.root
@pytest.mark.parametrize("end", ["it reports a failure", "it ends"])
def test_start_fails_if_the_program_does_not_become_ready(host: HostUnderTest, end: str) -> None:
    service = host.connect()
    report = 'curl -sS -X PUT -d "no disk" --unix-socket "$QUORATE_SOCKET" http://cluster/v1/failed; sleep 86400'
    command = report if end == "it reports a failure" else "exit 3"
    properties: dict[str, PropertyValue] = {
        "command_line": f"sh -c '{command}'",
        "user": OWN_USER,
        "wait_for_ready": True,
    }
    service.send(Open("r", "generic_application", "web", properties), Online("r", 1))
    assert ("no disk" if "sleep" in command else "code 3") in service.state(ReportedState.FAILED).detail


FINISHES = """sh -c '
trap "echo stop signal; exit" TERM
to_cluster() { curl -sS --unix-socket "$QUORATE_SOCKET" "$@"; }
to_cluster -X PUT http://cluster/v1/ready
(to_cluster http://cluster/v1/stopping && echo last work && %s) &
while :; do wait; sleep 0.05; done'"""


@pytest.mark.root
@pytest.mark.parametrize("says_so", [True, False])
def test_program_finishes_its_work_before_the_stop_signal(host: HostUnderTest, *, says_so: bool) -> None:
    service = host.connect()
    command = FINISHES % ("to_cluster -X PUT http://cluster/v1/finished" if says_so else "true")
    timeout_ms = 60_000 if says_so else 200
    properties: dict[str, PropertyValue] = {
        "command_line": command,
        "user": "root",
        "wait_for_ready": True,
        "finish_timeout_ms": timeout_ms,
    }
    bring_online(service, Open("r", "generic_application", "web", properties))
    # Nobody knows when the program asks for the notice, so the test asks, too. One request is enough for the delay.
    path = host.path.with_name("r.sock")
    waiting = Socket(path)
    waiting.request("GET", "/v1/stopping")
    assert not json.loads(ask(path, "GET", "/v1/state")[1])["stopping"]
    service.send(Offline("r", 1))
    assert waiting.getresponse().status == 204
    service.state(ReportedState.OFFLINE)
    said = [line for line in lines(service) if line != "Terminated"]  # the shell says this about its subshell
    assert said == ["last work", "stop signal"] or (not says_so and said[-1] == "stop signal")


@pytest.mark.root
def test_program_that_misuses_its_socket_disturbs_no_other_resource(tmp_path: Path, host: HostUnderTest) -> None:
    service, path = host.connect(), tmp_path / "r.sock"
    bring_online(service, open_program("sleep 86400"))
    idle = [socket.socket(socket.AF_UNIX) for _ in range(50)]
    for one in idle:
        one.settimeout(60)  # like curl: if the queue was full, Linux would refuse the connection immediately
        one.connect(str(path))
    waiting = Socket(path)
    waiting.request("GET", "/v1/state")
    bring_online(service, open_program("sleep 86400", "s"))
    assert ask(tmp_path / "s.sock", "GET", "/v1/state")[0] == 200
    assert not select.select([waiting.sock], [], [], 0)[0], "it waits until another connection ends"
    for one in idle:
        one.close()
    assert waiting.getresponse().status == 200
    assert ask(path, "GET", "/v1/state")[0] == 200
    for body, wanted in ((b"x" * 40_000, 413), (b"", 404)):
        status, answer = ask(path, "PUT", "/v1/nothing", body)
        assert status == wanted
        assert json.loads(answer)["problems"][0]["remedy"]
    with socket.socket(socket.AF_UNIX) as raw:
        raw.connect(str(path))
        raw.sendall(b"nonsense\r\n\r\n")
        assert raw.recv(100).startswith(b"HTTP/1.1 400")


def asked(service: ServiceEnd) -> RequestToCluster:
    """Return the next request that the host passes on to the daemon."""
    found = service.until(lambda report: isinstance(report, RequestToCluster))
    assert isinstance(found, RequestToCluster)
    return found


@pytest.mark.root
def test_request_of_a_program_survives_a_restart_of_the_daemon(tmp_path: Path, host: HostUnderTest) -> None:
    service, path = host.connect(), tmp_path / "r.sock"
    bring_online(service, open_program("sleep 86400"), token=4)
    waiting = Socket(path)
    waiting.request("PUT", "/v1/keys/jobs/last", b"\0x", {"If-Match": '"3"'})
    first = asked(service)
    assert (first.token, first.request.path, first.request.condition) == (4, "/v1/keys/jobs/last", "3")
    assert (first.request.body, first.request.sender) == (b"\0x", "program")
    service.close()
    new = host.connect()
    assert asked(new) == first, "the new service gets the same request"
    new.send(ClusterResponse(first.request_id, None), Online("r", 5))
    again = asked(new)
    assert (again.token, again.request_id) == (5, first.request_id)
    new.send(ClusterResponse(first.request_id, ProgramAnswer(status=204, version="7")))
    answer = waiting.getresponse()
    assert (answer.status, answer.headers["ETag"]) == (204, '"7"')


@pytest.mark.root
def test_new_daemon_learns_the_locks_of_running_programs_only(tmp_path: Path, host: HostUnderTest) -> None:
    service, path = host.connect(), tmp_path / "r.sock"
    bring_online(service, open_program("sleep 86400"))
    for method, name in (("PUT", "a"), ("PUT", "b"), ("DELETE", "a")):
        waiting = Socket(path)
        waiting.request(method, f"/v1/locks/{name}")
        service.send(ClusterResponse(asked(service).request_id, NO_CONTENT_RESPONSE))
        assert waiting.getresponse().status == 204
    assert host.connect().inventory.locks == {"r": ["b"]}
    service.send(Terminate("r", 1))
    service.state(ReportedState.OFFLINE)
    new = host.connect()
    assert new.inventory.locks == {}
