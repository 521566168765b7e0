"""Resource types look at a real node before their resource exists: programs, users, disks, units and addresses."""

from __future__ import annotations

import asyncio
import json
import os
import pwd
import stat
import subprocess
import tempfile
from pathlib import Path
from typing import Any

import pytest
from real_nodes.cable import ADDRESS, Namespace, cable, run

from quorate.model.base import encode
from quorate.model.resources.node_check import PreflightRequest, PreflightResult
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import resolve_properties
from quorate.node.daemon.api_context import PreflightRunner
from quorate.resources import find_manifest
from quorate.resources.loading.custom_types import types_directory
from quorate.runtime.command_lines import python_module_argv

__all__ = ["cable"]

OWN_TYPE = """
import time
from quorate.sdk.author import HoldRefused, Manifest, NodeCheck, Program, ResourceType

class Own(ResourceType):
    manifest = Manifest(name="own", display_name="Own", description="A type of this site.")

    async def check_node(self):
        print("this is no answer")
        {body}

    async def online(self): ...
    async def offline(self): ...
    async def terminate(self): ...
    async def is_alive(self): return True
"""


async def look(kind: str, *, timeout_s: float = 30, **properties: Any) -> PreflightResult | None:
    """Ask a type about this machine."""
    complete = resolve_properties(find_manifest(kind), properties)
    return await PreflightRunner(timeout_s).run(PreflightRequest(type=kind, node="node1", stored_properties=complete))


async def results(kind: str, **properties: Any) -> dict[str, tuple[bool, str]]:
    answer = await look(kind, **properties)
    assert answer is not None
    return {check.code: (check.passed, check.reason) for check in answer.checks}


@pytest.mark.root
def test_user_must_be_allowed_to_execute_the_program() -> None:
    with tempfile.TemporaryDirectory() as directory:
        (program := Path(directory, "server")).touch(0o700)

        def fault() -> str:
            found = asyncio.run(results("generic_application", command_line=str(program), user="nobody"))
            return found["program_installed"][1]

        assert fault() == f"the user nobody may not execute it: {directory} has the mode 700"
        program.parent.chmod(0o711)
        assert fault() == f"the user nobody may not execute it: {program} has the mode 700"
        os.chown(program, 0, pwd.getpwnam("nobody").pw_gid)
        program.chmod(0o750)
        assert fault() == ""


async def test_program_must_be_an_executable_file_and_its_user_must_exist(tmp_path: Path) -> None:
    program = tmp_path / "server"
    asked = {"command_line": f"{program} --port 80", "user": "root"}
    assert await results("generic_application", **asked) == {
        "program_installed": (False, ""),
        "user_exists": (True, ""),
        "path_safe": (True, ""),
    }
    program.touch()
    found = await results("generic_application", **asked)
    assert found["program_installed"] == (False, "it is not an executable file")
    program.chmod(0o755)
    relative = {"command_line": "./server", "working_directory": str(tmp_path), "user": "no-such-user"}
    assert await results("generic_application", **relative) == {
        "program_installed": (True, ""),
        "user_exists": (False, ""),
    }
    assert (await results("generic_application", command_line="sh -c x", user="root"))["program_installed"][0]
    assert not (await results("generic_script", script="/no/script", user="root"))["program_installed"][0]


async def test_mount_point_may_be_missing_but_must_not_hide_files(tmp_path: Path) -> None:
    asked = {"device": "/dev/disk/by-id/none", "mount_point": str(tmp_path / "data")}
    assert await results("file_system", **asked) == {
        "disk_exists": (False, "this node cannot use /dev/disk/by-id/none: No such file or directory"),
        "mount_point_usable": (True, ""),
        "path_safe": (True, ""),
    }
    (tmp_path / "data").mkdir()
    (tmp_path / "data/file").touch()
    found = await results("file_system", **{**asked, "device": "server:/folder", "file_system": "nfs"})
    assert found["mount_point_usable"] == (False, "it contains files, which the file system would hide")
    assert "disk_exists" not in found
    assert not (await results("file_system", **{**asked, "mount_point": str(tmp_path / "data/file")}))[
        "mount_point_usable"
    ][0]


async def test_root_directory_cannot_be_a_mount_point() -> None:
    found = await results("file_system", device="server:/folder", file_system="nfs", mount_point="/")
    assert "root directory" in found["mount_point_usable"][1]


async def test_missing_systemd_unit_is_found() -> None:
    assert await results("systemd:no-such-unit") == {"unit_exists": (False, "")}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("body", "answer"),
    [
        ("raise SystemExit(0)", "SystemExit"),
        ("return 7", "has failed"),
        ("return (NodeCheck(code='a', words='b', passed='maybe'),)", None),
        ("await self.context.processes.start(Program(arguments=('/bin/sh',), user=''), print)", "grants no holdings"),
        ("await self.context.mounts.mount('/dev/x', '/mnt', 'ext4', '')", "no lease"),
    ],
)
async def test_own_type_can_fail_but_cannot_change_the_node(
    body: str, answer: str | None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("QUORATE_ROOT", str(tmp_path))
    types_directory().mkdir(parents=True)
    (types_directory() / "own.py").write_text(OWN_TYPE.format(body=body))
    found = await look("own")
    assert (found is None) == (answer is None)
    assert found is None or (answer or "") in found.unusable


@pytest.mark.slow
async def test_type_that_does_not_respond_in_time_is_killed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("QUORATE_ROOT", str(tmp_path))
    types_directory().mkdir(parents=True)
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    reader = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)
    (types_directory() / "own.py").write_text(
        OWN_TYPE.format(body=f"opened = open({str(pipe)!r}, 'w'); time.sleep(3600)")
    )
    assert await look("own", timeout_s=2) is None
    os.set_blocking(reader, True)
    assert await asyncio.to_thread(os.read, reader, 1) == b"", "the pipe has an end when no process has opened it"
    os.close(reader)


async def test_type_that_this_node_does_not_have_is_reported() -> None:
    found = await PreflightRunner(30).run(PreflightRequest(type="no_such_type"))
    assert found is not None
    assert "no_such_type" in found.unusable


@pytest.mark.root
def test_nodes_that_ask_at_the_same_time_do_not_take_each_other_for_the_user(
    cable: tuple[Namespace, Namespace],
) -> None:
    given: dict[str, PropertyValue] = {"address": ADDRESS, "prefix_length": 24, "probe_timeout_ms": 900}
    question = encode(
        PreflightRequest(
            type="ip_address", node="x", stored_properties=resolve_properties(find_manifest("ip_address"), given)
        )
    )
    program = python_module_argv("quorate.resource_host.node_check")
    asking = [
        subprocess.Popen(("ip", "netns", "exec", end.name, *program), stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        for end in cable
    ]
    for one in asking:
        assert one.stdin is not None
        one.stdin.write(question)
        one.stdin.close()  # the program starts at the end of the request
    answers = list[dict[str, Any]]()
    for one in asking:
        with one:
            assert one.stdout is not None
            answers.append(json.load(one.stdout))
    assert all(check["passed"] for answer in answers for check in answer["checks"]), answers


@pytest.mark.root
def test_address_is_free_until_another_machine_uses_it(cable: tuple[Namespace, Namespace]) -> None:
    owner, client = cable

    def ask(address: str) -> dict[str, tuple[bool, str]]:
        given: dict[str, PropertyValue] = {"address": address, "prefix_length": 24, "probe_timeout_ms": 300}
        question = PreflightRequest(
            type="ip_address", node="node1", stored_properties=resolve_properties(find_manifest("ip_address"), given)
        )
        command = ("ip", "netns", "exec", owner.name, *python_module_argv("quorate.resource_host.node_check"))
        done = subprocess.run(command, input=encode(question), capture_output=True, check=True)
        return {one["code"]: (one["passed"], one.get("reason", "")) for one in json.loads(done.stdout)["checks"]}

    assert ask(ADDRESS) == {"interface_exists": (True, ""), "address_free": (True, "")}
    assert "is the broadcast address of" in ask(f"{ADDRESS.rpartition('.')[0]}.255")["interface_exists"][1]
    run("ip", "-n", client.name, "addr", "add", f"{ADDRESS}/24", "dev", "link0")
    passed, reason = ask(ADDRESS)["address_free"]
    assert not passed
    assert f"{ADDRESS} is already in use by " in reason
    run("ip", "-n", client.name, "addr", "del", f"{ADDRESS}/24", "dev", "link0")
    run("ip", "-n", owner.name, "addr", "add", f"{ADDRESS}/24", "dev", "link0")
    assert ask(ADDRESS)["address_free"] == (False, f"the address {ADDRESS} is already in use by node1")
    assert ask("198.51.100.7") == {"interface_exists": (False, "")}


@pytest.mark.root
async def test_node_finds_the_other_names_of_a_disk(tmp_path: Path) -> None:
    for name, minor in (("used", 200), ("twin", 200), ("free", 201)):
        os.mknod(tmp_path / name, stat.S_IFBLK | 0o600, os.makedev(7, minor))
    (tmp_path / "link").symlink_to("used")
    names = {name: str(tmp_path / name) for name in ("twin", "link", "free", "missing")}
    others = (str(tmp_path / "used"), str(tmp_path / "gone"))
    found = await PreflightRunner(120).run(
        PreflightRequest(type="file_system", stored_properties=names, other_disks=others)
    )
    assert found is not None
    assert {one.property: one.reason for one in found.checks} == {"twin": others[0], "link": others[0]}
