"""What follows from the readiness of nodes: ranks, failbacks and drift, but never a stop or a delayed takeover."""

from __future__ import annotations

import itertools

import pytest
from in_memory.small_views import Cluster

from quorate.core.explain.group import explain_group
from quorate.core.placement.readiness import node_readiness
from quorate.core.readiness.drift import describe_difference, group_drift
from quorate.core.readiness.plan import absent_paths_and_addresses, is_in_transit, plan_checks
from quorate.core.readiness.schedule import CheckInputs, ReadinessSchedule
from quorate.core.view.decision_time import DecisionTime
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.resources.probation import health_check_digest
from quorate.model.resources.readiness import ComparedItem, Finding, ReadinessStatus, ResourceReadiness
from quorate.model.resources.workload import ResourceStatus

FAILS = ResourceReadiness(findings=(Finding(code="config_test", what="nginx -t fails", output="a secret"),))
NOT_CHECKED = ResourceReadiness(findings=(Finding(code="config_test", what="no disk", is_checked=False),))
DAY_S = 86_400.0


def running(owner: int = 1, **spec: object) -> Cluster:
    cluster = Cluster(3)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c"))
    cluster.group(**spec)
    cluster.resource("r")
    cluster.assigned(owner)
    cluster.status()
    return cluster


def report(cluster: Cluster, node: int, key: str = "k", **results: ResourceReadiness) -> None:
    incarnation = cluster.view.authority.members[node].record.incarnation
    status = ReadinessStatus(incarnation=incarnation, as_of=cluster.revision, key=key, resources=results)
    cluster.put(keys.node_status_key(node, "readiness"), status)


def with_file(digest: str, at_s: float = 0.0) -> ResourceReadiness:
    return ResourceReadiness(items={"/etc/x": ComparedItem(digest=digest, changed_s=at_s, seen_s=at_s)})


def test_takeover_goes_to_a_ready_node_even_if_the_group_prefers_another() -> None:
    cluster = running(preferred_owners=(1, 2, 3))
    report(cluster, 2, r=FAILS)
    cluster.member(1, up=False)
    made = cluster.carry_out()
    assert (made.owner, "others_not_ready" in {one.code for one in made.reasons}) == (3, True)


OTHER_UID = ResourceReadiness(findings=(Finding(code="user_id_agrees", what="the UID of the user ann differs"),))


@pytest.mark.parametrize(("kind", "waits"), [("samba_share", True), ("nfs_share", False)])
def test_samba_share_waits_for_a_node_on_which_its_files_belong_to_the_same_users(kind: str, waits: bool) -> None:
    cluster = running()
    cluster.resource("share", type=kind)
    report(cluster, 2, r=OTHER_UID)
    cluster.member(3, up=False)
    cluster.member(1, up=False)
    result = cluster.decision_result()
    assert any(one.assignment.owner == 2 for one in result.decisions) is not waits
    assert ("user_ids_differ" in repr(result)) is waits
    report(cluster, 2)
    assert cluster.carry_out().owner == 2


def test_samba_share_stays_on_its_owner_whatever_that_node_has_reported() -> None:
    cluster = running()
    cluster.resource("share", type="samba_share")
    cluster.status()
    report(cluster, 1, r=OTHER_UID)
    assert cluster.decide() is None
    cluster.member(2, up=False)
    cluster.member(3, up=False)
    cluster.member(1, incarnation_id="b")
    assert cluster.carry_out().owner == 1


@pytest.mark.parametrize("result", [NOT_CHECKED, with_file("other")])
def test_drift_and_what_was_not_checked_do_not_change_the_choice(result: ResourceReadiness) -> None:
    cluster = running(preferred_owners=(1, 2, 3))
    report(cluster, 3, r=with_file("same"))
    report(cluster, 2, r=result)
    cluster.member(1, up=False)
    assert cluster.carry_out().owner == 2


@pytest.mark.parametrize("results", list(itertools.product((None, FAILS, replace(FAILS, was_running=True)), repeat=3)))
@pytest.mark.parametrize("event", ["nothing", "loss", "shutdown"])
def test_no_result_stops_a_group_delays_a_takeover_or_blocks_a_shutdown(
    results: tuple[ResourceReadiness | None, ...], event: str
) -> None:
    cluster = running()
    for node, result in enumerate(results, 1):
        if result is not None:
            report(cluster, node, r=result)
    if event == "loss":
        cluster.member(1, up=False)
    elif event == "shutdown":
        cluster.node(1, stopping=True, paused=True, drain="d")
    decided = cluster.decision_result()
    phases = [one.assignment.phase for one in decided.decisions]
    assert (phases, decided.waits) == ({"nothing": [], "loss": ["run"], "shutdown": ["stop"]}[event], ())


def test_result_does_not_outlive_a_restart_of_the_node_or_a_change_of_the_resource() -> None:
    cluster = running()
    report(cluster, 2, r=FAILS)
    report(cluster, 3, r=FAILS)
    assert node_readiness(cluster.view, "g", 2).is_unready
    cluster.member(2, incarnation_id="b")
    assert [node_readiness(cluster.view, "g", node).is_unready for node in (2, 3)] == [False, True]
    cluster.resource("r", description="changed")
    assert not node_readiness(cluster.view, "g", 3).is_unready


def test_alternative_or_uncritical_resource_does_not_make_a_node_unready_alone() -> None:
    cluster = running()
    for name in ("east", "west"):
        cluster.resource(name)
    cluster.resource("extra", critical=False)
    cluster.resource("r", depends_on=(("east", "west"),))
    report(cluster, 2, east=FAILS, extra=FAILS)
    report(cluster, 3, east=FAILS, west=FAILS)
    second, third = (node_readiness(cluster.view, "g", node) for node in (2, 3))
    assert (second.is_unready, [spec.name for spec, _ in second.failures]) == (False, ["extra"])
    assert (third.is_unready, [spec.name for spec, _ in third.failures]) == (True, ["east", "west"])


def test_failed_connection_between_replicas_counts_against_its_destination() -> None:
    cluster = running()
    finding = Finding(code="replica_reachable", what="no response", peer="n3")
    report(cluster, 2, r=ResourceReadiness(findings=(finding,), was_running=True))
    assert [node_readiness(cluster.view, "g", node).is_unready for node in (1, 2, 3)] == [False, False, True]


def test_failback_waits_a_limited_time_for_the_first_result_and_avoids_an_unready_node() -> None:
    cluster = running(2, preferred_owners=(1,), auto_failback_type=1)
    report(cluster, 1)
    cluster.member(1, incarnation_id="b")

    def outcome(wall_s: float) -> list[str]:
        decided = cluster.decision_result(wall_s=wall_s, up_since_s={1: 1000.0})
        return [one.assignment.cause for one in decided.decisions] + [one.code for one in decided.waits]

    assert (outcome(1029.0), outcome(1030.0)) == (["readiness_awaited"], ["failback"])
    explained = explain_group(cluster.view, "g", DecisionTime(1001.0))  # only the coordinator knows uptimes
    assert (explained.due_now, len(explained.waits_for)) == ((), 1)
    assert "is checking" in explained.waits_for[0]
    report(cluster, 1, r=FAILS)
    assert outcome(2000.0) == ["failback_barred", "not_ready"]
    cluster.dirty.take(())
    report(cluster, 1)
    assert (outcome(1001.0), "g" in cluster.dirty.ids) == (["failback"], True)


def test_difference_warns_after_an_hour_until_it_is_accepted_and_again_after_a_change() -> None:
    cluster = running()
    for node, result in enumerate((with_file("new", DAY_S), with_file("old"), with_file("new", 5.0)), 1):
        report(cluster, node, r=result)
    (found,) = group_drift(cluster.view, "g")
    assert [found.warns(DAY_S + age_s) for age_s in (3599, 3600)] == [False, True]
    assert describe_difference(cluster.view, found, 4 * DAY_S) == (
        "/etc/x on n2 differs from that on n1, where it changed 3 days ago"
    )
    cluster.intent(persistent_state=True, accepted_drift={found.name: found.version})
    assert not group_drift(cluster.view, "g")[0].warns(9 * DAY_S)
    report(cluster, 2, r=with_file("third", 5 * DAY_S))
    assert group_drift(cluster.view, "g")[0].warns(9 * DAY_S)


def test_digests_of_different_keys_are_not_compared() -> None:
    cluster = running()
    report(cluster, 1, "old key", r=with_file("a"))
    report(cluster, 2, "new key", r=with_file("b"))
    assert group_drift(cluster.view, "g") == []


def test_node_checks_only_what_it_could_own_and_knows_what_is_elsewhere() -> None:
    cluster = running()
    cluster.resource("disk", type="file_system", stored_properties={"mount_point": "/srv/d"}, possible_owners=(1, 2))
    cluster.resource("ip", type="ip_address", stored_properties={"address": "192.0.2.1/24"})
    cluster.resource("r", depends_on=(("disk",), ("ip",)))
    cluster.status()
    owner, standby, other = (plan_checks(cluster.view, node, "k", ["g"]) for node in (1, 2, 3))
    assert (owner["r"].request.is_running, owner["r"].request.waits_for) == (True, ())
    assert (standby["r"].request.is_running, standby["r"].request.waits_for, other) == (False, ("disk",), {})
    assert [absent_paths_and_addresses(cluster.view, node) for node in (1, 2)] == [(), ("/srv/d", "192.0.2.1")]
    cluster.assigned(1, number=2, phase="stop", to=2)
    assert [is_in_transit(cluster.view, "g", node) for node in (1, 2, 3)] == [True, True, False]


@pytest.mark.parametrize(("passed", "required"), [("/opt/check", "/opt/check"), ("/opt/earlier", "")])
def test_standby_needs_the_program_of_a_health_check_only_once_it_has_passed(passed: str, required: str) -> None:
    cluster = running()
    cluster.resource("r", health_check="command:/opt/check --quick")
    proven = replace(cluster.view.resources["r"].record, health_check=f"command:{passed} --quick")
    status = ResourceStatus(state="online", proven_digests=("d",), proven_checks=(f"{health_check_digest(proven)}-g",))
    cluster.status(resources={"r": status})
    assert plan_checks(cluster.view, 2, "k", ["g"])["r"].request.health_check_program == required


class Checker:
    """The schedule of node 2."""

    def __init__(self, previous: ReadinessStatus | None = None, **resource: object) -> None:
        self.cluster, self.schedule = running(), ReadinessSchedule("2.a", previous)
        self.cluster.resource("r", **resource)

    def check(self, found: ResourceReadiness, now_s: float, key: str = "k") -> tuple[ReadinessStatus, float]:
        planned: dict[str, CheckInputs] = plan_checks(self.cluster.view, 2, key, ["g"])
        self.schedule.record(planned["r"], found, now_s, now_s, is_requested=False)
        return self.schedule.status(self.cluster.view, 2, planned, key, 0.0), self.schedule.due_s(planned)["r"] - now_s


def test_failure_counts_when_it_is_seen_twice_and_is_retried_less_and_less_often() -> None:
    checker = Checker()
    steps = [(ResourceReadiness(), 0), (FAILS, 600), (FAILS, 605), (FAILS, 700), (FAILS, 9000), (NOT_CHECKED, 9120)]
    seen = [checker.check(*step) for step in steps]
    assert [(status.resources.get("r") == FAILS, pause_s) for status, pause_s in seen] == [
        *((False, 600), (False, 5), (True, 5), (True, 50), (True, 120), (False, 600))
    ]
    assert Checker(type="cloud_address").check(ResourceReadiness(), 0)[1] == DAY_S


def test_unchanged_file_keeps_its_age_through_a_restart_and_a_new_key() -> None:
    first, _ = Checker().check(with_file("a", 7.0), 100)
    checker = Checker(first)
    assert checker.check(with_file("a", 7.0), 200)[0] == first, "so nothing is written"
    ages = [checker.check(with_file(*file), now_s, "new")[0] for file, now_s in ((("b", 7.0), 300), (("c", 350), 400))]
    assert [(status.resources["r"].items or {})["/etc/x"].seen_s for status in ages] == [100, 400]


def test_removed_file_is_a_new_difference_and_is_forgotten_when_no_node_has_it() -> None:
    checker = Checker()
    report(checker.cluster, 1, r=with_file("a"))
    checker.check(with_file("a"), 100)
    removed, _ = checker.check(ResourceReadiness(items={}), 5000)
    checker.cluster.put(keys.node_status_key(2, "readiness"), removed)
    (found,) = group_drift(checker.cluster.view, "g")
    assert not found.warns(5060)
    assert (
        describe_difference(checker.cluster.view, found, 5060) == "/etc/x exists on n1, but n2 has lacked it for 1 min"
    )
    report(checker.cluster, 1, r=ResourceReadiness(items={}))
    assert checker.check(ResourceReadiness(items={}), 6000)[0].resources["r"].items == {}
