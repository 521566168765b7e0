"""A restarted daemon adopts the resources that run in hosts before it reports anything about them."""

from __future__ import annotations

import asyncio
import dataclasses
from collections import Counter
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from pathlib import Path

from in_memory.task_context import REPORT, GivenContext
from loop_clock import pass_time

from quorate.core.authority import purposes
from quorate.core.authority.membership import MAX_JOIN_DELAY_S, Membership
from quorate.core.authority.messages import SentinelDesiredState
from quorate.core.authority.step_context import CommitRequest
from quorate.core.authority.timings import FAST_TIMINGS
from quorate.core.group_run import BringOnline, Command, ForceOffline, TakeOffline
from quorate.core.membership.versions import PROPERTY_FUNCTIONAL_LEVELS
from quorate.core.replication.replica import OpenReplica, RejectOldPrimary, ReplicaState
from quorate.model import keys
from quorate.model.backup.checkpoint import Checkpoint
from quorate.model.base import Value, decode, encode, replace
from quorate.model.cluster.membership import CoordinatorRecord, MemberRecord
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.cluster.versions import PROTOCOL_RELEASE
from quorate.model.records import KeyValue, Put, StorePosition, WatchEvent
from quorate.model.resources.probation import settings_digest
from quorate.model.resources.replication import ReplicaStatus
from quorate.model.resources.workload import (
    Assignment,
    GroupIntent,
    GroupSpec,
    GroupStatus,
    ResourceSpec,
    ResourceStatus,
)
from quorate.node.daemon.decision_log import DecisionLog
from quorate.node.daemon.decisions.loop import DaemonStateMachine
from quorate.node.daemon.decisions.outputs import (
    SHARED_HOST_NAME,
    ConnectToHost,
    HostCommand,
    ReplicaCommand,
    StoreRequest,
)
from quorate.node.daemon.hosts import HostConnections
from quorate.node.daemon.run_loop import RunLoop
from quorate.wire import host_channel as channel
from quorate.wire.sentinel_channel import StopProcess

RUNS = Assignment(group="g", owner=2, incarnation="2.a", number=4)
STOPS = Assignment(group="g", owner=2, incarnation="2.a", number=5, phase="stop", to=1, cause="moved")
ELSEWHERE = Assignment(group="g", owner=1, incarnation="1.a", number=6)


class Node:
    """Node 2 with a new daemon, and a host that already ran these resources before."""

    def __init__(self, directory: Path, running: Mapping[str, str], assignment: Assignment) -> None:
        self.directory = directory
        self.running = running
        self.assignment = assignment
        self.heard: list[channel.ResourceHostCommand] = []
        self.loop = DaemonStateMachine(
            Membership(2, FAST_TIMINGS, boot_id="b", new_incarnation=lambda: "2.b", now=0.0),
            wall_s=lambda: 0.0,
            now=0.0,
        )
        self.loop.on_report(
            dataclasses.replace(
                REPORT, order=SentinelDesiredState(serial=1, incarnation="2.a", up=True, epoch=1, coordinator=1)
            )
        )
        self.now = 1.0
        self.down = False
        self.spent: int | None = None
        """The restarts of resource `server` that a previous daemon recorded."""
        self.joins: list[str] = []
        self.commands: list[Command] = []
        self.statuses: list[GroupStatus] = []
        self.group: asyncio.TaskGroup
        self.connected = asyncio.Event()
        self.adopted = asyncio.Event()
        self.news = asyncio.Condition()
        self.handlers: set[asyncio.Task[None]] = set()
        self.points: tuple[Checkpoint, ...] = ()
        """The checkpoints of resource `server`."""
        self.writer: asyncio.StreamWriter | None = None
        self.own: Mapping[str, str] = {}
        self.own_heard: list[channel.ResourceHostCommand] = []
        self.own_writer: asyncio.StreamWriter | None = None
        self.told_to_end: list[str] = []
        self.restarts = Counter[str]()
        self.fleet = HostConnections(
            directory, self.loop, self.step, self._send_to_sentinel, lambda *_: None, self.restarts
        )

    def _send_to_sentinel(self, message: object) -> None:
        if isinstance(message, StopProcess):
            self.told_to_end.append(message.name)

    def step(self) -> None:
        self.loop.step(self.now)
        if self.loop.hosts_ready:
            self.adopted.set()
        for output in self.loop.take_outputs():
            match output:
                case HostCommand(command=command):
                    self.commands.append(command)
                    self.fleet.send_command(command)
                case StoreRequest(request=CommitRequest(purpose=purposes.ReportGroups(), writes=writes)):
                    self.statuses += [decode(w.value, GroupStatus, w.key) for w in writes if isinstance(w, Put)]
                case StoreRequest(request=CommitRequest(purpose=purposes.RequestJoin(), writes=writes)):
                    self.joins += [w.key for w in writes if isinstance(w, Put)]
                case ConnectToHost(host=host):
                    self.fleet.connection(host)
                case _:
                    pass

    def read_store(self) -> None:
        previous = "2.former" if self.down else "2.a"
        written: dict[str, Value] = {
            f"{keys.SPEC_NODE}1": NodeSpec(node=1, name="n1"),
            f"{keys.SPEC_NODE}2": NodeSpec(node=2, name="n2"),
            keys.COORDINATOR: CoordinatorRecord(node=1, epoch=1),
            keys.member_key(1): MemberRecord(node=1, state="up", incarnation="1.a"),
            keys.member_key(2): MemberRecord(node=2, state="down" if self.down else "up", incarnation=previous),
            f"{keys.SPEC_GROUP}g": GroupSpec(id="g", name="g"),
            f"{keys.INTENT_GROUP}g": GroupIntent(persistent_state=True),
            f"{keys.SPEC_RESOURCE}address": ResourceSpec(id="address", name="address", type="t", group="g"),
            f"{keys.SPEC_RESOURCE}server": ResourceSpec(
                id="server", name="server", type="t", group="g", depends_on=(("address",),), checkpoints=self.points
            ),
            f"{keys.ASSIGNMENT}g": self.assignment,
        }
        if self.spent is not None:
            server = written[f"{keys.SPEC_RESOURCE}server"]
            assert isinstance(server, ResourceSpec)
            proven = (settings_digest(server),)
            resources = {"server": ResourceStatus(state="online", restarts=self.spent, proven_digests=proven)}
            said = GroupStatus(group="g", incarnation="2.a", number=4, resources=resources, intent=99)
            written[keys.group_status_key(2, "g")] = said
        items = [KeyValue(key, encode(value), 10 + n, 10 + n) for n, (key, value) in enumerate(written.items())]
        self.loop.on_full_read(StorePosition(1, 30), items)
        self.fleet.start(self.group)
        self.step()

    async def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        states = tuple(
            channel.StateReport(r, 4, channel.ReportedState(word), "", 1.0) for r, word in self.running.items()
        )
        writer.write(channel.encode(channel.InventoryReport(SHARED_HOST_NAME, 1, states, {})))
        self.connected.set()
        self.writer = writer
        decoder = channel.command_decoder()
        handler = asyncio.current_task()
        assert handler is not None
        self.handlers.add(handler)
        with suppress(ConnectionError):
            while data := await reader.read(65536):
                async with self.news:
                    self.heard += decoder.feed(data)
                    self.news.notify_all()
        writer.close()
        with suppress(ConnectionError):
            await writer.wait_closed()

    async def accept_own(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        states = tuple(channel.StateReport(r, 4, channel.ReportedState(word), "", 1.0) for r, word in self.own.items())
        writer.write(channel.encode(channel.InventoryReport("own-server", 1, states, {})))
        self.own_writer = writer
        decoder = channel.command_decoder()
        with suppress(ConnectionError):
            while data := await reader.read(65536):
                self.own_heard += decoder.feed(data)
        writer.close()

    async def adopt(self) -> None:
        """Read the store, and wait until the daemon knows all resources of the host."""
        self.read_store()
        await self.until_adopted()

    async def until_adopted(self) -> None:
        async with asyncio.timeout(60):
            await self.adopted.wait()


@asynccontextmanager
async def restarted(directory: Path, running: Mapping[str, str], assignment: Assignment = RUNS) -> AsyncIterator[Node]:
    node = Node(directory, running, assignment)
    async with await asyncio.start_unix_server(node.accept, directory / f"{SHARED_HOST_NAME}.sock"):
        try:
            async with asyncio.TaskGroup() as tasks:
                node.group = tasks
                yield node
                node.fleet.stop()
        finally:
            await asyncio.gather(*node.handlers)


BOTH = {"server": "online", "address": "online"}


async def test_restarted_daemon_adopts_running_resources_without_a_new_start(tmp_path: Path) -> None:
    """Seen in the lab: a restarted daemon read the host before the store, and reported its groups as offline."""
    async with restarted(tmp_path, BOTH) as node:
        node.step()
        await pass_time(0.05)
        assert not node.connected.is_set(), "what a host says now could not be placed"
        node.read_store()
        assert node.statuses == []
        await node.until_adopted()
        assert node.commands == []
        assert [{r: status.state for r, status in told.resources.items()} for told in node.statuses] == [BOTH]


async def test_group_that_still_runs_is_taken_offline_and_not_reported_as_stopped(tmp_path: Path) -> None:
    """After *stopped*, another node may start the group."""
    async with restarted(tmp_path, BOTH, STOPS) as node:
        await node.adopt()
        assert node.commands == [TakeOffline("server", 5, "moved", to=1)]
        assert not any(told.stopped for told in node.statuses)


async def test_node_asks_for_admission_only_when_it_has_a_resource_host(tmp_path: Path) -> None:
    """Seen in the lab: a group failed back to a node without a host, and was offline for 0.9 s instead of 0.1 s."""
    async with restarted(tmp_path, {}) as node:
        node.down = True
        node.read_store()
        assert node.joins == []
        await node.until_adopted()
        assert node.joins == ["join/2"]


async def test_node_without_a_resource_host_asks_for_admission_after_the_limit(tmp_path: Path) -> None:
    async with restarted(tmp_path, {}) as node:
        node.down = True
        node.read_store()
        node.now = 1.0 + MAX_JOIN_DELAY_S
        node.step()
        assert node.joins == ["join/2"]


async def test_restarted_daemon_starts_a_resource_that_does_not_run(tmp_path: Path) -> None:
    async with restarted(tmp_path, {"address": "online", "server": "offline"}) as node:
        await node.adopt()
        assert [(type(c), c.spec.id) for c in node.commands if isinstance(c, BringOnline)] == [(BringOnline, "server")]
        assert node.restarts.total() == 0, "only starts after a failure are restarts"


async def test_start_after_a_failure_is_counted_as_a_restart(tmp_path: Path) -> None:
    async with restarted(tmp_path, {"address": "online", "server": "failed"}) as node:
        await node.adopt()
        node.now += 1
        node.step()
        assert node.restarts == {"server": 1}


async def test_restarts_of_a_resource_still_count_after_a_restart_of_the_daemon(tmp_path: Path) -> None:
    """Otherwise a failing resource would get all its restarts again when the daemon is killed."""
    async with restarted(tmp_path, {"address": "online", "server": "failed"}) as node:
        node.spent = 3
        await node.adopt()
        assert node.commands == []
        assert [(told.resources["server"].restarts, told.gives_up is not None) for told in node.statuses] == [(3, True)]


async def test_resources_that_run_here_are_ended_if_another_node_owns_their_group(tmp_path: Path) -> None:
    async with restarted(tmp_path, BOTH, ELSEWHERE) as node:
        await node.adopt()
        assert {c.resource for c in node.commands if isinstance(c, ForceOffline)} == {"server", "address"}


async def test_resource_that_was_deleted_while_no_daemon_ran_is_closed(tmp_path: Path) -> None:
    async with restarted(tmp_path, {**BOTH, "deleted": "online"}) as node:
        await node.adopt()
        async with asyncio.timeout(60), node.news:
            await node.news.wait_for(lambda: bool(node.heard))
        assert node.heard[0] == channel.Close("deleted", deleted=True, is_gone=True)
        assert not [told for told in node.heard[1:] if not isinstance(told, channel.Open)]


async def test_hosts_learn_of_changed_and_deleted_resources_and_renamed_groups(tmp_path: Path) -> None:
    """This includes resources that are offline there, and resources that were open before this daemon started."""
    server = ResourceSpec(id="server", name="server", type="t", group="g", depends_on=(("address",),))
    async with restarted(tmp_path, {"server": "online", "address": "offline", "gone": "offline"}) as node:

        async def hears(revision: int, *changes: tuple[str, Value | None]) -> list[channel.ResourceHostCommand]:
            before = len(node.heard)
            written = [
                WatchEvent(key, encode(value) if value is not None else None, revision) for key, value in changes
            ]
            node.loop.on_watch(StorePosition(1, revision), written)
            node.fleet.notifier.on_change(key for key, _ in changes)
            async with asyncio.timeout(60), node.news:
                await node.news.wait_for(lambda: len(node.heard) > before)
            return [told for told in node.heard[before:] if isinstance(told, channel.Open | channel.Close)]

        node.read_store()
        node.fleet.notifier.on_change(None)
        await node.until_adopted()
        await until(lambda: len([told for told in node.heard if isinstance(told, channel.Open | channel.Close)]) == 3)
        opened = {told.resource_id: told for told in node.heard if isinstance(told, channel.Open)}
        assert (opened["server"].group, opened["server"].depends_on) == ("g", {"address": "address"})
        assert channel.Close("gone", deleted=True, is_gone=True) in node.heard, "deleted while no service ran"
        place = keys.SPEC_RESOURCE + "server"
        (told,) = await hears(40, (place, replace(server, name="db")))
        assert isinstance(told, channel.Open)
        assert told.name == "db"
        renamed = await hears(41, (f"{keys.SPEC_GROUP}g", GroupSpec(id="g", name="web")))
        assert sorted((told.resource_id, told.group) for told in renamed if isinstance(told, channel.Open)) in (
            [("address", "web")], [("address", "web"), ("server", "web")],
        )  # fmt: skip
        assert await hears(42, (keys.SPEC_RESOURCE + "address", None)) == [
            channel.Close("address", deleted=True, is_gone=True)
        ]
        await hears(43, (place, replace(server, is_replicated=True)))
        (told,) = await hears(44, (f"{keys.SPEC_NODE}2", NodeSpec(node=2, name="other", fabric_address="192.0.2.2")))
        assert isinstance(told, channel.Open)
        assert told.replicas["other"] == "192.0.2.2", "a primary names its standby by the present name"


async def test_other_nodes_delete_a_resource_only_if_it_requires_all_nodes(
    tmp_path: Path,
) -> None:
    everywhere = ResourceSpec(id="all", name="all", type="t", group="h", delete_requires_all_nodes=True)
    async with restarted(tmp_path, {"other": "offline"}, ELSEWHERE) as node:
        node.read_store()
        made = [
            WatchEvent(
                f"{keys.SPEC_RESOURCE}other", encode(ResourceSpec(id="other", name="o", type="t", group="h")), 40
            ),
            WatchEvent(f"{keys.SPEC_RESOURCE}all", encode(everywhere), 40),
        ]
        node.loop.on_watch(StorePosition(1, 40), made)
        node.fleet.notifier.on_change(None)
        await node.until_adopted()
        node.loop.on_watch(StorePosition(1, 41), [WatchEvent(change.key, None, 41) for change in made])
        node.fleet.notifier.on_change(change.key for change in made)
        await until(lambda: len([told for told in node.heard if isinstance(told, channel.Close)]) == 2)
        assert [(told.resource_id, told.deleted) for told in node.heard if isinstance(told, channel.Close)] == [
            ("other", False),
            ("all", True),
        ]


async def until(holds: Callable[[], bool]) -> None:
    async with asyncio.timeout(60):
        while not holds():  # noqa: ASYNC110 - the condition has no event
            await asyncio.sleep(0.01)


async def test_separate_host_is_ended_when_its_resource_no_longer_needs_it(tmp_path: Path) -> None:
    """The daemon removes the connection while it is open. That loss must not count as a failure."""
    async with restarted(tmp_path, {"address": "online"}) as node:
        await node.adopt()
        async with await asyncio.start_unix_server(node.accept_own, tmp_path / "own-server.sock"):
            node.own = {"server": "online"}
            node.fleet.on_processes({"host-own-server": 7})
            await until(lambda: node.loop.runs["g"].resources["server"].state == "online")
            assert not node.told_to_end, "something runs in it"
            assert all(told.resources["server"].state != "failed" for told in node.statuses)
            assert node.own_writer is not None
            node.own_writer.write(
                channel.encode(channel.StateReport("server", 4, channel.ReportedState("offline"), "", 1.0))
            )
            await until(lambda: bool(node.told_to_end))
            assert node.told_to_end == ["host-own-server"]
            node.step()


async def test_running_resource_gets_a_host_of_its_own_when_it_comes_online_the_next_time(tmp_path: Path) -> None:
    async with AsyncExitStack() as last, restarted(tmp_path, BOTH) as node:
        # Since Python 3.12, `async with` would wait for the connection of the node.
        last.callback((await asyncio.start_unix_server(node.accept_own, tmp_path / "own-server.sock")).close)

        def write(revision: int, key: str, value: Value) -> None:
            node.loop.on_watch(StorePosition(1, revision), [WatchEvent(key, encode(value), revision)])
            node.fleet.notifier.on_change([key])
            node.step()

        await node.adopt()
        spec = replace(node.loop.view.resources["server"].record, separate_monitor=True)
        write(40, f"{keys.SPEC_RESOURCE}server", spec)
        await until(lambda: node.own_writer is not None)
        node.step()
        assert node.commands == [], "it runs on where it is"
        write(41, f"{keys.INTENT_GROUP}g", GroupIntent(persistent_state=True, own_states={"server": False}))
        await until(lambda: channel.Offline("server", 4) in node.heard)
        assert node.own_heard == []
        assert node.writer is not None
        node.writer.write(server_is("offline"))
        await until(lambda: node.loop.runs["g"].resources["server"].state == "offline")
        write(42, f"{keys.INTENT_GROUP}g", GroupIntent(persistent_state=True))
        await until(lambda: channel.Online("server", 4) in node.own_heard)
        assert channel.Online("server", 4) not in node.heard


async def test_group_is_not_reported_as_stopped_before_a_separate_host_has_reported(tmp_path: Path) -> None:
    """The resource had a separate host before, and now belongs to the shared host. The old host may still run it."""
    async with restarted(tmp_path, {"address": "online"}, STOPS) as node:
        node.fleet.on_processes({"host-own-server": 7})
        await node.adopt()
        assert not any(told.stopped for told in node.statuses)
        assert node.commands == [], "the address waits for its dependent"
        assert not node.told_to_end


def server_is(state: str) -> bytes:
    return channel.encode(channel.StateReport("server", 4, channel.ReportedState(state), "", 1.0))


async def server_ends_during_its_last_save(node: Node) -> asyncio.Event:
    """Report that `server` is offline while its last checkpoint is being saved. Saving ends when the event is set."""
    node.points = (Checkpoint(id="c", path="/srv/x"),)
    saving, saved = asyncio.Event(), asyncio.Event()

    async def save_last_changes(spec: ResourceSpec) -> str:
        assert spec.id == "server"
        saving.set()
        await saved.wait()
        return "/srv/x"

    node.fleet.save_last_changes = save_last_changes
    await node.adopt()
    assert node.writer is not None
    node.writer.write(server_is("offline"))
    await saving.wait()
    return saved


async def test_end_of_a_resource_is_reported_after_its_last_checkpoint_is_saved(tmp_path: Path) -> None:
    """Until then the resource counts as running: its address stays, and the group is not reported as stopped."""
    async with restarted(tmp_path, BOTH, STOPS) as node:
        saved = await server_ends_during_its_last_save(node)
        node.step()
        assert node.loop.runs["g"].resources["server"].state == "online"
        assert node.commands == [TakeOffline("server", 5, "moved", to=1)]
        saved.set()
        await until(lambda: TakeOffline("address", 5, "moved", to=1) in node.commands)
        assert node.loop.runs["g"].resources["server"].flags.unsaved_checkpoint == "/srv/x"


async def test_delayed_offline_report_is_dropped_if_the_host_reports_again(tmp_path: Path) -> None:
    """If an old *offline* were reported after a new inventory, the group would count as stopped while it runs."""
    async with restarted(tmp_path, BOTH, STOPS) as node:
        saved = await server_ends_during_its_last_save(node)
        node.adopted.clear()
        assert node.writer is not None
        node.writer.close()
        await until(lambda: not node.loop.runs["g"].resources["server"].known)
        await until(lambda: node.loop.runs["g"].resources["server"].known)
        saved.set()
        await pass_time(0.05)
        assert node.loop.runs["g"].resources["server"].state == "online", "as the inventory says"
        assert not any(told.stopped for told in node.statuses)


async def test_delayed_start_is_sent_only_while_lease_and_assignment_are_valid(tmp_path: Path) -> None:
    async with restarted(tmp_path, {"address": "online", "server": "offline"}) as node:
        await node.adopt()
        (command,) = [c for c in node.commands if isinstance(c, BringOnline)]
        loop = node.loop
        assert loop.is_command_valid(command, 1.0)
        assert not loop.is_command_valid(command, 9.0), "the lease has expired"
        assert not loop.is_command_valid(BringOnline(command.spec, command.token - 1), 1.0), "another assignment"
        for other in (ELSEWHERE, STOPS):
            loop.view.apply(StorePosition(1, 90), [WatchEvent(f"{keys.ASSIGNMENT}g", encode(other), 90 + other.number)])
            assert not loop.is_command_valid(command, 1.0)
        run_loop = RunLoop(GivenContext(loop.view, node=2), loop, DecisionLog(loop.view))
        run_loop.on_command_not_sent(command.spec, "no such file")
        waits = loop.runs["g"].resources["server"]
        assert (waits.state, waits.requested_state, waits.detail) == ("failed", "", "no such file")
        loop.on_command_not_sent(command.spec, "")
        assert waits.state == "failed", "nothing waits any more"
        waits.requested_state, waits.known = "online", False
        loop.on_command_not_sent(command.spec, "")
        assert not waits.known, "the next inventory tells"


async def test_standby_in_a_host_of_an_older_release_gets_no_second_instance(tmp_path: Path, monkeypatch) -> None:
    """Two instances would drive one DRBD device, and the previous host would stop it under the primary."""
    monkeypatch.setitem(PROPERTY_FUNCTIONAL_LEVELS, ("replicated_disk", "disk_timeout_ms"), PROTOCOL_RELEASE)
    async with AsyncExitStack() as last, restarted(tmp_path, {}) as node:
        last.callback((await asyncio.start_unix_server(node.accept_own, tmp_path / "own-former-1.sock")).close)
        disk = ResourceSpec(
            id="d",
            name="d",
            type="replicated_disk",
            group="x",
            is_replicated=True,
            stored_properties={"port": 7789, "disk_timeout_ms": 5000},
        )
        node.own = BOTH | {"d": "offline"}
        node.fleet.on_processes({"host-own-former-1": 7})
        node.read_store()
        node.loop.on_watch(StorePosition(1, 40), [WatchEvent(f"{keys.SPEC_RESOURCE}d", encode(disk), 40)])
        await node.until_adopted()
        for step in (OpenReplica(), RejectOldPrimary(number=1)):
            node.fleet.send_replica_order(ReplicaCommand(disk, step))
        node.fleet.prepare((disk,))
        node.fleet.send_command(BringOnline(disk, 9))
        await until(lambda: channel.Online("d", 9) in (*node.heard, *node.own_heard))
        assert node.heard == []
        (opened,) = (one for one in node.own_heard if isinstance(one, channel.Open) and one.resource_id == "d")
        assert opened.properties == {"port": 7789}, "this host would refuse all changes with an unknown property"
        assert node.own_writer is not None
        node.own_writer.write(channel.encode(channel.StateReport("d", 9, channel.ReportedState("online"), "", 1.0)))
        node.own_writer.write(channel.encode(channel.StateReport("d", 9, channel.ReportedState("offline"), "", 1.0)))
        node.loop.on_replica_state("d", ReplicaState(number=1))
        node.own = {}
        node.own_writer.close()  # the host has crashed
        await until(lambda: bool(node.told_to_end))
        assert "d" not in node.loop._replicas._states, "so the new host opens it"


async def test_replica_gets_each_new_public_key_and_can_tell_no_key_from_no_report(tmp_path: Path) -> None:
    """A Replicated Disk connects in clear to a replica without a key, but not to one that has not reported."""
    async with restarted(tmp_path, {}) as node:

        def write(revision: int, key: str, value: Value) -> None:
            node.loop.on_watch(StorePosition(1, revision), [WatchEvent(key, encode(value), revision)])
            node.fleet.notifier.on_change([key])

        def sent() -> list[dict[str, str]]:
            return [one.public_keys for one in node.heard if isinstance(one, channel.Open) and one.resource_id == "d"]

        await node.adopt()
        disk = ResourceSpec(id="d", name="d", type="replicated_disk", group="x", is_replicated=True)
        write(40, f"{keys.SPEC_RESOURCE}d", disk)
        node.fleet.send_replica_order(ReplicaCommand(disk, OpenReplica()))
        for revision, (number, key) in enumerate(((2, "b"), (1, ""), (1, "a")), 41):
            write(revision, keys.replica_status_key(number, "d"), ReplicaStatus(incarnation="", public_key=key))

        await until(lambda: len(sent()) == 4)
        assert sent() == [{}, {"n2": "b"}, {"n2": "b", "n1": ""}, {"n2": "b", "n1": "a"}]


async def server_is_searched_before_its_stop(node: Node) -> asyncio.Event:
    """Adopt a group that must stop. The search ends when the event is set."""
    searched = asyncio.Event()
    node.fleet.search_before_stop = lambda resource: searched.wait() if resource == "server" else None
    await node.adopt()
    await pass_time(1.0)
    assert node.commands == [TakeOffline("server", 5, "moved", to=1)]
    assert stops(node) == []
    return searched


def stops(node: Node) -> list[type]:
    return [type(one) for one in node.heard if isinstance(one, channel.Offline | channel.Terminate)]


async def test_resource_stops_only_after_the_search_for_its_open_files(tmp_path: Path) -> None:
    async with restarted(tmp_path, BOTH, STOPS) as node:
        searched = await server_is_searched_before_its_stop(node)
        searched.set()
        await until(lambda: stops(node) == [channel.Offline])


async def test_next_command_does_not_wait_for_the_search_and_does_not_overtake_the_stop(tmp_path: Path) -> None:
    async with restarted(tmp_path, BOTH, STOPS) as node:
        searched = await server_is_searched_before_its_stop(node)
        node.fleet.send_command(ForceOffline("server", 5))
        await until(lambda: len(stops(node)) == 2)
        searched.set()
        await pass_time(1.0)
        assert stops(node) == [channel.Offline, channel.Terminate]
