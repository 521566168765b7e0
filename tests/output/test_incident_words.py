"""The sentence of an incident is split into what happened and what became of the groups."""

from __future__ import annotations

import pytest

from quorate.output.incidents import incident_headline, incident_outcome
from quorate.schema.incidents import IncidentSummary


@pytest.mark.parametrize(
    "reason", ["code 1", "the disk is full; enlarge it", "it ended (code 1); see the log", "a ( b; c"]
)
def test_reason_of_a_failure_is_no_part_of_headline_or_outcome(reason: str) -> None:
    sentence = f"resource db failed ({reason}) on n3; group db is online on n1"
    line = IncidentSummary(
        id="1",
        at="",
        cause="resource_failed",
        nodes=("n3",),
        duration_ms=1,
        has_recovered=True,
        groups=1,
        summary=sentence,
    )
    assert (incident_headline(line), incident_outcome(line)) == ("resource db failed on n3", "group db is online on n1")
