"""Simulated scenarios that were written by hand."""

from __future__ import annotations

import pytest
from simulator.scenarios import heartbeat_scripts
from simulator.scenarios.scenarios import SCENARIOS, Scenario

from quorate.model.base import replace

pytestmark = [pytest.mark.no_cover, pytest.mark.slow]


@pytest.mark.timeout(120)
@pytest.mark.parametrize("simulated", SCENARIOS, ids=lambda scenario: scenario.name)
def test_every_guarantee_holds_in_each_scenario(simulated: Scenario) -> None:
    assert simulated.run().problem == ""


@pytest.mark.soak
def test_every_guarantee_holds_when_clocks_drift_as_much_as_in_a_day() -> None:
    """At the largest rate that the rules allow, clocks drift more in 8 minutes than in a day at 50 ppm."""
    (simulated,) = (scenario for scenario in SCENARIOS if scenario.script is heartbeat_scripts.drifting)
    options = replace(simulated.options, quiet_after_s=480.0, end_s=490.0)
    assert replace(simulated, options=options).run().problem == ""
