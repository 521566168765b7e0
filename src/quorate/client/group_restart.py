"""Restarts the instances of a cloned group one at a time, or reloads the systemd units of a group."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from shlex import quote

from quorate.client.changes import send_change
from quorate.client.connection import Connection
from quorate.client.errors import CallFailed
from quorate.model.base import LocalValue, replace
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.resources.units import SYSTEMD_TYPE_PREFIX
from quorate.model.text.formatting import join_names
from quorate.schema import api
from quorate.schema.api_operation import ApiRequest
from quorate.schema.changes import ChangeOutcome, ChangeResponse
from quorate.schema.groups import MoveRequest
from quorate.schema.objects import GroupView
from quorate.schema.readiness import FindingView


class Step(LocalValue):
    """One change of a rolling restart."""

    words: str
    request: ApiRequest[ChangeResponse]
    restores: str = ""
    """The name of the instance that this step starts again. It stays stopped if the step is not reached."""


class GroupRestart:
    """A rolling restart, or a reload, of one group. Call `plan` before `run`."""

    def __init__(
        self, connection: Connection, group: GroupView, *, reason: str, reload: bool, ignore_locked: bool
    ) -> None:
        self._connection, self._group, self._reason = connection, group, reason
        self._reload, self._ignore_locked = reload, ignore_locked
        self._targets = list[str]()
        """The instances that are left, or the group itself if it is not cloned."""
        self._steps = list[Step]()
        """The steps that are left for the first target."""
        self.warnings: tuple[Problem, ...] = ()
        """What `plan` could not check."""

    async def plan(self) -> list[tuple[Step, ChangeResponse]]:
        """Return the steps with their dry runs. Raise Refused with all obstacles, before anything has changed."""
        name, problems = self._group.name, list[Problem]()
        self._targets = [name]
        if self._group.instances is not None:
            nodes = [one for one in self._group.instances.nodes if one.state not in {"offline", "on_hold"}]
            busy = {node for group in await self._dependents() for node in _nodes_of(group)}
            # A faulty configuration then hits an instance that serves nobody, and an address moves only once.
            nodes.sort(key=lambda one: (one.state == "online", one.node in busy))
            self._targets = [f"{name}@{one.node}" for one in nodes]
        if self._reload and not any(one.type.startswith(SYSTEMD_TYPE_PREFIX) for one in self._group.resources):
            self._targets = []
        else:
            problems += await self._unready(_nodes_of(self._group))
        planned = list[tuple[Step, ChangeResponse]]()
        for target in self._targets:
            for step in await self._steps_for(target):
                try:
                    dry_run = await send_change(self._connection, step.request, reason=self._reason, dry_run=True)
                    planned.append((step, dry_run))
                except Refused as refused:
                    problems += refused.problems
        if problems or not planned:
            raise Refused(list(dict.fromkeys(problems)) or [error("reload_without_units", group=name)])
        return planned

    async def run(self, timeout_s: float, say: Callable[[str], None]) -> ChangeResponse:
        """Run the steps until one does not succeed in `timeout_s` seconds. `say` gets the progress."""
        warnings = list[Problem]()
        while self._targets:
            self._steps = await self._steps_for(self._targets[0])  # earlier steps have moved groups
            while self._steps:
                say(self._steps[0].words)
                try:
                    changed = await send_change(
                        self._connection, self._steps[0].request, reason=self._reason, wait_s=timeout_s
                    )
                except (Refused, CallFailed) as failure:  # earlier steps have had an effect, and may need undoing
                    changed = self._response("failed", failure.problems)
                if changed.outcome != "done":
                    return replace(changed, problems=(*changed.problems, *self.unfinished_warnings()))
                warnings += changed.warnings
                del self._steps[0]
            del self._targets[0]
        return replace(self._response("done"), warnings=tuple(dict.fromkeys(warnings)))

    def unfinished_warnings(self) -> tuple[Problem, ...]:
        """Return a warning that names what is left to do, if anything is."""
        stopped = [f"quorate group start {quote(one.restores)}" for one in self._steps if one.restores]
        if not self._steps or not (stopped or self._targets[1:]):
            return ()
        again = f"quorate group restart {quote(self._group.name)}{' --reload' if self._reload else ''}"
        return (
            warning(
                "rolling_restart_stopped",
                verb="reload" if self._reload else "rolling restart",
                group=self._group.name,
                step=self._steps[0].request.name,
                left=join_names(self._targets[1:]) or "none",
                steps=f"correct the cause, and run: {'; then run: '.join((*stopped, again))}",
            ),
        )

    def _response(self, outcome: ChangeOutcome, problems: Iterable[Problem] = ()) -> ChangeResponse:
        group = self._group
        return ChangeResponse(id=group.id, name=group.name, changed=True, outcome=outcome, problems=tuple(problems))

    async def _unready(self, nodes: set[str]) -> list[Problem]:
        found = await self._connection.send(api.CHECK_READINESS(self._group.name.partition("@")[0]))
        faults = [(one.node, _finding_text(it)) for one in found.nodes for it in one.findings if it.result == "failed"]
        if late := [node for node in found.late if node in nodes]:
            self.warnings = (warning("readiness_not_renewed", group=found.group, nodes=join_names(late)),)
        suffix = "@{}" if self._group.instances else ""
        return [
            error("instance_not_ready", instance=self._group.name + suffix.format(node), why=why)
            for node, why in faults
            if node in nodes
        ]

    async def _dependents(self) -> list[GroupView]:
        groups = (await self._connection.send(api.LIST_GROUPS())).groups
        return [one for one in groups if one.state != "offline" and self._group.name.casefold() in _needed_by(one)]

    async def _steps_for(self, target: str) -> list[Step]:
        if self._reload:
            resources = (await self._connection.send(api.SHOW_GROUP(target))).resources
            units = (one for one in resources if one.type.startswith(SYSTEMD_TYPE_PREFIX) and one.state == "online")
            names = (f"{target}/{one.name}" for one in units)
            return [Step(f"reloading {name}", api.RELOAD_RESOURCE(name)) for name in names]
        node, before, after = target.partition("@")[2], list[Step](), list[Step]()
        for group in (one for one in await self._dependents() if node in _nodes_of(one)):
            if group.instances is None:
                before.append(
                    Step(f"moving {group.name} away from {node}", api.MOVE_GROUP(group.name, body=MoveRequest()))
                )
            else:  # such as the route of an anycast address
                instance = f"{group.name}@{node}"
                before.append(Step(f"stopping {instance}", api.STOP_GROUP(instance)))
                after.append(Step(f"starting {instance}", api.START_GROUP(instance), instance))
        restart = Step(f"restarting {target}", api.RESTART_GROUP(target, ignore_locked=self._ignore_locked))
        return [*before, restart, *after]


def _nodes_of(group: GroupView) -> set[str]:
    return {one.node for one in group.instances.nodes if one.state == "online"} if group.instances else {group.owner}


def _needed_by(group: GroupView) -> set[str]:
    names = group.properties.get("needs_instance_of")
    return {str(name).casefold() for name in names} if isinstance(names, list | tuple) else set()


def _finding_text(finding: FindingView) -> str:
    return f"{finding.what}; it printed: {finding.output}" if finding.output else finding.what
