"""Real hosts: what they run, what they refuse, and what remains when they die."""

from __future__ import annotations

import itertools
import json
import os
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest
from own_user import OWN_USER
from real_nodes.host_under_test import (
    BELOW_A_SENTINEL,
    HostUnderTest,
    SentinelEnd,
    bring_online,
    open_misbehaving,
    open_program,
    processes_with,
    wait_for,
    wait_until_ended,
)
from real_nodes.real_processes import wait_until
from user_directories import Directories

from quorate.adapters.encryption import generate_key, keyring_from_file
from quorate.adapters.process.output import MAX_LINES_PER_PERIOD
from quorate.model.resources.properties import PropertyValue
from quorate.model.security.secret import resource_associated_data
from quorate.runtime.clock import boot_time_s
from quorate.wire.handles import ProcessHandle
from quorate.wire.host_channel import (
    EXIT_DEADLOCK,
    EXIT_LEASE_EXPIRED,
    EXIT_USAGE,
    Close,
    ControlRequest,
    FailureKind,
    InventoryReport,
    InventoryRequest,
    LogRecord,
    Offline,
    Online,
    Open,
    RefusalCode,
    ReportedState,
    StateReport,
    Terminate,
)
from quorate.wire.lease_page import LeaseWriter

# The shell leaves its process group, its session and its parent. Only containment still reaches the children.
DAEMONISES = "sh -c 'setsid sh -c \"sleep 86401 & sleep 86402 &\" & sleep 86403'"


@pytest.fixture
def host(tmp_path: Path) -> Iterator[HostUnderTest]:
    with HostUnderTest(tmp_path) as running:
        yield running


@pytest.mark.root
def test_program_gets_the_token_of_its_start_and_stops_on_request(host: HostUnderTest) -> None:
    service = host.connect()
    service.send(open_program("sh -c 'echo token $QUORATE_TOKEN; exec sleep 86400'"), Online("r", 7))
    assert service.state(ReportedState.ONLINE).token == 7
    if not any(isinstance(report, LogRecord) for report in service.seen):
        service.until(lambda report: isinstance(report, LogRecord))
    assert [report.text for report in service.seen if isinstance(report, LogRecord)] == ["token 7"]
    service.send(Offline("r", 7))
    assert service.state(ReportedState.OFFLINE).failure is None
    assert processes_with("QUORATE_RESOURCE=r\0") == []


@pytest.mark.root
def test_all_processes_of_a_program_end_if_its_host_is_killed(tmp_path: Path) -> None:
    with HostUnderTest(tmp_path) as host:
        mark = f"MARK={tmp_path.name}-{os.getpid()}"
        service = host.connect()
        spec = Open(
            "r", "generic_application", "a", {"command_line": DAEMONISES, "environment": [mark], "user": "nobody"}
        )
        bring_online(service, spec)
        wait_until(lambda: len(processes_with(mark)) >= 3)
        host.process.kill()
        # A process that was just forked may be missing in the list, and the kernel ends a namespace one process at a
        # time.
        wait_until(lambda: not processes_with(mark))


@pytest.mark.root
def test_program_ends_if_its_host_and_the_launcher_helper_are_killed_together(tmp_path: Path) -> None:
    with HostUnderTest(tmp_path) as host:
        mark = f"MARK={tmp_path.name}-{os.getpid()}"
        bring_online(
            host.connect(),
            Open(
                "r",
                "generic_application",
                "a",
                {"command_line": "sleep 86400", "environment": [mark], "user": OWN_USER},
            ),
        )
        children = Path(f"/proc/{host.process.pid}/task/{host.process.pid}/children").read_text().split()
        pids = processes_with(mark)
        for pid in [host.process.pid, *map(int, children)]:
            os.kill(pid, signal.SIGKILL)
        for pid in pids:
            wait_until_ended(pid)


@pytest.mark.root
@pytest.mark.parametrize("host_too", [False, True])
def test_program_ends_if_the_sentinel_of_its_host_is_killed(tmp_path: Path, *, host_too: bool) -> None:
    with HostUnderTest(tmp_path, prefix=(*BELOW_A_SENTINEL, str(tmp_path))) as sentinel:
        service = sentinel.connect()
        bring_online(service, open_program(DAEMONISES))
        pids = processes_with("QUORATE_RESOURCE=r\0")
        assert pids
        for pid in (service.inventory.pid, sentinel.process.pid) if host_too else (sentinel.process.pid,):
            os.kill(pid, signal.SIGKILL)
        for pid in pids:
            wait_until_ended(pid)


@pytest.mark.root
def test_program_that_ends_is_reported_as_failed_with_the_cause(host: HostUnderTest) -> None:
    service = host.connect()
    service.send(open_program("sh -c 'echo version 1; echo cannot open app.conf; exit 3'"), Online("r", 1))
    failed = service.state(ReportedState.FAILED)
    assert "exited with code 3; it printed: cannot open app.conf" in failed.detail
    assert failed.failure is FailureKind.GENERAL
    assert "ends_with" not in failed.detail
    service.send(open_program("sh -c 'sleep 86400 &'", "t"), Online("t", 1))
    assert service.state(ReportedState.FAILED, "t").detail.endswith("set ends_with=last_process")
    service.send(open_program("no-such-program", "s"), Online("s", 1))
    assert "no-such-program" in service.state(ReportedState.FAILED, "s").detail


@pytest.mark.root
@pytest.mark.parametrize("kind", ["a pipe", "a symbolic link", "a directory"])
def test_unusable_pid_file_makes_only_its_own_resource_fail(
    host: HostUnderTest, directories: Directories, kind: str
) -> None:
    path = directories.users / "pid"
    if kind == "a pipe":
        os.mkfifo(path)
    elif kind == "a symbolic link":
        directories.link_of_user(path, Path("/dev/zero"))
    else:
        path.mkdir()
    service = host.connect()
    properties: dict[str, PropertyValue] = {"command_line": "sleep 86400", "user": OWN_USER, "pid_file": str(path)}
    service.send(Open("r", "generic_application", "a", properties), Online("r", 1))
    failed = service.state(ReportedState.CANNOT_HERE)
    assert str(path) in failed.detail
    assert kind in failed.detail
    service.send(Open("r", "generic_application", "a", properties, already_running_action="fail"), Online("r", 1))
    service.state(ReportedState.CANNOT_ANYWHERE)
    bring_online(service, open_program("sleep 86400", "s"))


@pytest.mark.root
def test_output_of_a_program_in_the_log_is_limited(host: HostUnderTest) -> None:
    service = host.connect()
    service.send(open_program("seq 1 100000"), Online("r", 1))
    service.state(ReportedState.FAILED)
    lines = [report.text for report in service.seen if isinstance(report, LogRecord)]
    assert len(lines) <= MAX_LINES_PER_PERIOD + 2
    assert "bytes of output were lost" in lines[-1]


@pytest.mark.root
def test_second_connection_takes_over_running_resources_when_the_first_one_ends(host: HostUnderTest) -> None:
    old = host.connect()
    bring_online(old, open_program("sleep 86400"), token=4)
    new = host.connect()
    assert [(state.state, state.token) for state in new.inventory.states] == [(ReportedState.ONLINE, 4)]
    assert new.inventory.highest_tokens == {"r": 4}
    old.close()
    new.send(InventoryRequest())
    report = new.until(lambda report: isinstance(report, InventoryReport))
    assert isinstance(report, InventoryReport)
    assert report.states[0].state is ReportedState.ONLINE
    new.send(Offline("r", 5))
    assert new.state(ReportedState.OFFLINE).token == 5


@pytest.mark.root
def test_command_with_an_old_token_is_refused_on_every_connection(host: HostUnderTest) -> None:
    service, other = host.connect(), host.connect()
    bring_online(service, open_program("sleep 86400"), token=5)
    for command in (Offline("r", 4), Terminate("r", 4), Online("r", 4)):
        other.send(command)
        refusal = other.refusal()
        assert refusal.code is RefusalCode.STALE_TOKEN
        assert refusal.token == 4
    service.send(Close("r"), open_program("sleep 86400"), Online("r", 4))
    assert service.until(lambda report: not isinstance(report, StateReport)) is not None
    assert host.connect().inventory.highest_tokens == {"r": 5}


@pytest.mark.root
def test_resources_end_with_the_lease_and_can_start_again_with_a_new_lease(tmp_path: Path) -> None:
    page = LeaseWriter(tmp_path / "lease")
    page.write(1, boot_time_s() + 600)
    with HostUnderTest(tmp_path, "--lease", str(tmp_path / "lease")) as host:
        service = host.connect()
        bring_online(service, open_program(DAEMONISES))
        bring_online(service, open_misbehaving("WellBehaved", "s"))
        end_s = boot_time_s() + 0.2
        page.write(1, end_s, stop_timeout_s=60.0)
        states = {
            service.until(lambda r: isinstance(r, StateReport) and r.state is ReportedState.OFFLINE) for _ in range(2)
        }
        assert all(isinstance(state, StateReport) and state.since_boot_s >= end_s for state in states)
        assert all(isinstance(state, StateReport) and "lease" in state.detail for state in states)
        service.send(Online("r", 1))
        assert service.refusal().code is RefusalCode.LEASE_OVER
        page.write(1, boot_time_s() + 600)
        service.send(Online("r", 1))
        service.state(ReportedState.ONLINE)
        # The lease of another incarnation gives no right to resources of the previous one.
        page.write(2, boot_time_s() + 600, stop_timeout_s=60.0)
        service.state(ReportedState.OFFLINE)


@pytest.mark.root
def test_host_exits_with_all_programs_if_a_resource_does_not_stop_after_the_lease(tmp_path: Path) -> None:
    page = LeaseWriter(tmp_path / "lease")
    page.write(1, boot_time_s() + 600)
    arguments = ("--lease", str(tmp_path / "lease"))
    for vice in ("RefusesToStop", "WellBehaved"):
        with HostUnderTest(tmp_path, *arguments, name=vice) as host:
            page.write(1, boot_time_s() + 600)
            service = host.connect()
            bring_online(service, open_misbehaving(vice))
            pids = processes_with("QUORATE_RESOURCE=r\0")
            if vice == "WellBehaved":
                service.send(ControlRequest(1, "r", "block"))
                service.until(lambda report: isinstance(report, LogRecord) and "blocks" in report.text)
            page.write(1, 0.0, stop_timeout_s=0.1)
            assert host.wait() == EXIT_LEASE_EXPIRED
            for pid in pids:
                wait_until_ended(pid)


@pytest.mark.root
@pytest.mark.parametrize("vice", ["BlocksOnline", "IgnoresCancel", "RefusesToStop"])
def test_host_exits_and_records_the_call_if_a_resource_type_exceeds_its_timeout(host: HostUnderTest, vice: str) -> None:
    service = host.connect()
    hasty = open_misbehaving(vice, deadlock_timeout_ms=400)  # only for the call that hangs
    service.send(open_misbehaving(vice))
    service.send(*([hasty] if vice == "BlocksOnline" else []), Online("r", 1))
    service.state(ReportedState.ONLINE if vice == "RefusesToStop" else ReportedState.STARTING)
    if vice == "IgnoresCancel":
        service.until(lambda report: isinstance(report, StateReport) and report.checkpoint == 1)
    if vice != "BlocksOnline":
        service.send(hasty, Terminate("r", 1))
    assert host.wait() == EXIT_DEADLOCK
    hanging_call = json.loads(host.path.with_suffix(".offender").read_text())
    assert hanging_call["resource_id"] == "r"
    assert hanging_call["call"] in ("online", "terminate")
    assert "Thread" in host.errors.read_text()


@pytest.mark.root
def test_start_without_progress_fails_and_a_slow_start_with_progress_succeeds(host: HostUnderTest) -> None:
    service = host.connect()
    service.send(open_misbehaving("SilentOnline", pending_timeout_ms=500), Online("r", 1))
    assert "no progress" in service.state(ReportedState.FAILED).detail
    service.send(open_misbehaving("SlowOnline", "s"), Online("s", 1))
    service.state(ReportedState.ONLINE, "s")
    steps = [
        report.checkpoint for report in service.seen if isinstance(report, StateReport) and report.resource_id == "s"
    ]
    assert max(steps) == 10
    assert len(processes_with("QUORATE_RESOURCE=r\0")) == 0


@pytest.mark.root
@pytest.mark.parametrize(
    ("vice", "state"),
    [
        ("RaisesOnline", ReportedState.FAILED),
        ("NotHere", ReportedState.CANNOT_HERE),
        ("NotAnywhere", ReportedState.CANNOT_ANYWHERE),
    ],
)
def test_failed_start_is_cleaned_up_and_reports_if_another_node_can_try(
    host: HostUnderTest, vice: str, state: ReportedState
) -> None:
    service = host.connect()
    service.send(open_misbehaving(vice), Online("r", 1))
    assert service.state(state).detail
    assert processes_with("QUORATE_RESOURCE=r\0") == []
    service.send(Offline("r", 1))
    service.state(ReportedState.OFFLINE)


@pytest.mark.root
def test_terminate_interrupts_a_start_and_a_later_online_request_succeeds(host: HostUnderTest) -> None:
    service = host.connect()
    service.send(open_misbehaving("SilentOnline"), Online("r", 1), Terminate("r", 1))
    service.state(ReportedState.STOPPING)
    service.state(ReportedState.OFFLINE)
    bring_online(service, open_misbehaving("WellBehaved", "s"), 1)
    service.send(Terminate("s", 1), Online("s", 2))
    service.state(ReportedState.STOPPING, "s")
    assert service.state(ReportedState.ONLINE, "s").token == 2


@pytest.mark.root
def test_resource_is_reported_offline_only_after_terminate_has_finished(host: HostUnderTest) -> None:
    service = host.connect()
    service.send(open_misbehaving("ForgivesCancel"), Online("r", 1))
    service.state(ReportedState.STARTING)
    wait_for("QUORATE_RESOURCE_NAME=ForgivesCancel")
    service.send(Terminate("r", 1))
    service.state(ReportedState.OFFLINE)
    assert processes_with("QUORATE_RESOURCE_NAME=ForgivesCancel") == []


@pytest.mark.root
def test_resource_that_is_opened_twice_runs_only_once(host: HostUnderTest) -> None:
    """A daemon can die after it has sent `Online`. The next daemon must learn of it."""
    first = host.connect()
    first.send(open_misbehaving("SlowOpen"), Online("r", 1))
    second = host.connect()
    first.close()
    pending = second.inventory.states or (second.state(ReportedState.STARTING),)
    assert pending[0].state is ReportedState.STARTING
    second.send(open_misbehaving("SlowOpen"), Online("r", 2))
    while second.state(ReportedState.ONLINE).token != 2:
        pass
    assert len(processes_with("QUORATE_RESOURCE_NAME=SlowOpen")) == 1
    second.send(Offline("r", 3))
    second.state(ReportedState.OFFLINE)
    assert processes_with("QUORATE_RESOURCE_NAME=SlowOpen") == []


@pytest.mark.root
def test_all_programs_end_if_a_resource_type_crashes_the_host(host: HostUnderTest) -> None:
    service = host.connect()
    bring_online(service, open_misbehaving("WellBehaved", "s"))
    pids = processes_with("QUORATE_RESOURCE=s\0")
    service.send(open_misbehaving("CrashesOnline"), Online("r", 1))
    assert host.wait() == -signal.SIGABRT
    for pid in itertools.chain(pids, processes_with("QUORATE_RESOURCE=r\0")):
        wait_until_ended(pid)


@pytest.mark.root
def test_program_starts_only_if_the_sentinel_accepts_its_process(tmp_path: Path) -> None:
    sentinel = SentinelEnd(tmp_path / "holdings.sock")
    with HostUnderTest(tmp_path, "--holdings", str(tmp_path / "holdings.sock")) as host:
        service = host.connect()
        bring_online(service, open_program("sleep 86400"))
        (handle,) = sentinel.held
        assert isinstance(handle, ProcessHandle)
        os.kill(handle.pid, signal.SIGKILL)  # the sentinel kills the program without the host
        service.state(ReportedState.FAILED)
        sentinel.grants = False
        service.send(Online("r", 1))
        refused = service.state(ReportedState.CANNOT_HERE)
        assert "sentinel refuses" in refused.detail
        assert processes_with("QUORATE_RESOURCE=r\0") == []


@pytest.mark.root
def test_program_does_not_start_if_the_sentinel_does_not_respond(tmp_path: Path) -> None:
    with HostUnderTest(tmp_path, "--holdings", str(tmp_path / "nobody.sock")) as host:
        service = host.connect()
        service.send(open_program("sleep 86400"), Online("r", 1))
        assert "does not respond" in service.state(ReportedState.CANNOT_HERE).detail


@pytest.mark.root
def test_host_stops_its_resources_and_exits_without_error_on_sigterm(host: HostUnderTest) -> None:
    service = host.connect()
    bring_online(service, open_program(DAEMONISES))
    host.process.terminate()
    service.state(ReportedState.OFFLINE)
    assert host.wait() == 0
    assert not host.path.exists()


@pytest.mark.root
def test_resource_with_unknown_type_or_invalid_properties_is_refused(host: HostUnderTest) -> None:
    service = host.connect()
    service.send(Open("r", "nonsense", "n", {}))
    assert service.refusal().code is RefusalCode.TYPE_UNKNOWN
    service.send(Open("r", "generic_application", "n", {}))
    assert service.refusal().code is RefusalCode.PROPERTIES_INVALID
    service.send(Online("r", 1))
    assert service.refusal().code is RefusalCode.NOT_OPEN


@pytest.mark.root
def test_second_host_on_the_same_socket_exits(host: HostUnderTest, tmp_path: Path) -> None:
    host.connect()
    with HostUnderTest(tmp_path) as second:
        assert second.wait() == EXIT_USAGE
    assert host.connect().inventory.host == "shared"


@pytest.mark.root
def test_resources_go_on_if_the_launcher_helper_of_their_host_dies(host: HostUnderTest) -> None:
    service = host.connect()
    (helper,) = Path(f"/proc/{host.process.pid}/task/{host.process.pid}/children").read_text().split()
    bring_online(service, open_program("sleep 86400"))
    program = processes_with("QUORATE_RESOURCE=r\0")
    os.kill(int(helper), signal.SIGKILL)
    bring_online(service, open_program("sleep 86400", "s"))
    assert processes_with("QUORATE_RESOURCE=r\0") == program
    service.send(Offline("r", 1))
    service.state(ReportedState.OFFLINE)


@pytest.mark.root
def test_resource_that_does_not_stop_is_killed_and_can_start_again(host: HostUnderTest) -> None:
    service = host.connect()
    bring_online(service, open_misbehaving("WillNotEnd"))
    service.send(Offline("r", 1))
    assert service.state(ReportedState.OFFLINE).detail.startswith("killed, because it did not stop")
    assert processes_with("QUORATE_RESOURCE=r\0") == []
    assert any(isinstance(r, LogRecord) and "it was killed" in r.text for r in service.seen)
    bring_online(service, open_misbehaving("WillNotEnd"), token=2)


@pytest.mark.root
def test_resource_that_must_not_be_killed_is_unable_to_stop_until_it_stops(host: HostUnderTest) -> None:
    service = host.connect()
    bring_online(service, open_misbehaving("WillNotEnd", end_by_force=False))
    service.send(open_misbehaving("WillNotEnd", end_by_force=False, deadlock_timeout_ms=1000), Offline("r", 1))
    assert "made up its mind" in service.state(ReportedState.UNABLE_TO_STOP).detail
    (pid,) = {pid for pid in processes_with("QUORATE_RESOURCE=r\0") if pid}  # the program still runs
    service.pass_time(1.5)  # longer than the limit of a call: no call waits here
    assert pid in processes_with("QUORATE_RESOURCE=r\0")
    assert host.connect().inventory.states[0].state is ReportedState.UNABLE_TO_STOP
    service.send(ControlRequest(1, "r", "relent", None))
    service.state(ReportedState.OFFLINE)
    assert processes_with("QUORATE_RESOURCE=r\0") == []


@pytest.mark.root
def test_resource_that_did_not_stop_is_killed_when_that_becomes_allowed(host: HostUnderTest) -> None:
    service = host.connect()
    bring_online(service, open_misbehaving("WillNotEnd", end_by_force=False))
    service.send(Offline("r", 1))
    service.state(ReportedState.UNABLE_TO_STOP)
    service.send(open_misbehaving("WillNotEnd"))
    service.state(ReportedState.OFFLINE)
    assert processes_with("QUORATE_RESOURCE=r\0") == []


@pytest.mark.root
def test_program_gets_its_secrets_and_does_not_start_if_they_cannot_be_decrypted(tmp_path: Path) -> None:
    keys = tmp_path / "secrets.key"
    keys.write_bytes(generate_key())
    pin = keyring_from_file(keys).seal(["PIN=hush"], resource_associated_data("r", "secret_environment"), "1")
    properties: dict[str, PropertyValue] = {
        "command_line": "sh -c 'echo pin $PIN ${#PIN}; exec sleep 86400'",
        "user": "root",
    }
    with HostUnderTest(tmp_path, "--secret-keys", str(keys)) as host:
        service = host.connect()
        bring_online(service, Open("r", "generic_application", "a", properties, secrets={"secret_environment": pin}))
        if not any(isinstance(report, LogRecord) for report in service.seen):
            service.until(lambda report: isinstance(report, LogRecord))
        assert [report.text for report in service.seen if isinstance(report, LogRecord)] == ["pin *** 4"]
        other = Open("other", "generic_application", "b", properties, secrets={"secret_environment": pin})
        service.send(other, Online("other", 1))
        assert "cannot be read" in service.state(ReportedState.CANNOT_HERE, "other").detail
