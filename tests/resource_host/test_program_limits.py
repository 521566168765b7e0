"""Real programs that reach their limits of processes and memory, in cgroups of this machine.

On a machine that cannot enforce a limit, the resource must not start.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from own_user import OWN_USER
from real_nodes.host_under_test import HostUnderTest, bring_online, refusal
from real_nodes.hosted_processes import hosted_processes

from quorate.model.resources.properties import PropertyValue
from quorate.sdk.facilities import CannotLimit, Program
from quorate.wire.host_channel import LogRecord, Offline, Online, Open, ReportedState

pytestmark = pytest.mark.root

TAKES_ALL_PROCESSES = """
import os, time
try:
    while os.fork():
        pass
except OSError:
    pass
time.sleep(86400)
"""
TAKES_MEMORY = "import time; taken = b'x' * (200 << 20); time.sleep(86400)"


COUNTS_PROCESSES = """
import os, time
count = 1
try:
    while os.fork():
        count += 1
except OSError:
    print(count)
else:
    time.sleep(86400)
"""


@pytest.fixture
def host(tmp_path: Path) -> Iterator[HostUnderTest]:
    with HostUnderTest(tmp_path) as made:
        yield made


def program(code: str, **limits: int) -> Open:
    command = f'{sys.executable} -I -S -c "{code}"'
    properties: dict[str, PropertyValue] = {"command_line": command, "user": OWN_USER, **limits}
    return Open("r", "generic_application", "app", properties, is_alive_poll_interval_ms=100)


def test_program_that_reaches_its_process_limit_is_reported_and_can_be_stopped(host: HostUnderTest) -> None:
    service, app = host.connect(), program(TAKES_ALL_PROCESSES, max_processes=8)
    if reason := refusal("pids"):
        service.send(app, Online("r", 1))
        assert reason in service.state(ReportedState.CANNOT_HERE).detail
        return
    bring_online(service, app)
    log_record = service.until(lambda report: isinstance(report, LogRecord) and "max_processes=8" in report.text)
    assert isinstance(log_record, LogRecord)
    assert "new processes refused: " in log_record.text
    service.send(Offline("r", 1))
    service.state(ReportedState.OFFLINE)


def test_program_that_exceeds_its_memory_limit_fails_with_the_name_of_the_limit(host: HostUnderTest) -> None:
    service = host.connect()
    service.send(program(TAKES_MEMORY, max_memory_mib=64), Online("r", 1))
    if reason := refusal("memory"):
        refused = service.state(ReportedState.CANNOT_HERE).detail
        assert "max_memory_mib=64" in refused
        assert reason in refused
        return
    failed = service.state(ReportedState.FAILED).detail
    assert "was killed by signal 9 after it had reached max_memory_mib=64" in failed


async def test_program_that_is_called_in_a_sandbox_has_its_limits(tmp_path: Path) -> None:
    arguments = (sys.executable, "-I", "-S", "-c", COUNTS_PROCESSES)
    program = Program(arguments=arguments, user="", max_processes=8, uses_cluster=False)
    with hosted_processes(tmp_path) as processes:
        sandbox = await processes.open_sandbox(lambda: None)
        if reason := refusal("pids"):
            with pytest.raises(CannotLimit, match=re.escape(reason)):
                await sandbox.call(program, limit_ms=10_000)
        else:
            assert (await sandbox.call(program, limit_ms=10_000)).output == "8\n"
