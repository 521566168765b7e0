"""Votes, uptimes and times are said without contradiction, also in cases that no transcript shows."""

from __future__ import annotations

import pytest

from decisions.reader_stage import ReaderStage
from decisions.replay import replay
from quorate.control.execution.pagination import UNPAGINATED_REQUEST
from quorate.control.local_time import format_time_suffix
from quorate.control.queries.failures import MAX_GROUPS_TO_DIAGNOSE
from quorate.control.queries.incidents import list_incidents
from quorate.control.queries.status import cluster_status
from quorate.model.base import replace
from quorate.output.availability import uptime_text
from quorate.output.status import cluster_details
from quorate.schema.availability import GroupAvailabilityView
from quorate.schema.objects import StoreView


def after(*lines: str) -> ReaderStage:
    stage = ReaderStage()
    replay("\n".join(f"when {line}" for line in lines), stage)
    return stage


@pytest.mark.parametrize(
    ("up", "further", "words"),
    [
        (2, 1, "2 of 2 voters up; one may fail, because the light witness lets the other continue alone"),
        (2, 0, "2 of 2 voters up, 2 needed; none may fail; votes are static"),
        (1, 0, "1 of 2 voters up, 2 needed; no majority; votes are static"),
    ],
)
def test_status_never_says_that_a_needed_voter_may_fail(up: int, further: int, words: str) -> None:
    store = StoreView(voters=("a", "b"), voters_up=("a", "b")[:up], majority=2, further_losses=further)
    assert dict(cluster_details(replace(cluster_status(after("2 nodes")), store=store)))["quorum"] == words


@pytest.mark.parametrize(("part", "words"), [(1.0, "100.00 %"), (0.999999, "99.99 %"), (0.4399, "43.99 %")])
def test_uptime_has_two_decimals_and_is_rounded_down(part: float, words: str) -> None:
    assert uptime_text(GroupAvailabilityView(group="g", available=part, expected_s=3600, interrupted_s=0)) == words


def test_new_group_has_an_uptime_only_after_an_hour_or_after_downtime() -> None:
    assert (
        uptime_text(GroupAvailabilityView(group="g", available=1, expected_s=50, interrupted_s=0)) == "no downtime yet"
    )
    assert uptime_text(GroupAvailabilityView(group="g", available=0.9, expected_s=50, interrupted_s=5)) == "90.00 %"


def test_time_has_a_day_and_a_year_only_if_they_are_not_the_present_ones() -> None:
    stage = after()
    now_s = stage.wall_time_s()
    assert [format_time_suffix(stage.view, now_s, now_s + later_s) for later_s in (-60, 75, -86_400, -20 * 86_400)] == [
        " at 07:59",
        " at 08:01:15",
        " on 14 Jan at 08:00",
        " on 26 Dec 2026 at 08:00",
    ]


def test_list_of_incidents_tells_which_ones_ended_without_recovery() -> None:
    stage = after("3 nodes", "group a on n3", "the power of n3 fails", "a-r breaks: no", "1 min pass")
    assert [one.has_recovered for one in list_incidents(stage, UNPAGINATED_REQUEST, "").incidents] == [False, True]


def test_status_explains_only_the_first_of_very_many_groups_that_do_not_run() -> None:
    groups = (f"group g{number} on n3 priority=0" for number in range(MAX_GROUPS_TO_DIAGNOSE + 2))
    problems = cluster_status(after("3 nodes", *groups, "the power of n3 fails")).problems
    told = ["the priority is 0" in one.what for one in problems if one.code == "group_not_online"]
    assert told == [True] * MAX_GROUPS_TO_DIAGNOSE + [False] * 2


@pytest.mark.parametrize(("name", "count"), [("dns", 1), ("DNS@n3", 1), ("a", 0)])
def test_incidents_of_a_cloned_group_include_the_loss_of_an_instance(name: str, count: int) -> None:
    stage = after("3 nodes", "group a on n1", "group dns instances=all", "the power of n3 fails", "1 min pass")
    assert list_incidents(stage, UNPAGINATED_REQUEST, name).total == count
