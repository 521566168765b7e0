"""A rolling update drains first, reboots each machine once whatever interrupts it, and stops if it does harm."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from in_memory.command_line import CommandLine
from in_memory.commands_run import make_group, make_resource

from quorate.client import open_cluster
from quorate.control.execution.group_state import is_in_desired_state
from quorate.core.membership.rolling_update import end_after_reboot
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.problems import Refused
from quorate.model.resources.readiness import Finding, ResourceReadiness
from quorate.schema.objects import NodeView

pytestmark = pytest.mark.slow
BROKEN = ResourceReadiness(findings=(Finding(code="config_test", what="nginx -t fails"),))


class Killed(BaseException):
    """The client ends at once, and records nothing more."""


class Site:
    """Three machines. The group web is on node2, and follows drains and failbacks."""

    def __init__(self, line: CommandLine) -> None:
        self.line, self.world, self.view = line, line.world, line.world.view
        self.done: list[str] = []
        self.after_install: Callable[[NodeView], object] = lambda _: None
        self.chances: Iterator[bool] = itertools.repeat(False)
        """For each moment at which the client could be killed: whether it is."""
        line.do(make_group(self.world))
        self.resource = line.do(make_resource(self.world, "shop")).id
        line.run("group", "start", "web")
        line.do(self.world.assign("web", 2))
        line.do(self.world.report_desired_states("web"))
        for node in (1, 2, 3):
            self.change_member(node, boot_id=f"boot{node}")

    @property
    def owner(self) -> int:
        return self.view.assignments[self.world.group_id("web")].record.owner

    async def coordinate(self) -> None:
        while True:
            now, intent = self.view.assignments[self.world.group_id("web")].record, self.view.node_intent
            if intent(now.owner).drain:
                to = next(node for node in (1, 2, 3) if not intent(node).paused)
                await self.move(to, drained_from=now.owner)
            elif now.drained_from and intent(now.drained_from).failback_after_drain and not self.view.failed_readiness:
                await self.move(now.drained_from, drained_from=0)
            elif not is_in_desired_state(self.view, now.group):
                await self.world.report_desired_states("web")
            elif (transaction := end_after_reboot(self.view)) is not None:
                await self.world.store.commit(*transaction)
                await self.world.caught_up()
            else:
                await self.world.events.wait_for_change()

    async def move(self, node: int, drained_from: int) -> None:
        now = self.view.assignments[self.world.group_id("web")].record
        incarnation = self.view.authority.members[node].record.incarnation
        moved = replace(now, owner=node, incarnation=incarnation, number=now.number + 1, drained_from=drained_from)
        await self.world.put((keys.ASSIGNMENT + now.group, moved))

    def change_member(self, node: int, **fields: Any) -> None:
        self.line.do(
            self.world.put((keys.member_key(node), replace(self.view.authority.members[node].record, **fields)))
        )

    def chance(self, _text: str = "") -> None:
        if next(self.chances):
            raise Killed

    def install(self, node: NodeView) -> None:
        assert self.owner != node.number, "the update runs under the group"
        self.done.append(f"install {node.name}")
        self.change_member(node.number, incarnation=f"{node.number}.{len(self.done)}")  # it restarts Quorate
        self.after_install(node)
        self.chance()

    def reboot(self, node: NodeView) -> None:
        assert self.owner != node.number
        self.done.append(f"reboot {node.name}")
        self.change_member(node.number, incarnation=f"{node.number}.{len(self.done)}", boot_id=f"new{len(self.done)}")
        self.chance()

    def update(self, **options: Any) -> list[str]:
        given = {"reboot": self.reboot, "trial_s": 0, "progress": self.chance, **options}
        with open_cluster() as cluster:
            return cluster.upgrade(self.install, **given)

    def reboots(self) -> list[str]:
        return [one.split()[1] for one in self.done if one.startswith("reboot")]

    def check_finished(self) -> None:
        paused = [node for node in (1, 2, 3) if self.view.node_intent(node).paused]
        assert (self.view.rolling_update, paused, self.owner) == (None, [], 2)


@pytest.fixture
def site(line: CommandLine, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    monkeypatch.setenv("QUORATE_ROOT", str(line.root))
    made = Site(line)
    coordinating = asyncio.run_coroutine_threadsafe(made.coordinate(), line.loop)
    yield made
    assert coordinating.cancel(), coordinating.exception()


@pytest.mark.parametrize("period", [2, 3, 4, 5])
def test_each_machine_reboots_once_wherever_the_client_is_killed(site: Site, period: int) -> None:
    for attempt in range(60):
        # Each run gets a little further, and the first ones end at different moments.
        site.chances = itertools.chain([False] * (period + attempt % 4), [True])
        with contextlib.suppress(Killed):
            assert site.update() == ["node2", "node3", "node1"]
            break
    assert site.reboots() == ["node2", "node3", "node1"]
    site.check_finished()


def test_own_machine_comes_last_and_the_cluster_ends_the_update(site: Site) -> None:
    assert site.update(own_boot_id="boot2") == site.reboots() == ["node3", "node1", "node2"]

    async def until_ended() -> None:
        while site.view.rolling_update is not None or site.owner != 2:
            await site.world.events.wait_for_change()

    site.line.do(until_ended())
    site.check_finished()


def test_restart_of_quorate_is_no_reboot(site: Site) -> None:
    with pytest.raises(Refused, match="has not come back from a reboot"):
        site.update(nodes=["node3"], reboot=lambda _: site.change_member(3, incarnation="3.other"), timeout_s=0)
    assert site.done == ["install node3"]


def test_no_machine_reboots_if_another_one_has_failed_during_the_update(site: Site) -> None:
    site.after_install = lambda _: site.change_member(3, state="down")
    with pytest.raises(Refused, match="node3 is not up"):
        site.update(nodes=["node1"], timeout_s=0)
    assert site.reboots() == []


def test_update_that_breaks_the_service_stops_at_the_first_node(site: Site) -> None:
    def reboot(node: NodeView) -> None:
        site.reboot(node)
        site.line.do(site.world.report_readiness(node.number, {site.resource: BROKEN}))

    with pytest.raises(Refused, match="web: nginx -t fails"):
        site.update(reboot=reboot)
    assert (site.reboots(), site.owner, site.view.node_intent(2).paused) == (["node2"], 1, True)


def test_group_that_fails_during_the_trial_stops_the_update(site: Site) -> None:
    def fail_in_the_trial(text: str) -> None:
        if "must stay online" in text:
            key = (2, site.world.group_id("web"))
            status = site.view.facts[key].record
            failed = {site.resource: replace(status.resources[site.resource], failures=1)}
            site.line.do(site.world.put((keys.group_status_key(*key), replace(status, resources=failed))))

    with pytest.raises(Refused, match="web has failed there"):
        site.update(trial_s=600, progress=fail_in_the_trial)
    assert (site.reboots(), site.view.node_intent(2).paused) == (["node2"], True)


def test_update_waits_until_the_next_owner_is_ready(site: Site) -> None:
    for node in (1, 3):
        site.line.do(site.world.report_readiness(node, {site.resource: BROKEN}))
    with pytest.raises(Refused, match="web would not start on node1: nginx -t fails"):
        site.update(timeout_s=0)
    assert (site.done, site.view.rolling_update) == ([], None)


def test_node_that_was_paused_stays_paused(site: Site) -> None:
    site.line.run("node", "pause", "node3")
    site.update(nodes=["node3"])
    assert (site.reboots(), site.view.node_intent(3).paused) == (["node3"], True)


def test_client_stops_when_another_one_has_continued_its_update(site: Site) -> None:
    def continue_elsewhere(_node: NodeView) -> None:
        site.after_install = lambda _: None
        site.update()

    site.after_install = continue_elsewhere
    with pytest.raises(Refused, match="another command has continued it"):
        site.update()
    assert site.reboots() == ["node2", "node3", "node1"]


@pytest.mark.parametrize("client", [{"client_host": "another-machine"}, {"client_pid": 1}])
def test_command_does_not_run_twice_at_once_on_a_node(site: Site, client: dict[str, Any]) -> None:
    def kill(_node: NodeView) -> None:
        raise Killed

    site.after_install = kill
    with pytest.raises(Killed):
        site.update()
    assert site.view.rolling_update is not None
    update, site.after_install = site.view.rolling_update.record, lambda _: None
    site.line.do(site.world.put((keys.ROLLING_UPDATE, replace(update, progress=replace(update.progress, **client)))))
    with pytest.raises(Refused, match="may still be running"):
        site.update()
    assert site.done == ["install node2"]
    site.update(take_over=True)
    site.check_finished()


def test_status_names_the_update_as_the_reason_why_a_node_is_down(site: Site) -> None:
    def power_off(node: NodeView) -> None:
        site.change_member(node.number, state="down")
        raise Killed

    with pytest.raises(Killed):
        site.update(nodes=["node3"], reboot=power_off)
    assert "a rolling update restarts it" in site.line.run("status")
