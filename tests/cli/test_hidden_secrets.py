"""The value of a secret is in no output, log, history or record after ordinary commands."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from in_memory.command_line import CommandLine
from in_memory.quiet_host import QuietHost

from quorate.model.base import encode
from quorate.model.resources.resource_type import resolve_properties
from quorate.node.daemon.decision_log import DecisionLog
from quorate.node.daemon.host_connection import build_open_message
from quorate.ports.secret_keys import SecretKeys
from quorate.resource_host.lifecycle import phases
from quorate.resource_host.lifecycle.instance import Instance
from quorate.resources import find_type
from quorate.wire.host_channel import OfflineReason, ReportedState

SECRET = "hush"
"""Part of every secret value in these tests."""


def set_secrets(line: CommandLine, directory: Path) -> None:
    """Create and change a resource and a fence device with secrets. Some of the commands are refused."""
    environment, password = f"secret_environment={directory}/env", f"passwd={directory}/password"
    (directory / "env").write_text(f"PIN={SECRET}-1\nTOKEN={SECRET}-2\n")
    (directory / "password").write_text(f"{SECRET}-3\n")
    program = ("--type", "generic_application", "--set", "command_line=/bin/sleep 9", "--set", "user=root")
    line.run("group", "create", "web")
    line.run("resource", "create", "site", "--group", "web", *program, "--secret-file", environment)
    line.run("config", "set", "resource/site", "secret_environment=")
    line.run("resource", "set", "site", "--secret-file", environment)
    line.run("config", "set", "resource/site", f"secret_environment=PIN={SECRET}", status=2)
    line.run("fence", "create", "pdu", "--agent", "fence_ipdu", "--node", "node3=7", "--secret-file", password)
    line.run("fence", "set", "pdu", "--secret-file", f"passwd={directory}/env")
    line.run("fence", "set", "pdu", "--secret-file", f"two words={directory}/password", status=2)
    line.world.agents.plugs = {"7": True}
    line.run("fence", "test", "pdu")
    assert SECRET in line.world.agents.calls[-1]["passwd"], "the device gets it"


async def run_in_host(line: CommandLine, secret_keys: SecretKeys | None, state: ReportedState) -> QuietHost:
    """Bring the resource online in a host until it reports this state. Log its messages as the daemon does."""
    (known,) = line.world.view.resources.values()
    host, kind, command = QuietHost(secret_keys), find_type(known.record.type), build_open_message(known.record)
    instance = Instance(command, kind, resolve_properties(kind.manifest, command.properties, command.secrets), host)
    await instance.open()
    instance.handle_event(phases.OnlineRequested())
    await host.until_state(state)
    instance.handle_event(phases.OfflineRequested(OfflineReason.REQUEST))
    await instance.close()
    decision_log = DecisionLog(line.world.view)
    for text in (*(text for _, text in host.logged), *(report.detail for report in host.reports)):
        decision_log.resource(known.record.id, "info", text)
    return host


def test_value_of_a_secret_is_never_shown_logged_or_recorded(
    line: CommandLine, tmp_path: Path, capsys: pytest.CaptureFixture[str], caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("DEBUG")
    set_secrets(line, tmp_path)
    host = line.do(run_in_host(line, line.world.secret_keys, ReportedState.ONLINE))
    assert host.processes.started[0].program.environment["PIN"] == f"{SECRET}-1", "the program gets it"
    line.do(run_in_host(line, None, ReportedState.CANNOT_HERE))
    change = json.loads(line.run("history", "list", "--json"))["changes"][0]["id"]
    for words in (
        "resource show site", "resource list", "group show web", "status", "explain group web", "config show",
        "explain resource site", "fence list", "fence list pdu", f"history show {change}", "diff --history 1",
    ):  # fmt: skip
        assert line.run(*words.split(), "--json")
    assert "secret_environment  (set)" in line.run("resource", "show", "site")
    database = line.do(line.world.store.read(prefixes=("",))).items
    found = {
        "output of a command": "".join(line.printed),
        "log of the daemon": capsys.readouterr().err,
        "log of a library": caplog.text,
        "report of a host": repr((host.reports, host.logged)),
        "event": "".join(encode(event).decode() for event in line.world.recent_events(1000)),
        "database": "".join(item.value.decode() for item in database),
    }
    assert all(found.values()), "everything was looked through"
    assert [place for place, text in found.items() if SECRET in text] == []


def test_password_of_a_fence_device_is_refused_as_an_argument(line: CommandLine) -> None:
    words = ("fence", "create", "other", "--agent", "fence_ipdu", "--node", "node1=1", "--set", "passwd=open")
    assert "--secret-file passwd=FILE" in line.run(*words, status=2)
