"""A problem names the option that overrides it exactly once."""

from __future__ import annotations

from quorate.model.problems import error


def test_override_is_added_to_a_remedy_that_does_not_name_it() -> None:
    problem = error("too_many_checks", override="--force", maximum=1)
    assert problem.remedies == [problem.remedy, "to continue anyway, use --force"]


def test_override_is_not_repeated_after_a_remedy_that_names_it() -> None:
    command = "quorate group move web --force"
    problem = error("target_not_ready", override="--force", group="web", node="node2", why="no unit", command=command)
    assert problem.remedies == [problem.remedy]
