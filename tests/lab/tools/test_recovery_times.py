"""A benchmark never reports the first part of an outage as the time of a takeover."""

from __future__ import annotations

import pytest

from quorate.lab.outages import Probe
from recovery_times import has_recovered, recovery_ms

FAULT_MS = 1000
LOSSY = [Probe(sent, "limit", 250) if sent == 500 else Probe(sent, "ok", 1, "node1") for sent in range(0, FAULT_MS, 10)]
DOWN = [Probe(sent, "limit", 250) for sent in range(FAULT_MS, 3000, 10)]
BACK = Probe(3000, "ok", 1, "node2")


def test_packet_lost_before_the_fault_is_no_recovery() -> None:
    assert not has_recovered(LOSSY, FAULT_MS)
    assert not has_recovered([*LOSSY, *DOWN], FAULT_MS)
    assert has_recovered([*LOSSY, *DOWN, BACK], FAULT_MS)


def test_outage_without_an_end_has_no_length() -> None:
    with pytest.raises(RuntimeError, match="into an outage"):
        recovery_ms([*LOSSY, *DOWN])
    assert recovery_ms([*LOSSY, *DOWN, BACK]) == 2011
    assert recovery_ms(LOSSY) == 0
