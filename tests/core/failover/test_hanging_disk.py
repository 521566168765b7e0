"""A node whose shared disk hangs is reset only if that brings the group back."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from in_memory.small_views import Cluster

from quorate.core.failover.hanging_disk import may_reset_node
from quorate.model import keys
from quorate.model.cluster.membership import WatchdogStatus
from quorate.model.resources.workload import GroupStatus, ResourceFlags, ResourceStatus


def hang_on_node_2(made: Cluster) -> None:
    made.group("other")
    made.assigned(2, "other")
    now = made.view.assignments["other"].record
    hanging = {"data": ResourceStatus(state="unable_to_stop", flags=ResourceFlags(disk_hangs=True))}
    status = GroupStatus(group="other", incarnation=now.incarnation, number=now.number, resources=hanging)
    made.put(keys.group_status_key(2, "other"), status)


OBSTACLES: dict[str, Callable[[Cluster], object]] = {
    "no watchdog": lambda made: made.member(3, incarnation_id="b"),
    "no majority without it": lambda made: made.member(1, up=False),
    "no other owner": lambda made: made.resource("server", possible_owners=(3,)),
    "the other owner is paused": lambda made: made.node(2, paused=True),
    "the whole array hangs": hang_on_node_2,
    "the other owner lacks a label": lambda made: made.group(needs_labels=("san",)),
    "no failover is allowed": lambda made: made.group(failover_threshold=0),
    "it would not start": lambda made: made.group(priority=0),
    "stopped": lambda made: made.group(online=False),
}


@pytest.mark.parametrize("obstacle", OBSTACLES)
def test_node_is_not_reset_in_vain(obstacle: str) -> None:
    made = Cluster()
    made.group()
    made.resource("disk", required_proof="watchdog", possible_owners=(2, 3))
    made.put(keys.node_status_key(3, "watchdog"), WatchdogStatus(incarnation="3.a", timeout_s=5.0))
    assert may_reset_node(made.view, 3, "g", 0.0)
    OBSTACLES[obstacle](made)
    assert not may_reset_node(made.view, 3, "g", 0.0)
