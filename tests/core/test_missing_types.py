"""What nodes report about resource types decides who can own a group, and shows different versions."""

from __future__ import annotations

from in_memory.small_views import Cluster

from quorate.control.queries.resource_types import type_version_warnings
from quorate.core.eligibility.missing_types import missing_type_reason
from quorate.core.explain.group import explain_group
from quorate.core.explain.resource import explain_resource
from quorate.core.placement.choose import rank_nodes
from quorate.core.view.decision_time import DecisionTime
from quorate.model import keys
from quorate.model.resources.registered_type import RegisteredType
from quorate.model.resources.type_reports import ResourceTypesStatus


def test_node_that_cannot_use_a_type_cannot_own_its_group() -> None:
    cluster = Cluster(3)
    cluster.group("g")
    cluster.resource("r", "g", type="static_site")
    cluster.group("other")
    cluster.resource("s", "other", type="ip_address")
    status = ResourceTypesStatus(unusable={"static_site": "there is no such file"})
    cluster.put(keys.node_status_key(2, "types"), status)

    def against(group: str) -> list[tuple[int, str, str, str]]:
        found = rank_nodes(cluster.view, cluster.view.groups[group].record, "place").against
        return [(reason.node, reason.code, reason.subject, reason.detail) for reason in found]

    assert against("g") == [(2, "type_missing", "static_site", "there is no such file")]
    assert against("other") == []


def test_different_versions_of_a_type_are_shown_but_do_not_prevent_a_move() -> None:
    """An upgrade of a type goes from node to node."""
    cluster = Cluster(3)
    cluster.group("g")
    cluster.resource("r", "g", type="static_site")
    for node, version in ((1, "old"), (2, "new"), (3, "new")):
        cluster.put(
            keys.node_status_key(node, "types"), ResourceTypesStatus(versions={"static_site": version, "other": "same"})
        )
    (problem,) = type_version_warnings(cluster.view)
    assert (problem.code, problem.where) == ("type_versions_differ", "type.static_site")
    assert "old on n1; new on n2, n3" in problem.what
    cluster.assigned(1, "g")
    assert rank_nodes(cluster.view, cluster.view.groups["g"].record, "place").against == ()
    nodes = {rank.name: rank.why for rank in explain_group(cluster.view, "g", DecisionTime(1000.0)).nodes}
    assert "has version new of the resource type static_site" in nodes["n3"]
    explained = explain_resource(cluster.view, cluster.view.resources["r"].record, DecisionTime(1000.0))
    assert "old on n1; new on n2, n3" in " ".join(explained.why_so)
    cluster.member(1, up=False)
    assert type_version_warnings(cluster.view) == [], "the report of a node that is down may be old"


def test_node_owns_no_group_of_a_registered_type_until_it_has_a_version() -> None:
    cluster = Cluster(3)
    cluster.group("g")
    cluster.resource("r", "g", type="own")
    cluster.put(keys.SPEC_RESOURCE_TYPE + "own", RegisteredType(name="own", code=""))
    cluster.put(
        keys.node_status_key(1, "types"), ResourceTypesStatus(versions={"own": "older"}, received={"own": "older"})
    )
    cluster.put(keys.node_status_key(2, "types"), ResourceTypesStatus(versions={"own": "of its own file"}))
    found = rank_nodes(cluster.view, cluster.view.groups["g"].record, "place").against
    assert [(reason.node, reason.code) for reason in found] == [(3, "type_awaited")]
    assert missing_type_reason(cluster.view, 3, ["own"]) is None, (
        "a new database must still wait for the data of this node"
    )
