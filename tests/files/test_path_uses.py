"""Every path in a property declares its use, and root uses no path that an ordinary user can change."""

from __future__ import annotations

import shlex
import shutil
from pathlib import Path

import pytest
from real_nodes.hosted_processes import hosted_processes

from quorate.adapters.alerts import RealAlertSender
from quorate.adapters.fencing import FenceAgentRunner
from quorate.adapters.quorum_storage.directory import DirectoryStorage
from quorate.files.path_permissions import replaceable_path_problem, writable_code_problem, writable_file_problem
from quorate.files.path_uses import path_checks
from quorate.model.base import replace
from quorate.model.common_properties import PROPERTY_SCHEMAS
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.resources.properties import PATH_FORMS, PropertyDefinition, PropertyForm, PropertyKind, PropertyValue
from quorate.model.resources.resource_type import check_manifest, resolve_properties
from quorate.node.daemon.resource_types import InstalledTypes
from quorate.ports.alerts import AlertMessage
from quorate.ports.quorum_storage import ClaimRefused, RaftPosition
from quorate.resources import BUILT_IN_TYPES, find_manifest
from quorate.resources.loading.custom_types import TypeLoadError, load_type_class
from quorate.sdk.facilities import CannotStart, Program

PAGE = Path(__file__).parents[2] / "docs/reference/paths.md"
FREE_TEXTS = {
    *("access", "description", "previous_system_id", "health_check_user", "image", "listen_addresses", "migrate_to"),
    *("network", "preferred_owners", "schedule", "site", "time_zone", "user"),
    *("asynchronous_nodes", "never_primary_nodes", "ident", "backup_schedule", "full_backup_schedule"),
    *(
        "endpoint",
        "metadata_url",
        "verify_schedule",
        "agent",
        "kinds",
        "managed_by",
        "sender",
        "server",
        "type_defaults",
    ),
    *("target", "targets"),  # only some forms have a path; the code that runs such a command checks it
    *("initdb_options", "migration_options", "options"),  # only the program that gets them knows which words are paths
}
"""The properties that can have any text, but name no file of a node. Add a new one only if that is true of it."""


def all_definitions() -> list[tuple[str, PropertyDefinition]]:
    private = [(name, one) for name in BUILT_IN_TYPES for one in find_manifest(name).properties]
    return private + [(kind.name, one) for kind in PROPERTY_SCHEMAS.values() for one in kind.settable]


def test_every_property_that_can_hold_a_path_declares_its_use() -> None:
    def can_hold_path(one: PropertyDefinition) -> bool:
        is_text = one.kind in {PropertyKind.STRING, PropertyKind.STRINGS} and not one.choices and not one.secret
        return one.form in PATH_FORMS or (is_text and one.form is PropertyForm.ANY and one.name not in FREE_TEXTS)

    assert [(owner, one.name) for owner, one in all_definitions() if can_hold_path(one) and not one.path_use] == []


def test_page_names_the_use_of_every_path() -> None:
    rows = {line.split("`")[1]: line for line in PAGE.read_text().splitlines() if line.startswith("| `")}
    declared = [(f"{owner} `{one.name}`", one.path_use.name) for owner, one in all_definitions() if one.path_use]
    assert [(words, use) for words, use in declared if words not in rows[use]] == []


def test_type_whose_path_declares_no_use_is_refused() -> None:
    manifest = find_manifest("virtual_machine")
    careless = replace(manifest, properties=tuple(replace(one, path_use=None) for one in manifest.properties))
    assert [(one.code, one.where) for one in check_manifest(careless)] == [
        ("path_use_missing", "manifest.properties.definition")
    ]


@pytest.fixture
def home(tmp_path: Path) -> Path:
    """A directory of the user nobody. In it, `bin`, with the script `run`, belongs to root. `safe` is a copy of it."""
    script = tmp_path / "home/bin/run"
    script.parent.mkdir(parents=True)
    script.write_text(f"#!/bin/sh\ntouch {tmp_path}/ran\n")
    script.chmod(0o755)
    shutil.copytree(script.parent, tmp_path / "safe")
    shutil.chown(tmp_path / "home", "nobody")
    return tmp_path / "home"


@pytest.mark.root
def test_file_is_safe_only_if_root_alone_can_change_it_and_every_directory_above(home: Path, tmp_path: Path) -> None:
    safe, link = tmp_path / "safe/run", tmp_path / "link"
    assert (
        writable_file_problem(str(safe))
        == writable_file_problem(f"{tmp_path}/missing/run")
        == replaceable_path_problem("/")
        == ""
    )
    link.symlink_to(home / "bin")
    for path in (home / "bin/run", home / "missing", link / "run", home / "bin/../../safe/run"):
        assert writable_file_problem(str(path)) == f"user nobody can change the directory {home}"
    assert writable_file_problem("/tmp/anybody/can/create/this") == "every user can change the directory /tmp"
    assert (replaceable_path_problem(str(home)), writable_file_problem(str(home))) == (
        "",
        f"user nobody can change {home}",
    )
    shutil.chown(safe, group="nogroup")
    safe.chmod(0o775)
    assert writable_file_problem(str(safe)) == f"the members of group 65534 can change {safe}"


@pytest.mark.root
@pytest.mark.parametrize(
    ("kind", "given", "unsafe"),
    [
        ("generic_application", {"command_line": "HOME/bin/run now", "user": "root"}, ["command_line"]),
        ("generic_application", {"command_line": "HOME/bin/run now", "user": "nobody"}, []),
        ("generic_application", {"command_line": "ls tmp /dev/null HOME/missing", "user": "root"}, []),
        *(
            ("generic_application", {"command_line": command, "user": "root"}, ["command_line"])
            for command in (
                "env A=1 python3 HOME/bin/run",
                "bash -o pipefail HOME/bin/run",
                "sh -c 'true;HOME/bin/run'",
                "true --settings=HOME/bin/run",
                "SAFE/wrapped",
            )
        ),
        (
            "generic_application",
            {"command_line": "true", "user": "root", "environment": ["PATH=/usr/bin:HOME"]},
            ["command_line"],
        ),
        (
            "generic_application",
            {"command_line": "python3 -m main", "user": "root", "working_directory": "HOME"},
            ["working_directory"],
        ),
        (
            "generic_application",
            {"command_line": "sh run", "user": "root", "working_directory": "HOME/bin"},
            ["command_line", "working_directory"],
        ),
        ("scheduled_job", {"command_line": "HOME/bin/run", "user": "root", "schedule": "* * * * *"}, ["command_line"]),
        ("generic_script", {"script": "HOME/bin/run", "user": "root"}, ["script"]),
        ("container", {"image": "a", "volumes": ["HOME:/a", "named:/b"], "command": "HOME/bin/run"}, []),
        ("container", {"image": "a", "volumes": ["/srv:/a", "HOME/bin:/b:ro"]}, ["volumes"]),
        ("virtual_machine", {"domain": "a", "definition": "HOME/bin/run"}, ["definition"]),
        ("file_system", {"device": "//server/share", "mount_point": "HOME/data"}, ["mount_point"]),
    ],
)
def test_change_warns_about_the_paths_that_root_would_use(
    home: Path, kind: str, given: dict[str, str | list[str]], unsafe: list[str]
) -> None:
    def placed(value: str | list[str]) -> PropertyValue:
        if isinstance(value, list):
            return [str(placed(one)) for one in value]
        return value.replace("HOME", str(home)).replace("SAFE", str(home.parent / "safe"))

    (home.parent / "safe/wrapped").write_text(f"#!/usr/bin/env {home}/bin/run\n")
    manifest = find_manifest(kind)
    values = resolve_properties(manifest, {name: placed(value) for name, value in given.items()})
    assert [check.property for check in path_checks(manifest.properties, values) if not check.passed] == unsafe
    apply_warns = bool(set(unsafe) - {"mount_point", "working_directory"})
    assert (InstalledTypes().violation(kind, "name", values) is not None) == apply_warns


@pytest.mark.root
@pytest.mark.parametrize(
    "command",
    [
        "env A=/tmp python3 -W ignore DIR/run",
        "env PATH=DIR:/usr/bin true",
        "env -C DIR ./run",
        "env -S 'sh -e DIR/run'",
        "nice -n 5 timeout -s KILL 1.5s DIR/appears-later",
        "flock -w 5 /tmp/lock DIR/run /tmp/data",
        "flock /tmp/lock -c 'DIR/run now'",
        "bash -eo pipefail DIR/run",
        "sh -ec 'true >/tmp/log; A=1 exec DIR/run /tmp/data'",
        "sh -c 'cd DIR && ./run'",
        "sh -c '. DIR/run'",
        "env SCRIPT",
        "sh -c 'A=$(cat /tmp/a; echo $(id)); DIR/run --host `cat /tmp/b`'",
        "sh -c 'export PATH=$PATH:/opt/bin; sh DIR/run'",
        "perl -W DIR/run",
        "ionice --class idle flock LOCK DIR/run",
        "time -f %e -ao /tmp/times DIR/run",
        "sh -c 'export PATH=DIR; A=$B run'",
        """sh -c 'cut -d ";" /tmp/data &>/tmp/log | DIR/run'""",
        "sh -c 'cd /tmp; exec $A/run; ~/run; sh $A/run; env PATH=$PATH true; cd $A; ./run; DIR/run; A=$(cat /tmp/a)'",
    ],
)
def test_wrapper_does_not_hide_the_code_of_a_user(home: Path, command: str) -> None:
    def problem(directory: Path) -> str:
        (script := home.parent / "safe/script").write_text(f"#!/usr/bin/env {directory}/run\n")
        words = command.replace("DIR", str(directory)).replace("SCRIPT", str(script))
        return writable_code_problem(shlex.split(f"/usr/bin/{words}"))

    assert "user nobody can change" in problem(home / "bin")
    assert problem(home.parent / "safe") == ""


@pytest.mark.root
async def test_root_starts_no_program_whose_code_a_user_can_replace(home: Path, tmp_path: Path) -> None:
    script = tmp_path / "safe/script"
    script.write_text(f"#!{home}/bin/run\n")
    script.chmod(0o755)
    with hosted_processes(tmp_path) as processes:
        sandbox = await processes.open_sandbox(lambda: None)
        for program in (
            Program(arguments=(f"{home}/bin/run",), user="root"),
            Program(arguments=("./run",), user="", working_folder=f"{home}/bin"),
            Program(arguments=("run",), user="root", environment={"PATH": f"{home}/bin:/usr/bin"}),
            Program(arguments=("sh", "-e", f"{home}/bin/run"), user="root"),
            Program(arguments=(str(script),), user="root"),
            Program(arguments=("nice", "run"), user="root", environment={"PATH": f"/usr/bin:{home}/bin"}),
        ):
            with pytest.raises(CannotStart, match="must not run as root, because user nobody can change the directory"):
                await sandbox.call(program, limit_ms=20_000)
        assert not (tmp_path / "ran").exists()
        await sandbox.call(Program(arguments=(f"{tmp_path}/safe/run",), user="root"), limit_ms=20_000)
        assert (tmp_path / "ran").exists()
        await sandbox.kill()


@pytest.mark.root
async def test_root_runs_no_alert_command_that_a_user_can_replace(home: Path, tmp_path: Path) -> None:
    receiver = AlertReceiver(name="pager", mode="command", target=f"{home}/bin/run", user="root")
    message = AlertMessage(id="1", state="began", cluster="c", severity="error", kind="k", what="w", at="", text="")
    assert "user nobody can change" in await RealAlertSender().send(receiver, {}, message)
    assert not (tmp_path / "ran").exists()


@pytest.mark.root
async def test_root_runs_no_fence_agent_that_a_user_can_replace(home: Path, tmp_path: Path) -> None:
    (home / "bin/run").rename(home / "bin/fence_own")
    assert "user nobody can change" in str(await FenceAgentRunner(f"{home}/bin").call("fence_own", {}, 20))
    assert not (tmp_path / "ran").exists()


@pytest.mark.root
def test_root_loads_no_type_below_a_directory_of_a_user(home: Path) -> None:
    (home / "bin/own.py").touch()
    with pytest.raises(TypeLoadError, match="user nobody can change the directory"):
        load_type_class(home / "bin/own.py")


@pytest.mark.root
async def test_quorum_directory_of_a_user_is_refused_and_his_link_is_not_followed(home: Path, tmp_path: Path) -> None:
    storage = DirectoryStorage(home, timeout_s=20)
    assert [one.code for one in await storage.check()] == ["quorum_directory_unsafe"]
    (home / "member").symlink_to(tmp_path / "safe")
    with pytest.raises(ClaimRefused, match="member is a symbolic link"):
        await storage.claim("cluster", 1, unchanged_claim=None, newest=RaftPosition())
