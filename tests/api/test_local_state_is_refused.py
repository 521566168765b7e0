"""Every way to create a service refuses one whose data would be on its node's own disk."""

from __future__ import annotations

import json

import pytest

from quorate.model import keys
from quorate.model.resources.local_state import LocalState, StatePath
from quorate.node.daemon.api_context import PreflightRunner

DISK = "/var/lib/libvirt/images/mail.img"


@pytest.fixture
def line(nodes):
    """The command line of two nodes that search their real disks."""
    for world in nodes.worlds:
        others = world.check_node
        world.check_node = lambda request, others=others: (PreflightRunner().run if request.finds_state else others)(
            request
        )
    return lambda *words, status=0: nodes.line.run(
        *words, "--endpoint", f"https://127.0.0.1:{nodes.first.port}", status=status
    )


def definition(directory, name, disk):
    (file := directory / f"{name}.xml").write_text(
        f'<domain><name>mail</name><devices><disk><source file="{disk}"/></disk></devices></domain>'
    )
    return file


def test_add_create_and_a_file_name_the_paths_and_the_ways_out(line, tmp_path):
    local, file = definition(tmp_path, "local", DISK), tmp_path / "cluster.yaml"
    entry = f"{{type: virtual_machine, properties: {{domain: mail, definition: {local}}}}}"
    file.write_text(f"groups: {{mail: {{resources: {{server: {entry}}}}}}}")
    create = ("--group", "web", "--type", "virtual_machine", "--set", "domain=mail", "--set", f"definition={local}")
    for words in (
        ("add", "mail", "--vm", str(local)),
        ("add", "mail", "--vm", str(local), "--ignore-agent", "--dry-run"),
        ("resource", "create", "mail", *create),
        ("apply", "-f", str(file)),
    ):
        printed = " ".join(line(*words, status=2).split())
        assert f"would keep data in {DISK} on its node's own disk" in printed
        assert all(way in printed for way in ("replicated disk", "with replicas", f"disposable_paths={DISK}"))
    assert "mail" not in line("resource", "list")


@pytest.mark.parametrize(
    "way",
    [
        ("--disk", "/dev/sdz", "--mount-point", "/var/lib/libvirt/images"),
        (f"disposable_paths={DISK}",),
        ("--possible-owner", "node2"),
    ],
)
def test_way_out_is_accepted(line, tmp_path, way):
    line("add", "mail", "--vm", str(definition(tmp_path, "local", DISK)), "--no-start", *way)
    assert "mail" in line("group", "list")


def test_change_is_refused_only_for_the_state_that_it_adds(line, tmp_path):
    line("add", "mail", "--vm", str(definition(tmp_path, "local", DISK)), "--no-start", "disposable_paths=/")
    line("resource", "set", "mail/server", "disposable_paths=")
    line("resource", "set", "mail/server", "stop_grace_s=5")
    other = definition(tmp_path, "other", "/srv/other.img")
    assert "/srv/other.img" in line("resource", "set", "mail/server", f"definition={other}", status=2)


def test_revert_does_not_bring_such_a_service_back(line, nodes, tmp_path):
    line("add", "mail", "--vm", str(definition(tmp_path, "local", DISK)), "--no-start", "disposable_paths=/")
    line("resource", "set", "mail/server", "disposable_paths=")
    line("resource", "delete", "mail/server")
    deletion = nodes.worlds[0].view.last_specified.revision
    assert "local_state_refused" in line("history", "revert", str(deletion), status=2)


@pytest.mark.slow
def test_add_reports_data_that_only_the_start_shows_also_as_json(nodes):
    world = nodes.line.world
    report = world.report_desired_states

    async def find_state_and_report(group):
        (own,) = world.view.resources_of[world.group_id(group)]
        await world.put((keys.LOCAL_STATE + own, LocalState(node=1, paths=(StatePath(path=DISK),))))
        await report(group)

    world.report_desired_states = find_state_and_report
    shown = json.loads(nodes.line.run("add", "mail", "--program", "/bin/sleep 9", "user=root", "--json", status=1))
    assert (shown["outcome"], [one["code"] for one in shown["problems"]]) == ("failed", ["group_has_local_state"])


def test_refused_move_names_the_ways_out_and_the_way_back_to_the_data(nodes):
    world, run = nodes.line.world, nodes.line.run
    added = run("add", "mail", "--program", "/bin/sleep 9", "user=root", "--possible-owner", "node1")
    assert "test a failover" not in added
    (own,) = world.view.resources_of[world.group_id("mail")]
    nodes.line.do(world.put((keys.LOCAL_STATE + own, LocalState(node=1, paths=(StatePath(path=DISK),)))))
    run("group", "stop", "mail", "--wait")
    run("resource", "set", "mail/server", "--possible-owner", "node2")
    for target in ((), ("--to", "node2")):
        refusal = " ".join(run("group", "move", "mail", *target, status=2).split())
        assert "make node1 a possible owner again" in refusal
        assert "put the data on a shared or replicated disk" in refusal
