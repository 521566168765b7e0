"""A fenced pair keeps its promises, and the checkers notice each broken rule."""

from __future__ import annotations

import pytest
from simulator.fenced_pair.broken import Broken
from simulator.fenced_pair.runs import run_pair

pytestmark = [pytest.mark.no_cover, pytest.mark.slow]

CAUGHT_BY = {
    Broken.TICKET_ON_DISK: 0,
    Broken.TICKET_BEFORE_SYNC: 82,
    Broken.PAIR_WITH_ANY_TICKET: 34,
    Broken.OLD_SUCCESS: 59,
    Broken.SILENCE_IS_EVIDENCE: 0,
    Broken.RECORD_IN_MEMORY: 0,
    Broken.REMOVE_WITHOUT_RECORD: 3,
    Broken.ABANDON_REMOVAL: 346,
    Broken.STOP_WITH_TICKET: 2,
    Broken.NEVER_RELEASE: 28,
    Broken.FENCE_WITHOUT_TICKET: 163,
    Broken.PROOF_FOR_LATER_INCARNATION: 55,
    Broken.HEARTBEAT_IS_PROOF: 2,
    Broken.LEAVE_WITHOUT_REPORTS: 55,
}
"""Seeds that showed the broken rule before. They run first."""


def test_fenced_pair_keeps_its_promises_with_random_faults() -> None:
    assert not {seed: problem for seed in range(40) if (problem := run_pair(seed).problem)}


def test_device_that_has_become_slow_still_fences_the_peer() -> None:
    result = run_pair(57, trace=True)
    assert not result.problem
    assert any("(slow)" in line for line in result.log)


@pytest.mark.timeout(300)
@pytest.mark.parametrize("rule", Broken, ids=lambda rule: rule.name)
def test_checkers_notice_a_broken_rule_of_the_pair_with_random_seeds(rule: Broken) -> None:
    results = (run_pair(seed, broken=rule) for seed in (CAUGHT_BY[rule], *range(2000)))
    caught = next(result for result in results if result.problem)
    print(f"{rule.value}: caught by seed {caught.seed}: {caught.problem}")
    assert not run_pair(caught.seed).problem


def test_checkers_show_why_a_wiped_member_must_not_keep_its_id() -> None:
    assert run_pair(1143, resyncs=True).problem.startswith("two survivors")
    assert not run_pair(1143).problem
