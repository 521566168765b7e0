"""The client's methods for groups and group sets."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Unpack

from quorate.client.changes import DEFAULT_WAIT_TIMEOUT_S, Options, Pending, Properties, Subject, as_names
from quorate.client.errors import ChangeFailed, NotFinished
from quorate.client.modes import Mode, method
from quorate.model.base import replace
from quorate.schema import api
from quorate.schema.availability import AvailabilityList
from quorate.schema.changes import ChangeResponse, PropertyChange, RenameRequest
from quorate.schema.dependencies import GroupDependencies
from quorate.schema.explanations import GroupExplanation
from quorate.schema.group_sets import GroupDependencyRequest, GroupSetRequest, GroupSetView
from quorate.schema.groups import MaintenanceRequest, MoveRequest, NewGroup
from quorate.schema.objects import GroupPlacementOptions, GroupView
from quorate.schema.readiness import GroupReadiness


class Groups[M: Mode](Subject[M]):
    """`quorate group`: groups of resources. Each group runs on one node, and fails over as a whole."""

    @method
    async def list(self, text: str = "", *, after: str = "", limit: int | None = None) -> tuple[GroupView, ...]:
        """Return the groups whose names contain `text`, with their resources, sorted by name.

        For paging, `limit` is the maximum number of groups, and `after` is the last name of the previous page.
        """
        return (await self._connection.send(api.LIST_GROUPS(text=text, after=after, limit=limit))).groups

    @method
    async def show(self, name: str, *, with_defaults: bool = False) -> GroupView:
        """Return a group with its `state`, its `owner` node and its `resources`.

        With `with_defaults`, `settings` also has the properties that have their default values.
        """
        return await self._connection.send(api.SHOW_GROUP(name, all=with_defaults))

    @method
    async def explain(self, name: str) -> GroupExplanation:
        """Return why a group is on its node or does not run, and which commands would help."""
        return await self._connection.send(api.EXPLAIN_GROUP(name))

    @method
    async def readiness(self, name: str) -> GroupReadiness:
        """Return whether a group would start on each possible owner, by the last checks, and what differs there."""
        return await self._connection.send(api.SHOW_READINESS(name))

    @method
    async def check(self, name: str) -> GroupReadiness:
        """Make all possible owners check a group now, without starting it. This can take a minute.

        The findings include the output of tests. Raise Refused if the caller is only a viewer.
        """
        return await self._connection.send(api.CHECK_READINESS(name))

    @method
    async def accept_drift(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """Accept the current differences between a group's possible owners. A further change of a file warns again."""
        return await self._change(api.ACCEPT_DRIFT(name), options)

    @method
    async def dependencies(self, name: str) -> GroupDependencies:
        """Return the dependencies between the resources of a group."""
        return await self._connection.send(api.SHOW_GROUP_DEPENDENCIES(name))

    @method
    async def candidates(self) -> tuple[GroupPlacementOptions, ...]:
        """Return for each group which nodes can run it."""
        return (await self._connection.send(api.LIST_CANDIDATE_NODES())).groups

    @method
    async def availability(self, *, month: str = "") -> AvailabilityList:
        """Return each group's uptime in a month, such as `2026-12`. The default is the current month."""
        return await self._connection.send(api.LIST_AVAILABILITY(month=month))

    @method
    async def create(
        self,
        name: str,
        *,
        preferred: Sequence[str] = (),
        properties: Properties | None = None,
        **options: Unpack[Options],
    ) -> Pending[M]:
        """Create an empty group that is offline. Raise Refused if the name is taken.

        `preferred` names the nodes on which the group should run, the best first. `properties` has values by name, such
        as `{"priority": 3000}`.
        """
        return await self._change(
            api.CREATE_GROUP(
                body=NewGroup(name=name, preferred_owners=as_names(preferred), properties={**(properties or {})})
            ),
            options,
        )

    @method
    async def set(self, name: str, properties: Properties, **options: Unpack[Options]) -> Pending[M]:
        """Set properties of a group. None restores a default. If one value is invalid, nothing is changed."""
        return await self._change(api.CHANGE_GROUP(name, body=PropertyChange(properties={**properties})), options)

    @method
    async def rename(self, name: str, new_name: str, **options: Unpack[Options]) -> Pending[M]:
        """Rename a group. It keeps running."""
        return await self._change(api.RENAME_GROUP(name, body=RenameRequest(name=new_name)), options)

    @method
    async def depends_on(self, name: str, expression: str, **options: Unpack[Options]) -> Pending[M]:
        """Set which groups and group sets must be online before a group starts, such as `db and (mail or files)`.

        The expression replaces the previous one. If it is empty, the group waits for nothing.
        """
        return await self._change(
            api.SET_GROUP_DEPENDENCY(name, body=GroupDependencyRequest(depends_on=expression)), options
        )

    @method
    async def start(
        self,
        name: str,
        *,
        to: str = "",
        now: bool = False,
        accept_loss: bool = False,
        ignore_locked: bool = False,
        **options: Unpack[Options],
    ) -> Pending[M]:
        """Start a group, and keep it online. Raise Refused during maintenance.

        `to` names the node on which to start it. With `now`, it does not wait for other groups. With `accept_loss`, a
        replicated group starts without its missing replicas, and loses the changes that only they have.
        """
        return await self._change(
            api.START_GROUP(name, to=to, now=now, accept_loss=accept_loss, ignore_locked=ignore_locked), options
        )

    @method
    async def stop(
        self, name: str, *, force: bool = False, ignore_locked: bool = False, **options: Unpack[Options]
    ) -> Pending[M]:
        """Stop a group, and keep it offline. `GROUP@NODE` stops one instance of a cloned group.

        With `force`, the instances of a cloned group stop even if other groups need them.
        """
        return await self._change(api.STOP_GROUP(name, force=force, ignore_locked=ignore_locked), options)

    @method
    async def restart(self, name: str, *, ignore_locked: bool = False, **options: Unpack[Options]) -> Pending[M]:
        """Restart a group on its node. That does not count as a failure."""
        return await self._change(api.RESTART_GROUP(name, ignore_locked=ignore_locked), options)

    @method
    async def rolling_restart(
        self, name: str, *, reload: bool = False, timeout_s: float = DEFAULT_WAIT_TIMEOUT_S, reason: str = ""
    ) -> ChangeResponse:
        """Restart the instances of a cloned group one at a time. With `reload`, reload the systemd units instead.

        The method always waits. Raise Refused before the first step if any step is not possible. Raise ChangeFailed if
        a step fails, and NotFinished if one takes more than `timeout_s` seconds. No further step begins then.
        """
        from quorate.client.group_restart import GroupRestart

        group = await self._connection.send(api.SHOW_GROUP(name))
        restart = GroupRestart(self._connection, group, reason=reason, reload=reload, ignore_locked=False)
        await restart.plan()
        changed = await restart.run(timeout_s, lambda _: None)
        if changed.outcome != "done":
            raise (NotFinished if changed.outcome == "pending" else ChangeFailed)(changed.problems)
        return replace(changed, warnings=(*restart.warnings, *changed.warnings))

    @method
    async def move(
        self,
        name: str,
        *,
        to: str = "",
        return_on_error: bool = True,
        queue: bool = False,
        force: bool = False,
        ignore_locked: bool = False,
        **options: Unpack[Options],
    ) -> Pending[M]:
        """Move a group to the node `to`, or to the best other node (switchover).

        Raise Refused if no such node can take the group now. With `queue`, the move waits until one can. If the
        group fails to start there, it moves back at once, unless `return_on_error` is False. A running group moves to
        a node that is not ready for it only with `force`.
        """
        body = MoveRequest(to=to, return_on_error=return_on_error, queue=queue, force=force)
        return await self._change(api.MOVE_GROUP(name, body=body, ignore_locked=ignore_locked), options)

    @method
    async def cancel_move(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """Cancel a group's move. If the move has begun, the group moves back."""
        return await self._change(api.CANCEL_MOVE(name), options)

    @method
    async def maintenance(
        self, name: str, *, off: bool = False, for_s: int = 0, **options: Unpack[Options]
    ) -> Pending[M]:
        """Begin maintenance, in which the cluster does not start, restart or move the group. `off` ends it.

        It expires after `for_s` seconds, or never if that is 0. Raise Refused if it begins without a `reason`.
        """
        return await self._change(
            api.SET_GROUP_MAINTENANCE(name, body=MaintenanceRequest(on=not off, for_s=for_s)), options
        )

    @method
    async def delete(self, name: str, *, force: bool = False, **options: Unpack[Options]) -> Pending[M]:
        """Delete a group. Raise Refused unless it is offline and empty. `force` deletes its resources, too.

        `Cluster.remove` stops a group first.
        """
        return await self._change(api.DELETE_GROUP(name, with_resources=force), options)


class GroupSets[M: Mode](Subject[M]):
    """`quorate cluster group-set`: named sets of groups, for which other groups wait when they start."""

    @method
    async def list(self) -> tuple[GroupSetView, ...]:
        """Return all group sets."""
        return (await self._connection.send(api.LIST_GROUP_SETS())).sets

    @method
    async def show(self, name: str) -> GroupSetView:
        """Return a group set with its groups."""
        return await self._connection.send(api.SHOW_GROUP_SET(name))

    @method
    async def create(self, new: GroupSetRequest, **options: Unpack[Options]) -> Pending[M]:
        """Create a group set. Raise Refused if its name is taken, or if it names an unknown group."""
        return await self._change(api.CREATE_GROUP_SET(body=new), options)

    @method
    async def set(self, name: str, change: GroupSetRequest, **options: Unpack[Options]) -> Pending[M]:
        """Change a group set. Fields that are None stay unchanged."""
        return await self._change(api.CHANGE_GROUP_SET(name, body=change), options)

    @method
    async def delete(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """Delete a group set, but not its groups. Raise Refused if a group or another set depends on it."""
        return await self._change(api.DELETE_GROUP_SET(name), options)
