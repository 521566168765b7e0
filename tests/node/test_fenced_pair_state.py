"""The files of a node in a fenced pair never give it a right that it has lost."""

from __future__ import annotations

from pathlib import Path

import pytest

from quorate.model.base import encode, replace
from quorate.model.cluster.fenced_pair import FencePlan, PairTicket, SurvivorRecord
from quorate.node.config.paths import FilePaths
from quorate.node.quorum.fenced_pair_state import PairState

TICKET = PairTicket(id="a", boot_id="first", peer_ticket="b", is_paired=True)


@pytest.fixture
def paths(tmp_path: Path) -> FilePaths:
    """A node with a paired ticket."""
    made = FilePaths(tmp_path)
    made.run.mkdir(parents=True)
    made.state.mkdir(parents=True)
    PairState(made, "first").save_ticket(TICKET)
    return made


def test_ticket_survives_a_restart_of_the_daemon_but_no_boot(paths: FilePaths) -> None:
    assert (PairState(paths, "first").ticket, PairState(paths, "second").ticket) == (TICKET, None)


def test_ticket_whose_devices_cannot_be_updated_is_destroyed(paths: FilePaths) -> None:
    paths.pair_ticket.with_suffix(".new").mkdir()
    state = PairState(paths, "first")
    with pytest.raises(IsADirectoryError):
        state.save_ticket(replace(TICKET, plan=FencePlan(turn_s=9.0)))
    assert (state.ticket, PairState(paths, "first").ticket) == (None, None)


@pytest.mark.parametrize("content", [encode(SurvivorRecord()), b"damaged"])
def test_crash_after_the_survivor_record_was_written_leaves_no_ticket(paths: FilePaths, content: bytes) -> None:
    paths.pair_survivor.write_bytes(content)
    assert (PairState(paths, "first").ticket, paths.pair_ticket.exists()) == (None, False)


def test_survivor_record_that_cannot_be_looked_up_does_not_count_as_missing(paths: FilePaths) -> None:
    paths.pair_survivor.symlink_to("x" * 256)  # `stat` fails even for root, as on a failing disk
    with pytest.raises(OSError, match="too long"):
        PairState(paths, "first")


async def test_survivor_record_outlives_a_boot_but_not_the_data_of_the_member(paths: FilePaths) -> None:
    state = PairState(paths, "first")
    state.set_survivor(SurvivorRecord(removing=7))
    await state.sync()
    state = PairState(paths, "second")
    assert state.survivor == SurvivorRecord(removing=7)
    await state.discard()
    assert PairState(paths, "second").survivor is None
