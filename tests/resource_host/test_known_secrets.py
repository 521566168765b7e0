"""A resource host hides secrets in everything that it writes: for every built-in type, and with real programs."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from in_memory.quiet_host import QuietHost
from real_nodes.host_under_test import HostUnderTest, ServiceEnd, bring_online

from quorate.adapters.encryption import generate_key, keyring_from_text
from quorate.adapters.process.output import OutputWriter
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind, PropertyValue
from quorate.model.security.secret import resource_associated_data
from quorate.model.security.secret_rule import is_secret_name
from quorate.resource_host.lifecycle.instance import Instance
from quorate.resources import BUILT_IN_TYPES, find_type
from quorate.wire.host_channel import LogRecord, Offline, Online, Open, ReportedState, StateReport

KEY = generate_key()
KEYS = keyring_from_text(KEY.decode())
PROPERTIES = [(name, one) for name in BUILT_IN_TYPES for one in find_type(name).manifest.properties]
SECRETS = [pytest.param(name, one, id=f"{name}.{one.name}") for name, one in PROPERTIES if one.secret]


def opened(
    kind: str, properties: dict[str, PropertyValue], secrets: dict[str, PropertyValue], own: str = "r", **more: Any
) -> Open:
    sealed = {name: KEYS.seal(value, resource_associated_data(own, name), "1") for name, value in secrets.items()}
    return Open(own, kind, own, properties, secrets=sealed, **more)


def program(script: str, token: str, own: str = "r", log: str = "", **more: Any) -> Open:
    properties: dict[str, PropertyValue] = {"command_line": f"sh -c '{script}'", "user": "root", "log": log}
    return opened("generic_application", properties, {"secret_environment": [f"API_TOKEN={token}"]}, own, **more)


def lines_until(service: ServiceEnd, last: str) -> list[str]:
    if not any(isinstance(one, LogRecord) and one.text == last for one in service.seen):
        service.until(lambda one: isinstance(one, LogRecord) and one.text == last)
    return [one.text for one in service.seen if isinstance(one, LogRecord)]


@pytest.fixture
def host(tmp_path: Path) -> Iterator[HostUnderTest]:
    (tmp_path / "keys").write_bytes(KEY)
    with HostUnderTest(tmp_path, "--secret-keys", str(tmp_path / "keys")) as running:
        yield running


def test_every_built_in_property_whose_name_looks_secret_is_secret() -> None:
    assert [(name, one.name) for name, one in PROPERTIES if is_secret_name(one.name) and not one.secret] == []


@pytest.mark.parametrize(("kind", "definition"), SECRETS)
async def test_secret_of_a_built_in_type_is_hidden_once_it_was_read(kind: str, definition: PropertyDefinition) -> None:
    """A list must say by its form which part of each entry is the secret."""
    pem = ("BEGIN PRIVATE KEY", "END PRIVATE KEY", "BEGIN CERTIFICATE")
    lists: dict[PropertyForm, PropertyValue] = {
        PropertyForm.ENVIRONMENT: ["anna=hush77hush77"],
        PropertyForm.KEY_AND_CERTIFICATES: ["hush77hush77", *(f"-----{label}-----" for label in pem)],
    }
    assert (definition.form in lists) == (definition.kind is PropertyKind.STRINGS)
    host, spec = QuietHost(KEYS), opened(kind, {}, {definition.name: lists.get(definition.form, "hush77hush77")})
    await Instance(spec, find_type(kind), {}, host)._context.secret(definition.name)
    line = LogRecord("r", "info", "anna has hush77hush77", 0.0)
    assert host.known_secrets.mask_report(line) == LogRecord("r", "info", "anna has ***", 0.0)


async def test_value_that_a_newer_type_has_made_secret_still_reaches_the_resource() -> None:
    host, spec = QuietHost(), Open("r", "generic_application", "a", {"secret_environment": ["PIN=hush"]})
    context = Instance(spec, find_type(spec.type_name), {}, host)._context
    assert await context.secret("secret_environment") == ["PIN=hush"]


@pytest.mark.root
def test_secret_that_a_program_prints_in_pieces_reaches_no_log(host: HostUnderTest, tmp_path: Path) -> None:
    script = 'printf "a ${API_TOKEN%-*}"; sleep 0.2; echo -${API_TOKEN#*-}; printf "%495s$API_TOKEN\\nend\\n"; sleep 99'
    service, file = host.connect(), tmp_path / "own.log"
    bring_online(service, program(script, "correct-horse", "filed", log=str(file)))
    bring_online(service, program(script, "correct-horse"))
    assert [line.strip() for line in lines_until(service, "end")] == ["a ***", "***", "end"]
    service.send(Offline("filed", 1))
    service.state(ReportedState.OFFLINE, "filed")
    assert "correct" not in file.read_text()
    assert file.read_text().startswith("a ***")


@pytest.mark.root
def test_program_cannot_test_guesses_of_the_secret_of_another_resource(host: HostUnderTest) -> None:
    service = host.connect()
    bring_online(service, program("exec sleep 999", "correct-horse", "other"))
    bring_online(service, program("echo correct-horse; echo end; exec sleep 999", "its own"))
    assert lines_until(service, "end") == ["correct-horse", "end"]


@pytest.mark.root
def test_client_cannot_test_the_beginning_of_the_secret_of_a_resource(host: HostUnderTest) -> None:
    service = host.connect()
    script = 'echo correct…; printf "%492scorrect-guess\\nend\\n"; exec sleep 999'
    bring_online(service, program(script, "correct-horse"))
    assert [line.strip() for line in lines_until(service, "end")] == ["correct…", "correct…", "end"]


@pytest.mark.parametrize("padding", [0, 1997, 4092])
def test_pieces_in_which_output_reaches_the_log_do_not_depend_on_a_secret(padding: int) -> None:
    def pieces(secret: str) -> bytes:
        pipe, end = os.pipe()
        output = OutputWriter(end, secrets=[secret])
        for data in (b"." * padding + b"hunt", b"END\n", b"." * padding + b"hunt"):
            output.write(data)
            os.write(end, b"|")
        output.close()
        with os.fdopen(pipe, "rb") as log:
            return log.read()

    assert pieces("hunter22") == pieces("another secret")


@pytest.mark.root
def test_previous_secret_is_hidden_in_the_result_of_a_health_check(host: HostUnderTest) -> None:
    service = host.connect()
    bring_online(service, program("exec sleep 999", "correct-horse"))
    service.send(Offline("r", 1))
    service.state(ReportedState.OFFLINE)
    check = "command:/bin/sh -c 'echo correct-horse battery-staple; exit 1'"
    service.send(program("exec sleep 999", "battery-staple", health_check=check), Online("r", 2))
    state = service.until(lambda one: isinstance(one, StateReport) and one.check is not None)
    assert isinstance(state, StateReport)
    assert state.check is not None
    assert state.check.problem.endswith(": *** ***")
    assert "horse" not in repr(host.connect().inventory)


@pytest.mark.root
def test_agent_gets_a_parameter_that_was_made_secret_and_cannot_show_it(host: HostUnderTest) -> None:
    service = host.connect()
    service.send(opened("ocf:heartbeat:Dummy", {}, {"state": "/proc/nowhere/correct-horse"}), Online("r", 1))
    assert "***" in service.state(ReportedState.FAILED).detail
    assert "horse" not in repr(service.seen)


@pytest.mark.root
def test_secret_in_an_exception_of_a_type_reaches_no_log(tmp_path: Path) -> None:
    (tmp_path / "keys").write_bytes(KEY)
    (tmp_path / "careless").mkdir()
    (tmp_path / "careless/careless_type.py").write_text(CARELESS)
    prefix = ("env", f"PYTHONPATH={tmp_path / 'careless'}")
    with HostUnderTest(tmp_path, "--secret-keys", str(tmp_path / "keys"), prefix=prefix) as host:
        service = host.connect()
        service.send(opened("careless_type:Careless", {}, {"pin": "correct-horse" * 50}), Online("r", 1))
        assert "***" in service.state(ReportedState.FAILED).detail
    assert "horse" not in repr(service.seen)
    assert host.errors.read_text() == "the pin is ***\n"


CARELESS = """
from quorate.model.resources.properties import PropertyDefinition, PropertyKind
from quorate.model.resources.resource_type import Manifest
from quorate.sdk.resource_type import ResourceType

class Careless(ResourceType):
    manifest = Manifest(name="careless", display_name="Careless", description="Prints its secret.", properties=(
        PropertyDefinition(name="pin", kind=PropertyKind.STRING, secret=True, words="a number"),))

    async def online(self):
        print("the pin is", await self.context.secret("pin"))
        raise KeyError(await self.context.secret("pin"))

    async def offline(self): pass
    async def terminate(self): pass
    async def looks_alive(self): return True
    async def is_alive(self): return True
"""


MOUNT = """#!/bin/sh
cd "$(dirname "$0")" && echo "$@" > arguments
cat "$(echo "$4" | sed 's/.*credentials=//')" | tee credentials
exit 32
"""
"""Stands for `mount`, because many kernels for tests have no CIFS. It fails, and prints the password."""


@pytest.mark.root
@pytest.mark.parametrize("owner", [0, 65_534], ids=["folder_of_root", "folder_of_a_user"])
def test_password_of_a_cifs_mount_is_passed_in_a_file_and_not_as_argument(tmp_path: Path, owner: int) -> None:
    (tmp_path / "keys").write_bytes(KEY)
    (tmp_path / "mount").write_text(MOUNT)
    (tmp_path / "mount").chmod(0o755)
    (tmp_path / "home").mkdir()
    os.chown(tmp_path / "home", owner, owner)
    point = str(tmp_path / "home/data")
    properties: dict[str, PropertyValue] = {"device": "//files/a", "mount_point": point, "file_system": "cifs"}
    with HostUnderTest(
        tmp_path, "--secret-keys", str(tmp_path / "keys"), prefix=("env", f"PATH={tmp_path}:/usr/bin:/bin")
    ) as host:
        service = host.connect()
        service.send(opened("file_system", properties, {"password": " correct,horse"}), Online("r", 1))
        assert service.state(ReportedState.FAILED).detail.endswith("password= ***")
    assert (tmp_path / "credentials").read_text() == "password= correct,horse\n"
    assert "horse" not in (tmp_path / "arguments").read_text()


@pytest.mark.root
def test_secret_in_the_arguments_of_a_program_that_already_runs_is_hidden(host: HostUnderTest, tmp_path: Path) -> None:
    with subprocess.Popen(("/bin/sh", "-c", "read line", "correct-horse"), stdin=subprocess.PIPE) as stray:
        (tmp_path / "pid").write_text(str(stray.pid))
        properties: dict[str, PropertyValue] = {"command_line": "/bin/sh -c 'read line'", "user": "root"}
        properties["pid_file"] = str(tmp_path / "pid")
        secrets: dict[str, PropertyValue] = {"secret_environment": ["API_TOKEN=correct-horse"]}
        service = host.connect()
        service.send(opened("generic_application", properties, secrets, already_running_action="fail"), Online("r", 1))
        assert "***" in service.state(ReportedState.CANNOT_ANYWHERE).detail
