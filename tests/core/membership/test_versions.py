"""Test which releases work together: the rule for joining, what keeps a node out, and the functional level."""

from __future__ import annotations

import tomllib
from pathlib import Path

import pytest
from in_memory.small_views import Cluster

from quorate.core.authority import purposes
from quorate.core.authority.membership import Membership
from quorate.core.authority.messages import Peer, PeerObservation, SentinelDesiredState, SentinelReport
from quorate.core.authority.timings import FAST_TIMINGS
from quorate.core.membership.admission_rules import admission_obstacle, nodes_barred_from_joining
from quorate.core.membership.versions import ReleaseRange, compatible_release_range, incompatibility_reason
from quorate.model import keys
from quorate.model.cluster.membership import JoinRequest
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.cluster.versions import (
    LOCAL_SOFTWARE_INFO,
    MIN_COMPATIBLE_RELEASE,
    PROTOCOL_RELEASE,
    VERSION,
    SoftwareInfo,
)


def runs(release: int, lowest: int) -> SoftwareInfo:
    return SoftwareInfo(version=f"{release}.0", release=release, lowest_release=lowest)


def made(*software: tuple[int, int], level: int = 1) -> Cluster:
    """Return a cluster whose nodes 1 to n are up and run this software. Node n + 1 is listed and down."""
    cluster = Cluster(len(software) + 1)
    cluster.put(
        keys.SPEC_CLUSTER,
        ClusterSpec(name="alpha", id="x", functional_level=level, quarantine_threshold=0, expulsion_limit=0),
    )
    cluster.member(len(software) + 1, up=False)
    for node, (release, lowest) in enumerate(software, 1):
        cluster.put(keys.node_status_key(node, "software"), runs(release, lowest))
    return cluster


def test_version_in_the_code_is_that_of_the_package() -> None:
    project = tomllib.loads((Path(__file__).parents[3] / "pyproject.toml").read_text())["project"]
    assert project["version"] == VERSION
    assert MIN_COMPATIBLE_RELEASE <= PROTOCOL_RELEASE
    assert (
        SoftwareInfo(version=VERSION, release=PROTOCOL_RELEASE, lowest_release=MIN_COMPATIBLE_RELEASE)
        == LOCAL_SOFTWARE_INFO
    )


def test_cluster_works_with_the_releases_that_all_active_nodes_support() -> None:
    assert compatible_release_range(()) is None
    assert compatible_release_range([runs(3, 2), runs(2, 1)]) == ReleaseRange(highest=2, lowest=2)


@pytest.mark.parametrize(
    ("active", "offered", "fits"),
    [
        ([(1, 1)], (1, 1), True),  # the same
        ([(1, 1), (1, 1)], (2, 1), True),  # the next one: its lowest is the cluster's highest
        ([(1, 1), (2, 1)], (1, 1), True),  # mixed: the previous one
        ([(1, 1), (2, 1)], (2, 1), True),  # mixed: the newer one
        ([(2, 1), (2, 1)], (1, 1), True),  # its highest is the cluster's lowest
        ([(2, 2), (2, 2)], (1, 1), False),  # no longer understood
        ([(1, 1)], (3, 2), False),  # two apart
        ([(1, 1), (2, 1)], (3, 2), False),  # one of the active ones is two behind
        ([(1, 1)], (3, 1), False),  # claims to fit, but the major releases are two apart
        ([(1, 1)], (2, 2), False),  # the next one, which does not support the previous one any more
    ],
)
def test_node_is_admitted_only_if_its_release_works_with_all_active_nodes(
    active: list[tuple[int, int]], offered: tuple[int, int], *, fits: bool
) -> None:
    cluster = made(*active)
    node = len(active) + 1
    assert (incompatibility_reason(cluster.view, node, runs(*offered)) == "") is fits
    cluster.put(keys.join_request_key(node), JoinRequest(node=node, incarnation="z", software=runs(*offered)))
    reason = admission_obstacle(cluster.view, node, 0.0)
    assert (reason is None) is fits
    assert reason is None or (reason.code == "software_incompatible" and reason.detail)


def test_older_release_does_not_fit_after_the_functional_level_has_risen() -> None:
    cluster = made((2, 1), level=2)
    assert "functional level 2" in incompatibility_reason(cluster.view, 2, runs(1, 1))
    assert incompatibility_reason(cluster.view, 2, runs(2, 1)) == ""


def test_node_that_never_reported_its_software_counts_as_the_first_release() -> None:
    cluster = Cluster(2)
    assert incompatibility_reason(cluster.view, 3, runs(4, 3)) == ""
    assert incompatibility_reason(cluster.view, 3, runs(5, 4)) != ""


# ---------------------------------------------------------------- at admission


def admissions(cluster: Cluster, node: int) -> list[purposes.AdmitNode]:
    """Return the coordinator's admission requests for a node that is heard, acknowledges it and asks to be admitted."""
    peer = PeerObservation(Peer(node, f"{node}.b"), 1, up=False, acting=False, silent=False, acknowledged=True)
    membership = Membership(1, FAST_TIMINGS, boot_id="b", new_incarnation=lambda: "1.a", now=0.0)
    order = SentinelDesiredState(serial=1, incarnation="1.a", up=True, epoch=1, coordinator=1)
    asked: list[purposes.AdmitNode] = []
    for now in (0.0, 0.01, 0.02, 0.03):
        report = SentinelReport(
            serial=order.serial, now=now, incarnation="1.a", lease_until=now + 1, ended="", released_epoch=0,
            acting=True, heard=(peer,), order=order,
        )  # fmt: skip
        cluster.view.authority.barred = nodes_barred_from_joining(cluster.view, now)
        membership.adopt(report)
        made = membership.step(now, cluster.view.authority, report, frozenset())
        order = made.order
        asked += [request.purpose for request in made.requests if isinstance(request.purpose, purposes.AdmitNode)]
    return asked


def test_node_with_incompatible_software_is_not_admitted() -> None:
    cluster = made((1, 1))
    cluster.put(keys.join_request_key(2), JoinRequest(node=2, incarnation="2.b", software=runs(3, 2)))
    assert admissions(cluster, 2) == []
    cluster.put(keys.join_request_key(2), JoinRequest(node=2, incarnation="2.b", software=runs(2, 1)))
    assert admissions(cluster, 2)


def test_node_that_is_missing_in_the_configuration_is_not_admitted() -> None:
    cluster = made((1, 1))
    cluster.put(keys.join_request_key(9), JoinRequest(node=9, incarnation="9.b"))
    assert admissions(cluster, 9) == []


def test_node_with_unfit_software_neither_asks_for_admission_nor_forms_a_cluster() -> None:
    cluster = made((1, 1))
    for fit in (False, True):
        membership = Membership(2, FAST_TIMINGS, boot_id="b", new_incarnation=lambda: "2.z", now=0.0)
        membership.compatible = fit
        report = SentinelReport(
            serial=0, now=0.0, incarnation="", lease_until=0.0, ended="", released_epoch=0, acting=False,
            order=SentinelDesiredState(serial=0),
        )  # fmt: skip
        membership.adopt(report)
        step = membership.step(0.0, cluster.view.authority, report, frozenset())
        assert bool(step.requests) is fit
