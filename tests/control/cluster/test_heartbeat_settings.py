"""Set the heartbeat timings of the cluster, also by names of Windows Server Failover Clustering (WSFC)."""

from __future__ import annotations

import re
from typing import Any

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st
from in_memory.commands_run import problems_of, run
from in_memory.node_in_memory import NodeInMemory, cluster_spec, node_spec

from quorate.control.cluster.properties import change_cluster
from quorate.control.queries.status import cluster_status
from quorate.control.rules.heartbeat_settings import timing_problems
from quorate.core.authority.heartbeat_intervals import LOCALITIES, Locality
from quorate.core.authority.timings import PROFILES, HeartbeatTiming
from quorate.core.network.discovery import heartbeat_intervals_of, heartbeat_settings_of, timings_of
from quorate.core.network.paths import PathState, distant_peers
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.resources.properties import PropertyValue
from quorate.schema.changes import PropertyChange


async def change(world: NodeInMemory, **properties: PropertyValue) -> ClusterSpec:
    """Change settings, and return the resulting record."""
    request = PropertyChange(properties=properties)
    await run(world, lambda v, o: change_cluster(v, request, o))
    assert world.view.cluster is not None
    return world.view.cluster.record


async def refused(world: NodeInMemory, **properties: PropertyValue) -> dict[str, str]:
    problems = await problems_of(world, change(world, **properties))
    return {problem.code: f"{problem.what} | {problem.remedy}" for problem in problems}


async def test_cluster_settings_accept_the_property_names_of_wsfc(world: NodeInMemory) -> None:
    made = await change(world, SameSubnetDelay=80, SameSubnetThreshold=4, RouteHistoryLength=20, DefaultNetworkRole=1)
    assert (made.same_subnet_delay_ms, made.same_subnet_threshold) == (80, 4)
    assert (made.route_history_length, made.default_network_role) == (20, "cluster")
    timings = timings_of(made)
    assert (timings.heartbeat_s, timings.suspicion_s) == (0.08, 0.32)
    assert timings_of(await change(world, SameSubnetDelay=None, SameSubnetThreshold=0)) == PROFILES["fast"]


async def test_heartbeat_timings_that_would_stop_healthy_resources_are_refused(world: NodeInMemory) -> None:
    found = await refused(world, SameSubnetDelay=1000, SameSubnetThreshold=5)
    assert list(found) == ["timings_impossible"]
    assert "delay of at most 90 ms, and delay x threshold below 550 ms" in found["timings_impossible"]
    assert "timings_impossible" in await refused(world, same_subnet_threshold=12)
    assert "heartbeat_threshold_small" in await refused(world, same_subnet_threshold=2)
    assert "heartbeat_delay_small" in await refused(world, same_subnet_delay_ms=5)
    assert "property_range" in await refused(world, same_subnet_delay_ms=-1)
    await change(world, same_subnet_delay_ms=90)


@pytest.mark.parametrize("reach", ["cross_subnet", "cross_site"])
async def test_heartbeat_rules_are_the_same_between_subnets_and_between_sites(
    world: NodeInMemory, reach: Locality
) -> None:
    made = await change(world, **{f"{reach}_delay_ms": 90, f"{reach}_threshold": 6})
    assert heartbeat_settings_of(made).timings(reach).pace == HeartbeatTiming(0.09, 0.54)
    assert timings_of(made) == PROFILES["fast"], "within a subnet nothing has changed"
    found = await refused(world, **{f"{reach}_delay_ms": 91})
    assert "delay of at most 90 ms, and delay x threshold below 550 ms" in found["timings_impossible"]
    assert "timings_impossible" in await refused(world, **{f"{reach}_threshold": 7})
    assert "heartbeat_threshold_small" in await refused(world, **{f"{reach}_threshold": 2})
    # A timing that is not set takes the value within a subnet, and must then meet the same rules.
    assert "timings_impossible" in await refused(world, **{f"{reach}_delay_ms": None, "same_subnet_delay_ms": 95})


async def test_settings_for_subnets_and_sites_apply_only_between_distant_nodes(
    world: NodeInMemory,
) -> None:
    made = await change(world, CrossSubnetDelay=60, CrossSubnetThreshold=4, CrossSiteDelay=80, CrossSiteThreshold=5)
    places = {1: ("", "a"), 2: ("", "a"), 3: ("", "b"), 4: ("north", "a"), 5: ("north", "b")}
    nodes = [replace(node_spec(n), site=site, addresses={at: f"10.0.0.{n}"}) for n, (site, at) in places.items()]
    paces = heartbeat_intervals_of(made, 1, nodes, ())
    near, subnet, site = PROFILES["fast"].pace, HeartbeatTiming(0.06, 0.24), HeartbeatTiming(0.08, 0.4)
    assert [paces.of(node) for node in (2, 3, 4, 5)] == [near, subnet, site, site]


async def test_all_errors_in_cluster_settings_are_reported_together(world: NodeInMemory) -> None:
    found = await refused(world, CrossSiteDelay=-1, RouteHistoryLength=41, Foo=1, DefaultNetworkRole="x")
    assert set(found) == {"property_range", "property_unknown", "property_choice"}


def around_the_limits(profile: str) -> st.SearchStrategy[ClusterSpec]:
    """Return settings of which about half are accepted. The others are a little too slow."""
    max_ms = {"fast": 90, "default": 220, "wide": 900}[profile]
    delay, threshold = st.sampled_from((0, 20, max_ms // 2, max_ms, max_ms + 1)), st.sampled_from((0, 3, 5, 6, 7))
    values = {f"{reach}_delay_ms": delay for reach in LOCALITIES} | {
        f"{reach}_threshold": threshold for reach in LOCALITIES
    }
    return st.fixed_dictionaries(values).map(
        lambda made: replace(cluster_spec(), **dict[str, Any](made, profile=profile))
    )


@given(st.sampled_from(sorted(PROFILES)).flatmap(around_the_limits))
def test_accepted_heartbeat_settings_always_detect_outages_before_the_lease_expires(spec: ClusterSpec) -> None:
    assume(not timing_problems(spec))
    for reach in LOCALITIES:
        timings, profile = heartbeat_settings_of(spec).timings(reach), PROFILES[spec.profile]
        assert (timings.lease_s, timings.ending_s) == (profile.lease_s, profile.ending_s)
        assert timings.lease_s + 1e-9 >= 4 * timings.store_election_s + timings.heartbeat_s + 0.1
        assert 2 * timings.heartbeat_s <= timings.suspicion_s < timings.lease_s


async def test_lease_that_is_too_short_is_refused_with_the_shortest_one(world: NodeInMemory) -> None:
    found = await refused(world, lease_ms=300)
    minimum = re.search(r"300 ms is too short for profile fast .* at least (\d+),", found["lease_too_short"])
    assert minimum is not None
    assert list(await refused(world, lease_ms=int(minimum[1]) - 1)) == ["lease_too_short"]
    assert (await change(world, lease_ms=int(minimum[1]))).lease_ms == int(minimum[1])
    assert list(await refused(world, profile="wide")) == ["lease_too_short"]


@pytest.mark.parametrize("properties", [{"lease_ms": 6000}, {"profile": "wide"}], ids=["lease", "profile"])
async def test_change_of_lease_or_profile_says_how_long_a_takeover_then_takes(
    world: NodeInMemory, properties: dict[str, PropertyValue]
) -> None:
    async def warnings(given: dict[str, PropertyValue]) -> list[str]:
        done = await run(world, lambda v, o: change_cluster(v, PropertyChange(properties=given), o))
        return [problem.what for problem in done.warnings]

    previous_s = cluster_status(world).takeover_bound_s
    (told,) = await warnings(properties)
    new_s = cluster_status(world).takeover_bound_s
    assert new_s > previous_s
    assert told.endswith(f"takes up to {new_s:.1f} s instead of {previous_s:.1f} s")
    assert await warnings({**properties, "description": "the same timings"}) == []


@pytest.mark.parametrize("settled", ["wide", ""], ids=["new cluster", "cluster of an older release"])
async def test_long_lease_stays_until_the_members_have_the_quicker_profile(world: NodeInMemory, settled: str) -> None:
    await world.put((keys.SPEC_CLUSTER, replace(cluster_spec(), profile="wide", settled_profile=settled)))
    assert timings_of(await change(world, profile="fast")).lease_s == PROFILES["wide"].lease_s


async def test_suspicion_time_below_a_measured_round_trip_is_refused(world: NodeInMemory) -> None:
    paths = [PathState(2, "a", True, 0, 125_000, 10, 0), PathState(3, "a", True, 0, 300, 10, 0)]
    world.view.observed = replace(world.view.observed, round_trips_ms=distant_peers(1, paths))
    found = await refused(world, same_subnet_delay_ms=30, same_subnet_threshold=4)
    assert list(found) == ["suspicion_too_short"]
    await change(world, same_subnet_delay_ms=40, same_subnet_threshold=4)
