"""Simulated stories, and random seeds that once failed."""

from __future__ import annotations

import pytest
from in_soak import first
from simulator.random_cluster import draw
from simulator.run import run
from simulator.stories import heartbeat_scripts
from simulator.stories.stories import STORIES, Story

from quorate.model.base import replace

CORPUS = (0, 122, 42, 46, 93, 142, 172, 184, 186, 195, 223, 294, 376, 92)
"""Seeds that once failed. Some of these failures also have their own test, because a seed gives another run when the
drawing changes: tests/core/authority/test_cluster_formation.py (122, 294, 376), test_connectivity.py (92),
tests/node (93, 142)."""


@pytest.mark.timeout(120)
@pytest.mark.parametrize("story", STORIES, ids=lambda story: story.name)
def test_every_guarantee_holds_in_each_story(story: Story) -> None:
    assert story.run().problem == ""


@pytest.mark.soak
@pytest.mark.timeout(600)
def test_every_guarantee_holds_when_clocks_drift_as_much_as_in_a_day() -> None:
    """At the largest rate that the rules allow, clocks drift more in 8 minutes than in a day at 50 ppm."""
    (story,) = (story for story in STORIES if story.script is heartbeat_scripts.drifting)
    options = replace(story.options, quiet_after_s=480.0, end_s=490.0)
    assert replace(story, options=options).run().problem == ""


@pytest.mark.timeout(120)
@pytest.mark.parametrize("seed", first(3, CORPUS))
def test_every_guarantee_holds_with_each_seed_that_once_failed(seed: int) -> None:
    assert run(draw(seed)).problem == ""
