"""Simulated stories that were written by hand."""

from __future__ import annotations

import pytest
from simulator.stories import heartbeat_scripts
from simulator.stories.stories import STORIES, Story

from quorate.model.base import replace

pytestmark = [pytest.mark.no_cover, pytest.mark.slow]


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
