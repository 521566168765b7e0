"""A node that joins again says since when it had no lease, also if its daemon has restarted meanwhile."""

from __future__ import annotations

from dataclasses import replace

import pytest
from in_memory.small_views import Cluster
from in_memory.task_context import REPORT

from quorate.core.authority.membership import Membership
from quorate.core.authority.messages import SentinelDesiredState
from quorate.core.authority.timings import DEFAULT_TIMINGS
from quorate.model import keys
from quorate.model.base import decode
from quorate.model.cluster.membership import JoinRequest
from quorate.model.records import Put


@pytest.mark.parametrize(
    ("last_lease_until", "stopped_at_s"), [(9.0, 1009.0), (13.0, 0.0)], ids=["expired", "regained"]
)
def test_join_request_of_a_restarted_daemon_has_the_expiry_unless_the_lease_came_back(
    last_lease_until: float, stopped_at_s: float
) -> None:
    earlier = replace(REPORT, now=11.0, lapsed_at=9.0, lease_until=last_lease_until)
    report = replace(
        REPORT, now=20.0, incarnation="2.b", ended="2.a", lease_until=0.0, lapsed_at=9.0, expiry_reports=(earlier,),
        order=SentinelDesiredState(serial=1, incarnation="2.b"),
    )  # fmt: skip
    membership = Membership(2, DEFAULT_TIMINGS, boot_id="b", new_incarnation=lambda: "2.c", now=0.0)
    membership.wall_s = 1020.0
    membership.adopt(report)
    requests = membership.step(20.0, Cluster().view.authority, report, frozenset()).requests
    (put,) = (one for request in requests for one in getattr(request, "writes", ()) if isinstance(one, Put))
    assert put.key == keys.join_request_key(2)
    assert decode(put.value, JoinRequest, put.key).stopped_at_s == stopped_at_s
