"""Test the start order of groups: priorities, dependencies, group sets, delays and limits."""

from __future__ import annotations

from typing import Any

import pytest
from in_memory.small_views import Cluster

from quorate.core.group_run.start_order import StartOrder, StartWait
from quorate.core.view.decision_time import FutureTimestampTracker
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.resources.workload import CORE_GROUP_ID, GroupSetSpec, GroupSpec, ResourceStatus


def waits(cluster: Cluster, group: str = "g", wall_s: float = 1000.0, here: int | None = None) -> StartWait | None:
    return StartOrder(cluster.view, wall_s).wait_of(cluster.view.groups[group].record, here)


def code(wait: StartWait | None) -> str:
    return wait.reason.code if wait is not None else ""


def to_start(name: str, cluster: Cluster, at_s: float = 1000.0, **spec: object) -> None:
    """Add a group that the cluster has just assigned to a node by a failover, and that has not begun to start."""
    cluster.group(name, **spec)
    cluster.resource(f"{name}-r", name)
    cluster.assigned(1, name, cause="node_lost", at_s=at_s)


def test_group_waits_a_limited_time_for_the_start_of_a_group_of_higher_priority() -> None:
    cluster = Cluster(2)
    to_start("high", cluster, priority=3000)
    to_start("g", cluster, priority=2000)
    assert code(waits(cluster, "high")) == ""
    found = waits(cluster)
    assert (code(found), found and found.until_s) == ("waits_for_priority", 1030.0)
    assert waits(cluster, wall_s=1030.0) is None
    cluster.status("high", states="failed")
    assert waits(cluster) is None
    cluster.status("high")
    assert waits(cluster) is None


def test_group_waits_for_the_group_set_it_depends_on_and_for_its_startup_delay() -> None:
    cluster = Cluster(2)
    for name in ("a", "b"):
        to_start(name, cluster)
    cluster.put(
        keys.SPEC_GROUP_SET + "s",
        GroupSetSpec(id="s", name="s", groups=("a", "b"), startup_setting=2, startup_delay_s=20),
    )
    to_start("g", cluster, depends_on=(("s",),))
    cluster.status("a")
    assert code(waits(cluster)) == "waits_for_provider"
    cluster.status("b", changed_at_s=1005.0)
    assert waits(cluster, wall_s=1024.0) is not None, "the delay begins when all groups of the set are online"
    assert waits(cluster, wall_s=1025.0) is None
    cluster.status("b", states="offline")
    assert waits(cluster, wall_s=1599.0) is not None
    assert waits(cluster, wall_s=1600.0) is None  # GroupDependencyTimeout


@pytest.mark.parametrize(("setting", "count", "ready"), [(2, 1, True), (2, 2, False), (1, 2, True)])
def test_setting_and_count_of_a_group_set_decide_if_its_dependents_start(setting: int, count: int, ready: bool) -> None:
    """One group of the set is online. The other one has an owner, which is enough for setting 1."""
    cluster = Cluster(2)
    for name in ("a", "b"):
        to_start(name, cluster)
    both = GroupSetSpec(id="s", name="s", groups=("a", "b"), startup_delay_s=0)
    cluster.put(keys.SPEC_GROUP_SET + "s", replace(both, startup_setting=setting, startup_count=count))
    to_start("g", cluster, depends_on=(("s",),))
    cluster.status("a")
    assert (waits(cluster) is None) is ready


def test_group_starts_without_its_provider_after_the_timeout_that_is_set() -> None:
    cluster = Cluster(2)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c", group_dependency_timeout_s=45))
    to_start("a", cluster)
    to_start("g", cluster, depends_on=(("a",),))
    assert [code(waits(cluster, wall_s=wall_s)) for wall_s in (1044.0, 1045.0)] == ["waits_for_provider", ""]


@pytest.mark.parametrize("provider", ["group", "set", "global set"])
def test_wait_for_a_provider_that_mounts_a_file_system_never_times_out(provider: str) -> None:
    """The service would start on the empty mount point, and accept writes there."""
    cluster = Cluster(2)
    to_start("a", cluster)
    cluster.resource("disk", "a", type="file_system")
    is_global = provider == "global set"
    both = GroupSetSpec(id="s", name="s", groups=("a",), is_global=is_global, startup_setting=2, startup_delay_s=0)
    cluster.put(keys.SPEC_GROUP_SET + "s", both)
    to_start("g", cluster, depends_on=() if is_global else (("a" if provider == "group" else "s",),))
    for wall_s in (1001.0, 100_000.0):
        found = waits(cluster, wall_s=wall_s)
        assert found is not None
        assert found.until_s is None
    cluster.status("a", changed_at_s=100_000.0)
    assert waits(cluster, wall_s=100_000.0) is None


@pytest.mark.parametrize(("count", "needed"), [(None, 5), (0, 3), (2, 2), (9, 5)])
def test_startup_count_decides_how_many_groups_make_a_group_set_ready(count: int | None, needed: int) -> None:
    assert StartOrder.required_count(GroupSetSpec(id="s", name="s", startup_count=count), 5) == needed


def test_group_waits_until_a_global_group_set_is_ready() -> None:
    cluster = Cluster(2)
    to_start("a", cluster)
    cluster.put(
        keys.SPEC_GROUP_SET + "s",
        GroupSetSpec(id="s", name="s", groups=("a",), is_global=True, startup_setting=2, startup_delay_s=0),
    )
    to_start("g", cluster)
    assert code(waits(cluster, "a")) == ""
    assert code(waits(cluster)) == "waits_for_global_set"
    cluster.status("a")
    assert waits(cluster) is None


def test_start_delay_and_start_limit_apply_unless_a_request_says_to_start_now() -> None:
    cluster = Cluster(2)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c", start_limit=2))
    to_start("g", cluster, group_start_delay_ms=5000)
    found = waits(cluster)
    assert (code(found), found and found.until_s) == ("start_delay", 1005.0)
    assert code(waits(cluster, wall_s=1005.0, here=2)) == "start_limit"
    assert waits(cluster, wall_s=1005.0, here=1) is None
    cluster.intent(persistent_state=True, ignore_start_order=True)
    assert waits(cluster, here=2) is None


@pytest.mark.parametrize(("critical", "waited"), [(True, "waits_for_provider"), (False, "")])
def test_group_waits_for_a_failed_resource_of_its_provider_only_if_it_is_critical(critical: bool, waited: str) -> None:
    cluster = Cluster(2)
    to_start("p", cluster)
    cluster.resource("extra", "p", critical=critical)
    to_start("g", cluster, depends_on=(("p",),))
    cluster.status("p")
    now = cluster.view.assignments["p"].record
    known = cluster.view.group_status(now)
    assert known is not None
    gone = {**known.resources, "extra": ResourceStatus(state="failed", exhausted=True)}
    cluster.put(keys.group_status_key(now.owner, "p"), replace(known, resources=gone))
    assert code(waits(cluster)) == waited


def test_group_and_its_provider_of_lower_priority_do_not_wait_for_each_other() -> None:
    cluster = Cluster(2)
    to_start("low", cluster, priority=1000)
    to_start("g", cluster, priority=3000, depends_on=(("low",),))
    assert code(waits(cluster)) == "waits_for_provider"
    assert code(waits(cluster, "low")) == ""  # it does not wait for the group that waits for it


def test_new_group_has_no_dependencies_by_default() -> None:
    assert GroupSpec(id="g", name="g").depends_on == ()


def test_core_group_never_waits_and_no_group_waits_for_it() -> None:
    cluster = Cluster(2)
    cluster.put(keys.SPEC_CLUSTER, ClusterSpec(name="c", id="c", start_limit=1))
    to_start(CORE_GROUP_ID, cluster, priority=4000)
    to_start("g", cluster, priority=2000)
    cluster.status(CORE_GROUP_ID, states="starting")
    assert waits(cluster) is None
    cluster.status("g", states="starting")
    to_start("other", cluster, priority=2000)
    assert code(waits(cluster, "other")) == "start_limit"
    assert waits(cluster, CORE_GROUP_ID) is None


@pytest.mark.parametrize(
    ("spec", "length_s"),
    [
        ({"group_start_delay_ms": 5000}, 5),
        ({"priority": 1000}, 30),
        ({"depends_on": (("slow",),)}, 600),
        ({"depends_on": (("s",),)}, 20),
    ],
)
def test_wait_keeps_its_length_if_the_clock_of_the_owner_is_an_hour_behind(spec: dict[str, Any], length_s: int) -> None:
    cluster, met = Cluster(2), FutureTimestampTracker()
    to_start("slow", cluster, 4600.0)
    to_start("ready", cluster, 4600.0)
    cluster.status("ready", changed_at_s=4599.0)
    cluster.put(
        keys.SPEC_GROUP_SET + "s",
        GroupSetSpec(id="s", name="s", groups=("ready",), startup_setting=2, startup_delay_s=20),
    )
    to_start("g", cluster, 4600.0, **spec)
    group, times_s = cluster.view.groups["g"].record, (1000.0, 999.0 + length_s, 1000.0 + length_s)
    found = [StartOrder(cluster.view, wall_s, met).wait_of(group) is not None for wall_s in times_s]
    assert found == [True, True, False]
