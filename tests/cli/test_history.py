"""The `history` commands list, show, compare and revert changes."""

from __future__ import annotations

import json
import re

from in_memory.command_line import CommandLine

from quorate.model import keys
from quorate.model.history.planned_moves import MovedGroup, PlannedMoves
from quorate.model.records import Put


def test_history_lists_the_newest_changes_first_and_with_their_reasons(line: CommandLine) -> None:
    line.run("group", "create", "web", "--reason", "a new site")
    line.run("group", "create", "mail")
    line.run("group", "delete", "WEB")
    found = json.loads(line.run("history", "list", "--json"))
    told = [(c["record"]["verb"], c["record"]["object_name"], c["record"]["reason"]) for c in found["changes"]]
    assert told == [("delete", "web", ""), ("create", "mail", ""), ("create", "web", "a new site")]
    revisions = [c["revision"] for c in found["changes"]]
    assert revisions == sorted(revisions, reverse=True)
    of_one = json.loads(line.run("history", "list", "--object", "Web", "--limit", "1", "--json"))
    assert ([c["record"]["verb"] for c in of_one["changes"]], of_one["total"]) == (["delete"], 2)
    shown = line.run("history", "list")
    assert "create group web" in shown
    assert "a new site" in shown
    for name, is_unknown in (("wbe", True), ("web", False)):
        line.run("history", "list", "--object", name)
        assert ("check the name" in line.printed[-1]) == is_unknown
    assert "[value_form]" in line.run("history", "list", "--limit", "0", status=2)


def test_history_still_lists_other_changes_if_one_record_is_damaged(line: CommandLine) -> None:
    line.run("group", "create", "web")
    line.do(line.world.store.commit((), (Put("audit/~", b"{"),)))
    found = json.loads(line.run("history", "list", "--json"))
    assert (len(found["changes"]), found["damaged"]) == (1, ["audit/~"])


def test_history_shows_how_the_moves_of_a_change_went(line: CommandLine) -> None:
    line.run("group", "create", "web")
    (change,) = json.loads(line.run("history", "list", "--json"))["changes"]
    groups = (
        MovedGroup(id="w", name="web", previous_owner=1, owner=2, outcome="online", duration_ms=2300),
        MovedGroup(
            id="m", name="mail", previous_owner=1, owner=1, outcome="on_hold", why="no node is up", duration_ms=40_000
        ),
    )
    moves = PlannedMoves(revision=change["revision"], groups=groups, more_groups=3)
    line.do(line.world.put((f"{keys.PLANNED_MOVES}{change['revision']}", moves)))
    assert "4 groups moved from node1 to node2, each within 2.3 s; on hold: mail" in line.run("history", "list")
    shown = line.run("history", "show", str(change["revision"]))
    assert "and 3 more groups" in shown
    assert re.search(r"web +node1 +node2 +online +2\.3 s +-", shown)
    assert re.search(r"mail +node1 +node1 +on hold +40 s +no node is up", shown)


def test_history_commands_show_compare_and_revert_a_change(line: CommandLine) -> None:
    line.run("cluster", "set", "QuarantineThreshold=7", "--reason", "a flaky switch")
    (change,) = json.loads(line.run("history", "list", "--json"))["changes"]
    shown = line.run("history", "show", str(change["revision"]))
    assert "a flaky switch" in shown
    assert "quarantine_threshold  3       7" in shown
    assert "1 object with differences" in line.run("diff", "--history", str(change["revision"] - 1))
    assert "no differences" in line.run("diff", "--history", change["id"])
    assert "revert alpha; nothing was changed" in line.run("history", "revert", change["id"], "--dry-run")
    line.run("history", "revert", change["id"], "--reason", "it was not")
    assert "no differences" in line.run("diff", "--history", str(change["revision"] - 1))
    assert "no change needed" in line.run("history", "revert", change["id"], "--dry-run")
    assert "no change needed" in line.run("history", "revert", change["id"])
    line.run("cluster", "set", "QuarantineThreshold=9")
    assert "[changed_since at alpha]" in line.run("history", "revert", change["id"], status=2)
    assert "[change_unknown at change]" in line.run("history", "show", "nothing", status=2)
    told = json.loads(line.run("history", "show", change["id"], "--json"))
    assert told["objects"][0]["fields"] == [{"field": "quarantine_threshold", "before": 3, "after": 7}]
    line.run("group", "create", "web")
    line.run("group", "start", "web")
    newest = json.loads(line.run("history", "list", "--limit", "1", "--json"))["changes"][0]["id"]
    assert "it did not change the configuration" in line.run("history", "show", newest)
    assert "[nothing_to_revert at change]" in line.run("history", "revert", newest, status=2)
