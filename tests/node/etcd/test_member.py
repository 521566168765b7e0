"""When a node starts its etcd member, with which arguments, and when it does not start the member."""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import AsyncIterator
from pathlib import Path
from typing import override

import pytest
from in_memory.task_context import GivenContext, logged
from servers.etcd_members import running_members

from quorate.adapters.etcd.client import EtcdClient
from quorate.core.quorum.votes import MAX_VOTERS
from quorate.model import keys
from quorate.model.base import encode
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.records import StorePosition, WatchEvent
from quorate.node.config.identity import write_file_atomically
from quorate.node.config.settings import Settings
from quorate.node.etcd.member import LocalMember, archive_directory, member_name
from quorate.wire.sentinel_channel import RunProcess


def spec(node: int, votes: int = 1, *, pending: bool = False) -> NodeSpec:
    return NodeSpec(
        node=node, name=f"n{node}", fabric_address=f"100.64.7.{node}", votes=votes, vote_pending=pending,
        client_port=17402, peer_port=17403,
    )  # fmt: skip


class Keeper:
    """The member of node 1, with the processes that it started."""

    def __init__(self, root: Path, etcd_client: EtcdClient) -> None:
        self.context = GivenContext(
            root=root, etcd_client=etcd_client, settings=Settings(etcd="/opt/etcd"), cluster_id="c1"
        )
        self.file_paths = self.context.file_paths
        self.file_paths.state.mkdir(parents=True)
        self.keeper = LocalMember(self.context, lambda members: True, self._may_start, lambda: None)

    async def _may_start(self) -> bool:
        return True

    @property
    def started(self) -> list[tuple[str, ...]]:
        """The command lines of the started processes."""
        return [message.argv for message in self.context.sent if isinstance(message, RunProcess)]

    def start(self, own: NodeSpec, *others: NodeSpec) -> bool:
        return self.keeper.start_existing(own, (own, *others))

    def know(self, *nodes: NodeSpec) -> None:
        changes = [WatchEvent(f"{keys.SPEC_NODE}{one.node}", encode(one), 5) for one in nodes]
        self.context.view.apply(StorePosition(1, 5), changes)

    def flags(self) -> dict[str, str]:
        (argv,) = self.started
        assert "/opt/etcd" in argv
        return dict(word.removeprefix("--").split("=", 1) for word in argv if word.startswith("--"))


@pytest.fixture
async def keeper(tmp_path: Path) -> AsyncIterator[Keeper]:
    async with EtcdClient(["http://127.0.0.1:1"]) as etcd_client:  # no process listens there
        yield Keeper(tmp_path, etcd_client)


async def test_first_node_of_a_new_cluster_starts_a_new_store(keeper: Keeper) -> None:
    assert keeper.start(spec(1))
    flags = keeper.flags()
    assert flags["initial-cluster-state"] == "new"
    assert flags["initial-cluster"] == "node-1=https://100.64.7.1:17403"
    assert flags["initial-cluster-token"] == "c1"
    assert flags["data-dir"] == str(keeper.file_paths.store / member_name(1))
    assert flags["listen-peer-urls"] == flags["initial-advertise-peer-urls"] == "https://100.64.7.1:17403"
    assert flags["advertise-client-urls"] == "https://100.64.7.1:17402"
    assert (flags["heartbeat-interval"], flags["election-timeout"]) == ("50", "270")
    assert not keeper.keeper.data_dir.exists()  # etcd makes it; until then, each start is a first start


async def test_member_with_data_is_started_again_even_without_a_vote(keeper: Keeper) -> None:
    keeper.keeper.data_dir.mkdir(parents=True)
    assert keeper.start(spec(1, 0, pending=True), spec(2), spec(3))
    assert keeper.flags()["initial-cluster-state"] == "existing"


async def test_member_without_data_is_not_started_if_the_cluster_has_other_nodes(keeper: Keeper) -> None:
    assert not keeper.start(spec(1, 0), spec(2))
    assert not keeper.start(spec(1), spec(2))
    assert keeper.started == []


async def test_lost_data_directory_is_reported_and_no_new_store_is_started(
    keeper: Keeper, capsys: pytest.CaptureFixture[str]
) -> None:
    """A single voting node looks like the first node of a new cluster. A new store would lose all data."""
    write_file_atomically(keeper.keeper._file_paths.cluster_formed, b"test")
    assert not keeper.start(spec(1))
    assert keeper.started == []
    assert "restore" in logged(capsys)[0]
    assert not keeper.keeper.data_dir.exists()


async def going(keeper: Keeper, capsys: pytest.CaptureFixture[str]) -> str:
    """Run the member task, and return its first message."""
    running = asyncio.create_task(keeper.keeper.run())
    async with asyncio.timeout(60):
        while not (messages := logged(capsys)):  # noqa: ASYNC110
            await asyncio.sleep(0.01)  # a new line in the log causes no event
    running.cancel()
    await asyncio.gather(running, return_exceptions=True)
    return messages[0]


async def test_node_continues_to_its_pending_vote_although_enough_nodes_vote(
    keeper: Keeper, capsys: pytest.CaptureFixture[str]
) -> None:
    keeper.know(spec(1, 0, pending=True), *(spec(node) for node in range(2, MAX_VOTERS + 2)))
    assert "no vote yet" in await going(keeper, capsys)


def test_only_the_newest_directories_of_removed_voting_members_are_kept(tmp_path: Path) -> None:
    """A machine behind a firewall once joined and left every four seconds, and each time left a directory behind."""
    directory, never_voted = tmp_path / "node-4", tmp_path / "node-4.never-voted"
    for number in range(12):
        directory.mkdir()
        (directory / "data").write_text(str(number))
        if number % 2:
            never_voted.touch()
        archive_directory(directory, never_voted)
        assert not directory.exists()
        assert not never_voted.exists()
    kept = sorted(int((path / "data").read_text()) for path in tmp_path.iterdir())
    assert kept == [6, 8, 10], "the newest of those that voted"


@pytest.mark.etcd
@pytest.mark.parametrize(("voters", "expected"), [(0, [*range(9), 29, 40]), (MAX_VOTERS, [])])
async def test_node_that_gets_no_vote_seldom_queries_an_unchanged_store(
    tmp_path: Path, voters: int, expected: list[int]
) -> None:
    asked_in, steps = list[int](), itertools.count(1)

    class Counting(GivenContext):
        step = 0

        @override
        async def wait_for_next_check(self, interval_s: float) -> None:
            self.step = next(steps)
            if self.step == 40:
                self.view.apply(StorePosition(1, 6), [])
            if self.step == 41:
                raise asyncio.CancelledError

    def may_vote(_: object) -> bool:
        asked_in.append(context.step)
        return False

    async def may_start() -> bool:
        return True

    with running_members(tmp_path, ["other"]) as members:
        async with EtcdClient(members.client_urls("other")) as etcd_client:
            context = Counting(root=tmp_path, etcd_client=etcd_client, settings=Settings(etcd="/opt/etcd"))
            nodes = [spec(node, votes=int(node > 1)) for node in range(1, voters + 2)]
            context.view.apply(
                StorePosition(1, 5), [WatchEvent(f"{keys.SPEC_NODE}{n.node}", encode(n), 5) for n in nodes]
            )
            with pytest.raises(asyncio.CancelledError):
                await LocalMember(context, may_vote, may_start, lambda: None).run()
    assert asked_in == expected
