"""A transaction with assignments can be executed after its time limit, while the coordinator has decided again."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from in_memory.small_views import Cluster

from quorate.core.authority.step_context import CommitRequest
from quorate.model import keys
from quorate.model.membership import FormingRecord
from quorate.model.records import Change, Position, Put
from quorate.node.service.decisions.coordinator import Coordinator


def execute(cluster: Cluster, request: CommitRequest, revisions: dict[str, int]) -> bool:
    """Return True if no guard of the request names a key that an earlier request has written. Then write it."""
    if any(one.key in revisions and getattr(one, "mod_revision", 0) != revisions[one.key] for one in request.guards):
        return False
    cluster.revision += 1
    changes = [Change(one.key, one.value, cluster.revision) for one in request.writes if isinstance(one, Put)]
    revisions.update({one.key: cluster.revision for one in changes})
    cluster.view.apply(Position(1, cluster.revision), changes)
    return True


def decided(cluster: Cluster, group: str) -> CommitRequest:
    """Return the transaction of a coordinator that knows only what the database has now."""
    request, _, _ = Coordinator(1, cluster.view, lambda: 1000.0).assign({group})
    assert request is not None
    return request


@pytest.mark.parametrize("order", [list, reversed])
def test_only_one_of_two_transactions_from_the_same_state_is_executed(
    order: Callable[[list[CommitRequest]], list[CommitRequest]],
) -> None:
    """Simulation seed 40: each transaction began the last allowed copy of a group, on another node."""
    cluster, revisions = Cluster(), dict[str, int]()
    cluster.put(keys.FORMED, FormingRecord(epoch=1, at_s=1.0))
    for group in "abc":
        cluster.group(group)
    assert execute(cluster, decided(cluster, "a"), revisions)
    first, second = order([decided(cluster, "b"), decided(cluster, "c")])
    assert execute(cluster, first, revisions)
    assert not execute(cluster, second, revisions)
    (missing,) = {"b", "c"} - cluster.view.assignments.keys()
    assert execute(cluster, decided(cluster, missing), revisions)
