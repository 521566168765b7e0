"""Update the nodes of a cluster one at a time, and record each step in the cluster.

Each step can be repeated, so an update that was interrupted anywhere continues with the recorded step.
"""

from __future__ import annotations

import contextlib
import os
import socket
import time
from collections.abc import Awaitable, Callable, Collection
from pathlib import Path
from typing import Final, Literal, assert_never

from quorate.client.changes import send_change
from quorate.client.connection import Connection
from quorate.client.errors import CallFailed
from quorate.client.upgrade_obstacles import upgrade_obstacles
from quorate.model.base import LocalValue, replace
from quorate.model.cluster.rolling_update import UpdateProgress
from quorate.model.problems import Problem, Refused, error, quote_name
from quorate.model.text.formatting import join_names, pluralize
from quorate.runtime import file_status
from quorate.schema import api
from quorate.schema.nodes import DrainRequest, ResumeRequest
from quorate.schema.objects import ClusterStatus, NodeView
from quorate.schema.previews import Preview
from quorate.schema.rolling_update import UpdateProgressRequest

POLL_INTERVAL_S: Final = 1.0
RUNNING_STATES: Final = frozenset({"up", "paused", "draining"})


class UpgradeOptions(LocalValue):
    """What a rolling update does with each node. `Cluster.upgrade` describes the fields."""

    install: Callable[[NodeView], object]
    then: Literal["restart", "reboot", "in_place", "nothing"]
    reboot: Callable[[NodeView], object] | None
    needs_reboot: Callable[[NodeView], bool] | None
    digest: str
    own_boot_id: str
    takes_over: bool
    accepts_outage: bool
    fails_back: bool
    trial_s: float
    timeout_s: float
    say: Callable[[str], None]


class UpgradeStopped(Refused):
    """Raised if a rolling update stops after its first step. A node may be drained."""


class RollingUpgrade:
    """Updates one node at a time. It stops before a step that would cause an outage or lose the quorum."""

    def __init__(self, connection: Connection, options: UpgradeOptions) -> None:
        self._connection, self._options, self._say = connection, options, options.say
        self._drains = options.then in {"restart", "reboot"}
        self._progress = UpdateProgress(remaining=())
        self._token = ""
        """The token of the last recorded step. Empty before the first one. None if the cluster cannot record steps."""
        self._has_begun = False

    async def run(self, names: Collection[str]) -> list[str]:
        """Update these nodes, or all, and return their names. May raise Refused or CallFailed."""
        status = await self._connection.send(api.SHOW_CLUSTER())
        await self._begin(status, names)
        name_of = {node.number: node.name for node in status.nodes}
        order = [name_of[node] for node in (*self._progress.done, *self._progress.remaining) if node in name_of]
        try:
            while self._progress.remaining:
                if self._progress.remaining[0] in name_of:
                    await self._update(name_of[self._progress.remaining[0]])
                else:  # it was evicted
                    await self._next_node()
                if self._progress.ends_by_itself:
                    break
        except (Refused, KeyboardInterrupt) as problem:
            why = "; ".join(map(_cause, problem.problems)) if isinstance(problem, Refused) else "it was interrupted"
            if self._token:  # before the first step, there is nothing to continue
                with contextlib.suppress(Refused, CallFailed):
                    await self._save(replace(self._progress, problem=why))
            if isinstance(problem, Refused) and self._has_begun:
                raise UpgradeStopped(problem.problems) from problem
            raise
        return order

    async def _begin(self, status: ClusterStatus, names: Collection[str]) -> None:
        self._progress = UpdateProgress(remaining=upgrade_order(status, names, self._options.own_boot_id))
        if (known := status.rolling_update) is None:
            return
        if not self._options.takes_over and _may_be_running(progress := known.progress):
            host, pid = progress.client_host, progress.client_pid
            raise Refused([error("update_may_be_running", author=known.author, host=host, pid=pid)])
        # The update may have begun on another machine, so move the local node to the end of the order.
        own = {node.number for node in status.nodes if node.boot_id and node.boot_id == self._options.own_boot_id}
        begun, nodes = int(known.progress.step != "wait"), known.progress.remaining
        remaining = (*nodes[:begun], *sorted(nodes[begun:], key=own.__contains__))
        self._token = known.token
        await self._save(replace(known.progress, remaining=remaining, problem="", ends_by_itself=False))
        self._say(
            f"continuing the update that {known.author} began; {pluralize(len(known.progress.done), 'node')} done"
        )

    async def _save(self, progress: UpdateProgress) -> None:
        token = os.urandom(8).hex()
        progress = replace(progress, client_host=socket.gethostname(), client_pid=os.getpid())
        body = UpdateProgressRequest(
            digest=self._options.digest, previous_token=self._token, token=token, progress=progress
        )
        await send_change(self._connection, api.RECORD_UPDATE_PROGRESS(body=body))
        self._token = token
        self._progress, self._has_begun = progress, True

    async def _next_node(self) -> None:
        (node, *remaining), previous = self._progress.remaining, self._progress
        done, has_passed = (*previous.done, node), previous.has_passed_trial
        await self._save(UpdateProgress(remaining=tuple(remaining), done=done, has_passed_trial=has_passed))

    async def _update(self, name: str) -> None:
        """Execute the recorded step for a node, and record the next one."""
        match self._progress.step:
            case "wait":
                await self._prepare(name)
            case "install":
                await self._install(name)
            case "restart":
                await self._restart(name)
            case "resume":
                await self._resume(name)
                await self._next_node()
            case _ as unreachable:
                assert_never(unreachable)

    async def _prepare(self, name: str) -> None:
        done, remaining = len(self._progress.done), len(self._progress.remaining)
        self._say(f"{name}: node {done + 1} of {done + remaining}")
        await self._wait_for_redundancy(name)
        status = await self._connection.send(api.SHOW_CLUSTER())
        resumes = self._drains and (await self._node(name)).state not in {"paused", "draining"}
        online = (one.id for one in status.groups if (one.owner, one.state, one.instances) == (name, "online", None))
        groups = tuple(online) if resumes and self._options.fails_back else ()
        await self._save(replace(self._progress, step="install", resumes=resumes, groups=groups))

    async def _install(self, name: str) -> None:
        options = self._options
        await self._drain(name)
        options.install(await self._node(name))
        node = await self._until_running(name)  # the command may have restarted Quorate
        if options.then == "nothing" or (options.needs_reboot is not None and not options.needs_reboot(node)):
            await self._save(replace(self._progress, step="resume"))
        else:
            boot_id = node.boot_id if options.then == "reboot" else ""
            await self._save(replace(self._progress, step="restart", incarnation=node.incarnation, boot_id=boot_id))

    async def _restart(self, name: str) -> None:
        if self._options.then == "in_place":
            await self._upgrade_in_place(name)
        else:
            if await self._awaits_restart(name):
                await self._wait_for_redundancy(name)  # another node may have failed during a long update
                await self._drain(name)
            # An interrupted run may have requested the reboot, which has begun meanwhile.
            if await self._awaits_restart(name) and await self._stop(await self._node(name)):
                return

            async def is_back() -> bool:
                return self._has_restarted(await self._node(name))

            what = "it has not come back from a reboot" if self._options.then == "reboot" else "it is not up again"
            await self._wait(name, what, is_back)
            self._say(f"{name}: up again")
        await self._save(replace(self._progress, step="resume"))

    async def _awaits_restart(self, name: str) -> bool:
        node = await self._node(name)
        return node.state in RUNNING_STATES and not self._has_restarted(node)

    def _has_restarted(self, node: NodeView) -> bool:
        """A restart of Quorate, which an update can cause, is no reboot."""
        has_same_boot = bool(node.boot_id) and node.boot_id == self._progress.boot_id
        return node.state in RUNNING_STATES and node.incarnation != self._progress.incarnation and not has_same_boot

    async def _stop(self, node: NodeView) -> bool:
        """Restart or reboot a node. Return True if it is this machine, so that the cluster must end the update."""
        if self._options.reboot is None:
            self._say(f"{node.name}: restarts")
            await send_change(self._connection, api.RESTART_NODE(node.name))
            return False
        is_own = bool(node.boot_id) and node.boot_id == self._options.own_boot_id and not self._progress.remaining[1:]
        if is_own:
            await self._save(replace(self._progress, ends_by_itself=True))
        self._say(f"{node.name}: reboots" + ("; then the cluster resumes it, and ends the update" if is_own else ""))
        self._options.reboot(node)
        return is_own

    async def _upgrade_in_place(self, name: str) -> None:
        self._say(f"{name}: continues with the installed version; its groups run on")
        began_s = time.monotonic()
        changed = await send_change(self._connection, api.UPGRADE_NODE(name), wait_s=self._options.timeout_s)
        if changed.outcome != "done":
            raise _stopped(name, "; ".join(one.what for one in changed.problems) or "it is still trying", began_s)
        self._say(f"{name}: upgraded")

    async def _drain(self, name: str) -> None:
        if not self._drains:
            return
        options, began_s = self._options, time.monotonic()
        if (await self._node(name)).groups:
            self._say(f"{name}: its groups move away")
        request = api.DRAIN_NODE(name, body=DrainRequest(force=options.accepts_outage))
        drained = await send_change(self._connection, request, wait_s=options.timeout_s)
        if drained.outcome == "pending" or (drained.outcome == "failed" and not options.accepts_outage):
            raise _stopped(name, "; ".join(one.what for one in drained.problems) or "its groups stay", began_s)

    async def _resume(self, name: str) -> None:
        progress = self._progress
        if not progress.resumes:
            return
        request = ResumeRequest(failback="immediate" if progress.groups else "policy")
        await send_change(self._connection, api.RESUME_NODE(name, body=request))
        if not progress.groups:
            return
        self._say(f"{name}: its groups move back")
        try:
            await self._wait_for_groups(name)
        except Refused:
            await send_change(self._connection, api.DRAIN_NODE(name, body=DrainRequest(force=True)))
            raise
        self._progress = replace(progress, has_passed_trial=True)

    async def _wait_for_groups(self, name: str) -> None:
        """Wait until a node's groups have returned. On the first node, they must also stay online for the trial."""
        began_s, away = time.monotonic(), list[str]()

        async def are_back() -> bool:
            status = await self._connection.send(api.SHOW_CLUSTER())
            groups = [one for one in status.groups if one.id in self._progress.groups and one.desired_state == "online"]
            away[:] = (one.name for one in groups if (one.owner, one.state, one.moving_to) != (name, "online", ""))
            faults = [f"{one.name} has failed there" for one in groups if one.owner == name and one.failures.this_node]
            for group in (one for one in groups if one.owner != name):
                faults += await self._readiness_faults(group.name, name)
            if faults:
                raise _stopped(name, "; ".join(faults), began_s)
            return not away

        await self._wait(name, "its groups have not returned", are_back, lambda: _not_online(away))
        if self._progress.has_passed_trial or not self._options.trial_s or not self._progress.remaining[1:]:
            return
        self._say(f"{name}: its groups must stay online for {self._options.trial_s:g} s before the next node begins")
        end_s = time.monotonic() + self._options.trial_s
        while time.monotonic() < end_s:
            await self._connection.pause(POLL_INTERVAL_S)
            with contextlib.suppress(CallFailed):
                if not await are_back():
                    raise _stopped(name, _not_online(away), began_s)

    async def _readiness_faults(self, group: str, name: str) -> list[str]:
        nodes = (await self._connection.send(api.SHOW_READINESS(group))).nodes
        findings = (one for node in nodes if node.node == name for one in node.findings)
        return [f"{group}: {one.what}" for one in findings if one.result == "failed" or one.code == "past_failure"]

    async def _wait_for_redundancy(self, name: str) -> None:
        why = list[str]()

        async def is_ready() -> bool:
            why[:] = [] if self._options.accepts_outage else await find_obstacles(self._connection, name)
            return not why

        if not await _try(is_ready):
            because = "; ".join(why) or "the cluster does not respond"
            self._say(f"{name}: waits up to {self._options.timeout_s:g} s, because {because}")
            await self._wait(name, "the cluster cannot do without it", is_ready, lambda: "; ".join(why))

    async def _until_running(self, name: str) -> NodeView:
        async def is_running() -> bool:
            return not self._drains or (await self._node(name)).state in RUNNING_STATES

        await self._wait(name, "it is not up", is_running)
        return await self._node(name)

    async def _node(self, name: str) -> NodeView:
        return await self._connection.send(api.SHOW_NODE(name))

    async def _wait(
        self, name: str, what: str, condition: Callable[[], Awaitable[bool]], why: Callable[[], str] = str
    ) -> None:
        """Poll until `condition` is true. Raise Refused on timeout."""
        began_s = time.monotonic()
        while not await _try(condition):
            if time.monotonic() > began_s + self._options.timeout_s:
                raise _stopped(name, why() or what, began_s)
            await self._connection.pause(POLL_INTERVAL_S)


def upgrade_order(status: ClusterStatus, names: Collection[str], own_boot_id: str) -> tuple[int, ...]:
    """Return the numbers of these nodes, or of all, in the order of an update. Raise Refused for unknown names.

    The coordinator comes late, so that it changes only once. The machine with `own_boot_id` comes last.
    """
    known = [node.name for node in status.nodes]
    if unknown := [quote_name(name) for name in names if name not in known]:
        raise Refused(
            [error("name_unknown", where="node", kind="node", name=name, known=", ".join(known)) for name in unknown]
        )
    ranks = {
        node.number: (bool(own_boot_id) and node.boot_id == own_boot_id, node.name == status.coordinator, node.number)
        for node in status.nodes
        if not names or node.name in names
    }
    return tuple(sorted(ranks, key=ranks.__getitem__))


async def find_obstacles(connection: Connection, name: str, *, checks_majority: bool = True) -> list[str]:
    """Return why the cluster cannot do without a node now. May raise Refused or CallFailed.

    If `checks_majority` is False, the loss of the majority and its effects on groups are left out.
    """
    status = await connection.send(api.SHOW_CLUSTER())
    loss = await connection.send(api.PREVIEW_NODE_LOSS(name))
    drain: Preview | None = None
    with contextlib.suppress(Refused):  # for example, the caller is a viewer; a loss is the more cautious forecast
        request = api.DRAIN_NODE(name, body=DrainRequest(force=True)).with_query(preview=True)
        drain = (await connection.send(request)).preview
    if not (checks_majority or loss.keeps_majority):
        loss = replace(loss, keeps_majority=True, unserved=(), steps=())
    if drain is not None:  # groups leave before their node stops, so they wait for no proof
        loss = replace(loss, unserved=(*drain.unserved, *drain.waiting), steps=drain.steps)
    return upgrade_obstacles(status, loss, name)


async def has_node_restarted(connection: Connection, name: str, previous: str) -> bool:
    """Return True if the node is up again, with an incarnation id that differs from `previous`."""
    try:
        node = await connection.send(api.SHOW_NODE(name))
    except CallFailed:  # the responding node may be the one that restarts
        return False
    return node.incarnation != previous and node.state in RUNNING_STATES


def _may_be_running(progress: UpdateProgress) -> bool:
    """Return True if another client may still execute the recorded step.

    A process on another host cannot be checked, so it is assumed to be running during the step `install`. The other
    steps are idempotent, and a superseded client stops before its next step.
    """
    if progress.problem:
        return False
    if progress.client_host != socket.gethostname():
        return progress.step == "install"
    return progress.client_pid != os.getpid() and file_status.exists(Path(f"/proc/{progress.client_pid}"))


def _cause(problem: Problem) -> str:
    return problem.what.partition(": ")[2] if problem.code == "upgrade_stopped" else problem.what


def _not_online(groups: list[str]) -> str:
    return f"{join_names(groups)} {'is' if len(groups) == 1 else 'are'} not online there" if groups else ""


def _stopped(node: str, why: str, began_s: float) -> Refused:
    return Refused([error("upgrade_stopped", node=node, why=why, seconds=f"{time.monotonic() - began_s:.0f}")])


async def _try(condition: Callable[[], Awaitable[bool]]) -> bool:
    """Return the result of `condition()`, or False if an API request in it fails."""
    try:
        return await condition()
    except CallFailed:
        return False
