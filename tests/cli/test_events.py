"""`quorate events`: its lines, and its exit without a daemon. `tests/client` has the tests of a lost connection."""

from __future__ import annotations

from pathlib import Path

import pytest
from click.testing import CliRunner

from quorate.cli.exit_statuses import ExitStatus
from quorate.cli.main import main
from quorate.output.views import event_lines
from quorate.schema.events import Event


@pytest.mark.parametrize("words", [["events"], ["events", "--follow"]])
def test_a_daemon_that_was_never_reached_is_not_waited_for(tmp_path: Path, words: list[str]) -> None:
    result = CliRunner().invoke(main, [*words, "--endpoint", f"unix:{tmp_path}/none.sock"])
    assert result.exit_code == ExitStatus.NO_CLUSTER, result.output


def test_event_is_shown_with_its_time_of_day_and_its_reasons() -> None:
    event = Event(id="1", at="2026-12-20T10:11:12.345Z", kind="node_down", what="n1 is down", reasons=("it is off",))
    assert event_lines(event) == ["10:11:12.345  n1 is down", "              because it is off"]
    assert event_lines(Event(id="2", at="", kind="unknown_kind")) == ["--:--:--.---  unknown_kind"]
