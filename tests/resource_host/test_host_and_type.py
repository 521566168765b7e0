"""Messages between a resource type and its host while the resource runs, in real hosts."""

from __future__ import annotations

import os
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.host_under_test import (
    HostUnderTest,
    bring_online,
    open_misbehaving,
    open_program,
    processes_with,
)

from quorate.model.base import replace
from quorate.wire.host_channel import (
    Close,
    ControlRequest,
    FailureKind,
    LogRecord,
    Offline,
    Online,
    Prepare,
    ReportedState,
    StateReport,
)


@pytest.fixture
def host(tmp_path: Path) -> Iterator[HostUnderTest]:
    with HostUnderTest(tmp_path) as running:
        yield running


@pytest.mark.root
def test_resource_fails_after_a_failed_check_but_not_after_an_embedded_failure(host: HostUnderTest) -> None:
    service = host.connect()
    bring_online(service, open_misbehaving("DeadInside", looks_alive_poll_interval_ms=50))
    assert service.state(ReportedState.FAILED).failure is FailureKind.GENERAL
    bring_online(service, open_misbehaving("WellBehaved", "s"))
    service.send(ControlRequest(1, "s", "echo", {"a": [1]}), ControlRequest(2, "s", "fail_inside"))
    assert service.answer(1).body == {"a": [1]}
    inside = service.until(lambda report: isinstance(report, StateReport) and report.failure is FailureKind.EMBEDDED)
    assert isinstance(inside, StateReport)
    assert inside.state is ReportedState.ONLINE
    service.send(ControlRequest(3, "s", "fail"))
    assert service.state(ReportedState.FAILED, "s").detail == "asked to fail"


@pytest.mark.root
def test_embedded_failure_can_recover_and_a_lock_ends_when_the_resource_stops(host: HostUnderTest) -> None:
    service = host.connect()
    bring_online(service, open_misbehaving("WellBehaved", "s"))
    service.send(ControlRequest(1, "s", "fail_inside"), ControlRequest(2, "s", "lock", "a snapshot is made"))
    locked = service.until(lambda report: isinstance(report, StateReport) and bool(report.locked))
    assert isinstance(locked, StateReport)
    assert (locked.state, locked.failure, locked.locked) == (
        ReportedState.ONLINE,
        FailureKind.EMBEDDED,
        "a snapshot is made",
    )
    assert host.connect().inventory.states[0].locked == "a snapshot is made", "a new service learns of it"
    service.send(ControlRequest(3, "s", "recover_inside"))
    recovered = service.until(lambda report: isinstance(report, StateReport) and report.failure is None)
    assert isinstance(recovered, StateReport)
    assert recovered.locked
    service.send(Offline("s", 1))
    assert not service.state(ReportedState.OFFLINE, "s").locked


@pytest.mark.root
def test_type_hears_of_a_deletion_although_its_host_is_stopped_immediately(host: HostUnderTest, tmp_path: Path) -> None:
    service, heard = host.connect(), tmp_path / "heard"
    bring_online(service, replace(open_misbehaving("HearsEverything"), stored_properties={"file": str(heard)}))
    service.send(Close("r", deleted=True))
    host.process.terminate()
    assert host.wait() == 0
    assert heard.read_text() == "HearsEverything: deleted\n"


@pytest.mark.root
def test_type_is_notified_of_a_new_name_group_or_dependency_and_of_its_deletion(host: HostUnderTest) -> None:
    service = host.connect()
    first = open_misbehaving("HearsEverything", group_id="g", group="web", depends_on={"1": "disk"})
    bring_online(service, first)
    renamed = replace(first, name="db")
    other = replace(renamed, depends_on={"2": "addr", "3": "log"})
    moved = replace(other, group_id="h", group="mail")
    same = replace(moved, group="post", depends_on={"2": "address", "3": "log"})
    service.send(renamed, other, moved, same, Close("r", deleted=True))
    service.until(lambda report: isinstance(report, LogRecord) and report.text == "closed")
    heard = [one.text for one in service.seen if isinstance(one, LogRecord) and one.text.startswith("heard")]
    assert heard == [
        "heard: renamed from HearsEverything to db",
        "heard: does not depend on disk",
        "heard: depends on addr",
        "heard: depends on log",
        "heard: leaving web",
        "heard: joining mail",
        "heard: deleted",
    ]
    assert processes_with("QUORATE_RESOURCE=r\0") == []
    service.send(first, Prepare("r"))  # the node takes over before the resource is open
    service.until(lambda report: isinstance(report, LogRecord) and report.text == "heard: may soon come online")
    service.send(Close("r"), first, Close("r", deleted=True))  # the resource is closed before `open` has returned
    service.until(lambda report: isinstance(report, LogRecord) and report.text == "heard: deleted")


@pytest.mark.root
def test_type_that_watches_itself_gets_only_the_thorough_checks_that_it_requests(host: HostUnderTest) -> None:
    service = host.connect()
    bring_online(service, open_misbehaving("WatchesItself", looks_alive_poll_interval_ms=10))

    def asked(text: str) -> bool:
        service.until(lambda report: isinstance(report, LogRecord) and text in report.text)
        return True

    service.send(ControlRequest(1, "r", "suspect"))
    assert asked("a handle was signalled")
    assert asked("asked whether it is alive")
    service.send(ControlRequest(2, "r", "die"), ControlRequest(3, "r", "suspect"))
    assert service.state(ReportedState.FAILED).detail == "the thorough health check failed"
    assert not [one for one in service.seen if isinstance(one, LogRecord) and "looks alive" in one.text]


@pytest.mark.root
def test_resource_in_maintenance_does_not_fail_until_the_maintenance_ends(host: HostUnderTest) -> None:
    service = host.connect()
    spec = open_program("sleep 86400", looks_alive_poll_interval_ms=50, is_alive_poll_interval_ms=50)
    bring_online(service, spec)
    service.send(replace(spec, maintained=True))
    begun = service.state(ReportedState.ONLINE)
    assert begun.maintained
    (program,) = processes_with("QUORATE_RESOURCE=r\0")
    os.kill(program, signal.SIGKILL)
    for words in ("was killed by signal 9", "the thorough health check failed"):
        seen = service.until(lambda report, words=words: isinstance(report, StateReport) and words in report.detail)
        assert isinstance(seen, StateReport)
        assert (seen.state, seen.maintained) == (ReportedState.ONLINE, True)
    assert host.connect().inventory.states[0].maintained, "a new service learns of it"
    service.send(spec)
    failed = service.state(ReportedState.FAILED)
    assert not failed.maintained
    bring_online(service, spec, 2)
    service.send(replace(spec, maintained=True), Offline("r", 2))
    assert not service.state(ReportedState.OFFLINE).maintained, "it ends with what runs"


@pytest.mark.root
def test_parts_that_already_run_are_reported_and_handled_before_the_resource_starts(host: HostUnderTest) -> None:
    service = host.connect()
    service.send(open_misbehaving("FoundRunning", already_running_action="fail"), Online("r", 1))
    waits = service.state(ReportedState.CANNOT_ANYWHERE)
    assert (waits.found, "one that was left" in waits.detail) == ("one that was left", True)
    service.send(open_misbehaving("FoundRunning"), Online("r", 1))
    tried = service.state(ReportedState.ONLINE)
    assert tried.found == "one that was left", "an attempt that was refused has dealt with nothing"
    service.send(Offline("r", 1))
    service.state(ReportedState.OFFLINE)
    service.send(Online("r", 1))
    assert service.state(ReportedState.ONLINE).found, "it is looked for once under an assignment, and told to its end"
    service.send(Offline("r", 2))
    service.state(ReportedState.OFFLINE)
    service.send(Online("r", 2))
    assert not service.state(ReportedState.ONLINE).found, "it was ended under the assignment before"
