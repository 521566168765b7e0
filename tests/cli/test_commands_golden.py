"""Commands as people use them: exact output, wrong input, exit statuses."""

from __future__ import annotations

import asyncio
import json
import re
import subprocess
import sys
from pathlib import Path
from textwrap import dedent

import pytest
from click.testing import CliRunner
from in_memory.command_line import CommandLine
from own_user import OWN_USER

from quorate.cli.main import COMMAND_NAMES, main


def golden(text: str) -> str:
    return dedent(text).lstrip("\n")


def make_web(line: CommandLine) -> None:
    line.run("group", "create", "web", "--preferred", "node1,node2", "--failback", "immediate")
    line.run(
        "resource", "create", "addr", "--group", "web", "--type", "IP Address",
        "--set", "address=10.77.9.100", "--set", "prefix_length=24", "--is-alive-poll-interval-ms", "1000",
    )  # fmt: skip
    line.run(
        "resource", "create", "site", "--group", "web", "--type", "Generic Application", "--set",
        "CommandLine=/bin/sleep 9", "--set", "user=root", "--depends-on", "[ADDR]", "--RestartDelay", "0",
        "--possible-owner", "node1,node2",
    )  # fmt: skip
    line.do(line.world.assign("web", 1, cause="created"))


def test_status_of_a_new_cluster_shows_votes_timings_and_nodes(line: CommandLine) -> None:
    assert line.run("status", "--verbose") == golden(
        """
        Cluster alpha has no problems: 3 of 3 nodes up, no groups yet.

        Nodes
          NUMBER  NODE   STATE  ROLE                GROUPS  ADDRESSES
          1       node1  up     coordinator, voter  -       127.0.1.1, 127.0.2.1
          2       node2  up     voter               -       127.0.1.2, 127.0.2.2
          3       node3  up     voter               -       127.0.1.3, 127.0.2.3

        Cluster
          id           3b6bb8b8-0000-4000-8000-000000000001
          coordinator  node1, epoch 1
          quorum       3 of 3 voters up, 2 needed; 1 may fail
          takeover     843 ms, plus the start of the resources (profile fast)
          heartbeats   every 50 ms; a node is suspected after 150 ms without heartbeats
          lease        550 ms
          as of        revision 2, 250 ms old, from node1
        """
    )


def test_group_and_its_resources_are_listed_with_state_and_owner(line: CommandLine) -> None:
    make_web(line)
    pending = line.run("group", "start", "web", "--wait", "--timeout", "0", status=3)
    assert pending.startswith("warning: group web is not ready yet: the owner has not reported")
    assert pending.endswith("\nweb: not complete yet\n")
    line.do(line.world.report_desired_states("web"))
    assert line.run("group", "start", "web", "--wait") == "web: no change needed\n"
    assert line.run("group", "list") == golden(
        """
        GROUP  STATE   DESIRED  OWNER  VIRTUAL IP   RESOURCES
        web    online  online   node1  10.77.9.100  2 resources
        """
    )
    assert line.run("resource", "list") == golden(
        """
        RESOURCE  GROUP  TYPE                 STATE   DESIRED  OWNER  DEPENDS ON  DETAIL
        addr      web    ip_address           online  online   node1  -           -
        site      web    generic_application  online  online   node1  [addr]      -
        """
    )
    site = json.loads(line.run("resource", "show", "site", "--json"))
    assert site["common"]["restart_delay_ms"] == 0
    assert site["possible_owners"] == ["node1", "node2"]
    assert site["restarts"] == 0, "fields at their default are there too"


def test_properties_are_accepted_with_and_without_an_option(line: CommandLine) -> None:
    make_web(line)
    line.run("fence", "create", "pdu", "--agent", "fence_ipdu", "--node", "node2=2")
    line.run("alert", "create", "ops", "--mail", "ops@example.org")
    line.run("cluster", "group-set", "create", "sites", "groups=web", "delay=7s")
    for words, kind, shown in (
        ("resource set site user=www-data RestartThreshold=7 --critical no", "resource show site", "www-data 7 false"),
        ("resource set site --set restart_threshold=5", "resource show site", "www-data 5 false"),
        ("resource create cron --group web --type generic_application user=a command_line=b", "resource list", "cron"),
        ("group set web --set priority=1234 --set=failover_threshold=77", "group show web", "1234 77"),
        ("group create db priority=1235", "group show db", "1235"),
        ("node set node2 --set site=berlin", "node list", "berlin"),
        ("cluster set --set history_keep_days=321", "status", "321"),
        ("alert set ops severity=error", "alert list", "error"),
        ("cluster group-set set sites delay=19s", "cluster group-set list", "19"),
        ("fence set pdu --action reboot --node node3=socket9", "fence list pdu", "socket9"),
        ("fence set pdu ip=192.0.2.9", "fence list", "192.0.2.9"),
    ):
        line.run(*words.split())
        printed = line.run(*kind.split(), "--json")
        assert all(word in printed for word in shown.split()), (words, printed)
    line.run("fence", "set", "pdu", "--level", "7", "--delay", "7s", "--retries", "0", "--call-timeout", "1min")
    device = json.loads(line.run("fence", "list", "pdu", "--json"))
    assert [device["properties"][key] for key in ("level", "delay_ms", "retries", "timeout_s")] == [7, 7000, 0, 60]
    assert "unexpected extra argument" in line.run("alert", "set", "ops", "colour=red", status=2)


def test_preferred_owners_can_be_changed_like_any_other_property(line: CommandLine) -> None:
    make_web(line)
    for words, owners in (
        (("group", "set", "web", "preferred_owners=node3,node1"), ["node3", "node1"]),
        (("config", "set", "group/web", "PreferredOwnerNodes=node2"), ["node2"]),
        (("group", "set", "web", "preferred_owners="), []),
    ):
        assert line.run(*words).endswith(": changed\n")
        assert json.loads(line.run("group", "show", "web", "--json"))["preferred_owners"] == owners
    told = line.run("group", "set", "web", "preferred_owners=nod1", status=2)
    assert "there is no node 'nod1' [name_unknown at properties.preferred_owners.0]" in told


def test_properties_of_a_class_without_objects_are_listed_with_their_defaults(line: CommandLine) -> None:
    shown = line.run("config", "show", "group").splitlines()
    assert shown[0] == "Defaults of a new group"
    assert [row.split() for row in shown if "sticky" in row] == [["sticky", "yes", "default"]]
    line.run("group", "create", "web")
    assert line.run("config", "show", "group").splitlines()[0] == "group web"


def test_explain_shows_why_a_group_is_on_its_node_and_how_to_start_it(line: CommandLine) -> None:
    make_web(line)
    line.run("node", "pause", "node2", "--reason", "new disk")
    shown = line.run("explain", "group", "web")
    assert shown == golden(
        """
        web does not run, because it was stopped, or has never been started.

        What would help
          - quorate group start web

        Nodes that cannot run it
          - node2 is paused
          - node3 is not a possible owner of resource site
        """
    )


def test_every_problem_is_printed_with_code_place_and_remedy(line: CommandLine) -> None:
    shown = line.run("group", "create", "a-", "--preferred", "nod1", "--set", "prio=1", status=2)
    assert shown == golden(
        """
        error: 'a-' is not a valid name [name_form at name]
          → give a name of 1 to 63 letters, digits, spaces, and . _ -; begin and end with a letter or digit
        error: there is no node 'nod1' [name_unknown at preferred_owners.0]
          → did you mean node1?
        error: common property 'prio' does not exist [property_unknown at properties.prio]
          → did you mean priority?
        """
    )
    document = json.loads(line.run("group", "start", "wep", "--json", status=2))
    assert [problem["code"] for problem in document["problems"]] == ["name_unknown"]
    assert "is not empty" not in line.run("group", "delete", "web", status=2)


def test_all_invalid_property_values_of_a_command_are_reported_together(line: CommandLine) -> None:
    line.run("group", "create", "web")
    shown = line.run(
        "resource", "create", "addr", "--group", "web", "--type", "IP Address", "--set", "prefix_length=long",
        "--set", "adress=1.2.3.4", "--RestartAction", "9", "--pending-timeout-ms", "x", status=2,
    )  # fmt: skip
    for code in ("property_kind", "property_unknown", "property_required", "property_range"):
        assert code in shown


def test_resource_set_changes_only_the_given_properties(line: CommandLine) -> None:
    make_web(line)
    line.run("resource", "set", "addr", "--set", "network=eth1", "--restart-threshold", "1")
    shown = json.loads(line.run("resource", "show", "addr", "--json"))
    assert shown["properties"] == {"address": "10.77.9.100", "prefix_length": 24, "network": "eth1"}
    assert shown["common"]["restart_threshold"] == 1
    line.run("resource", "set", "addr", "--set", "network=", "--possible-owner", "any")
    shown = json.loads(line.run("resource", "show", "addr", "--json"))
    assert "network" not in shown["properties"]
    assert line.run("resource", "set", "addr", "--set", "network=") == "addr: no change needed\n"


def test_move_drain_and_resume_commands_report_their_result(line: CommandLine) -> None:
    make_web(line)
    line.run("group", "start", "web")
    line.do(line.world.report_desired_states("web"))
    assert line.run("group", "move", "web", "--to", "node2") == "web: is being moved\n"
    assert "operation_under_way" in line.run("group", "move", "web", status=2)
    assert line.run("node", "drain", "node3", "--wait") == "node3: drained\n"
    assert "paused" in line.run("node", "list")
    assert line.run("node", "resume", "node3") == "node3: takes groups again\n"


def test_token_create_with_quiet_prints_only_the_token(line: CommandLine) -> None:
    words = line.run("token", "create", "--quiet").split()
    assert len(words) == 1
    assert "expires" in line.run("token", "create")
    assert "token_hours" in line.run("token", "create", "--valid-for", "0", status=2)


def test_exit_status_is_4_if_there_is_no_cluster_or_no_connection(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("QUORATE_ROOT", str(tmp_path))
    monkeypatch.delenv("QUORATE_ENDPOINT", raising=False)
    result = CliRunner().invoke(main, ["group", "list"])
    assert (result.exit_code, "no_cluster_here" in result.output) == (4, True)
    result = CliRunner().invoke(main, ["group", "list", "--endpoint", f"unix:{tmp_path}/nothing.sock"])
    assert (result.exit_code, "no_connection" in result.output) == (4, True)
    for wrong in ("ftp://x", "https://n1:74OO", "n1:99999", "n1:0", "https://fd00::1:7400", "https://[::1"):
        result = CliRunner().invoke(main, ["group", "list", "--endpoint", wrong])
        assert (result.exit_code, "endpoint_form" in result.output) == (2, True), wrong


def test_command_with_an_empty_node_name_is_refused(line: CommandLine) -> None:
    assert "a name is empty: nodes//drain [name_empty" in line.run("node", "drain", "", status=2)


@pytest.mark.parametrize("noun", COMMAND_NAMES)
def test_every_top_level_command_has_help(noun: str) -> None:
    assert CliRunner().invoke(main, [noun, "--help"]).exit_code == 0


def test_command_line_starts_without_loading_large_libraries() -> None:
    """The command line must start quickly, so large libraries are loaded only when they are used."""
    program = "import sys; import quorate.cli.main; print(*sys.modules)"
    loaded = set(
        subprocess.run([sys.executable, "-c", program], check=True, capture_output=True, text=True).stdout.split()
    )
    assert not loaded & {"asyncio", "cryptography", "httpx2", "rich", "starlette", "uvicorn"}


def test_json_option_after_lab_exec_belongs_to_the_executed_command(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("QUORATE_LAB", str(tmp_path / "none"))
    told = CliRunner().invoke(main, ("lab", "exec", "1", "--", "quorate", "--json"))
    assert told.exit_code == 1
    assert "problems" not in told.stdout


def test_exit_status_is_130_after_an_interrupt(monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupted(_name: str) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("quorate.cli.loading.importlib.import_module", interrupted)
    assert CliRunner().invoke(main, ("group", "list")).exit_code == 130


def test_would_hold_command_reports_for_the_nodes_that_are_given(line: CommandLine) -> None:
    """The names once got lost on the way to the daemon, and every response was `kept`."""
    assert line.run("quorum", "show", "--without", "node1") == "without node1 the quorum would be kept\n"
    assert line.run("quorum", "show", "--without", "node1", "node2", status=1).endswith("would be lost\n")
    assert "name_unknown" in line.run("quorum", "show", "--without", "quux", status=2)
    assert "node_name_empty" in line.run("quorum", "show", "--without", "", status=2)


def test_views_of_a_resource_with_a_checkpoint_can_be_read(line: CommandLine) -> None:
    """The checkpoint was once among the scalar properties of its resource, and no client could read the response."""
    make_web(line)
    line.run("resource", "checkpoints", "--add", "site", "/srv/site")
    for words in (("resource", "show", "site"), ("resource", "list"), ("group", "show", "web"), ("status",)):
        line.run(*words)
        json.loads(line.run(*words, "--json"))


def test_group_destroy_deletes_nothing_until_the_group_is_offline(line: CommandLine) -> None:
    make_web(line)
    line.run("group", "start", "web")
    line.do(line.world.report_desired_states("web"))
    assert "add --yes" in line.run("group", "delete", "--stop", "web", status=2)
    assert "the cluster deletes it as soon as it is offline" in line.run(
        "group", "delete", "--stop", "web", "--yes", "--timeout", "0.1", status=3
    )
    assert not line.world.view.intent(line.world.group_id("web")).persistent_state, "it is there, and goes offline"
    line.do(line.world.report_desired_states("web"))
    assert (
        line.run("group", "delete", "--stop", "web", "--yes")
        == "resource addr: removed\n\nresource site: removed\nweb: deleted\n"
    )
    assert not line.world.view.groups
    assert not line.world.view.resources
    assert not line.world.view.facts


def test_one_destroy_command_stops_an_online_group_and_deletes_it(line: CommandLine) -> None:
    make_web(line)
    line.run("group", "start", "web")
    world = line.world
    line.do(world.report_desired_states("web"))

    async def stop_on_request() -> None:
        while world.view.intent(world.group_id("web")).persistent_state:
            await world.events.wait_for_change()
        await world.report_desired_states("web")

    owner = asyncio.run_coroutine_threadsafe(stop_on_request(), line.loop)
    assert (
        line.run("group", "delete", "--stop", "web", "--yes")
        == "resource addr: removed\n\nresource site: removed\nweb: deleted\n"
    )
    owner.result()
    assert not world.view.groups
    assert not world.view.resources


def test_rename_and_move_to_group_commands_report_their_result(line: CommandLine) -> None:
    make_web(line)
    line.run("group", "create", "mail")
    line.do(line.world.assign("mail", 1))
    line.do(line.world.report_desired_states("web"))
    assert line.run("config", "rename", "group", "web", "shop") == "shop: renamed\n"
    assert line.run("config", "rename", "resource", "addr", "address") == "address: renamed\n"
    assert line.run("resource", "move-to-group", "site", "mail").endswith("mail\nsite: is now in group mail\n")
    assert [known.record.group for known in line.world.view.resources.values()] == [line.world.group_id("mail")] * 2
    assert "did you mean mail?" in line.run("resource", "move-to-group", "site", "mali", status=2)


def test_dependency_commands_show_and_change_dependencies_of_resources(line: CommandLine) -> None:
    make_web(line)
    assert line.run("resource", "dependencies", "--group", "web") == golden(
        """
        group web
          RESOURCE  DEPENDS ON  NEEDED BY  STARTS AFTER
          addr      -           site       -
          site      [addr]      -          -
        """
    )
    assert "site" in line.run("resource", "dependencies", "addr")
    assert line.run("resource", "dependencies", "--impact", "site") == (
        "if resource site goes offline while its whole group is online (the resource is not online now), "
        "no other resource of group web goes offline\n"
    )
    assert "these resources go offline first: site" in line.run("resource", "dependencies", "--impact", "addr")
    told = line.run("resource", "dependencies", "--check", "addr", "site", status=2)
    assert "addr cannot depend on site" in told
    assert "circular_dependency" in told
    assert line.run("resource", "depends-on", "--remove", "site", "addr") == "site: no longer depends on addr\n"
    assert line.run("resource", "dependencies", "--check", "site", "addr") == "resource site can depend on addr\n"
    assert line.run("resource", "depends-on", "site", "addr") == "site: now depends on addr\n"


def test_dependencies_are_printed_as_a_graph_with_the_option_dot(line: CommandLine) -> None:
    make_web(line)
    printed = line.run("resource", "dependencies", "--group", "web", "--dot")
    assert printed.startswith("digraph ")
    assert '"site" -> "addr"' in printed
    assert "dependencies of site in group web" in line.run("resource", "dependencies", "site", "--dot")
    assert "name_unknown" in line.run("resource", "dependencies", "--group", "nothing", "--dot", status=2)
    assert "option_without_effect" in line.run(
        "resource", "dependencies", "--group", "web", "--dot", "--json", status=2
    )


def test_resource_copy_command_creates_an_offline_copy(line: CommandLine) -> None:
    make_web(line)
    done = line.run("resource", "copy", "site", "site2", "--set", "CommandLine=/bin/sleep 8")
    assert done == "site2: created as a copy of site; it is offline\n"
    assert "command_line  /bin/sleep 8" in line.run("resource", "show", "site2")
    line.run("group", "create", "mail")
    line.run("resource", "copy", "site", "post", "--group", "mail", "--call", "addr=post address")
    assert "[post address]" in line.run("resource", "dependencies", "post")
    assert "write OLD=NEW" in line.run("resource", "copy", "site", "x", "--call", "addr", status=2)


def test_resource_maintenance_command_requires_a_reason_and_an_online_resource(line: CommandLine) -> None:
    make_web(line)
    told = line.run("resource", "maintenance", "addr", status=2)
    assert "maintenance_without_reason" in told
    assert "resource_not_online" in told
    line.run("group", "start", "web")
    line.do(line.world.report_desired_states("web"))
    told = line.run("resource", "maintenance", "addr", "--for", "2h", "--reason", "a new cable")
    assert "failed health checks are ignored" in told
    assert re.search(rf"addr is in maintenance since \d\d:\d\d, started by {OWN_USER}: a new cable", line.run("status"))
    assert "for 7200 s more" in line.run("explain", "resource", "addr")
    assert "has ended" in line.run("resource", "maintenance", "addr", "--off")


def test_types_are_searched_and_their_properties_shown(line: CommandLine) -> None:
    assert line.run("resource", "type", "list", "address") == golden(
        """
        TYPE
        cloud_address
        ip_address
        """
    )
    assert "systemd:UNIT" in line.run("resource", "type", "list")
    shown = line.run("resource", "type", "show", "IP Address").splitlines()
    assert shown[0].split() == ["type", "ip_address"]
    assert any(row.startswith("probe_fresh_ms     5 s       how long") for row in shown)
    assert "subnet_mask        -         subnet mask of an IPv4 address, instead of prefix_length" in shown
    assert "did you mean ip_address?" in line.run("resource", "type", "show", "ip_adress", status=2)
