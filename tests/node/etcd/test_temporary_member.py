"""The list of members with which an empty temporary member is started (design §3)."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

import pytest

from quorate.adapters.etcd.messages import Member
from quorate.adapters.etcd.peers import PeerUnreachable
from quorate.node.etcd.temporary_member import initial_cluster_peers, wait_for_stable_members

ONE = Member(id=1, name="node-1", peerURLs=("https://10.0.0.1:2380",))
TWO = Member(id=2, name="node-2", peerURLs=("https://10.0.0.2:2380",))
QUORUM = Member(id=3, name="", peerURLs=("https://10.0.0.1:2382",), isLearner=True)


class Log:
    """A member that still reads its log. Each request gets the next list; the last list is repeated."""

    def __init__(self, *lists: tuple[Member, ...] | None) -> None:
        self._lists: Iterator[tuple[Member, ...] | None] = iter(lists)
        self._last: tuple[Member, ...] | None = None

    async def ask(self) -> tuple[Member, ...]:
        self._last = next(self._lists, self._last)
        if self._last is None:
            raise PeerUnreachable("not yet")
        return self._last


async def test_member_list_is_used_only_when_it_no_longer_grows() -> None:
    log = Log(None, (), (), (ONE,), (ONE,), (ONE, TWO), (ONE, TWO, QUORUM))
    needed = [*ONE.peerURLs, *TWO.peerURLs]
    assert await wait_for_stable_members(log.ask, needed, pause_s=0) == (ONE, TWO, QUORUM)


async def test_member_list_is_used_without_a_member_that_was_removed() -> None:
    log = Log((ONE, TWO), (ONE, TWO, QUORUM), (ONE, QUORUM), (ONE, QUORUM))
    assert await wait_for_stable_members(log.ask, ONE.peerURLs, pause_s=0) == (ONE, QUORUM)


async def test_member_list_is_not_used_while_a_needed_member_is_missing() -> None:
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0.05):
            await wait_for_stable_members(Log((ONE,)).ask, TWO.peerURLs, pause_s=0)


def test_member_without_a_name_is_listed_as_the_quorum_resource() -> None:
    assert initial_cluster_peers((ONE, QUORUM)) == (("node-1", "10.0.0.1:2380"), ("quorum", "10.0.0.1:2382"))
