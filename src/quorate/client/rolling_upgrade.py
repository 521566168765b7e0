"""Upgrades a cluster one node at a time, waiting each time until the next node can be stopped safely."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable, Collection
from typing import Final, Literal

from quorate.client.changes import send_change
from quorate.client.connection import Connection
from quorate.client.errors import CallFailed
from quorate.model.base import LocalValue
from quorate.model.problems import Refused, error, quote_name
from quorate.model.text.formatting import join_names
from quorate.schema import api
from quorate.schema.nodes import DrainRequest, ResumeRequest
from quorate.schema.objects import ClusterStatus, NodeView
from quorate.schema.previews import Preview

POLL_INTERVAL_S: Final = 1.0


class RollingUpgrade(LocalValue):
    """Upgrades one node at a time. It aborts before a step that would cause an outage or lose the quorum."""

    connection: Connection
    install: Callable[[NodeView], object]
    """Installs the new version on a node."""
    reboot: Callable[[NodeView], object] | None
    """Reboots the machine of a node. None restarts only Quorate."""
    then: Literal["restart", "continue", "nothing"]
    """What follows: restart the node, upgrade it in place while its groups keep running, or nothing."""
    accepts_outage: bool
    """True if groups may be offline meanwhile."""
    timeout_s: float
    """Timeout for each step, in seconds."""
    say: Callable[[str], None]

    async def run(self, names: Collection[str]) -> list[str]:
        """Upgrade these nodes, or all, and return their names. The coordinator goes last, so it changes only once."""
        status = await self.connection.send(api.SHOW_CLUSTER())
        order = sorted(status.nodes, key=lambda node: (node.name == status.coordinator, node.number))
        if unknown := [name for name in names if name not in {node.name for node in order}]:
            known = ", ".join(node.name for node in order)
            raise Refused([error("name_unknown", where="node", kind="node", name=quote_name(unknown[0]), known=known)])
        wanted = [node for node in order if not names or node.name in names]
        for node in wanted:
            await self._upgrade(node)
        return [node.name for node in wanted]

    async def _upgrade(self, node: NodeView) -> None:
        """Upgrade one node. Raise Refused if the cluster would lose redundancy, or if a step fails."""
        await self._wait_for_redundancy(node.name)
        self.install(node)
        if self.then == "nothing":
            return
        if self.then == "continue":
            await self._upgrade_in_place(node.name)
            return
        previous = (await self.connection.send(api.SHOW_NODE(node.name))).incarnation
        if self.reboot is not None:
            await self._reboot(node, self.reboot)
        else:
            self.say(f"{node.name}: its groups move away, and it restarts")
            await send_change(self.connection, api.RESTART_NODE(node.name))
        await self._wait(
            node.name, "it is not up again", lambda: has_node_restarted(self.connection, node.name, previous)
        )
        if self.reboot is not None:
            await self._resume(node.name)
        self.say(f"{node.name}: up again")

    async def _upgrade_in_place(self, name: str) -> None:
        """Upgrade a node while its groups keep running. Raise Refused if the upgrade does not complete."""
        self.say(f"{name}: continues with the installed version; its groups run on")
        began_s = time.monotonic()
        changed = await send_change(self.connection, api.UPGRADE_NODE(name), wait_s=self.timeout_s)
        if changed.outcome != "done":
            why = "; ".join(problem.what for problem in changed.problems) or "it is still trying"
            raise _aborted_error(name, why, began_s)
        self.say(f"{name}: upgraded")

    async def _wait_for_redundancy(self, name: str) -> None:
        why = list[str]()

        async def is_ready() -> bool:
            status = await self.connection.send(api.SHOW_CLUSTER())
            loss = await self.connection.send(api.PREVIEW_NODE_LOSS(name))
            why[:] = [] if self.accepts_outage else upgrade_blockers(status, loss, name)
            return not why

        if not await _try(is_ready):
            self.say(
                f"{name}: waits up to {self.timeout_s:g} s, because {'; '.join(why) or 'the cluster does not answer'}"
            )
            await self._wait(name, "the cluster cannot do without it", is_ready, lambda: "; ".join(why))

    async def _reboot(self, node: NodeView, reboot: Callable[[NodeView], object]) -> None:
        self.say(f"{node.name}: its groups move away")
        drained = await send_change(self.connection, api.DRAIN_NODE(node.name, body=DrainRequest()))
        try:
            if not self.accepts_outage:
                await self._wait(node.name, "its groups stay", lambda: self._is_empty(node.name))
        except BaseException:
            if drained.changed:
                await self._resume(node.name)
            raise
        self.say(f"{node.name}: reboots")
        reboot(node)

    async def _is_empty(self, name: str) -> bool:
        return not (await self.connection.send(api.SHOW_NODE(name))).groups

    async def _resume(self, name: str) -> None:
        await send_change(self.connection, api.RESUME_NODE(name, body=ResumeRequest()))

    async def _wait(
        self, name: str, what: str, condition: Callable[[], Awaitable[bool]], why: Callable[[], str] = str
    ) -> None:
        """Poll until `condition` is true. Raise Refused on timeout."""
        began_s = time.monotonic()
        while not await _try(condition):
            if time.monotonic() > began_s + self.timeout_s:
                raise _aborted_error(name, why() or what, began_s)
            await self.connection.pause(POLL_INTERVAL_S)


async def has_node_restarted(connection: Connection, name: str, previous: str) -> bool:
    """Return True if the node is up again, with an incarnation id that differs from `previous`."""
    try:
        node = await connection.send(api.SHOW_NODE(name))
    except CallFailed:  # the responding node may be the one that restarts
        return False
    return node.incarnation != previous and node.state in {"up", "paused", "draining"}


def _aborted_error(node: str, why: str, began_s: float) -> Refused:
    return Refused([error("upgrade_stopped", node=node, why=why, seconds=f"{time.monotonic() - began_s:.0f}")])


async def _try(condition: Callable[[], Awaitable[bool]]) -> bool:
    """Return the result of `condition()`, or False if an API request in it fails."""
    try:
        return await condition()
    except CallFailed:
        return False


def upgrade_blockers(status: ClusterStatus, loss: Preview, name: str) -> list[str]:
    """Return the reasons why node `name` cannot be stopped now. `loss` is the predicted effect of losing it."""
    others = [node.name for node in status.nodes if node.name != name and node.state not in {"up", "paused"}]
    found = [f"{join_names(others)} {'is' if len(others) == 1 else 'are'} not up"] if others else []
    unserved = [group.name for group in status.groups if group.desired_state == "online" and group.state != "online"]
    if unserved:
        found.append(f"{join_names(unserved)} {'is' if len(unserved) == 1 else 'are'} not online")
    if not loss.keeps_majority:
        found.append("the other nodes would have no majority")
    if stranded := [one.group for one in loss.unserved if not one.before]:
        found.append(f"no other node can take {join_names(stranded)}")
    return found
