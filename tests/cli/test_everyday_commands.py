"""What people type without reading the manual: `remove`, `logs web`, `explain web`, `events` and `status`."""

from __future__ import annotations

import json
import re
from pathlib import Path

from in_memory.command_line import CommandLine
from in_memory.lossy_networks import add_networks

from quorate.model import keys
from quorate.model.base import replace

PROGRAM = ("--program", "/bin/sleep 9", "user=root", "--no-start")


def groups(line: CommandLine) -> list[str]:
    return [one["name"] for one in json.loads(line.run("group", "list", "--json"))["groups"]]


def test_remove_asks_first_and_names_the_data_that_stay(line: CommandLine) -> None:
    line.run("add", "db", "--postgresql", "--address", "10.77.9.100/24", "--no-start")
    assert "--yes" in line.run("remove", "db", status=2)
    line.run("remove", "db", "--dry-run")
    assert "/var/lib/postgresql/quorate (data_directory of server)" in line.printed[-1]
    assert groups(line) == ["db"]
    assert line.run("remove", "db", "--yes").endswith("resource server: removed\ndb: removed; its data stay\n")
    assert "data_kept" in line.printed[-1]
    assert groups(line) == []


def test_backups_need_a_restart_and_a_deleted_group_keeps_its_data(line: CommandLine) -> None:
    line.run("add", "db", "--postgresql", "--address", "10.77.9.100/24", "--no-start")
    line.run("group", "start", "db")
    line.do(line.world.assign("db", 2))
    line.do(line.world.report_desired_states("db"))
    line.run("resource", "set", "db/server", "backup_options=repo1-path=/srv/backups", "--dry-run", "--ignore-agent")
    assert "backups_need_restart" in line.printed[-1]
    line.run("group", "delete", "--stop", "db", "--dry-run")
    assert "data_kept" in line.printed[-1]


def test_remove_deletes_the_address_group_only_of_a_cloned_service(line: CommandLine) -> None:
    line.run("add", "proxy", *PROGRAM, "--instances", "all", "--address", "10.77.9.100/24")
    line.run("add", "web", *PROGRAM)
    line.run("group", "create", "web-address")
    line.run("remove", "proxy", "--dry-run")
    assert len(groups(line)) == 4
    line.run("remove", "proxy", "--yes")
    line.run("remove", "web", "--yes")
    assert groups(line) == ["web-address"]


def test_explain_and_logs_need_only_a_name(line: CommandLine) -> None:
    line.run("add", "web", *PROGRAM, "--address", "10.77.9.100/24")
    for kind, name in (("group", "web"), ("node", "node2"), ("resource", "server"), ("resource", "web/server")):
        assert line.run("explain", name) == line.run("explain", kind, name)
    assert re.search(
        r"no group, node or resource 'wep'.*did you mean web", line.run("explain", "wep", status=2), re.DOTALL
    )
    assert "argument_missing" in line.run("explain", status=2)
    assert "'nod' is not one of" in line.run("explain", "nod", "node1", status=2)
    assert line.run("logs", "web") == "web has no log lines on the nodes that responded\n"


def test_events_prints_the_recent_events_and_exits(line: CommandLine) -> None:
    line.run("events")
    for name in ("one", "two", "three"):
        line.run("group", "create", name)
    events = [json.loads(text) for text in line.run("events", "--json").splitlines()]
    assert [one["subject"] for one in events][-3:] == ["one", "two", "three"]
    assert line.run("events", "--json", "-n", "2") == line.run("events", "--json", "--after", events[-3]["id"])
    assert line.run("events", "--after", events[-1]["id"]) == ""
    assert line.run("events").splitlines()[0] == events[0]["at"][:10]


def test_status_shows_virtual_ips_and_internals_only_with_verbose(line: CommandLine) -> None:
    line.run("add", "web", *PROGRAM, "--address", "10.77.9.100/24")
    assert re.search(r"VIRTUAL IP.*\n +web .* 10\.77\.9\.100 ", line.run("status"))
    line.do(add_networks(line.world))
    for word in ("epoch", "revision", "METRIC"):
        assert word not in line.run("status")
        assert word in line.run("status", "--verbose")


def test_removed_service_leaves_no_dependency_behind_until_it_is_reverted(line: CommandLine, tmp_path: Path) -> None:
    for name in ("db", "cache", "web"):
        line.run("add", name, "--program", "/bin/true", "user=root", "--no-start")
    line.run("group", "depends-on", "web", "[db] and [cache]")
    before = line.run("config", "export")
    line.run("remove", "db", "--yes")
    (file := tmp_path / "cluster.yaml").write_text(line.run("config", "export"))
    assert "depends_on: '[cache]'" in file.read_text()
    line.run("diff", "-f", str(file))
    line.run("history", "revert", json.loads(line.run("history", "list", "--json"))["changes"][0]["id"])
    assert line.run("config", "export") == before


def test_mistyped_service_and_event_id_are_refused_with_a_remedy(line: CommandLine) -> None:
    line.run("add", "web", "--program", "/bin/true", "user=root", "--no-start")
    assert "did you mean web?" in line.run("logs", "wbe", status=2)
    assert "--json" in line.run("events", "--after", "zz", status=2)


def test_diff_names_the_groups_that_no_file_has(line: CommandLine, tmp_path: Path) -> None:
    for words in ("web", "forgotten", "theirs managed_by=other-team"):
        line.run("group", "create", *words.split())
    (file := tmp_path / "cluster.yaml").write_text("groups:\n  WEB: {}\n")
    assert "not in the file, and only --prune deletes them: group forgotten\n" in line.run("diff", "-f", str(file))
    assert json.loads(line.run("diff", "-f", str(file), "--json"))["unmanaged_groups"] == ["forgotten"]


def test_database_that_would_listen_only_on_loopback_gets_a_warning(line: CommandLine) -> None:
    line.run("add", "db", "--postgresql", "--address", "10.77.9.100/24", "--no-start")
    spec = replace(line.world.view.nodes[2].record, addresses={"a": "192.0.2.2"})  # the others are as in a lab
    line.do(line.world.put((f"{keys.SPEC_NODE}2", spec)))
    for hosts, warns in (("localhost", True), ("127.0.0.1,::1", True), ("localhost,10.77.9.100", False)):
        line.run("resource", "set", "db/server", f"listen_addresses={hosts}", "--dry-run", "--ignore-agent")
        assert ("listens_only_on_loopback" in line.printed[-1]) == warns
