"""Test that a group explains each of its states."""

from __future__ import annotations

from in_memory.small_views import Cluster

from quorate.core.explain.group import GroupStateExplanation, explain_group
from quorate.core.view.decision_time import DecisionTime
from quorate.core.view.reasons import format_reason
from quorate.model.resources.workload import GroupMoveRequest, Reason

START = "start node n3 on its machine: systemctl start quorate"


def test_unknown_reason_code_of_a_newer_version_is_shown_unchanged() -> None:
    assert format_reason(Cluster().view, Reason(code="moon_phase", node=2, detail="full")) == "moon_phase n2  full"


def explained(cluster: Cluster, group: str = "g") -> GroupStateExplanation:
    return explain_group(cluster.view, group, DecisionTime(1000.0))


def web(*, online: bool = True, **spec: object) -> Cluster:
    cluster = Cluster()
    cluster.group("g", online=online, **spec)
    cluster.resource("addr")
    cluster.resource("site", depends_on=(("addr",),))
    return cluster


def test_running_group_explains_its_node_and_proposes_no_step() -> None:
    cluster = web(preferred_owners=(1,))
    cluster.carry_out()
    cluster.status()
    found = explained(cluster)
    assert found.running
    assert found.arrival == "because n1 was preferred owner number 1 when the group was created"
    assert not found.why_not_running
    assert not found.what_would_help
    assert [(n.name, n.owner, n.rank) for n in found.nodes] == [("n1", True, 1), ("n2", False, 2), ("n3", False, 3)]


def test_offline_group_explains_that_nobody_asked_for_it_to_be_online() -> None:
    cluster = web(online=False)
    cluster.carry_out()
    assert explained(cluster).why_not_running == ("it was stopped, or has never been started",)
    assert explained(cluster).what_would_help == ("quorate group start g",)


def test_empty_group_explains_that_it_has_no_resources() -> None:
    cluster = Cluster()
    cluster.group()
    assert explained(cluster).why_not_running == ("it has no resources",)


def test_group_that_no_node_can_own_explains_the_reason_for_each_node() -> None:
    cluster = web()
    cluster.resource("disk", possible_owners=(2,))
    cluster.node(2, paused=True)
    cluster.member(3, up=False)
    found = explained(cluster)
    assert found.why_not_running == (
        "no node can take it",
        "n1 is not a possible owner of resource disk",
        "n2 is paused",
        "n3 is down",
    )
    assert found.what_would_help == (
        "add node n1 to the possible owners of resource disk",
        "quorate node resume n2",
        f"{START}, then add node n3 to the possible owners of resource disk",
    )


def test_group_explains_the_loss_of_its_owner_before_and_after_the_failover() -> None:
    cluster = web()
    cluster.carry_out()
    cluster.status()
    cluster.member(1, up=False)
    assert "its node n1 is down" in explained(cluster).why_not_running
    cluster.carry_out()
    assert (explained(cluster).owner_name, explained(cluster).arrival) == ("n2", "because n1 failed")


def test_failed_group_explains_the_error_and_that_the_failover_limit_is_reached() -> None:
    cluster = web(failover_threshold=1)
    cluster.assigned(1, failovers=(990.0,))
    cluster.status(states="failed", gives_up=Reason(code="resource_failed_for_good", subject="addr", detail="exit 1"))
    assert cluster.decide() is None, "the coordinator leaves it"
    found = explained(cluster)
    assert found.why_not_running == (
        "resource addr has failed",
        "resource site has failed, waiting for resource addr",
        "it tries the next node in 20 s: it has failed over once within 6 h, and its limit is 1",
    )
    assert "fix the error of resource addr, then run: quorate group start g" in found.what_would_help


def test_failed_group_explains_that_no_other_node_can_take_it() -> None:
    cluster = web()
    cluster.member(2, up=False)
    cluster.member(3, up=False)
    cluster.assigned(1)
    cluster.status(states="failed", gives_up=Reason(code="cannot_come_online_here", subject="addr"))
    assert "no other node can take the group" in explained(cluster).why_not_running


def test_offline_group_explains_that_its_owner_is_paused() -> None:
    cluster = web()
    cluster.assigned(1)
    cluster.status(states="offline")
    cluster.node(1, paused=True)
    found = explained(cluster)
    assert "n1 is paused, so no resource starts there" in found.why_not_running
    assert "quorate node resume n1, or quorate group move g" in found.what_would_help


def test_group_explains_that_one_resource_is_offline_by_request() -> None:
    cluster = web()
    cluster.assigned(1)
    cluster.intent(persistent_state=True, own_states={"site": False})
    cluster.status()
    found = explained(cluster)
    assert found.why_not_running == ("resource site is stopped on request",)
    assert found.what_would_help == ("quorate resource start site",)


def test_group_explains_that_it_stops_in_order_to_move_to_another_node() -> None:
    cluster = web()
    cluster.assigned(1)
    cluster.status()
    cluster.node(1, drain="d")
    cluster.carry_out()
    found = explained(cluster)
    assert found.why_not_running == ("the group is stopping on n1, then it starts on n2",)
    assert found.arrival == "because n1 was drained"


def test_group_that_was_brought_online_elsewhere_returns_to_its_preferred_owner() -> None:
    """Nobody has moved it away by hand, so nothing must prevent the failback."""
    cluster = web(preferred_owners=(1,))
    cluster.resource("disk", possible_owners=(2,))
    cluster.assigned(1)
    cluster.status(states="offline")
    cluster.intent(persistent_state=True, move=GroupMoveRequest(id="m", author="root", starts=True))
    assert not cluster.carry_out().no_failback_to
    cluster.status(states="offline", stopped=True)
    cluster.carry_out()
    cluster.status()
    assert explained(cluster).running
    assert [why for why in explained(cluster).why_here if "does not go back" in why] == []
