"""Virtual machines that are suspended together with their clocks (design §4).

A required proof protects groups also in the moment before a guest notices its pause.
"""

from __future__ import annotations

import pytest
from in_soak import first
from simulator.broken_rules.rules import BrokenRule
from simulator.options import Options
from simulator.scenarios import proof_scripts
from simulator.scenarios.scenarios import BASE, Scenario

from quorate.core.authority.timings import FAST_TIMINGS
from quorate.model.base import replace


def suspended(seed: int) -> Scenario:
    options: Options = replace(BASE, seed=seed, timings=FAST_TIMINGS, nodes=3 + seed % 3, required_proof="fenced")
    # The run is judged when recovery is due; nothing fails after that.
    options = replace(options, end_s=options.quiet_after_s + options.recovery_timeout_s + 1.0)
    return Scenario(f"suspended {seed}", options, proof_scripts.suspended)


@pytest.mark.slow
@pytest.mark.parametrize("seed", first(1, range(100, 108)))
def test_suspended_virtual_machine_keeps_groups_that_require_fencing(seed: int) -> None:
    assert suspended(seed).run().problem == ""


def test_suspended_machine_runs_beside_the_new_owner_if_no_proof_is_required() -> None:
    assert any(
        suspended(seed).run(broken_rule=BrokenRule.IGNORE_REQUIRED_PROOF).problem.startswith("one owner")
        for seed in range(100, 108)
    )
