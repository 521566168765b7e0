"""Each rule is broken on purpose, and the checkers must notice it: with random seeds, or with a scenario for it.

`pytest -rP` prints the seed or scenario that showed the broken rule. If a broken rule needs more than `SEEDS` random
clusters, it has a scenario in `simulator.scenarios.scenarios`.
"""

from __future__ import annotations

import pytest
from in_soak import variant
from simulator import pauses
from simulator.broken_rules.rules import BrokenRule
from simulator.keep_running.runs import SCRIPTS, run_keep_running
from simulator.random_cluster import draw, draw_with_silences
from simulator.recovery.episodes import run_episodes
from simulator.run import run
from simulator.scenarios.scenarios import SCENARIOS, Scenario

pytestmark = [pytest.mark.no_cover, pytest.mark.slow]

SEEDS = 60

FROM_SEEDS = (
    BrokenRule.RENEW_WHILE_SUSPECTED,
    BrokenRule.CONFIRM_BEFORE_END,
    BrokenRule.FORM_REGARDLESS,
    BrokenRule.UNGUARDED,
)
CAUGHT_BY = {
    BrokenRule.RENEW_WHILE_SUSPECTED: 1,
    BrokenRule.CONFIRM_BEFORE_END: 20,
    BrokenRule.FORM_REGARDLESS: 2,
    BrokenRule.UNGUARDED: 12,
}
"""Seeds that showed the broken rule before. They run first. If they do not show it any more, all seeds run, which takes
a minute: then enter here the seeds that `pytest -rP` prints."""

FROM_SILENCES = {
    BrokenRule.CONFIRM_WHILE_SUSPENDED: 17,
    BrokenRule.RESUME_WITHOUT_RENEWAL: 5,
    BrokenRule.LATE_THAW: 2,
    BrokenRule.NO_PAUSE: 9,
    BrokenRule.LONGER_BEFORE_RECORD: 1,
    BrokenRule.SHORTER_RECORD_AT_ONCE: 1,
    BrokenRule.WAIT_FOR_OWN_LEASE: 1,
}
"""The same for the rules that random network outages and random changes of the lease show."""

FROM_EPISODES = {BrokenRule.HEARD_MEANS_WORKING: 0, BrokenRule.WAIT_WITHOUT_EXIT: 32}
"""The same for the rules without which groups stay down."""

FROM_KEEP_RUNNING = {
    BrokenRule.FLAG_USED_FIRST: 1,
    BrokenRule.FORM_DESPITE_FLAG: 14,
    BrokenRule.PLACE_ON_SUSPECT: 9,
    BrokenRule.FLAG_CLEARED_FIRST: 141,
    BrokenRule.FLAG_DROPPED_IN_OUTAGE: 317,
    BrokenRule.DECLARE_DESPITE_FLAG: 6,
    BrokenRule.FLAG_OUTLIVES_REBOOT: 99,
    BrokenRule.STORAGE_WITHOUT_LEASE: 18,
    BrokenRule.ROLE_WITHOUT_LEASE: 12,
    BrokenRule.EXTENSION_LOST_IN_EXEC: 12,
    BrokenRule.FENCE_ONCE: 9,
    BrokenRule.ONLY_AUTHOR_FENCES: 24,
    BrokenRule.TRUST_UNPROVEN_DEVICE: 13,
}
"""The same for rule 18. `./test` runs the first three."""

FROM_PAUSES = {
    BrokenRule.IGNORE_GAP: 12,
    BrokenRule.IGNORE_DOWN_NOTICE: 0,
    BrokenRule.KEEP_RUNNING_AFTER_GAP: 6,
    BrokenRule.NO_GRACE: 7,
    BrokenRule.ACK_BEFORE_READING: 45,
}
"""The same for rule 19."""

FROM_SCENARIOS = tuple((scenario, rule) for scenario in SCENARIOS for rule in scenario.catches)


@pytest.mark.timeout(300)
@pytest.mark.parametrize("rule", [*FROM_SEEDS, *FROM_SILENCES], ids=lambda rule: rule.name)
def test_checkers_notice_a_broken_rule_with_random_seeds(rule: BrokenRule) -> None:
    for seed in ((CAUGHT_BY | FROM_SILENCES)[rule], *range(SEEDS)):
        problem = run((draw if rule in FROM_SEEDS else draw_with_silences)(seed, broken_rule=rule)).problem
        if problem:
            print(f"{rule.description}: caught by seed {seed}: {problem}")
            return
    pytest.fail(f"{rule.description}: not caught by {SEEDS} seeds")


@pytest.mark.timeout(300)
@pytest.mark.parametrize("rule", FROM_EPISODES, ids=lambda rule: rule.name)
def test_checker_of_promise_6_notices_a_broken_rule_with_random_seeds(rule: BrokenRule) -> None:
    results = (run_episodes(seed, broken_rule=rule) for seed in (FROM_EPISODES[rule], *range(4 * SEEDS)))
    caught = next((result for result in results if result.problem), None)
    assert caught is not None
    print(f"{rule.description}: caught by seed {caught.seed}: {caught.problem}")
    assert not run_episodes(caught.seed).problem


@pytest.mark.timeout(300)
@pytest.mark.parametrize(
    "rule",
    [pytest.param(rule, id=rule.name, marks=variant if at > 2 else ()) for at, rule in enumerate(FROM_KEEP_RUNNING)],
)
def test_checkers_notice_a_broken_rule_of_nodes_that_keep_running(rule: BrokenRule) -> None:
    seeds = (FROM_KEEP_RUNNING[rule] + step * len(SCRIPTS) for step in range(SEEDS))  # all with the same script
    caught = next(result for seed in seeds if (result := run_keep_running(seed, broken_rule=rule)).problem)
    print(f"{rule.description}: caught by seed {caught.seed}: {caught.problem}")


@pytest.mark.timeout(300)
@pytest.mark.parametrize("rule", FROM_PAUSES, ids=lambda rule: rule.name)
def test_checkers_notice_a_broken_rule_of_paused_nodes_and_pass_the_real_one(rule: BrokenRule) -> None:
    seeds = (FROM_PAUSES[rule] + step * len(pauses.SCRIPTS) for step in range(SEEDS))  # all with the same script
    caught = next(result for seed in seeds if (result := pauses.run_pauses(seed, broken_rule=rule)).problem)
    print(f"{rule.description}: caught by seed {caught.seed}: {caught.problem}")
    assert not pauses.run_pauses(caught.seed).problem


@pytest.mark.parametrize(("simulated", "rule"), FROM_SCENARIOS, ids=lambda value: value.name)
def test_checkers_notice_a_broken_rule_in_its_scenario(simulated: Scenario, rule: BrokenRule) -> None:
    problem = simulated.run(broken_rule=rule).problem
    print(f"{rule.description}: caught by the story {simulated.name!r}: {problem}")
    assert problem


def test_every_rule_can_be_broken_and_every_broken_rule_has_a_test() -> None:
    caught = {*FROM_SEEDS, *FROM_SILENCES, *FROM_EPISODES, *FROM_KEEP_RUNNING, *FROM_PAUSES}
    caught |= {rule for _, rule in FROM_SCENARIOS}
    assert caught == set(BrokenRule)
    assert {int(rule.description.partition(":")[0]) for rule in caught} >= set(range(1, 20))
