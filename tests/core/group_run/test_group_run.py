"""Test how a node runs one group."""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.control.execution.group_state import state_of_group
from quorate.core.group_run import BringOnline, Command, ForceOffline, GroupController, TakeOffline, UpdateSpec
from quorate.core.incidents.downtime_causes import is_out_of_service
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.workload import (
    MIN_SERVING_RUN_S,
    Assignment,
    GroupIntent,
    GroupStatus,
    ResourceFlags,
    ResourceSpec,
    is_in_desired_state,
)

ONLINE = GroupIntent(persistent_state=True)


def spec(name: str, *needs: tuple[str, ...], **more: object) -> ResourceSpec:
    return ResourceSpec(id=name, name=name, type="t", group="g", depends_on=needs, **more)


class Host:
    """A resource host that executes commands immediately. `told` lists its commands."""

    def __init__(self, *specs: ResourceSpec, intent: GroupIntent = ONLINE) -> None:
        self.run = GroupController("g")
        self.members = {s.id: s for s in specs}
        self.intent = intent
        self.now = 100.0
        self.assignment = Assignment(group="g", owner=1, incarnation="1.a", number=1)
        self.told: list[str] = []
        self.status: GroupStatus | None = None
        self.due: float | None = None
        self.paused = False
        self.failing: set[str] = set()

    def step(self) -> tuple[Command, ...]:
        commands, self.status, self.due = self.run.step(
            self.now, self.assignment, self.members, self.intent, may_start=True, paused=self.paused
        )
        return commands

    def settle(self) -> None:
        while commands := self.step():
            for command in commands:
                match command:
                    case BringOnline(spec=s):
                        self.told.append(f"+{s.id}")
                        state = "failed" if s.id in self.failing else "online"
                        self.run.record_state(s.id, state, "")
                    case TakeOffline(resource=r) | ForceOffline(resource=r):
                        self.told.append(f"-{r}")
                        self.run.record_state(r, "offline", "")
                    case UpdateSpec():
                        return

    def states(self) -> dict[str, str]:
        return {r: run.state for r, run in self.run.resources.items()}

    def crash(self, resource: str) -> None:
        self.run.record_state(resource, "failed", "it crashed")


def test_resource_that_does_not_stop_blocks_its_group_and_may_fence_its_node() -> None:
    host = Host(spec("b", ("a",)), spec("a"))
    host.settle()
    host.assignment = Assignment(group="g", owner=1, incarnation="1.a", number=2, phase="stop", to=2)
    host.step()
    host.run.record_state("b", "unable_to_stop", "it does not end")
    assert host.step() == (UpdateSpec(host.members["b"]),), "its provider stays, and nobody asks it again"
    assert host.status is not None
    assert not host.status.stopped
    assert host.status.gives_up is None
    assert host.run.end() == (ForceOffline("a", host.assignment.number),)
    assert host.run.resource_that_needs_fencing(host.members) == ""
    fencing = replace(host.members["b"], stop_failure_action="fence")
    assert host.run.resource_that_needs_fencing({**host.members, "b": fencing}) == "b"
    assert host.run.resource_with_hanging_disk(host.members) == ""
    host.run.record_state("b", "unable_to_stop", "its disk hangs", ResourceFlags(disk_hangs=True))
    assert host.run.resource_with_hanging_disk(host.members) == "b"
    assert host.run.resource_with_hanging_disk({"b": replace(fencing, critical=False)}) == ""
    host.run.record_state("b", "offline", "")
    host.run.record_state("a", "offline", "")
    host.step()
    assert host.status.stopped


def test_resources_start_after_their_dependencies_and_stop_before_them() -> None:
    host = Host(spec("c", ("b",)), spec("b", ("a",)), spec("a"))
    host.settle()
    assert host.told == ["+a", "+b", "+c"]
    host.told.clear()
    host.intent = GroupIntent(persistent_state=False)
    host.settle()
    assert host.told == ["-c", "-b", "-a"]


def test_group_with_40_layers_of_shared_dependencies_starts_and_fails_normally() -> None:
    """Forty layers of two resources, each of which depends on both resources below: 2^40 paths."""
    layers = [
        spec(f"{side}{layer:02}", (f"a{layer - 1:02}",), (f"b{layer - 1:02}",))
        for layer in range(1, 40)
        for side in "ab"
    ]
    last = replace(spec("last", ("a00", "spare")), starts_after=("a39", "b39"))
    host = Host(last, *reversed(layers), spec("spare", ("b38",)), spec("a00", restart_threshold=0), spec("b00"))
    host.settle()
    assert host.told[-1] == "+last"
    host.failing = {"a00"}
    host.crash("a00")
    host.settle()
    assert host.status is not None
    assert host.status.gives_up is not None
    assert host.states()["last"] == "offline"


def test_resource_that_comes_online_is_reported_as_starting() -> None:
    host = Host(spec("a"))
    host.step()
    host.run.record_state("a", "starting", "")
    host.step()
    assert host.status is not None
    assert host.status.resources["a"].state == "starting"


def test_resource_starts_if_one_of_its_alternative_dependencies_is_online() -> None:
    host = Host(spec("x", ("a", "b")), spec("a", restart_action=0), spec("b"))
    host.failing = {"a"}
    host.settle()
    assert host.states() == {"a": "failed", "b": "online", "x": "online"}


def test_resource_stays_online_if_one_of_two_alternative_dependencies_fails() -> None:
    host = Host(spec("x", ("a", "b")), spec("a", restart_action=0), spec("b"))
    host.settle()
    host.crash("a")
    host.settle()
    assert host.states()["x"] == "online"


def test_resource_goes_offline_if_its_last_alternative_dependency_fails() -> None:
    host = Host(spec("x", ("a", "b")), spec("a", restart_action=0), spec("b", restart_action=0))
    host.settle()
    host.crash("a")
    host.crash("b")
    host.settle()
    assert host.states()["x"] == "offline"


def test_resource_goes_offline_before_a_dependency_that_is_taken_offline() -> None:
    host = Host(spec("x", ("a",)), spec("a"))
    host.settle()
    host.told.clear()
    host.intent = GroupIntent(persistent_state=True, own_states={"a": False})
    host.settle()
    assert host.told == ["-x", "-a"]


def test_resource_taken_offline_by_request_stays_offline_after_a_failover() -> None:
    host = Host(spec("a"), spec("b"), intent=GroupIntent(persistent_state=True, own_states={"b": False}))
    host.assignment = Assignment(group="g", owner=2, incarnation="2.a", number=7, cause="node_lost")
    host.settle()
    assert host.states() == {"a": "online", "b": "offline"}


def test_failed_resource_can_be_taken_offline() -> None:
    host = Host(spec("a", restart_action=0))
    host.settle()
    host.crash("a")
    host.settle()
    assert host.states() == {"a": "failed"}
    host.intent = GroupIntent(persistent_state=False)
    host.settle()
    assert host.states() == {"a": "offline"}


def test_group_is_given_up_when_a_resource_has_no_restart_left() -> None:
    """With threshold 2 the resource restarts twice; then its group fails over."""
    host = Host(spec("a", restart_threshold=2, restart_period_ms=200_000, restart_delay_limit_ms=0))
    host.settle()
    for _ in range(2):
        host.crash("a")
        host.settle()
        host.step()
        host.settle()
        assert host.states() == {"a": "online"}
    host.crash("a")
    host.settle()
    assert host.told == ["+a", "+a", "+a"]
    assert host.status is not None
    assert host.status.gives_up is not None
    assert host.status.gives_up.code == "resource_failed_for_good"


def test_resource_always_restarts_if_its_failures_are_further_apart_than_the_period() -> None:
    host = Host(spec("a", restart_threshold=2, restart_period_ms=200, restart_delay_ms=0))
    host.settle()
    for _ in range(5):
        host.now += 1.0
        host.crash("a")
        host.settle()
        host.settle()
        assert host.states() == {"a": "online"}


def test_failed_resource_with_restart_action_1_does_not_cause_a_failover() -> None:
    host = Host(spec("a", restart_action=1, restart_threshold=0))
    host.settle()
    host.crash("a")
    host.settle()
    assert host.status is not None
    assert host.status.gives_up is None
    assert host.states() == {"a": "failed"}


def test_failed_resource_with_restart_action_0_is_not_restarted() -> None:
    host = Host(spec("a", restart_action=0))
    host.settle()
    host.crash("a")
    host.settle()
    assert host.told == ["+a"]
    assert host.status is not None
    assert host.status.gives_up is None


def test_failed_resource_restarts_after_its_restart_delay() -> None:
    host = Host(spec("a", restart_delay_ms=500))
    host.settle()
    host.crash("a")
    host.settle()
    assert host.due == host.now + 0.5
    host.now += 0.5
    host.settle()
    assert host.states() == {"a": "online"}


@pytest.mark.parametrize("state", ["cannot_here", "cannot_anywhere"])
def test_resource_that_cannot_come_online_is_tried_again_after_the_retry_period(state: str) -> None:
    """If a link is down for half a minute, an address must not stay offline permanently."""
    host = Host(spec("a"))
    host.settle()
    host.told.clear()
    host.run.record_state("a", state, "no link")
    host.settle()
    assert host.told == []
    assert host.status is not None
    assert (host.status.gives_up is not None) == (state == "cannot_here")
    assert host.due == host.now + 30
    host.now += 29
    host.settle()
    assert host.told == []
    host.now += 1
    host.settle()
    assert host.told == ["+a"]
    assert host.states() == {"a": "online"}


def test_resource_on_a_paused_node_can_go_offline_but_not_online() -> None:
    host = Host(spec("a"))
    host.paused = True
    host.settle()
    assert host.told == []
    host.paused = False
    host.settle()
    host.paused = True
    host.intent = GroupIntent(persistent_state=False)
    host.settle()
    assert host.told == ["+a", "-a"]


def test_restart_of_a_crashed_resource_does_not_restart_its_dependency() -> None:
    host = Host(spec("web", ("ip",), restart_delay_ms=0), spec("ip"))
    host.settle()
    host.told.clear()
    host.crash("web")
    host.settle()
    host.settle()
    assert host.told == ["+web"]


def test_group_is_reported_as_stopped_only_when_all_its_resources_have_ended() -> None:
    host = Host(spec("b", ("a",)), spec("a"))
    host.settle()
    host.assignment = Assignment(group="g", owner=1, incarnation="1.a", number=2, phase="stop", to=2)
    host.step()
    assert host.status is not None
    assert not host.status.stopped
    host.run.record_state("b", "offline", "")
    host.settle()
    assert host.status is not None
    assert host.status.stopped
    assert host.status.number == 2


def test_resource_restarts_after_the_loss_of_its_resource_host() -> None:
    host = Host(spec("a", restart_delay_ms=0))
    host.settle()
    host.run.host_lost(frozenset({"a"}))
    assert host.states() == {"a": "failed"}
    host.settle()
    host.settle()
    assert host.states() == {"a": "online"}


def test_group_is_not_reported_as_stopped_if_its_resource_host_is_unreachable() -> None:
    """The resource host may still run. If the group were reported as stopped, a second node would start it."""
    host = Host(spec("a"))
    host.settle()
    host.assignment = Assignment(group="g", owner=1, incarnation="1.a", number=2, phase="stop", to=2)
    host.step()
    host.run.contact_lost(frozenset({"a"}))
    assert host.step() == ()
    assert host.status is not None
    assert not host.status.stopped
    host.run.host_lost(frozenset({"a"}))
    host.settle()
    assert host.status.stopped


def test_resource_is_neither_started_nor_stopped_before_its_host_has_reported() -> None:
    """If a new daemon took a missing report for *stopped*, a second node would start the group."""
    run, now = GroupController("g"), 100.0
    members = {"a": spec("a"), "b": spec("b")}
    assignment = Assignment(group="g", owner=1, incarnation="1.a", number=1)

    def step(assignment: Assignment, *unknown: str) -> tuple[tuple[Command, ...], GroupStatus]:
        commands, status, _ = run.step(
            now, assignment, members, ONLINE, may_start=True, paused=False, unknown=frozenset(unknown)
        )
        return commands, status

    stop = Assignment(group="g", owner=1, incarnation="1.a", number=2, phase="stop")
    assert [command.spec.id for command in step(assignment, "a")[0] if isinstance(command, BringOnline)] == ["b"]
    run.record_state("b", "offline", "")
    assert not step(stop, "a")[1].stopped
    run.host_lost(frozenset({"a"}))  # the host has reported that the resource does not run there
    assert step(stop)[1].stopped


def test_start_that_was_sent_to_a_lost_resource_host_is_sent_to_the_next_one() -> None:
    host = Host(spec("a"))
    host.step()
    host.run.host_lost(frozenset({"a"}))
    host.settle()
    assert host.states() == {"a": "online"}


def test_resources_of_a_deleted_group_are_ended_once() -> None:
    host = Host(spec("a"), spec("b"))
    host.settle()
    assert host.run.end() == (ForceOffline("a", 1), ForceOffline("b", 1))
    assert host.run.end() == ()


def test_a_deleted_resource_is_ended() -> None:
    host = Host(spec("a"), spec("b"))
    host.settle()
    del host.members["b"]
    host.settle()
    assert host.told[-1] == "-b"
    host.step()
    assert "b" not in host.states()


@pytest.mark.parametrize("has_worked_here", [False, True])
def test_group_counts_as_online_without_an_alternative_that_never_ran_on_its_node(has_worked_here: bool) -> None:
    cluster = Cluster(2)
    cluster.group("g")
    members = (spec("north"), spec("south"), spec("web", ("north", "south")))
    for member in members:
        cluster.put(keys.SPEC_RESOURCE + member.id, member)
    cluster.assigned(1, "g")
    host = Host(*members)
    host.assignment = cluster.view.assignments["g"].record
    host.settle()
    if has_worked_here:
        host.crash("south")
    host.run.record_state("south", "cannot_here", "no interface")
    host.step()
    assert host.status is not None
    cluster.put(keys.group_status_key(1, "g"), host.status)
    assert state_of_group(cluster.view, "g") == ("partly_online" if has_worked_here else "online")
    assert is_in_desired_state(members, ONLINE, host.status) != has_worked_here
    assert has_worked_here or not is_out_of_service(cluster.view, "g")


def test_program_that_always_exits_at_once_is_not_shown_as_online_until_a_run_has_lasted() -> None:
    host, shown = Host(spec("a", restart_threshold=9)), []
    for _ in range(3):
        host.settle()
        shown.append(host.status.resources["a"].serving_state)
        host.now += 0.05
        host.crash("a")
        host.settle()
        if host.states()["a"] != "online":
            host.now = host.due
    host.settle()
    assert (shown, host.due) == (["online", "online", "starting"], host.now + MIN_SERVING_RUN_S)
    host.now = host.due
    host.settle()
    assert (host.status.resources["a"].serving_state, host.due) == ("online", None)
