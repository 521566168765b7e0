"""A node stops and reports real processes that use the data of a resource."""

from __future__ import annotations

import asyncio
import os
import pwd
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from in_memory.small_views import Cluster
from in_memory.task_context import GivenContext
from lookalikes import lookalike
from own_user import OWN_USER

from quorate.files.processes import read_process
from quorate.model import keys
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.resources.maintenance import Maintenance
from quorate.model.resources.replication import AuthoritativeDataChoice, ReplicationRecord
from quorate.node.tasks.resources.unmanaged_servers import (
    CLUSTER_JOIN_GRACE_PERIOD_S,
    SERVER_STOP_GRACE_PERIOD_S,
    STOPPED_SERVER_REPORT_TTL_S,
    UnmanagedServerTask,
)
from quorate.resources.server_processes import REDIS_DATASET_ID_FILE


class Node:
    """Node 1 of a cluster with a PostgreSQL database."""

    def __init__(self, directory: Path, sentinel: int) -> None:
        self.data, self.cluster, self.sentinel = directory / "data", Cluster(), sentinel
        (self.data / "global").mkdir(parents=True)
        (self.data / "global/pg_control").write_bytes((7).to_bytes(8, sys.byteorder))
        self.cluster.put(keys.SPEC_CLUSTER, ClusterSpec(id="test", name="test"))
        self.cluster.group()
        self.cluster.resource(
            "db", type="postgresql", stored_properties={"data_directory": str(self.data), "user": OWN_USER}
        )
        self.cluster.put(f"{keys.REPLICATION}db", ReplicationRecord(data="7#2"))
        self.context = GivenContext(self.cluster.view, root=directory)
        self.task = UnmanagedServerTask(self.context, sentinel)

    async def search(self, *times_s: float) -> list[str]:
        for now_s in times_s:
            await self.task.step(now_s)
        return [one.code for one in self.task.problems()]


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    with lookalike("sentinel", tmp_path) as sentinel:
        yield Node(tmp_path, sentinel.pid)


def lives(pid: int) -> bool:
    return (process := read_process(pid)) is not None and not process.is_dying


async def until(condition: Callable[[], object]) -> None:
    async with asyncio.timeout(30):
        while not condition():  # noqa: ASYNC110
            await asyncio.sleep(0.01)


async def test_server_that_ignores_the_request_is_killed_and_shown_for_a_time(node: Node) -> None:
    with lookalike("postgres", node.data, script="trap '' INT") as server:
        assert await node.search(0) == []
        assert await node.search(0, SERVER_STOP_GRACE_PERIOD_S - 1) == ["unmanaged_server_runs"]
        assert lives(server.pid)
        assert await node.search(SERVER_STOP_GRACE_PERIOD_S, SERVER_STOP_GRACE_PERIOD_S) == ["unmanaged_server_stopped"]
        assert not lives(server.pid)
    assert await node.search(SERVER_STOP_GRACE_PERIOD_S + STOPPED_SERVER_REPORT_TTL_S) == []


@pytest.mark.parametrize("why", ["maintenance", "stopped", "new", "adoption", "other database"])
async def test_server_is_only_reported_while_a_person_may_need_it(node: Node, why: str) -> None:
    if why == "maintenance":
        node.cluster.node(1, maintenance=Maintenance(author="ann", reason="repair"))
    elif why == "stopped":
        node.cluster.intent(persistent_state=False)
    else:
        data, adoption = {
            "new": ("", None),
            "adoption": ("7", AuthoritativeDataChoice(node=1)),
            "other database": ("8", None),
        }[why]
        node.cluster.put(f"{keys.REPLICATION}db", ReplicationRecord(data=data, adoption=adoption))
    with lookalike("postgres", node.data) as server:
        assert await node.search(0, 0, SERVER_STOP_GRACE_PERIOD_S) == ["unmanaged_server_runs"]
        assert lives(server.pid)
        assert node.task.report.running["db"].command == f"kill -INT {server.pid}"
        assert node.task.problems()[0].severity.value == ("warning" if why in {"maintenance", "stopped"} else "error")
    assert await node.search(SERVER_STOP_GRACE_PERIOD_S) == []


async def test_server_of_the_cluster_is_left_alone(node: Node) -> None:
    node.task = UnmanagedServerTask(node.context, os.getpid())
    with lookalike("postgres", node.data) as server:
        assert await node.search(0, 0, SERVER_STOP_GRACE_PERIOD_S) == []
        assert lives(server.pid)


async def test_name_arguments_and_pid_file_make_no_server(node: Node, tmp_path: Path) -> None:
    with (
        lookalike("editor", node.data, name="postgres") as named,
        lookalike("postgres", tmp_path, "-D", str(node.data)) as elsewhere,
    ):
        (node.data / "postmaster.pid").write_text(f"{elsewhere.pid}\n{node.data}\n")
        assert await node.search(0, 0, SERVER_STOP_GRACE_PERIOD_S) == []
        assert lives(named.pid)
        assert lives(elsewhere.pid)


@pytest.mark.root
async def test_another_user_cannot_imitate_the_server(node: Node) -> None:
    with lookalike("postgres", node.data, user=65_534) as imitation:
        assert await node.search(0, 0, SERVER_STOP_GRACE_PERIOD_S) == []
        assert lives(imitation.pid)


@pytest.mark.root
async def test_redis_of_root_is_stopped_although_the_resource_has_another_user(node: Node) -> None:
    (node.data / REDIS_DATASET_ID_FILE).parent.mkdir()
    (node.data / REDIS_DATASET_ID_FILE).write_text("7")
    node.cluster.resource("db", type="redis", stored_properties={"data_directory": str(node.data), "user": "nobody"})
    with lookalike("redis-server", node.data) as server:
        await node.search(0, 0, SERVER_STOP_GRACE_PERIOD_S)
        assert not lives(server.pid)


async def test_node_that_boots_without_the_store_still_stops_the_server(node: Node, tmp_path: Path) -> None:
    await node.search(0)
    booted = UnmanagedServerTask(GivenContext(root=tmp_path), node.sentinel)
    with lookalike("postgres", node.data) as server:
        async with asyncio.TaskGroup() as tasks:
            saving = tasks.create_task(node.task.save())
            await until(node.context.file_paths.watched_servers.exists)
            await booted.load()
            for since_s in (0, 0, SERVER_STOP_GRACE_PERIOD_S):  # the list may be older than a maintenance
                await booted.step(since_s - CLUSTER_JOIN_GRACE_PERIOD_S)
            assert booted.report.running
            assert lives(server.pid)
            running = tasks.create_task(booted.run())
            await until(lambda: booted.report.stopped and server.poll())
            saving.cancel()
            running.cancel()
        assert server.returncode in {-signal.SIGINT, -signal.SIGKILL}  # a background job inherits an ignored SIGINT


async def test_user_database_that_hangs_is_shown_and_delays_no_machine(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    answers, user = threading.Event(), pwd.getpwnam(OWN_USER)
    monkeypatch.setattr(pwd, "getpwnam", lambda _: answers.wait(60) and user)
    node.cluster.resource("vm", type="virtual_machine", stored_properties={"domain": "mail"})
    node.task = UnmanagedServerTask(node.context, node.sentinel, search_timeout_s=0.2)
    async with asyncio.timeout(30):
        while not node.task.report.guarded:
            assert "server_search_failed" in await node.search(0)
            await asyncio.sleep(0.01)
        assert node.task.report.unchecked == ("postgresql",)
        answers.set()
        while await node.search(0):  # noqa: ASYNC110
            await asyncio.sleep(0.01)


async def test_node_withdraws_its_confirmation_if_it_cannot_search(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    node.cluster.resource("vm", type="virtual_machine", stored_properties={"domain": "mail"})
    node.task = UnmanagedServerTask(node.context, node.sentinel, search_timeout_s=0.2)
    async with asyncio.timeout(30):
        while await node.search(0):  # noqa: ASYNC110
            await asyncio.sleep(0.01)
    before, answers = node.task.report, threading.Event()
    with monkeypatch.context() as patch:
        patch.setattr(Path, "read_text", lambda *_: str(answers.wait(60)))  # the pid file of libvirt hangs
        await node.task.step(0)
    answers.set()
    assert (before.guarded, node.task.report.guarded) == ({"vm": "mail"}, {})


async def test_scratch_copy_beside_the_data_is_left_alone(node: Node) -> None:
    (scratch := node.data.with_name("data.restored-a")).mkdir()
    with lookalike("postgres", scratch) as server:
        assert await node.search(0, 0, SERVER_STOP_GRACE_PERIOD_S) == []
        assert lives(server.pid)
