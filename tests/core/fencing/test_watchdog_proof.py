"""Test when a watchdog has certainly reset a lost node.

The node must have reported its watchdog in that incarnation, and the whole timeout must have passed on the clock of one
coordinator.
"""

from __future__ import annotations

import pytest
from in_memory.small_views import Cluster

from quorate.core.authority.timings import MAX_CLOCK_DRIFT
from quorate.core.fencing.available_proof import nodes_needing_manual_fencing
from quorate.core.fencing.watchdog_proof import WatchdogTimers
from quorate.model import keys
from quorate.model.cluster.membership import MemberRecord, WatchdogStatus
from quorate.model.records import Put
from quorate.model.resources.proofs import ProofLevel

W = 5.0
WAIT = W * (1 + MAX_CLOCK_DRIFT) / (1 - MAX_CLOCK_DRIFT)


def lost(level: ProofLevel = "watchdog", life: str = "3.a") -> Cluster:
    """Return a cluster with a group on node 3, which armed its watchdog in that incarnation and is down."""
    cluster = Cluster()
    cluster.group(required_proof=level)
    cluster.resource("r")
    cluster.assigned(3)
    cluster.put(keys.node_status_key(3, "watchdog"), WatchdogStatus(incarnation=life, timeout_s=W))
    cluster.put(keys.member_key(3), MemberRecord(node=3, state="down", incarnation="3.a", proof="lease_over"))
    return cluster


def carry_out(cluster: Cluster, writes: tuple[Put, ...]) -> None:
    for write in writes:
        assert b'"proof":"watchdog"' in write.value
        cluster.put(write.key, MemberRecord(node=3, state="down", incarnation="3.a", proof="watchdog"))


def test_group_fails_over_when_the_whole_watchdog_timeout_has_passed() -> None:
    cluster, resets = lost(), WatchdogTimers()
    (_, writes), due = resets.step(cluster.view, 10.0)
    assert writes == ()
    assert due == pytest.approx(10.0 + WAIT)
    assert resets.step(cluster.view, 10.0 + WAIT - 0.01)[0] == ((), ())
    (guards, writes), due = resets.step(cluster.view, 10.0 + WAIT)
    assert {guard.key for guard in guards} == {keys.member_key(3), keys.COORDINATOR}
    assert cluster.decide() is None
    carry_out(cluster, writes)
    assert cluster.carry_out().owner == 1
    assert resets.step(cluster.view, 99.0) == (((), ()), None)


def test_new_coordinator_waits_for_the_whole_watchdog_timeout_again() -> None:
    cluster, resets = lost(), WatchdogTimers()
    resets.step(cluster.view, 10.0)
    resets.reset()
    assert resets.step(cluster.view, 10.0 + WAIT)[0] == ((), ())


@pytest.mark.parametrize(("level", "life"), [("fenced", "3.a"), ("lease", "3.a"), ("watchdog", "3.b")])
def test_watchdog_proves_nothing_for_other_proof_levels_or_another_incarnation(level: ProofLevel, life: str) -> None:
    cluster, resets = lost(level, life), WatchdogTimers()
    resets.step(cluster.view, 10.0)
    assert resets.step(cluster.view, 99.0) == (((), ()), None)


def test_node_that_is_down_is_not_reported_as_one_without_a_watchdog() -> None:
    assert 3 not in nodes_needing_manual_fencing(lost().view, "g")
    assert 3 in nodes_needing_manual_fencing(lost(life="3.former").view, "g")


def test_armed_watchdog_can_give_the_proof_watchdog_but_not_fenced() -> None:
    cluster = Cluster()
    cluster.group(required_proof="watchdog")
    cluster.put(keys.node_status_key(3, "watchdog"), WatchdogStatus(incarnation="3.a", timeout_s=W))
    cluster.put(keys.node_status_key(2, "watchdog"), WatchdogStatus(incarnation="2.former", timeout_s=W))
    assert nodes_needing_manual_fencing(cluster.view, "g") == (1, 2)
    cluster.group(required_proof="fenced")
    assert nodes_needing_manual_fencing(cluster.view, "g") == (1, 2, 3)
