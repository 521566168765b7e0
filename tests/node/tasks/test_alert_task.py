"""The coordinator records alerts before it sends them, and records who was told."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from pathlib import Path
from typing import override

from fakes.alerts_memory import MemoryAlertSender
from in_memory.commands_run import refused, run
from in_memory.node_in_memory import NodeInMemory, faces_world
from in_memory.task_context import GivenContext
from loop_clock import leap

from quorate.control.cluster.alert_receivers import (
    TEST_ALERT_TIMEOUT_S,
    change_receiver,
    create_receiver,
    list_alerts,
    send_test_alert,
    show_receiver,
)
from quorate.core.alerts.cluster_alerts import ALERT_DELAY_S
from quorate.model import keys
from quorate.model.monitoring.alerts import Alert, AlertReceiver
from quorate.model.problems import Problem, error
from quorate.node.tasks.monitoring.alerts import AlertTask
from quorate.ports.alerts import AlertMessage
from quorate.schema.alerts import AlertReceiverChange, NewAlertReceiver
from quorate.schema.api_operation import RESPONSE_TIMEOUT_S

OPS = NewAlertReceiver(name="ops", secrets={"url": "https://chat.example.org/7"}, properties={"mode": "webhook"})


class PartlySilentSender(MemoryAlertSender):
    """Sends in memory, but the receiver `slow` takes the message and never responds."""

    waiting: int = 0

    @override
    async def send(self, receiver: AlertReceiver, secrets: Mapping[str, str], message: AlertMessage) -> str:
        if receiver.name != "slow":
            return await super().send(receiver, secrets, message)
        self.waiting += 1
        try:
            never: asyncio.Future[str] = asyncio.get_running_loop().create_future()
            return await never
        finally:
            self.waiting -= 1


async def send_due(task: AlertTask, world: NodeInMemory) -> None:
    """Send all messages that are due, and record the results."""
    async with asyncio.TaskGroup() as deliveries:
        task.send_due(deliveries)
    await task.record_results()
    await world.caught_up()


async def test_problem_is_recorded_sent_and_its_result_recorded(tmp_path: Path) -> None:
    current: list[Problem] = [error("owner_down", where="group.web", node="node2")]

    async def read() -> list[Problem]:
        return current

    async with faces_world(tmp_path) as world:
        await run(world, lambda view, change_context: create_receiver(view, OPS, change_context))
        context = GivenContext(world.view, world.store)
        task = AlertTask(context, world.alert_sender, world.secret_keys, read, world.entropy)
        clock = world.wall_time_s()
        context.wall_time_s = lambda: clock
        assert not await task.update_alerts(0.0)
        clock += ALERT_DELAY_S["error"]
        assert await task.update_alerts(60.0)
        await world.caught_up()
        world.alert_sender.problem = "no answer"
        await send_due(task, world)
        (alert,) = list_alerts(world).alerts
        assert [(one.receiver, one.result, one.problem) for one in alert.deliveries] == [
            ("ops", "waiting", "no answer")
        ]
        clock, world.alert_sender.problem = clock + 60, ""
        await send_due(task, world)
        await send_due(task, world)
        ((receiver, message),) = world.alert_sender.sent
        assert (receiver, message.id, message.what, message.state) == ("ops", alert.id, alert.what, "began")
        assert [one.result for one in list_alerts(world).alerts[0].deliveries] == ["sent"]


async def test_receiver_that_never_responds_delays_nobody_else(tmp_path: Path) -> None:
    async with faces_world(tmp_path) as world:
        for name in ("ops", "slow"):
            made = NewAlertReceiver(name=name, properties={"mode": "webhook", "target": "https://chat.example.org/7"})
            await run(world, lambda v, c, made=made: create_receiver(v, made, c))
        context, sender = GivenContext(world.view, world.store), PartlySilentSender()
        context.clock = world.wall_time_s
        task = AlertTask(context, sender, world.secret_keys, no_problems, world.entropy)
        began_s = world.wall_time_s()

        async def begin_alert(number: int) -> None:
            fields = {"severity": "error", "kind": "k", "subject": "", "what": "", "next_step": ""}
            alert = Alert(id=f"{number}", began_s=began_s + number / 1000, **fields)
            await world.put((keys.ALERT + alert.id, alert))

        async def deliver() -> None:
            async with asyncio.TaskGroup() as deliveries:
                while True:
                    task.send_due(deliveries)
                    await asyncio.sleep(0)
                    await task.record_results()

        async def sent(number: int) -> None:
            while len(sender.sent) < number or not sender.waiting:
                assert not delivering.done()
                await asyncio.sleep(0)

        await begin_alert(2)
        await begin_alert(1)
        delivering = asyncio.create_task(deliver())
        async with asyncio.timeout(60):
            await sent(2)
            await begin_alert(3)
            await sent(3)
        assert [message.id for _, message in sender.sent] == ["1", "2", "3"]
        assert sender.waiting == 1, "a receiver gets one message after another"
        delivering.cancel()
        await asyncio.wait([delivering])
        assert sender.waiting == 0, "a service that stops leaves no message behind"
        world.alert_sender = sender
        tested = await send_test_alert(world, "slow", timeout_s=0.01)
        assert (tested.succeeded, tested.problem) == (False, "no response within 0.01 s")
        assert TEST_ALERT_TIMEOUT_S < RESPONSE_TIMEOUT_S, "the answer must come before the client gives up"


async def test_one_slow_search_does_not_delay_the_next_alert_for_minutes(tmp_path: Path) -> None:
    async def read() -> list[Problem]:
        leap(4)
        return [error("owner_down", where="group.web", node="node2")]

    async with faces_world(tmp_path) as world:
        context = GivenContext(world.view, world.store)
        context.clock = world.wall_time_s
        task = AlertTask(context, world.alert_sender, world.secret_keys, read, world.entropy)
        assert not await task.update_alerts(0.0)
        world.now_s += 30
        assert await task.update_alerts(30.0)


async def no_problems() -> list[Problem]:
    return []


async def test_receiver_is_checked_changed_and_tested_and_its_secrets_are_not_shown(tmp_path: Path) -> None:
    async with faces_world(tmp_path) as world:
        wrong = NewAlertReceiver(
            name="a", properties={"mode": "mail", "target": "nobody", "server": "two words", "kinds": ["sunshine"]}
        )
        assert await refused(world, lambda view, change_context: create_receiver(view, wrong, change_context)) == {
            *("mail_address_form", "mail_server_form", "alert_kind_unknown"),
        }
        program = NewAlertReceiver(
            name="a", secrets={"password": "x"}, properties={"mode": "command", "target": "tell-me"}
        )
        assert await refused(world, lambda view, change_context: create_receiver(view, program, change_context)) == {
            *("alert_command_form", "alert_command_user", "input_unknown"),
        }
        await run(world, lambda view, change_context: create_receiver(view, OPS, change_context))
        shown = show_receiver(world, "ops")
        assert (shown.properties["target"], shown.secrets) == ("", ("url",))
        assert b"chat.example.org" not in world.engine.engine.read(prefixes=[keys.SPEC_ALERT_RECEIVER]).items[0].value
        open_now = AlertReceiverChange(secrets={"url": None}, properties={"target": "https://chat.example.org/8"})
        await run(world, lambda view, change_context: change_receiver(view, "ops", open_now, change_context))
        assert show_receiver(world, "ops").secrets == ()
        tested = await send_test_alert(world, "ops")
        assert (tested.succeeded, world.alert_sender.sent[0][1].state) == (True, "test")
        assert _names(world) == {"ops"}


def _names(world: NodeInMemory) -> set[str]:
    return {known.record.name for known in world.view.alert_receivers.values()}
