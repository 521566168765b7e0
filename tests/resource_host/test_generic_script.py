"""The resource type Generic Script: with a script in memory, and with a real script in a real resource host."""

from __future__ import annotations

import os
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest
from in_memory.quiet_host import QuietHost
from own_user import OWN_USER
from real_nodes.host_under_test import HostUnderTest, bring_online, processes_with

from quorate.adapters.process.proc import stat_fields
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import resolve_properties
from quorate.resource_host.lifecycle import phases
from quorate.resource_host.lifecycle.instance import Instance
from quorate.resources.generic_script import MANIFEST, GenericScript
from quorate.sdk.memory import MemoryContext, MemoryProcesses, World
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed
from quorate.sdk.testing import run_calls
from quorate.wire.host_channel import LogRecord, Offline, Online, Open, ReportedState

SCRIPT: dict[str, PropertyValue] = {"script": "/srv/run", "user": "web"}


async def test_script_is_stopped_before_its_start_unless_the_last_stop_succeeded() -> None:
    context = MemoryContext(resolve_properties(MANIFEST, SCRIPT), World())
    instance = GenericScript(context)
    for call in (instance.online, instance.offline, instance.online, instance.terminate, instance.online):
        await call()
    assert [sandbox.calls for sandbox in context.processes.sandboxes] == [
        ["stop", "start", "status", "stop"],
        ["start", "status"],
        ["stop", "start", "status"],
    ]


@pytest.mark.parametrize(("exit_code", "problem"), [(1, ResourceFailed), (5, CannotComeOnlineHere)])
async def test_failed_start_of_a_script_says_if_another_attempt_can_succeed(
    exit_code: int, problem: type[Exception]
) -> None:
    outcome = await run_calls(GenericScript, SCRIPT, World(answer_call=lambda *_: (exit_code, False)), "online")
    assert type(outcome.problem) is problem
    assert f"exited with code {exit_code} when it was called with start" in str(outcome.problem)


@pytest.mark.parametrize(("good_calls", "action"), [(1, "start"), (3, "status")], ids=["start", "health check"])
async def test_failure_of_a_script_is_logged_with_its_exit_code(good_calls: int, action: str) -> None:
    """To come online, the script is called with `stop`, `start` and `status`."""
    exit_codes, host = iter([0] * good_calls + [9]), QuietHost()
    host.processes = MemoryProcesses(World(answer_call=lambda *_: (next(exit_codes, 0), False)))
    spec = Open("r", "generic_script", "r", SCRIPT, is_alive_poll_interval_ms=1)
    instance = Instance(spec, GenericScript, resolve_properties(MANIFEST, SCRIPT), host)
    instance.handle_event(phases.OnlineRequested())
    await host.until_state(ReportedState.FAILED)
    await instance.close()
    assert any(f"exited with code 9 when it was called with {action}" in text for _, text in host.logged)


async def test_service_without_processes_is_online_and_not_suspected() -> None:
    outcome = await run_calls(GenericScript, SCRIPT, World(answer_call=lambda *_: (0, False)), "online", "is_alive")
    assert (outcome.answer, outcome.suspicions) == (True, ())


SERVICE = """#!/bin/sh
state=$(dirname "$0")/pid
case $1 in
start) [ ! -e "$state" ] || { echo "there is still a pid file"; exit 1; }
    sleep 86400 &
    echo $! > "$state"; echo "started with $WORD" ;;
stop) [ ! -e "$state" ] || kill "$(cat "$state")"; rm -f "$state" ;;
status) kill -0 "$(cat "$state")" || exit 3 ;;
esac
"""
"""The background process keeps the output of the script open, as some daemons do."""


@pytest.fixture
def host(tmp_path: Path) -> Iterator[HostUnderTest]:
    with HostUnderTest(tmp_path) as running:
        yield running


def service_of(directory: Path, **settings: PropertyValue) -> Open:
    script = directory / "service"
    script.write_text(SERVICE)
    script.chmod(0o755)
    properties: dict[str, PropertyValue] = {"script": str(script), "user": OWN_USER, "environment": ["WORD=hello"]}
    return Open("r", "generic_script", "a service", properties | settings)


@pytest.mark.shows("generic_script")
@pytest.mark.root
def test_daemon_of_a_script_runs_until_the_resource_is_taken_offline(host: HostUnderTest, tmp_path: Path) -> None:
    service = host.connect()
    bring_online(service, service_of(tmp_path))
    assert "started with hello" in [report.text for report in service.seen if isinstance(report, LogRecord)]
    assert len(processes_with("QUORATE_RESOURCE=r\0")) == 1
    service.send(Offline("r", 1))
    service.state(ReportedState.OFFLINE)
    assert processes_with("QUORATE_RESOURCE=r\0") == []


@pytest.mark.root
def test_script_gets_its_secret_environment_and_the_log_masks_it(host: HostUnderTest, tmp_path: Path) -> None:
    service = host.connect()
    bring_online(service, service_of(tmp_path, secret_environment=["WORD=hush"]))
    assert "started with ***" in [report.text for report in service.seen if isinstance(report, LogRecord)]


@pytest.mark.root
@pytest.mark.parametrize("sandbox_too", [False, True])
def test_script_whose_daemon_was_killed_fails_immediately_and_starts_again(
    host: HostUnderTest, tmp_path: Path, *, sandbox_too: bool
) -> None:
    service = host.connect()
    bring_online(service, service_of(tmp_path))
    (daemon,) = processes_with("QUORATE_RESOURCE=r\0")
    init_process = int(stat_fields(daemon)[1])
    os.kill(init_process if sandbox_too else daemon, signal.SIGKILL)
    reason = "" if sandbox_too else "the script exited with code 3 when it was called with status"
    assert service.state(ReportedState.FAILED).detail.startswith(reason)
    service.send(Online("r", 1))
    service.state(ReportedState.ONLINE)


@pytest.mark.root
def test_script_that_does_not_exit_is_killed_at_its_timeout(host: HostUnderTest, tmp_path: Path) -> None:
    service = host.connect()
    slow = service_of(tmp_path, start_timeout_ms=300)
    (tmp_path / "service").write_text("#!/bin/sh\n[ $1 != start ] || sleep 86400\n")
    service.send(slow, Online("r", 1))
    assert "did not exit in time" in service.state(ReportedState.FAILED).detail
    assert processes_with("QUORATE_RESOURCE=r\0") == []


async def test_node_is_checked_for_the_script_and_its_user() -> None:
    context = MemoryContext(resolve_properties(MANIFEST, {"script": "/no/script", "user": "root"}), World())
    checks = await GenericScript(context).check_node()
    assert [(check.property, check.passed) for check in checks] == [("script", False), ("user", True)]
