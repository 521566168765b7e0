"""A node sends an alert by itself if the cluster cannot record one, and monitors get heartbeats only after a write."""

from __future__ import annotations

import asyncio
import dataclasses
import shutil
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from in_memory.commands_run import refused, run
from in_memory.node_in_memory import NodeInMemory, cluster_spec, faces_world, node_spec
from in_memory.task_context import REPORT, GivenContext
from loop_clock import pass_time

from quorate.control.backup.backup import build_archive
from quorate.control.cluster.alert_receivers import change_receiver, create_receiver
from quorate.control.queries.status import cluster_status
from quorate.core.authority.messages import Peer, PeerObservation
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.problems import Problem, error
from quorate.node.tasks.monitoring.alerts import AlertTask
from quorate.node.tasks.monitoring.local_alerts import LocalAlertTask
from quorate.node.tasks.monitoring.monitor_heartbeats import MonitorHeartbeatTask
from quorate.ports.store import StoreAlarm
from quorate.runtime.clock import boot_time_s
from quorate.schema.alerts import AlertReceiverChange, NewAlertReceiver

URL = "https://example.org/7"


async def add_receiver(world: NodeInMemory, name: str, **settings: Any) -> None:
    made = NewAlertReceiver(name=name, secrets=settings.pop("secrets", {}), properties={"mode": "webhook", **settings})
    await run(world, lambda view, change_context: create_receiver(view, made, change_context))


def heard(node: int, *, acting: bool = False, silent: bool = False) -> PeerObservation:
    return PeerObservation(Peer(node, f"{node}.a"), epoch=1, up=True, acting=acting, silent=silent)


class Node:
    """Node 3, which has run for a long time, with a clock that the test moves."""

    def __init__(self, world: NodeInMemory, root: Path) -> None:
        self.world, self.now_s, self.started_s = world, 1000.0, 0.0
        self.has_database, self.cannot_record, self.is_stopping = True, False, False
        self.causes = [error("store_unresponsive", age=30, steps="start node2")]
        nodes = [node_spec(node) for node in (1, 2, 3)]
        self.context = GivenContext(world.view, node=3, nodes=nodes, root=root, cluster_id=cluster_spec().id)
        self.context.is_coordinator = False
        self.context.clock = lambda: self.now_s  # in 1970, long before the receivers were created
        self.hears(heard(1, acting=True))

    def hears(self, *others: PeerObservation) -> None:
        self.context.report = dataclasses.replace(REPORT, heard=others)

    async def start_service(self) -> None:
        self.task = LocalAlertTask(
            self.context,
            self.world.alert_sender,
            self.world.entropy,
            causes=lambda: self.causes,
            cannot_record=lambda: self.cannot_record,
            is_stopping=lambda: self.is_stopping,
            started_s=self.started_s,
        )
        await self.task.load()

    async def reboot(self) -> None:
        shutil.rmtree(self.context.file_paths.run, ignore_errors=True)
        self.now_s = self.started_s = 5.0
        await self.start_service()

    async def sends(self, seconds: int) -> list[str]:
        """Let time pass, and return the states of the new messages."""
        before = len(self.world.alert_sender.sent)
        for _ in range(seconds // 5):
            self.now_s += 5
            is_read = self.context.view.cluster is not None
            self.context.cache_updated_at = boot_time_s() + (600 if self.has_database else -5) if is_read else 0.0
            async with asyncio.TaskGroup() as deliveries:
                self.task.step(self.now_s, deliveries)
            await self.task.sync_files()
        return [message.state for _, message in self.world.alert_sender.sent[before:]]


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Node]:
    async with faces_world(tmp_path) as world:
        await add_receiver(world, "ops", secrets={"url": URL})
        await add_receiver(world, "filtered", target=URL, kinds=["incident"])
        await add_receiver(world, "monitor", target=URL, alive_every_s=60)
        made = Node(world, tmp_path)
        await made.start_service()
        yield made


@pytest.mark.parametrize("trouble", ["no response from the cluster database", "no coordinator", "unable to record"])
async def test_trouble_that_lasts_gives_one_began_and_one_ended(node: Node, trouble: str) -> None:
    def have(what: str) -> None:
        node.has_database, node.cannot_record = "database" not in what, "record" in what
        node.hears(heard(1, acting=True, silent="coordinator" in what))

    for what, seconds, sent in (
        (trouble, 30, []),
        ("", 5, []),
        (trouble, 30, []),
        (trouble, 5, ["began"]),
        ("", 10, []),
        ("database", 60, []),
        ("", 60, ["ended"]),
    ):
        have(what)
        assert await node.sends(seconds) == sent
    (name, began), (_, ended) = node.world.alert_sender.sent
    assert (name, began.kind, began.subject, began.id) == ("ops", "node_cannot_report", "node.node3", ended.id)
    assert trouble in began.what
    assert began.what.endswith("it has no lease, so it runs no group; other nodes may have taken over")
    assert (began.severity, began.next_step) == ("error", "start node2")
    assert node.context.file_paths.local_alerts_on_disk.read_text() == "{}"


@pytest.mark.parametrize("why", ["leads", "silent", "stalled"])
async def test_node_is_quiet_only_while_two_lower_nodes_can_send(node: Node, why: str) -> None:
    node.hears(heard(1), heard(2), heard(4))
    assert await node.sends(60) == []
    node.context.is_coordinator = why == "leads"
    node.context.view.observed = replace(node.context.view.observed, stalled_daemons=(2,) if why == "stalled" else ())
    node.hears(heard(1), heard(2, silent=why == "silent"), heard(4))
    assert await node.sends(5) == ["began"]


async def test_stopping_node_sends_nothing(node: Node) -> None:
    node.has_database, node.is_stopping = False, True
    assert await node.sends(60) == []


async def test_restarts_neither_delay_nor_repeat_a_message_and_a_reboot_keeps_the_end(node: Node) -> None:
    node.has_database, sent = False, []
    for _ in range(5):
        await node.start_service()
        sent += await node.sends(20)
    assert sent == ["began"]
    await node.reboot()
    node.has_database = True
    assert await node.sends(20) == ["ended"]


async def test_failed_message_is_repeated_only_while_it_is_true(node: Node) -> None:
    sender = node.world.alert_sender
    for has_database, problem, sent in (
        (False, "no route", []),
        (True, "", []),
        (False, "no route", []),
        (False, "", ["began"]),
        (True, "no route", []),
        (True, "", ["ended"]),
    ):
        node.has_database, sender.problem = has_database, problem
        assert await node.sends(40) == sent


async def test_node_that_boots_alone_uses_its_snapshot_after_two_minutes(node: Node) -> None:
    ops = node.world.view.alert_receivers["ops"].record
    await node.world.put(
        (keys.SPEC_ALERT_RECEIVER + "a", replace(ops, name="a"))
    )  # its secret was sealed for another receiver
    copy = build_archive(
        await node.world.store.read(prefixes=keys.CACHED_PREFIXES),
        cluster_spec(),
        "node3",
        node.world.wall_time(),
        "",
        "",
    )
    node.context.file_paths.store_snapshot.write_bytes(copy.archive)
    node.context.view = ClusterView()
    node.hears()
    await node.reboot()
    assert await node.sends(115) == []
    assert await node.sends(10) == ["began"]
    assert "it hears no other node" in node.world.alert_sender.sent[0][1].what


async def test_message_with_a_secret_is_sent_after_the_disk_has_failed(node: Node) -> None:
    await node.sends(5)
    shutil.rmtree(node.context.file_paths.state)
    node.context.file_paths.state.touch()
    node.has_database = False
    assert await node.sends(60) == ["began"]


async def test_coordinator_knows_that_it_cannot_record_an_alert(node: Node) -> None:
    async def read() -> list[Problem]:
        return [error("store_no_space", member="node-1")]

    world = node.world
    context = GivenContext(world.view, world.store)
    context.clock, world.engine.alarm = world.wall_time_s, "NOSPACE"
    task = AlertTask(context, world.alert_sender, world.secret_keys, read, world.entropy)
    await task.update_alerts(0.0)
    world.now_s += 100
    with pytest.raises(StoreAlarm):
        await task.update_alerts(100.0)
    assert task.cannot_record
    world.engine.alarm = None
    assert await task.update_alerts(129.0)
    assert not task.cannot_record


async def test_monitor_gets_heartbeats_only_while_the_coordinator_can_write(node: Node) -> None:
    world, sent = node.world, node.world.alert_sender.sent
    context = GivenContext(world.view, world.store)
    context.is_coordinator = False
    async with asyncio.TaskGroup() as tasks:
        running = tasks.create_task(MonitorHeartbeatTask(context, world.alert_sender, world.secret_keys).run())
        await pass_time(200)
        context.is_coordinator, world.engine.alarm = True, "NOSPACE"
        await pass_time(200)
        assert not sent
        world.engine.alarm = None
        await pass_time(150)
        running.cancel()
    assert [(name, message.state) for name, message in sent] == 3 * [("monitor", "alive")]


async def test_wrong_monitor_gets_all_problems_and_narrow_filters_get_a_warning(node: Node) -> None:
    world = node.world
    wrong = NewAlertReceiver(
        name="a", properties={"mode": "mail", "target": "a@example.org", "severity": "error", "alive_every_s": 9}
    )
    found = await refused(world, lambda view, change_context: create_receiver(view, wrong, change_context))
    assert found == {"alive_needs_webhook", "alive_with_filters", "alive_interval"}

    async def remedies_after_narrowing(name: str) -> list[str]:
        narrow = AlertReceiverChange(properties={"kinds": ["incident"], "alive_every_s": 0})
        await run(world, lambda view, change_context: change_receiver(view, name, narrow, change_context))
        return [one.remedy for one in cluster_status(world).problems if one.code == "alerts_miss_outage"]

    assert await remedies_after_narrowing("ops") == []
    assert await remedies_after_narrowing("monitor") == [
        "add this kind: quorate alert set filtered --kind incident --kind node_cannot_report"
    ]


async def test_alert_of_a_stranded_pair_names_the_command_that_ends_the_wait(node: Node) -> None:
    node.has_database = False
    node.causes.append(
        error("pair_waits_for_fencing", node="node2", why="ipmi-2 does not respond", when="if this lasts")
    )
    assert await node.sends(40) == ["began"]
    assert "quorate node confirm-off node2" in node.world.alert_sender.sent[0][1].text
