"""A node with a new incarnation gets its instances immediately, perhaps before its resource host reports."""

from __future__ import annotations

from quorate.core.group_run import BringOnline, GroupController
from quorate.model.resources.workload import Assignment, GroupIntent, ResourceSpec


def test_resource_of_a_previous_incarnation_is_not_reported_as_online() -> None:
    run, members = GroupController("g"), {"r": ResourceSpec(id="r", name="r", type="t", group="g")}

    def step(incarnation: str, number: int) -> tuple[str, bool]:
        now = Assignment(group="g", owner=1, incarnation=incarnation, number=number, cause="copy_begun")
        commands, status, _ = run.step(
            0.0, now, members, GroupIntent(persistent_state=True), may_start=True, paused=False
        )
        return status.resources["r"].state, any(isinstance(one, BringOnline) for one in commands)

    step("a", 1)
    run.record_state("r", "online", "")
    assert step("a", 1) == ("online", False)
    run.contact_lost(frozenset(members))
    assert step("b", 2) == ("stopping", False)
    run.record_state("r", "offline", "")
    assert step("b", 2)[1]
