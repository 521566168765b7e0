"""A temporary member that cannot be started: what is logged, and that it is retried immediately."""

from __future__ import annotations

from pathlib import Path

import pytest
from in_memory.node_context import SmallNode

from quorate.adapters.etcd.messages import Member
from quorate.model.cluster.nodes import NodeSpec
from quorate.node.quorum.light_witness import LightWitnessTask
from quorate.node.quorum.light_witness_member import TemporaryMemberRunner

OTHER = NodeSpec(node=2, name="n2", fabric_address="127.0.0.2")


def lists(monkeypatch: pytest.MonkeyPatch, *members: Member) -> None:
    """This node's etcd member returns that list."""

    async def answer(*_: object) -> tuple[Member, ...]:
        return members

    monkeypatch.setattr("quorate.node.quorum.light_witness_member.fetch_members", answer)


async def test_only_a_temporary_member_that_was_started_is_logged_as_started(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    lists(monkeypatch)
    keeper = LightWitnessTask(SmallNode(tmp_path).context)
    for _ in range(2):
        await keeper.start_temporary_member(OTHER)
    (line,) = capsys.readouterr().err.splitlines()
    assert "n2 cannot be started: this node's etcd member does not list both voters" in line
    assert "going on alone" not in line


async def test_an_error_at_the_start_does_not_count_as_a_running_member(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It was waited for as if it ran, for a minute in which the store had no leader."""
    lists(monkeypatch, *(Member(id=n, name=f"n{n}", peerURLs=(f"https://127.0.0.{n}:1",)) for n in (1, 2)))
    node = SmallNode(tmp_path)
    temporary_member = TemporaryMemberRunner(node.context)
    with pytest.raises(FileNotFoundError):  # there is no CA that could sign its certificate
        await temporary_member.start(OTHER)
    assert temporary_member.replaced_node is None
    assert not temporary_member.is_stopped, "what was made for it must be removed first"
    node.context.processes = {"service": 1}
    await temporary_member.stop()
    assert temporary_member.is_stopped
