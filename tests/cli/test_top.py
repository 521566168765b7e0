"""`quorate top` on a cluster in memory, with the keys and the mouse of a person."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from in_memory.command_line import CommandLine, command_line
from in_memory.database_group import DatabaseGroup
from own_user import OWN_USER
from top_screen import Person, person_at

from quorate.api.listeners.server import ApiServer
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.checks import CheckReport, CheckSpec
from quorate.model.cluster.membership import MemberRecord
from quorate.model.resources.workload import GroupStatus, ResourceStatus
from quorate.schema.support import LogLine, ResourceLog, ResourceLogRequest

pytestmark = pytest.mark.slow

RIGHT_BUTTON = 3
HOSTILE = "\x1b]0;owned\x07[bold]full"


@pytest.fixture
def line(tmp_path: Path) -> Iterator[CommandLine]:
    """A cluster with the groups `db`, which has failed on node2, and `web`, which is online on node1."""
    with command_line(tmp_path) as made:
        for owner, group in ((2, "db"), (1, "web")):
            made.run("group", "create", group)
            made.run(
                "resource", "create", f"{group}-program", "--group", group, "--type", "Generic Application", "--set",
                "CommandLine=/bin/sleep 9", "--set", "user=root",
            )  # fmt: skip
            made.do(made.world.assign(group, owner))
            made.run("group", "start", group)
        made.do(made.world.report_desired_states("web"))
        db = made.world.group_id("db")
        (program,) = made.world.view.resources_of[db]
        failed = ResourceStatus(state="failed", detail=HOSTILE)
        status = GroupStatus(group=db, incarnation="2.a", number=1, resources={program: failed})
        made.do(made.world.put((keys.group_status_key(2, db), status)))
        yield made


@asynccontextmanager
async def person(line: CommandLine, columns: int = 80, lines: int = 24) -> AsyncIterator[Person]:
    async with person_at(line.root / "run/quorate/service.sock", columns, lines) as made:
        await made.sees("Live from node1", "web", "at risk")  # the last response, after which no line moves any more
        yield made


@pytest.mark.parametrize(("columns", "lines"), [(80, 24), pytest.param(140, 40, marks=pytest.mark.soak)])
async def test_screen_answers_the_three_questions_and_shows_nodes_groups_and_changes(
    line: CommandLine, columns: int, lines: int
) -> None:
    async with person(line, columns, lines) as ann:
        await ann.sees("■ db is not served", "○ Nothing else at risk", "● No failures yet", f"{OWN_USER} started web")
        rows = [row.split() for row in ann.lines]
        assert ["▸", "node1", "●", "up", "coordinator", "yes", "1"] in rows
        assert ["web", "●", "online", "node1", "node3"] in rows
        await ann.select("db")
        await ann.sees(r"db: failed on node2. \x1b]0;owned\x07[bold]full.")


async def test_suspended_group_has_its_cause_in_its_row(line: CommandLine) -> None:
    line.world.view.observed = replace(
        line.world.view.observed, suspended_nodes=frozenset({1}), lapsed_nodes=frozenset({1})
    )
    line.world.view.observed = replace(
        line.world.view.observed, suspended_groups=frozenset({line.world.group_id("web")})
    )
    async with person(line) as ann:
        await ann.sees("◆ suspended", "node1 has no lease")


async def test_failed_check_is_shown_as_a_risk(line: CommandLine) -> None:
    failed = CheckReport(incarnation="2.a", state="failed", problem="no answer")
    async with person(line) as ann:
        line.do(
            line.world.put((keys.SPEC_CHECK + "gw", CheckSpec(name="gw")), (keys.check_status_key(2, "gw"), failed))
        )
        await ann.sees("▲ Check gw has failed on node2")


async def test_change_of_the_cluster_shows_without_a_key_and_the_selection_stays(line: CommandLine) -> None:
    async with person(line) as ann:
        await ann.select("web")
        line.run("group", "create", "archive")
        await ann.sees("archive")
        line.run("group", "stop", "web")
        line.do(line.world.report_desired_states("web"))
        await ann.sees("▸ web      ○ offline by request")


async def test_group_is_moved_with_the_keyboard_after_its_consequences_were_shown(line: CommandLine) -> None:
    async with person(line) as ann:
        await ann.select("web")
        await ann.pilot.press("a", "enter")
        await ann.sees("web: moves to node3", "quorate group move web --wait")
        await ann.pilot.press("tab", "tab", *"disk", "enter")
        await ann.sees("quorate group move web --reason disk --wait")
        assert line.world.view.intent(line.world.group_id("web")).move is None
        await ann.sees(f"{OWN_USER} requested a move: disk")
        await ann.pilot.press("enter")
        await ann.sees("Move web: begun", f"{OWN_USER} moved web  disk")
        assert line.world.view.intent(line.world.group_id("web")).move is not None


async def test_node_is_paused_with_the_mouse(line: CommandLine) -> None:
    async with person(line) as ann:
        await ann.click("node2", RIGHT_BUTTON)
        await ann.sees("Pause node2…")
        await ann.click("Pause node2…")
        await ann.sees("No group moves, starts or stops.")
        await ann.click("[ Pause node2 ]")
        await ann.sees("‖ paused")


async def test_click_selects_a_group_and_a_double_click_opens_it(line: CommandLine) -> None:
    async with person(line) as ann:
        await ann.click("● online")
        await ann.sees("▸ web")
        await ann.click("GROUP", times=2)  # a heading is no object
        await ann.sees("▸ web", "NODE")
        await ann.click("■ failed", times=2)
        await ann.sees("RESOURCE", "db-program")


async def test_escape_ends_the_dialog_without_a_change(line: CommandLine) -> None:
    async with person(line) as ann:
        await ann.select("web")
        await ann.pilot.press("a")
        await ann.sees("Move web…")
        await ann.pilot.press("escape", "m")  # the menu would ignore the second key
        await ann.sees("web: moves to node3")
        await ann.pilot.press("escape")
        await ann.sees("LATEST")
        assert line.world.view.intent(line.world.group_id("web")).move is None


async def test_consequences_that_do_not_fit_on_the_screen_have_pages(line: CommandLine) -> None:
    for number in range(8):
        line.run("group", "create", f"shop{number}")
        line.do(line.world.assign(f"shop{number}", 1))
    async with person_at(line.root / "run/quorate/service.sock") as ann:
        await ann.sees("Live from node1", "at risk")
        await ann.pilot.press("a")
        await ann.sees("Drain node1…")
        await ann.click("Drain node1…")
        await ann.sees("shop0: moves")
        assert not any("shop7: moves" in row for row in ann.lines)
        await ann.pilot.press(*["pagedown"] * 5)
        await ann.sees("shop7: moves")
        assert not any("shop0: moves" in row for row in ann.lines)
        await ann.pilot.press(*["pageup"] * 5)
        await ann.sees("shop0: moves")


async def test_database_shows_its_replicas_and_its_log(tmp_path: Path) -> None:
    async def read(request: ResourceLogRequest) -> ResourceLog:
        return ResourceLog(lines=(LogLine(at_us=3_600_000_000, text=f"ready {HOSTILE}"),))

    with command_line(tmp_path) as line:
        line.world.read_resource_log = read
        line.do(line.do(DatabaseGroup(line.world).start()).reports(3, complete=False))
        async with person_at(line.root / "run/quorate/service.sock") as ann:
            await ann.sees("Live from node1", "at risk")
            await ann.select("db")
            await ann.pilot.press("enter")
            await ann.sees("REPLICA ON", "● primary", "● in sync", "▲ incomplete")
            await ann.pilot.press("l")
            await ann.sees("Log of server", "No response from node2 and node3.", "01:00:00 node1 server: ready \\x1b")


async def test_refused_act_shows_the_reason_and_what_helps(line: CommandLine) -> None:
    async with person(line) as ann:
        await ann.select("web")
        await ann.pilot.press("a", *["down"] * 3, "enter")  # a running group has no Start
        await ann.sees("This is not possible now:", "▲ maintenance needs a reason", "→ give a reason")
        assert ann.app.screen.query_one("#apply").disabled
        await ann.pilot.press("tab", *"disk")
        await ann.sees("--reason disk", f"{OWN_USER} has set the group to maintenance")
        assert not ann.app.screen.query_one("#apply").disabled


async def test_group_opens_with_its_resources_and_explains_itself(line: CommandLine) -> None:
    async with person(line) as ann:
        await ann.select("db")
        await ann.pilot.press("e")
        await ann.sees("Explanation of group db", "db is down on node2, because")
        await ann.pilot.press("escape", "enter")
        await ann.sees("RESOURCE", "db-program", "■ failed")
        await ann.pilot.press("escape")
        await ann.sees("NODE", "web")


async def test_filter_shows_only_rows_that_contain_the_text(line: CommandLine) -> None:
    async with person(line) as ann:
        await ann.pilot.press("slash", *"WEB", "enter")
        await ann.sees("▸ web")
        assert not any("db" in row or "coordinator" in row for row in ann.lines[3:-6])
        await ann.pilot.press("escape")
        await ann.sees("coordinator")


async def test_lost_connection_is_reported_with_the_age_of_the_screen_and_comes_back(
    line: CommandLine, tmp_path: Path
) -> None:
    path, first, second = tmp_path / "restarted.sock", ApiServer(), ApiServer()
    line.do(first.start(line.world, path, [], None))
    async with person_at(path) as ann:
        await ann.sees("Live from node1", "● online")
        line.do(first.stop())
        # Once, the title went on to say that node1 has no majority, and that the screen is 0 s old.
        await ann.sees("node1 does not respond. As of ", " s ago.", "◌ was online")
        assert "As of 0 s" not in ann.lines[0]
        line.world.events.closed = False
        line.run("group", "create", "archive")
        line.do(second.start(line.world, path, [], None))
        await ann.sees("Live from node1", "archive")
    line.do(second.stop())


async def test_screen_of_a_node_without_a_majority_shows_the_past(line: CommandLine) -> None:
    async with person(line) as ann:
        for node in (2, 3):
            lost = MemberRecord(node=node, state="down", incarnation=f"{node}.a")
            line.do(line.world.put((keys.member_key(node), lost)))
        await ann.sees("node1 has no majority, and what you see is ", "◌ was online")


async def test_screen_shows_the_groups_while_the_cluster_database_does_not_respond(line: CommandLine) -> None:
    """Only the history needs the database. Its failure once hid everything behind "does not respond"."""

    async def lose_the_database() -> None:
        line.world.engine.available = False

    line.do(lose_the_database())
    async with person_at(line.root / "run/quorate/service.sock") as ann:
        await ann.sees("node1", "web", "db")


def test_no_other_command_loads_textual() -> None:
    """The library takes longer to load than everything else."""
    program = (
        "import sys; from quorate.cli.main import COMMAND_NAMES as NOUNS, main; "
        "[main.get_command(None, noun) for noun in NOUNS]; print(*sys.modules)"
    )
    loaded = subprocess.run([sys.executable, "-c", program], check=True, capture_output=True, text=True).stdout.split()
    assert "quorate.cli.commands.monitoring.top" in loaded
    assert "textual" not in loaded


def test_command_refuses_to_run_without_a_terminal(line: CommandLine) -> None:
    assert "quorate status" in line.run("top", status=2)
    assert "--json" in line.run("top", "--json", status=2)


async def test_keys_jump_through_the_list_and_show_their_own_help(line: CommandLine) -> None:
    async with person(line) as ann:
        for key, selected in (
            ("end", "web"),
            ("home", "node1"),
            ("tab", "db"),
            ("pageup", "node1"),
            ("pagedown", "web"),
        ):
            await ann.pilot.press(key)
            await ann.sees(f"▸ {selected} ")
        await ann.pilot.press("question_mark")
        await ann.sees("select a row (also j and k)")
        await ann.pilot.press("escape")
        await ann.sees("▸ web ")


async def test_maintenance_that_another_person_has_begun_meanwhile_is_not_replaced(line: CommandLine) -> None:
    async with person(line) as ann:
        await ann.click("node2", RIGHT_BUTTON)
        await ann.sees("Begin the maintenance of node2…")
        await ann.click("Begin the maintenance of node2…")
        await ann.sees("This is not possible now")  # it has no reason yet
        await asyncio.to_thread(line.run, "node", "maintenance", "node2", "--reason", "theirs")
        await ann.sees("somebody else has changed the maintenance")
