"""Two nodes say if they could run a resource that does not exist yet, and the command line warns."""

from __future__ import annotations

import asyncio
import re
import shutil
from pathlib import Path

import pytest
from in_memory.two_nodes import TwoNodes

from quorate.client import open_cluster
from quorate.model.resources.node_check import (
    SAME_DISK_CHECK_CODE,
    VALID_PROPERTIES_CHECK_CODE,
    NodeCheck,
    PreflightRequest,
    PreflightResult,
)
from quorate.resources.replicated_disk.content import DiskContent
from quorate.resources.replicated_disk.manifest import Settings
from quorate.resources.replicated_disk.node_checks import check_disk_content
from quorate.schema import api
from quorate.schema.preflight import ResourcePreflightRequest, ResourcePreflightResponse

TYPE = "generic_application"
PROGRAM = ("--set", "user=root", "--set", "command_line=/opt/shop")


def ask() -> ResourcePreflightResponse:
    request = ResourcePreflightRequest(type=TYPE, properties={"command_line": "/opt/shop", "user": "root"})
    with open_cluster("alpha") as cluster:
        return cluster.call(api.RUN_PREFLIGHT(body=request))


def create(nodes: TwoNodes, *words: str, status: int = 0) -> str:
    """Create a resource through node 1, which can reach node 2. Return everything that the command prints."""
    through = ("--endpoint", f"https://127.0.0.1:{nodes.first.port}")
    nodes.line.run("resource", "create", "shop", "--group", "web", *through, "--type", *words, status=status)
    return nodes.line.printed[-1]


def check(code: str, words: str, place: str, *, passed: bool) -> tuple[NodeCheck, ...]:
    return (NodeCheck(code=code, words=words, passed=passed, property=place),)


@pytest.fixture
def lacking(nodes: TwoNodes) -> TwoNodes:
    """Two nodes, of which the second one does not have the program."""
    for world in nodes.worlds:
        found = check("program_installed", "/opt/shop is installed", "command_line", passed=world.node == 1)
        world.checks[TYPE] = found
    return nodes


def test_each_node_is_asked_for_itself(lacking: TwoNodes) -> None:
    (found,) = ask().checks
    assert (found.passed, found.passed_on, found.failed_on) == (False, ("node1",), ("node2",))


@pytest.mark.parametrize("options", [(), ("--dry-run",)])
def test_command_line_warns_of_what_a_node_lacks_and_creates_the_resource(
    lacking: TwoNodes, options: tuple[str, ...]
) -> None:
    printed = create(lacking, TYPE, *PROGRAM, *options)
    assert "/opt/shop is installed on 1 of the 2 nodes that are up, not on node2 [node_check_failed at" in printed
    assert ("shop" in lacking.line.run("resource", "list")) == (not options)


def test_command_line_is_silent_if_the_other_nodes_are_possible_owners(lacking: TwoNodes) -> None:
    assert create(lacking, TYPE, *PROGRAM, "--possible-owner", "node1") == "shop: created\n"


def test_resource_is_refused_if_its_systemd_unit_exists_on_no_node(nodes: TwoNodes, tmp_path: Path) -> None:
    unit, file = "systemd:no-such", tmp_path / "cluster.yaml"
    file.write_text(f"groups: {{web: {{resources: {{shop: {{type: '{unit}'}}}}}}}}")
    for world in nodes.worlds:
        world.checks[unit] = check("unit_exists", "the unit exists", "type", passed=False)
    through = ("--endpoint", f"https://127.0.0.1:{nodes.first.port}")
    applied = nodes.line.run("apply", "-f", str(file), *through, status=2)
    for printed in (applied, create(nodes, unit, status=2)):
        assert "no-such.service does not exist on any node that is up [unit_on_no_node at" in printed
    assert "shop" not in nodes.line.run("resource", "list")
    assert "the unit does not exist on any node" in create(nodes, unit, "--ignore-agent", "--dry-run")
    nodes.worlds[1].checks[unit] = check("unit_exists", "the unit exists", "type", passed=True)
    assert "unit_on_no_node" in create(nodes, unit, "--possible-owner", "node1", status=2)
    printed = create(nodes, unit)
    assert "the unit exists on 1 of the 2 nodes that are up, not on node1 [node_check_failed" in printed
    assert "type_misses_something" not in printed
    assert "shop" in nodes.line.run("resource", "list")


@pytest.mark.slow
def test_silent_node_is_named_and_the_resource_is_created(lacking: TwoNodes, monkeypatch: pytest.MonkeyPatch) -> None:
    async def be_silent(question: PreflightRequest) -> None:
        del question
        await asyncio.Event().wait()

    monkeypatch.setattr(lacking.worlds[1], "check_node", be_silent)
    monkeypatch.setattr("quorate.api.handlers.preflight_handlers.PREFLIGHT_TIMEOUT_S", 0.1)
    assert ask().unreachable == ("node2",)
    assert "node2 [nodes_not_checked]" in create(lacking, TYPE, *PROGRAM)
    assert "shop" in lacking.line.run("resource", "list")


def test_command_line_warns_only_of_the_properties_that_are_changed(lacking: TwoNodes) -> None:
    create(lacking, TYPE, *PROGRAM)
    words = ("resource", "set", "shop", "--endpoint", f"https://127.0.0.1:{lacking.first.port}", "--set")
    lacking.line.run(*words, "command_line=/opt/shop --fast")
    assert "not on node2 [node_check_failed at properties.command_line" in lacking.line.printed[-1]
    lacking.line.run(*words, "command_line=/opt/shop --fast", "--set", "user=nobody")
    assert "node_check_failed" not in lacking.line.printed[-1]


def test_unsafe_path_has_its_own_warning_also_if_only_the_user_is_changed(nodes: TwoNodes) -> None:
    create(nodes, TYPE, "--set", "user=nobody", "--set", "command_line=/opt/shop")
    unsafe = NodeCheck(code="path_safe", words="", passed=False, reason="eve can change it", property="command_line")
    for world in nodes.worlds:
        world.checks[TYPE] = (unsafe,)
    nodes.line.run(
        "resource", "set", "shop", "--endpoint", f"https://127.0.0.1:{nodes.first.port}", "--set", "user=root"
    )
    assert "command_line is not safe on node1 and node2: eve can change it [path_unsafe_on" in nodes.line.printed[-1]
    assert "--possible-owner" not in nodes.line.printed[-1]


@pytest.mark.root
def test_alert_command_and_backup_directory_that_a_user_can_redirect_get_a_warning(
    nodes: TwoNodes, tmp_path: Path
) -> None:
    (home := tmp_path / "home").mkdir()
    shutil.chown(home, "nobody")
    (home / "link").symlink_to("/etc")
    for words, warns in (
        (("alert", "create", "first", "--command", f"{home}/page", "--user", "root"), True),
        (("alert", "set", "first", "--user", "nobody"), False),
        (("alert", "set", "first", "--user", "root"), True),
        (("cluster", "set", f"backup_directory={home}/link"), True),
    ):
        nodes.line.run(*words)
        assert ("path_unsafe" in nodes.line.printed[-1]) == warns, words


def test_add_changes_nothing_if_no_node_can_have_the_address(nodes: TwoNodes) -> None:
    through = ("--endpoint", f"https://127.0.0.1:{nodes.first.port}")
    add = ("add", "shop", "--program", "/bin/true", "user=root", "--address", "192.0.2.10/24", "--no-start", *through)
    for world in nodes.worlds:
        world.checks["ip_address"] = check("interface_exists", "there is an interface", "address", passed=False)
    assert "there is no interface on any node that is up [address_on_no_node" in nodes.line.run(*add, status=2)
    assert "shop" not in nodes.line.run("group", "list")
    nodes.worlds[1].checks["ip_address"] = check("interface_exists", "there is an interface", "address", passed=True)
    nodes.line.run(*add)


def run_machine_on(nodes: TwoNodes, *numbers: int) -> None:
    for world in nodes.worlds:
        world.checks["virtual_machine"] = check("not_running", "it is off", "domain", passed=world.node not in numbers)


def ways_to_a_machine(nodes: TwoNodes, tmp_path: Path) -> list[tuple[str, ...]]:
    """Return all commands that create a virtual machine for node1. The console sends the requests of the first two."""
    machine = "{type: virtual_machine, properties: {domain: mail, definition: /etc/mail.xml}}"
    file = tmp_path / "cluster.yaml"
    group = f"{{state: online, preferred_owners: [node1], resources: {{mail: {machine}}}}}"
    file.write_text(f"groups: {{mail: {group}}}")
    ways = (
        "add mail --vm /etc/mail.xml --preferred node1 --no-start",
        "resource create mail --group web --type virtual_machine domain=mail definition=/etc/mail.xml",
        f"apply -f {file}",
    )
    return [(*way.split(), "--ignore-agent", "--endpoint", f"https://127.0.0.1:{nodes.first.port}") for way in ways]


@pytest.mark.slow
def test_virtual_machine_is_created_only_if_it_is_off_or_runs_on_its_owner(nodes: TwoNodes, tmp_path: Path) -> None:
    for way in ways_to_a_machine(nodes, tmp_path):
        for numbers, said in (((2,), "node2"), ((1, 2), "node1 and node2")):
            run_machine_on(nodes, *numbers)
            assert f"already runs on {said}," in nodes.line.run(*way, status=2), way
        for allowed in ((), (1,)):
            run_machine_on(nodes, *allowed)
            nodes.line.run(*way, "--dry-run")
    assert "mail" not in nodes.line.run("resource", "list")


def test_running_virtual_machine_is_taken_over_only_where_its_group_must_start(nodes: TwoNodes) -> None:
    through = ("--endpoint", f"https://127.0.0.1:{nodes.first.port}")
    add = ("add", "mail", "--vm", "/etc/mail.xml", "--dry-run", *through)
    run_machine_on(nodes, 2)
    for more in ((), ("--preferred", "node1,node2"), ("--preferred", "node2", "--possible-owner", "node1")):
        assert "[runs_already" in nodes.line.run(*add, *more, status=2)
    nodes.line.run(*add, "--preferred", "node2")
    nodes.line.run("node", "pause", "node2")
    assert "[runs_already" in nodes.line.run(*add, "--preferred", "node2", status=2)


def test_no_virtual_machine_is_created_while_a_node_stays_silent(
    nodes: TwoNodes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    responds = False

    async def answer_late(_request: PreflightRequest) -> PreflightResult | None:
        return PreflightResult() if responds else None

    monkeypatch.setattr(nodes.worlds[1], "check_node", answer_late)
    ways = ways_to_a_machine(nodes, tmp_path)
    for way in ways:
        assert "node2 [may_run_already" in nodes.line.run(*way, status=2), way
    responds = True
    nodes.line.run(*ways[-1])


@pytest.mark.slow
def test_properties_are_not_stored_while_a_node_that_is_up_has_not_tried_them(
    nodes: TwoNodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def too_slow(_question: PreflightRequest) -> None:
        return None

    create(nodes, "postgresql")
    monkeypatch.setattr(nodes.worlds[1], "check_node", too_slow)
    words = ("resource", "set", "shop", "settings=work_mem=16mb", "--endpoint", f"https://127.0.0.1:{nodes.first.port}")
    assert "node2 could not try the new properties in time" in nodes.line.run(*words, status=2)
    nodes.line.run(*words, "--ignore-agent")


def test_properties_that_one_node_cannot_use_are_not_stored_in_any_way(nodes: TwoNodes, tmp_path: Path) -> None:
    through, file = ("--endpoint", f"https://127.0.0.1:{nodes.first.port}"), tmp_path / "cluster.yaml"
    file.write_text("groups: {web: {resources: {shop: {type: postgresql, properties: {settings: [ssl=on]}}}}}")
    create(nodes, "postgresql")
    failed = NodeCheck(code=VALID_PROPERTIES_CHECK_CODE, words="it works", passed=False, reason="no certificate")
    nodes.worlds[1].checks["postgresql"] = (failed,)
    for words in (
        ("resource", "set", "shop", "settings=ssl=on"),
        ("config", "set", "resource/shop", "settings=ssl=on"),
        ("apply", "-f", str(file)),
        ("resource", "create", "other", "--group", "web", "--type", "postgresql"),
    ):
        printed = nodes.line.run(*words, *through, status=2)
        assert "PostgreSQL cannot use these properties on node2: no certificate [nodes_refuse_values" in printed
    assert "ssl=on" not in nodes.line.run("resource", "show", "shop")
    nodes.line.run("resource", "set", "shop", "settings=ssl=on", "--ignore-agent", *through)
    nodes.line.run("resource", "set", "shop", "description=shop", *through)  # the program does not read it
    nodes.line.run("resource", "set", "shop", "--possible-owner", "node1", *through)
    nodes.line.run("resource", "set", "shop", "settings=ssl=off", *through)


def test_replicated_disk_is_refused_if_a_disk_has_data_or_another_size(nodes: TwoNodes) -> None:
    settings = Settings("/dev/a", 0, 0, "none", None, 100, 0)
    for world, signatures in zip(nodes.worlds, ((), ("ext4",)), strict=True):
        found = DiskContent(size_bytes=world.node << 30, signatures=signatures)
        world.checks["replicated_disk"] = check_disk_content(found, settings, f"node{world.node}")

    printed = create(nodes, "replicated_disk", "--set", "device=/dev/a", "--possible-owner", "node1,node2", status=2)

    assert "not on node2 (it contains ext4" in printed
    assert "(2,147,483,648 bytes) on node2; both must have the same size" in printed
    assert "shop" not in nodes.line.run("resource", "list")


def test_device_of_another_replicated_disk_is_not_taken_for_a_foreign_one(nodes: TwoNodes) -> None:
    disk = ("replicated_disk", "--possible-owner", "node1,node2", "--set")
    nodes.line.run("group", "create", "first")
    nodes.line.run("resource", "create", "disk", "--group", "first", "--type", *disk, "device=/dev/a")
    for world in nodes.worlds:
        world.checks["replicated_disk"] = check("minor_free", "the device is free", "minor", passed=False)

    assert "choose a free number: minor=1" in create(nodes, *disk, "device=/dev/b", status=2)
    assert "[disk_refused" in create(nodes, *disk, "device=/dev/b", "--set", "minor=1", status=2)


def test_second_name_of_a_disk_is_refused_by_each_command(
    nodes: TwoNodes, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def compare(request: PreflightRequest) -> PreflightResult:
        same = NodeCheck(code=SAME_DISK_CHECK_CODE, words="", passed=False, reason="/dev/sdb", property="device")
        is_same = request.properties["device"] == "UUID=1" and "/dev/sdb" in request.other_disks
        return PreflightResult(checks=(same,) * is_same)

    monkeypatch.setattr(nodes.worlds[1], "check_node", compare)
    through, file = ("--endpoint", f"https://127.0.0.1:{nodes.first.port}"), tmp_path / "cluster.yaml"
    shop = "{type: file_system, properties: {device: UUID=1, mount_point: /b}}"
    file.write_text(f"groups: {{web: {{resources: {{shop: {shop}}}}}}}")
    both = tmp_path / "both.yaml"
    first = "first: {type: file_system, properties: {device: /dev/sdb, mount_point: /a}}"
    both.write_text(f"groups: {{web: {{resources: {{{first}, shop: {shop}}}}}}}")
    assert "which belongs to resource web/first" in nodes.line.run("apply", "-f", str(both), *through, status=2)
    disk = ("--group", "web", "--type", "file_system")
    nodes.line.run("resource", "create", "first", *disk, "device=/dev/sdb", "mount_point=/a", *through)
    nodes.line.run("resource", "create", "second", *disk, "device=/dev/sdc", "mount_point=/c", *through)
    for words in (
        ("resource", "create", "shop", *disk, "device=UUID=1", "mount_point=/b"),
        ("resource", "set", "second", "device=UUID=1"),
        ("apply", "-f", str(file)),
    ):
        printed = nodes.line.run(*words, *through, status=2)
        assert "on node2, this is the same disk as /dev/sdb, which belongs to resource web/first" in printed
    nodes.line.run("resource", "set", "first", "device=UUID=1", "--dry-run", *through)  # a better name for its own
    nodes.line.run("resource", "set", "first", "--possible-owner", "node1", *through)
    nodes.line.run("resource", "set", "second", "device=UUID=1", *through)


def test_new_device_of_a_replicated_disk_is_checked_only_on_its_node(nodes: TwoNodes) -> None:
    create(nodes, "replicated_disk", "--possible-owner", "node1,node2", "--set", "device=/dev/a")
    for world in nodes.worlds:
        world.checks["replicated_disk"] = check("disk_empty", f"disk {world.node} is empty", "device", passed=False)
    words = ("resource", "set", "shop", "--dry-run", "--endpoint", f"https://127.0.0.1:{nodes.first.port}")
    nodes.line.run(*words, "device@node2=/dev/b")
    assert re.findall(r"disk (\d) is not empty", nodes.line.printed[-1]) == ["2"]
    nodes.line.run(*words, "resync_rate_mib=7")
    assert "node_check_failed" not in nodes.line.printed[-1]
