"""An etcd member needs a longer election timeout if its disk stays slow, or if it keeps voting in vain."""

from __future__ import annotations

import pytest

from quorate.core.quorum.member_health import MemberMetrics
from quorate.core.quorum.slow_disks import DiskMonitor, ElectionMonitor

Sample = tuple[float, bool, int, int]
"""The time, whether the member has a leader, its commit index, and its number of fsyncs."""


@pytest.mark.parametrize(
    ("samples", "fail_at_s"),
    [
        pytest.param([(5 * n, False, 7, 50 + n) for n in range(5)], [15, 20], id="one vote after the other"),
        pytest.param([(5 * n, n == 2, 7, 50 + n) for n in range(4)], [15], id="a leader that commits nothing"),
        pytest.param([(n, False, 7, 50 + 3 * n) for n in range(10)], [9], id="only the other disk is slow"),
        pytest.param([(0, False, 7, 50), (600, False, 7, 50)], [], id="no majority"),
        pytest.param([(0, False, 7, 50), *((600 + n, False, 7, 52 + n) for n in range(4))], [], id="a partition ends"),
        pytest.param([(20 * n, False, 7, 50 + n) for n in range(9)], [], id="a network that returns for moments"),
        pytest.param([(5 * n, False, 7 + n // 3, 50 + n) for n in range(9)], [], id="slow progress"),
        pytest.param([(5 * n, True, 7, 50 + n) for n in range(9)], [], id="a stable leader"),
    ],
)
def test_elections_fail_if_a_member_keeps_voting_without_a_commit(samples: list[Sample], fail_at_s: list[int]) -> None:
    monitor = ElectionMonitor()
    found = [
        at_s
        for at_s, has_leader, index, fsyncs in samples
        if monitor.do_elections_fail(at_s, MemberMetrics(has_leader, index, fsyncs, fsync_total_s=0.0))
    ]
    assert found == fail_at_s


@pytest.mark.parametrize(
    ("writes_s", "election_s", "is_slow"),
    [
        ((2, 2, 2), 0.27, True),
        ((9, 0.01, 9, 0.01, 9), 0.27, True),
        ((9, 9, 0.01, 0.01, 0.01, 9), 0.27, False),
        ((0.9, 0.9, 0.9), 0.09, False),
        ((3, 3, 3), 1.0, False),
    ],
)
def test_disk_is_slow_if_three_of_five_writes_would_defeat_an_election(
    writes_s: tuple[float, ...], election_s: float, *, is_slow: bool
) -> None:
    disk = DiskMonitor()
    for write_s in writes_s:
        disk.record_write(write_s, election_s)
    assert disk.is_slow == is_slow


def test_voters_whose_disks_become_fast_together_end_their_long_timeouts_in_turn() -> None:
    disk = DiskMonitor()
    for _ in range(25):
        disk.record_write(0.01, 0.27)
    assert [disk.is_fast_again(turn) for turn in range(3)] == [True, True, False]
    disk.wait_for_turn()
    assert [disk.is_fast_again(turn) for turn in range(3)] == [True, False, False]
