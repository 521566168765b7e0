"""An etcd member needs a longer election timeout only if it keeps voting, and nothing is committed."""

from __future__ import annotations

import pytest

from quorate.core.quorum.failing_elections import ElectionMonitor
from quorate.core.quorum.member_health import MemberMetrics

Sample = tuple[float, bool, int, int]
"""The time, whether the member has a leader, its commit index, and its number of fsyncs."""


@pytest.mark.parametrize(
    ("samples", "fail_at_s"),
    [
        pytest.param([(0, False, 7, 50), (5, False, 7, 51), (10, False, 7, 52)], [10], id="one vote after the other"),
        pytest.param([(0, False, 7, 50), (5, True, 7, 52), (10, False, 7, 53)], [10], id="a leader, no commit"),
        pytest.param([(0, False, 7, 50), (2, False, 7, 60)], [], id="a few split votes"),
        pytest.param([(0, False, 7, 50), (600, False, 7, 50)], [], id="no majority"),
        pytest.param([(0, True, 7, 40), (1, False, 7, 50), (600, False, 7, 51)], [], id="a leader that was cut off"),
        pytest.param([(0, False, 7, 50), (5, False, 8, 53), (10, False, 8, 55)], [], id="slow progress"),
        pytest.param([(0, True, 7, 50), (60, True, 7, 60)], [], id="a stable leader"),
        pytest.param([(0, False, 7, 50), (9, False, 7, 0), (12, False, 7, 60)], [], id="a restart"),
    ],
)
def test_elections_fail_after_10_s_of_votes_without_a_commit(samples: list[Sample], fail_at_s: list[int]) -> None:
    monitor = ElectionMonitor()
    found = [
        at_s
        for at_s, has_leader, index, fsyncs in samples
        if monitor.do_elections_fail(at_s, MemberMetrics(has_leader, index, fsyncs, fsync_total_s=0.0))
    ]
    assert found == fail_at_s
