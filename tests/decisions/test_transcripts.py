"""Every transcript shows the decisions of the engine. `--rewrite-decisions` writes the present ones."""

from __future__ import annotations

from pathlib import Path

import pytest

from decisions.group_stage import GroupStage
from decisions.handler_stage import HandlerStage
from decisions.reader_stage import ReaderStage
from decisions.replay import DIRECTORY, BadTranscript, Stage, replay
from decisions.resource_stage import ResourceStage

STAGES: dict[str, type[Stage]] = {
    "groups": GroupStage,
    "handlers": HandlerStage,
    "outputs": ReaderStage,
    "resources": ResourceStage,
}
"""The stage of each directory."""


def _transcripts() -> list[object]:
    return [pytest.param(path, id=f"{path.parent.name}/{path.stem}") for path in sorted(DIRECTORY.glob("*/*.txt"))]


@pytest.mark.parametrize("path", _transcripts())
def test_decisions_of_the_engine_match_the_transcript(path: Path, request: pytest.FixtureRequest) -> None:
    written = path.read_text()
    decided = replay(written, STAGES[path.parent.name]())
    if request.config.getoption("--rewrite-decisions"):
        path.write_text(decided)
    else:
        assert decided.splitlines() == written.splitlines(), "see the difference; --rewrite-decisions accepts it"


def test_every_directory_of_transcripts_has_a_stage() -> None:
    assert {path.parent.name for path in DIRECTORY.glob("*/*.txt")} == set(STAGES)


@pytest.mark.parametrize("text", ["perhaps this\n", "when nothing that anybody knows\n"])
def test_invalid_line_in_a_transcript_is_refused_with_its_line_number(text: str) -> None:
    with pytest.raises(BadTranscript, match="line 1"):
        replay(text, ResourceStage())
