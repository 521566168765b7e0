"""An upgrade goes on only if the cluster can do without the next node."""

from __future__ import annotations

import asyncio
import json

import pytest
from in_memory.command_line import CommandLine
from in_memory.commands_run import make_group, make_resource, run

from quorate.control.groups.group import start_group
from quorate.core.membership.upgrade_order import pending_upgrade
from quorate.model import keys
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.versions import SoftwareInfo


def test_upgrade_runs_the_command_for_each_node_and_ends_with_the_coordinator(line: CommandLine) -> None:
    told = line.root / "told"
    command = f"sh -c 'echo {{node}} {{address}} >> {told}'"
    done = json.loads(line.run("cluster", "upgrade", "--no-restart", "--command", command, "--json"))
    assert sorted(done["upgraded"]) == ["node1", "node2", "node3"]
    status = json.loads(line.run("status", "--json"))
    assert done["upgraded"][-1] == status["coordinator"]
    assert [text.split()[0] for text in told.read_text().splitlines()] == done["upgraded"]
    assert "exit status 1" in line.run("cluster", "upgrade", "--no-restart", "--command", "false", status=1)


def test_upgrade_stops_before_a_node_that_the_cluster_needs(line: CommandLine) -> None:
    async def prepare() -> None:
        await make_group(line.world, "web")
        await make_resource(line.world, "site", possible_owners=("node2",))
        await line.world.assign("web", 2)
        await run(line.world, lambda view, context: start_group(view, "web", context))
        await line.world.report_desired_states("web")

    line.do(prepare())
    told = line.root / "told"
    words = ("cluster", "upgrade", "--no-restart", "--timeout", "0", "--command", f"touch {told}", "--node", "node2")
    assert "no other node can take web" in line.run(*words, status=2)
    assert not told.exists()
    line.run(*words, "--accept-outage")
    assert told.exists()
    line.run("node", "stop", "node2", "--dry-run")
    assert "cannot do without node2 now: no other node can take web" in line.printed[-1]


def test_upgrade_does_not_wait_for_a_proof_that_only_a_failure_would_need(line: CommandLine) -> None:
    async def prepare() -> None:
        await make_group(line.world, "files")
        await make_resource(line.world, "disk", group="files")
        await line.world.assign("files", 2)
        await run(line.world, lambda view, context: start_group(view, "files", context))
        await line.world.report_desired_states("files")

    line.do(prepare())
    line.run("group", "set", "files", "required_proof=watchdog")
    assert "watchdog_missing" in line.run("status", "--json")
    line.run("cluster", "upgrade", "--no-restart", "--timeout", "0", "--command", "true", "--node", "node2")


def test_stop_of_a_node_leaves_the_warning_about_votes_to_the_cluster(line: CommandLine) -> None:
    """Only the cluster knows if the node gives up its vote. The forecast of a failure would warn in each case."""
    line.do(line.world.put((keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a"))))
    line.run("node", "stop", "node2", "--dry-run")
    assert "node3 is not up" in line.printed[-1]
    assert "[no_spare_vote_after_stop" in line.printed[-1]
    assert "no majority" not in line.printed[-1]


def test_upgrade_of_no_node_or_an_unknown_node_is_refused_with_the_right_command(line: CommandLine) -> None:
    assert "name the node: quorate node upgrade NODE" in line.run("node", "upgrade", status=2)
    assert "there is no node 'nodeX' [name_unknown" in line.run("node", "upgrade", "nodeX", "--wait", status=2)


def test_upgrade_that_stops_early_does_not_name_the_whole_limit(line: CommandLine) -> None:
    async def refuse() -> None:
        """Respond to the request as a node that keeps its version."""
        while not (request := pending_upgrade(line.world.view, 1)):
            await line.world.events.wait_for_change()
        await line.world.put(
            (keys.node_status_key(1, "software"), SoftwareInfo(upgrade=request, upgrade_problem="no room"))
        )

    answering = asyncio.run_coroutine_threadsafe(refuse(), line.loop)
    told = line.run("cluster", "upgrade", "--in-place", "--command", "true", "--node", "node1", status=1)
    answering.result(120)
    assert "no room" in told
    assert "after 900 s" not in told


def test_part_for_a_shell_is_refused_unless_it_is_quoted(line: CommandLine) -> None:
    told = line.root / "told"
    words = ("cluster", "upgrade", "--no-restart", "--command")
    for part in ("| cat", "&& true", "; true", "> file", "2> file"):
        assert "only a shell understands" in line.run(*words, f"touch {told} {part}", status=2), part
    assert "understands this part of the command: x;" in line.run(*words, f"touch {told} x; true", status=2)
    assert not told.exists()
    line.run(*words, f"sh -c 'touch {told}; true' '|' \\;", "--node", "node1")
    assert told.exists()


def test_placeholder_that_stands_for_nothing_is_refused_but_words_of_a_shell_are_not(line: CommandLine) -> None:
    told = line.root / "told"
    words = ("cluster", "upgrade", "--no-restart", "--command")
    assert "contains {nod}, which stands for nothing" in line.run(*words, f"touch {told} {{nod}}", status=2)
    assert not told.exists()
    line.run(*words, f"sh -c 'echo ${{HOME}} | awk \"{{ print }}\" >{told}'")
    assert told.exists()


def test_all_faults_of_the_commands_are_listed_before_the_first_step(line: CommandLine) -> None:
    words = (
        "cluster",
        "upgrade",
        "--command",
        "no-such-program {nod}",
        "--reboot",
        "true 'x",
        "--reboot-if",
        "true | x",
    )
    said = line.run(*words, status=2)
    for code in ("upgrade_program_missing", "upgrade_placeholder", "upgrade_command_form", "upgrade_without_shell"):
        assert code in said
    assert "--reboot" in line.run("cluster", "upgrade", "--command", "true", "--reboot-if", "true", status=2)
    assert line.world.view.rolling_update is None


def test_failed_command_leaves_the_node_drained_until_the_update_is_continued_or_cancelled(line: CommandLine) -> None:
    words = ("cluster", "upgrade", "--node", "node2", "--command")
    assert "exit status 1" in line.run(*words, "false", status=1)
    assert "has stopped at node2: the command for node2 failed" in " ".join(line.run("status").split())
    assert line.world.view.node_intent(2).paused
    assert "step 'install' on node2, node 1 of 1" in line.printed[-1]
    assert "other_update_is_open" in line.run(*words, "true", status=2)
    (operation,) = json.loads(line.run("cluster", "operations", "--json"))["operations"]
    line.run("cluster", "operations", "--cancel", operation["id"])
    assert (line.world.view.rolling_update, line.world.view.node_intent(2).paused) == (None, False)


@pytest.mark.parametrize(
    ("needs", "reboot", "status"),
    [("false", "false {node}", 0), ("true", "false {node}", 1), ("sh -c 'exit 3'", "true", 1)],
)
def test_exit_status_of_the_reboot_commands_counts(line: CommandLine, needs: str, reboot: str, status: int) -> None:
    words = ("cluster", "upgrade", "--node", "node2", "--command", "true", "--reboot", reboot, "--reboot-if", needs)
    assert ("exit status" in line.run(*words, status=status)) == bool(status)
    assert line.world.view.node_intent(2).paused == bool(status)


def test_dry_run_shows_the_order_and_changes_nothing(line: CommandLine) -> None:
    told = line.root / "told"
    assert line.run("cluster", "upgrade", "--command", f"touch {told}", "--dry-run").splitlines() == [
        "1. node2: no obstacles",
        "2. node3: no obstacles",
        "3. node1: no obstacles",
        "nothing was changed",
    ]
    assert (told.exists(), line.world.view.rolling_update) == (False, None)


def test_reboot_of_this_machine_for_every_node_is_refused_together_with_an_unknown_node(line: CommandLine) -> None:
    said = line.run("cluster", "upgrade", "--command", "true", "--reboot", "false", "--node", "node9", status=2)
    assert "upgrade_without_placeholder" in said
    assert "name_unknown" in said
