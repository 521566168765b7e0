"""Faults in the code of resource types that others have written, each beside a resource without a fault.

The faults here affect no other resource, even if all share one resource host. The tests of a lab have the faults that
need a host of their own. `docs/reference/faults-in-types.md` lists the outcome of every fault for people.
"""

from __future__ import annotations

import contextlib
import os
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.host_under_test import (
    HostUnderTest,
    ServiceEnd,
    bring_online,
    open_misbehaving,
    processes_with,
    refusal,
)
from real_nodes.real_processes import wait_until

from quorate.model.resources.properties import PropertyValue
from quorate.wire.host_channel import (
    EXIT_DEADLOCK,
    CommandRefused,
    ControlRequest,
    LogRecord,
    Offline,
    Online,
    Open,
    ReportedState,
    ResourceHostReport,
    StateReport,
)

pytestmark = pytest.mark.root

HELPERS = Path(__file__).parents[1] / "helpers"
TIMES = {"looks_alive_poll_interval_ms": 20, "is_alive_poll_interval_ms": 50}


@pytest.fixture(scope="module")
def service(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServiceEnd]:
    """A resource host with a resource that has no fault. In the end, the host must stop in spite of all faults."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", str(HELPERS), prepend=":")
        with HostUnderTest(tmp_path_factory.mktemp("host")) as host:
            connection = host.connect()
            bring_online(connection, open_misbehaving("WellBehaved", "neighbour"))
            yield connection
            host.process.send_signal(signal.SIGTERM)
            assert host.wait() == 0


@pytest.mark.parametrize(
    ("fault", "outcome", "detail"),
    [
        ("init raises", "open_failed", "of its own"),
        ("open ends_python", "open_failed", "SystemExit('of its own')"),
        ("probe raises", "online", ""),
        ("probe returns 5", "online", ""),
        ("online ends_python", "failed", "online raised SystemExit('of its own')"),
        ("online raises_cancelled", "failed", "online raised CancelledError()"),
        ("online raises_much_text", "failed", "much text much text"),
        ("online raises_unreadable_text", "failed", "cannot read caf?"),
        ("online reports_numbers", "online", ""),
        ("online reports_without_end", "online", ""),
        ("online changes_directory", "online", ""),
        ("online starts_threads", "online", ""),
        ("looks_alive raises", "online", ""),
        ("is_alive returns nothing", "failed", "is_alive returned None, and not True or False"),
        ("is_alive raises_cancelled", "failed", "is_alive raised CancelledError()"),
        ("offline ends_python", "offline", "killed, because it did not stop: offline raised SystemExit"),
        ("terminate ends_python", "offline", "killed, because it did not stop"),
    ],
)
def test_fault_in_a_type_has_a_defined_outcome_and_affects_no_other_resource(
    service: ServiceEnd, fault: str, outcome: str, detail: str
) -> None:
    resource = fault.replace(" ", "-")

    def is_outcome(report: ResourceHostReport) -> bool:
        match report:
            case StateReport(resource_id=one, state=state, detail=text):
                return (one, state.value) == (resource, outcome) and detail in text
            case CommandRefused(resource_id=one, code=code, detail=text):
                return (one, code.value) == (resource, outcome) and detail in text
            case _:
                return False

    service.send(Open(resource, "faulty_type:Faulty", "faulty", {"fault": fault}, **TIMES), Online(resource, 1))
    if outcome == "offline":
        service.state(ReportedState.ONLINE, resource)
        service.send(Offline(resource, 1))
    service.until(is_outcome)
    service.send(ControlRequest(1, "neighbour", "echo", "works"), Offline(resource, 1))
    assert service.answer(1).body == "works"


@pytest.mark.parametrize("result", ["an object", "much"])
def test_result_of_an_operation_that_cannot_be_sent_is_a_problem(service: ServiceEnd, result: str) -> None:
    resource = f"control-{result}"
    bring_online(service, Open(resource, "faulty_type:Faulty", "faulty", {"fault": f"control returns {result}"}))
    service.send(ControlRequest(2, resource, "anything"), Offline(resource, 1))
    assert service.answer(2).problem


@contextlib.contextmanager
def own_host(directory: Path) -> Iterator[HostUnderTest]:
    """Run a resource host that runs only one resource."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", str(HELPERS), prepend=":")
        with HostUnderTest(directory, name="own-r") as host:
            yield host


@pytest.fixture
def directory(tmp_path: Path) -> Iterator[Path]:
    """The directory of a resource host. What its type has started is killed, as the next host of this name would do."""
    yield tmp_path
    with contextlib.suppress(FileNotFoundError):
        group = Path((tmp_path / "own-r.group").read_text())
        for pid in map(int, (group / "cgroup.procs").read_text().split()):
            os.kill(pid, signal.SIGKILL)
        wait_until(lambda: not (group / "cgroup.procs").read_text())
        group.rmdir()


def come_online(service: ServiceEnd, fault: str, resource: str = "r", timeout_ms: int = 60_000) -> StateReport:
    """Bring a resource with this fault online. Return its state after the attempt."""
    properties: dict[str, PropertyValue] = {"fault": f"online {fault}"}
    service.send(Open(resource, "faulty_type:Faulty", "faulty", properties, deadlock_timeout_ms=timeout_ms))
    service.send(Online(resource, 1))
    state = service.until(lambda report: isinstance(report, StateReport) and report.state.value in ("online", "failed"))
    assert isinstance(state, StateReport)
    return state


def own_processes() -> list[int]:
    """Return the programs that the faulty type has started by itself."""
    return processes_with("FAULTY_TYPE=1\0")


@pytest.mark.skipif(bool(refusal("pids")), reason="this machine does not let tests make control groups")
def test_processes_that_a_type_starts_by_itself_are_limited_and_end_with_the_resource(directory: Path) -> None:
    with own_host(directory) as host:
        service = host.connect()
        forking = come_online(service, "forks_without_end", "s")
        assert "online raised BlockingIOError" in forking.detail
        children = Path(f"/proc/{host.process.pid}/task/{host.process.pid}/children").read_text().split()
        assert len(children) < 10, "also their exit statuses were read"
        assert come_online(service, "starts_program_itself").state.value == "online"
        assert len(own_processes()) == 1
        service.send(Offline("r", 1))
        service.until(lambda report: isinstance(report, LogRecord) and "without context.processes" in report.text)
        service.until(lambda report: isinstance(report, StateReport) and report.state.value == "offline")
        assert own_processes() == []
        assert come_online(service, "starts_program_itself").state.value == "online"
    assert len(own_processes()) == 1
    with own_host(directory) as host:
        host.connect()
        assert own_processes() == [], "a new host ends what a killed one has left"
        host.process.send_signal(signal.SIGTERM)
        assert host.wait() == 0


def test_type_without_end_of_its_memory_fails_and_a_blocked_event_loop_ends_its_host(directory: Path) -> None:
    with own_host(directory) as host:
        service = host.connect()
        assert come_online(service, "takes_memory", "s").detail == "online raised MemoryError()"
        assert come_online(service, "blocks_on_signal", timeout_ms=2000).state.value == "online"
        host.process.send_signal(signal.SIGUSR1)
        assert host.wait() == EXIT_DEADLOCK


def test_host_ends_if_a_type_closes_its_descriptors(directory: Path) -> None:
    with own_host(directory) as host, contextlib.suppress(ConnectionResetError):
        come_online(host.connect(), "closes_descriptors")
    assert host.wait() != 0
