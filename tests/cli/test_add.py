"""`quorate add`: one command, and one change, for a whole service."""

from __future__ import annotations

import json
import os
import pty
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
from in_memory.command_line import CommandLine

from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.membership import MemberRecord, WatchdogStatus
from quorate.model.cluster.versions import LOCAL_SOFTWARE_INFO
from quorate.model.resources.node_check import PREFLIGHT_TIMEOUT_S, PreflightRequest
from quorate.model.resources.replication import ReplicaStatus
from quorate.output.service_templates import SERVICE_TEMPLATES, ServiceTemplate, equivalent_command
from quorate.schema import api

ANSWERS = {
    "name": "web",
    "address": "10.77.9.100/24",
    "health_check": "tcp://10.77.9.100:80",
    "command_line": "/bin/sleep 9",
    "user": "nobody",
    "instances": "",
    "parameters": "state=/run/dummy",
    "image": "docker.io/library/nginx:1.27",
    "definition": "/etc/web.xml",
    "domain": "www",
    "disposable_paths": "/var/lib/www",
    "device": "/dev/disk/by-id/one",
    "mount_point": "/srv/data",
    "file_system": "xfs",
    "replicated": "",
    "minor": "",
    "directory": "/srv/data/public",
    "clients": "10.77.9.0/24",
    "password": "nobody guesses this",
    "users": "ann=nobody guesses this",
    "start": "no",
    "backup_options": "repo1-path=/mnt/backup",
}


def resources_of(line: CommandLine, group: str) -> dict[str, dict[str, object]]:
    return {one["name"]: one for one in json.loads(line.run("group", "show", group, "--json"))["resources"]}


def leave_one_node_up(line: CommandLine) -> None:
    """Only node1 responds here, and every node that is up must say that a new virtual machine is off."""
    for node in (2, 3):
        line.do(line.world.put((keys.member_key(node), MemberRecord(node=node, state="down", incarnation=f"{node}.a"))))


@pytest.mark.parametrize("template", [one for one in SERVICE_TEMPLATES if one.key != "agent"], ids=lambda one: one.key)
def test_command_that_the_console_shows_creates_the_same_service(
    line: CommandLine, template: ServiceTemplate, tmp_path: Path
) -> None:
    if template.key == "vm":
        leave_one_node_up(line)
    given = {one.name: ANSWERS.get(one.name, "nginx") for one in template.questions if not one.is_routing}
    given |= {"type": "generic_script", "parameters": "script=/bin/true user=root"} if template.key == "type" else {}
    answers = {**given, "template": template.key, "start": "no", "node:node2": "first"}
    command = equivalent_command(answers)
    assert ANSWERS["password"] not in command
    (tmp_path / "password").write_text(given.get("users", ANSWERS["password"]))
    (tmp_path / "password").chmod(0o600)
    line.run(*shlex.split(command.replace("=FILE", f"={tmp_path}/password"))[1:])
    made = resources_of(line, "web")
    assert made.keys() == {one.name for one in template.resources(answers)}
    for wanted in template.resources(answers):
        properties = made[wanted.name]["properties"]
        assert isinstance(properties, dict)
        secrets = {"password": None, "users": None}
        assert (wanted.properties | secrets).items() <= (properties | secrets).items()
        assert made[wanted.name]["depends_on"] == wanted.depends_on


def test_service_is_one_change_and_the_command_names_the_next_one(line: CommandLine) -> None:
    words = (
        "add",
        "web",
        "--program",
        "/bin/sleep 9",
        "user=nobody",
        "restart_threshold=7",
        "--address",
        "10.77.9.100",
    )
    assert "address, server come online" in line.run(*words, "--dry-run")
    assert line.run(*words, "--no-start") == "web is created, and offline\nnext: quorate group start web --wait\n"
    assert len(json.loads(line.run("history", "list", "--json"))["changes"]) == 1
    assert "7" in line.run("resource", "show", "server").partition("restart_threshold")[2].splitlines()[0]


def test_second_database_needs_its_own_directory_and_port_and_a_group_is_no_resource(line: CommandLine) -> None:
    line.run("add", "db", "--postgresql", "--no-start")
    refused = line.run("add", "db2", "--postgresql", "--no-start", status=2)
    assert "data_directory_in_use" in refused
    assert "already uses port 5432" in refused
    line.run("add", "db2", "--postgresql", "--no-start", "port=5433", "data_directory=/var/lib/postgresql/15/second")
    assert "name one of its resources: db/server" in line.run("resource", "show", "db", status=2)


def test_new_database_comes_with_the_command_to_log_in(line: CommandLine) -> None:
    shown = line.run("add", "db", "--postgresql", "--no-start", "port=5433", "user=nobody")
    assert "sudo -u nobody psql -p 5433 postgres\n" in shown


def test_service_that_has_not_started_in_time_is_kept(line: CommandLine) -> None:
    shown = line.run("add", "web", "--program", "/bin/sleep 9", "user=nobody", "--timeout", "0", status=3)
    assert "web: not complete yet" in shown
    assert resources_of(line, "web")["server"]["desired_state"] == "online"


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ("", ["service_kind_unclear"]),
        ("--unit nginx --postgresql", ["service_kind_unclear"]),
        ("--share /srv/a", ["--disk", "--mount-point"]),
        ("--unit nginx --mount-point /srv", ["--disk"]),
        (
            "--program /bin/true --address 10.77.9.300/24",
            ["at address.properties.address", "at server.properties.user"],
        ),
        ("--program /bin/true user=nobody --address 10.77.9.3/x", ["at address.properties.prefix_length"]),
        ("--program /bin/true user=nobody --preferred node9", ["at group.preferred_owners"]),
    ],
)
def test_wrong_input_gets_all_its_problems_and_creates_nothing(line: CommandLine, words: str, said: list[str]) -> None:
    shown = line.run("add", "web", *words.split(), status=2)
    assert [one for one in said if one not in shown] == [], shown
    assert json.loads(line.run("group", "list", "--json"))["groups"] == []


def test_refused_service_is_not_announced(line: CommandLine) -> None:
    assert "creating" not in line.run("add", "web", "--program", "/bin/true", status=2)
    assert "--disk, --address" in line.run("add", "web", status=2)


def test_service_that_needs_a_watchdog_or_a_fence_device_gets_a_warning(line: CommandLine) -> None:
    line.run("add", "files", "--disk", "/dev/disk/by-id/one", "--mount-point", "/srv/data", "--no-start")
    assert "[watchdog_missing at group.files]" in line.printed[-1]
    line.run("add", "web", "--program", "/bin/sleep 9", "user=nobody", "--no-start")
    assert "watchdog" not in line.printed[-1]


def test_service_on_virtual_nodes_is_told_that_its_storage_needs_a_fence_device(line: CommandLine) -> None:
    for node in (1, 2, 3):
        software = replace(LOCAL_SOFTWARE_INFO, is_virtual=True)
        watchdog = WatchdogStatus(incarnation=f"{node}.a", device="softdog")
        line.do(line.world.put((keys.node_status_key(node, "software"), software)))
        line.do(line.world.put((keys.node_status_key(node, "watchdog"), watchdog)))
    line.run("add", "files", "--disk", "a:/b", "--mount-point", "/srv/data", "--file-system", "nfs", "--no-start")
    assert "[disk_needs_fencing at group.files]" in line.printed[-1]
    assert "watchdog_missing" not in line.printed[-1]


def test_address_of_another_group_or_of_an_instance_gets_only_a_warning(line: CommandLine) -> None:
    line.run("add", "web", "--address", "10.77.9.100/24", "--no-start")
    line.run("add", "shop", "--address", "10.77.9.100/24", "--no-start")
    assert "[value_in_use" in line.printed[-1]
    line.run("resource", "copy", "web/address", "second")
    assert "[value_in_use" in line.printed[-1]
    line.run("resource", "set", "second", "prefix_length=25")


@pytest.mark.parametrize(
    "command",
    [
        "add second --address fd00:0::9/64",
        "group start spare",
        "resource start spare/address",
        "resource set shop/address address=fd00::9",
        "resource create more --group shop --type ip_address --set address=fd00::9 --set prefix_length=64",
    ],
)
def test_second_group_cannot_start_with_an_address_that_is_in_use(line: CommandLine, command: str) -> None:
    """It would keep trying, and take the address during a failover of the first group."""
    for group, address in (("web", "fd00::9"), ("spare", "fd00::9"), ("shop", "fd00::8")):
        line.run("add", group, "--address", f"{address}/64", "--no-start")
    line.run("group", "start", "web")
    line.run("group", "start", "shop")
    said = line.run(*command.split(), status=2)
    assert ("[value_taken" in said, "web/address" in said) == (True, True), said
    line.run("group", "stop", "web")
    line.run(*command.split(), "--dry-run")


@pytest.mark.parametrize("change", ["resource set spare/address address=10.77.9.101", "resource delete spare/address"])
def test_revert_gives_no_online_group_an_address_that_is_in_use(line: CommandLine, change: str) -> None:
    for group in ("web", "spare"):
        line.run("add", group, "--address", "10.77.9.100/24", "--no-start")
    line.run(*change.split())
    made = json.loads(line.run("history", "list", "--json"))["changes"][0]["id"]
    for group in ("web", "spare"):
        line.run("group", "start", group)
    assert "[value_taken" in line.run("history", "revert", made, status=2)
    line.run("group", "stop", "spare")
    line.run("history", "revert", made)


@pytest.mark.parametrize(("old", "new"), [("blue", "green"), ("green", "blue")])
def test_file_gives_an_address_to_another_group_in_any_order(
    line: CommandLine, tmp_path: Path, old: str, new: str
) -> None:
    for group in ("blue", "green"):
        line.run("add", group, "--address", "10.77.9.100/24", "--no-start")
    line.run("group", "start", old)
    states = {old: {"state": "offline"}, new: {"state": "online"}}
    (tmp_path / "file").write_text(json.dumps({"groups": states}, sort_keys=True))
    line.run("apply", "-f", str(tmp_path / "file"))
    assert json.loads(line.run("group", "show", new, "--json"))["desired_state"] == "online"


def test_history_of_a_group_has_the_changes_of_its_resources(line: CommandLine) -> None:
    for group in ("web", "shop"):
        line.run("add", group, "--program", "/bin/sleep 9", "user=nobody", "--no-start")
        line.run("resource", "set", f"{group}/server", "user=daemon")
    shown = line.run("history", "list", "--object", "web")
    assert "user=daemon" in shown
    assert "shop" not in shown


def test_whole_file_of_tsig_keygen_is_refused_as_a_key(line: CommandLine, tmp_path: Path) -> None:
    line.run("group", "create", "web")
    words = "resource create www --group web --type network_name name=a.test address=192.0.2.7 server=192.0.2.53"
    create = (*words.split(), "key_name=k", "--secret-file", f"key={tmp_path}/key")
    (tmp_path / "key").write_text('key "k" {\n\talgorithm hmac-sha256;\n\tsecret "c2VjcmV0MQ==";\n};\n')
    refused = line.run(*create, status=2)
    assert "only the text after `secret`" in refused
    assert "c2VjcmV0MQ" not in refused
    (tmp_path / "key").write_text("c2Vj cmV0MQ==\n")
    line.run(*create)


@pytest.mark.parametrize(
    ("made", "changed", "waits"),
    [
        ("virtual_machine domain=a definition=/a.xml", "migrate_to=qemu+ssh://{node}/system", False),
        ("virtual_machine domain=a definition=/a.xml", "definition=/b.xml", True),
        ("scheduled_job schedule=@daily command_line=/bin/true user=nobody", "schedule=@hourly", True),
    ],
)
def test_set_says_if_a_value_counts_only_from_the_next_start(
    line: CommandLine, made: str, changed: str, waits: bool
) -> None:
    leave_one_node_up(line)
    line.run("group", "create", "web")
    line.run("resource", "create", "server", "--group", "web", "--type", *made.split())
    line.do(line.world.assign("web", 1))
    line.run("group", "start", "web")
    line.do(line.world.report_desired_states("web"))
    line.run("resource", "set", "server", changed)
    assert ("only after its next start" in line.printed[-1]) == waits


REPLICATED = ("--disk", "/dev/vg0/a", "--replicated", "--mount-point", "/srv/a", "--no-start")


def test_console_command_creates_a_service_on_a_replicated_disk_without_a_watchdog(line: CommandLine) -> None:
    answers = {**ANSWERS, "template": "share", "replicated": "yes", "minor": "2"}
    answers |= {"node:node1": "", "node:node2": "never", "node:node3": ""}

    line.run(*shlex.split(equivalent_command(answers))[1:], "device@node3=/dev/vg1/a")

    assert "watchdog" not in line.printed[-1]
    made = resources_of(line, "web")
    assert made["replicated-disk"]["possible_owners"] == ["node1", "node3"]
    wanted = {"device": ANSWERS["device"], "device@node3": "/dev/vg1/a", "minor": 2, "file_system": "xfs"}
    assert made["replicated-disk"]["properties"] == wanted
    assert made["disk"]["properties"] == {"device": "/dev/drbd2", "mount_point": "/srv/data", "file_system": "xfs"}
    assert [made[name]["depends_on"] for name in ("disk", "server")] == ["[replicated-disk]", "[disk]"]
    assert "required proof" not in line.run("group", "show", "web")
    line.run("resource", "set", "web/disk", "--set", "device=/dev/drbd3")
    assert "required proof" in line.run("group", "show", "web")


def test_replicated_disk_needs_two_nodes_and_its_own_number_and_has_no_choice_of_durability(line: CommandLine) -> None:
    assert "[pair_needs_two_owners" in line.run("add", "a", *REPLICATED, status=2)
    line.run("add", "a", *REPLICATED, "--possible-owner", "node1,node2")

    assert "minor=1" in line.run("add", "b", *REPLICATED, "--possible-owner", "node1,node2", status=2)
    second = ("--type", "replicated_disk", "--possible-owner", "node1,node2", "--set", "device=/dev/b")
    line.run("group", "create", "b")
    same_port = ("--set", "minor=1", "--set", "port=7788")
    assert "already uses port 7788" in line.run(
        "resource", "create", "b", "--group", "b", *second, *same_port, status=2
    )
    assert "[pair_has_no_choice" in line.run(
        "resource", "set", "a/replicated-disk", "--required-standbys", "1", status=2
    )


def test_preview_says_if_a_disk_would_be_formatted(line: CommandLine) -> None:
    words = ("add", "a", *REPLICATED, "--possible-owner", "node1,node2", "--dry-run")
    assert "would format /dev/vg0/a" in line.run(*words)
    assert "would format" not in line.run(*words, "take_over_from=node1")


def test_preview_says_that_a_unit_would_stop_on_other_nodes(line: CommandLine) -> None:
    said = "Only the cluster could start nginx.service. It would stop on all nodes that do not run the group."
    assert said in line.run("add", "a", "--unit", "nginx", "--dry-run")
    assert "could start" not in line.run("add", "a", "--program", "/bin/sleep 9", "user=nobody", "--dry-run")


def test_wrong_node_with_the_data_is_the_only_error_also_beside_another_disk(line: CommandLine) -> None:
    line.run("add", "a", *REPLICATED, "--possible-owner", "node1,node2")
    second = ("add", "b", "--disk", "/dev/b", "--replicated", "minor=1", "--mount-point", "/srv/b", "--no-start")

    printed = line.run(*second, "take_over_from=node3", "--possible-owner", "node1,node2", status=2)

    assert (printed.count("error:"), "valid data: node1 or node2" in printed) == (1, True)
    line.run(*second, "take_over_from=Node2", "--possible-owner", "node1,node2")


@pytest.mark.parametrize(
    ("change", "next_change"),
    [("minor=4", "device=/dev/drbd4"), ("--possible-owner node1,node3", "--possible-owner node1,node3")],
)
def test_change_of_a_replicated_disk_names_the_change_that_its_file_system_needs(
    line: CommandLine, change: str, next_change: str
) -> None:
    line.run("add", "a", *REPLICATED, "--possible-owner", "node1,node2")

    line.run("resource", "set", "a/replicated-disk", *change.split())

    assert f"quorate resource set a/disk {next_change}" in line.printed[-1]
    line.run("resource", "set", "a/disk", *next_change.split())


@pytest.mark.parametrize(
    ("change", "warns"),
    [("device=/dev/b", True), ("--possible-owner node1,node3", True), ("device@node1=/dev/b", False)],
)
def test_change_warns_only_if_it_gives_up_a_disk_that_has_the_data(line: CommandLine, change: str, warns: bool) -> None:
    line.run("add", "a", *REPLICATED, "--possible-owner", "node1,node2")
    key = keys.replica_status_key(2, str(resources_of(line, "a")["replicated-disk"]["id"]))
    line.do(line.world.put((key, ReplicaStatus(incarnation="2.a", data="d", complete=True))))

    line.run("resource", "set", "a/replicated-disk", *change.split(), "--dry-run")

    assert ("/dev/vg0/a on node2 has the data" in line.printed[-1]) == warns


def add_disk(name: str) -> tuple[str, ...]:
    return "add", name, "--disk", f"/dev/{name}", "--mount-point", f"/srv/{name}", "--no-start"


@pytest.mark.parametrize("answer", ["lease_ms=12000", "lease_ms=1400", "profile=fast"])
def test_status_warns_from_the_first_disk_until_somebody_chooses_the_lease(line: CommandLine, answer: str) -> None:
    line.run("cluster", "set", "profile=default")
    assert "lease_not_chosen" not in line.run("status", "--json")
    line.run(*add_disk("one"))
    advice = "lease_ms=12000 (recommended: survives pauses and outages of 10 s; takeover within 14.8 s)"
    assert advice in line.printed[-1]
    assert "lease_ms=1400 (as now: killed after 1.4 s; takeover within 2.2 s)" in line.printed[-1]
    assert "lease_not_chosen" not in line.run(*add_disk("two"), "--json")
    assert "lease_not_chosen" in line.run("status", "--json")
    line.run("cluster", "set", answer)
    assert "lease_not_chosen" not in line.run("status", "--json")


@pytest.mark.parametrize(("typed", "lease_ms"), [("1", 12_000), ("later", 0)])
def test_person_at_a_terminal_is_asked_for_the_lease(line: CommandLine, typed: str, lease_ms: int) -> None:
    line.run("cluster", "set", "profile=default")
    ours, theirs = pty.openpty()
    os.write(ours, f"{typed}\n".encode())
    words, environment = (sys.executable, "-m", "quorate", *add_disk("one")), {"QUORATE_ROOT": str(line.root)}
    subprocess.run(words, stdin=theirs, stderr=theirs, env=os.environ | environment, check=True, timeout=240)
    os.close(theirs)
    shown = os.read(ours, 1 << 16).decode()
    os.close(ours)
    assert "1) lease_ms=12000 (recommended" in shown
    assert ("lease_not_chosen" in shown) == (not lease_ms)
    assert line.world.view.cluster_spec.lease_ms == lease_ms


def test_client_waits_for_all_checks_of_a_node_that_hangs(line: CommandLine) -> None:
    timed_out = list[PreflightRequest]()

    async def time_out(request: PreflightRequest) -> None:
        timed_out.append(request)

    line.world.check_node = time_out
    disk = ("--disk", "/dev/disk/by-id/one", "--mount-point", "/srv/data")
    line.run("add", "db", "--postgresql", *disk, "--dry-run")
    assert len(timed_out) > 2
    assert len(timed_out) * PREFLIGHT_TIMEOUT_S < api.APPLY_BATCH.timeout_s
