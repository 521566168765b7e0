"""The client's methods for nodes, their checks and their fault domains."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal, Unpack

from quorate.client.changes import Options, Pending, Properties, Subject
from quorate.client.modes import Mode, method
from quorate.schema import api
from quorate.schema.changes import PropertyChange, RenameRequest
from quorate.schema.checks import CheckView, NewCheck
from quorate.schema.explanations import NodeExplanation
from quorate.schema.fault_domains import FaultDomainChange, FaultDomainList, FaultDomainView, NewFaultDomain
from quorate.schema.groups import MaintenanceRequest
from quorate.schema.nodes import (
    ConfirmPowerOffRequest,
    DrainRequest,
    EvictRequest,
    NodeLoad,
    RebuildMemberRequest,
    ReplaceRequest,
    ResumeRequest,
)
from quorate.schema.objects import NodeView


class Nodes[M: Mode](Subject[M]):
    """`quorate node`: the machines of the cluster."""

    @method
    async def list(self) -> tuple[NodeView, ...]:
        """Return all nodes with their states."""
        return (await self._connection.send(api.LIST_NODES())).nodes

    @method
    async def show(self, name: str, *, with_defaults: bool = False) -> NodeView:
        """Return a node with its `state`, its `groups` and its `addresses`.

        With `with_defaults`, `settings` also has the properties that have their default values.
        """
        return await self._connection.send(api.SHOW_NODE(name, all=with_defaults))

    @method
    async def explain(self, name: str) -> NodeExplanation:
        """Return which groups a node can run, and the progress of its drain."""
        return await self._connection.send(api.EXPLAIN_NODE(name))

    @method
    async def set(self, name: str, properties: Properties, **options: Unpack[Options]) -> Pending[M]:
        """Set properties of a node. None restores a default. If one value is invalid, nothing is changed."""
        return await self._change(api.CHANGE_NODE(name, body=PropertyChange(properties={**properties})), options)

    @method
    async def rename(self, name: str, new_name: str, **options: Unpack[Options]) -> Pending[M]:
        """Rename a node. Its groups keep running."""
        return await self._change(api.RENAME_NODE(name, body=RenameRequest(name=new_name)), options)

    @method
    async def load(self, name: str) -> NodeLoad:
        """Return the use of CPU, memory and disks on a node during the last hour. Raise Refused if it is down."""
        return await self._connection.send(api.SHOW_NODE_LOAD(name))

    @method
    async def pause(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """Pause (cordon) a node: it keeps its groups, and takes no new ones."""
        return await self._change(api.PAUSE_NODE(name), options)

    @method
    async def drain(self, name: str, *, to: str = "", force: bool = False, **options: Unpack[Options]) -> Pending[M]:
        """Pause a node, and move its groups to the node `to`, or each to its best node.

        A group that no other node can take stays, and keeps running. Raise Refused if a running group would go to a
        node that is not ready for it, unless `force` is set.
        """
        return await self._change(api.DRAIN_NODE(name, body=DrainRequest(target=to, force=force)), options)

    @method
    async def resume(
        self, name: str, *, failback: Literal["policy", "immediate"] = "policy", **options: Unpack[Options]
    ) -> Pending[M]:
        """Let a paused or drained node take groups again.

        With `immediate`, all drained groups return now. With `policy`, each group follows its own failback setting.
        """
        return await self._change(api.RESUME_NODE(name, body=ResumeRequest(failback=failback)), options)

    @method
    async def clear_quarantine(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """End a node's quarantine and reset its failure count, so that it can rejoin."""
        return await self._change(api.CLEAR_QUARANTINE(name), options)

    @method
    async def maintenance(
        self, name: str, *, off: bool = False, for_s: int = 0, **options: Unpack[Options]
    ) -> Pending[M]:
        """Begin maintenance, in which the cluster does not start, restart or move the node's groups. `off` ends it.

        It expires after `for_s` seconds, or never if that is 0. Raise Refused if it begins without a `reason`.
        """
        return await self._change(
            api.SET_NODE_MAINTENANCE(name, body=MaintenanceRequest(on=not off, for_s=for_s)), options
        )

    @method
    async def stop(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """Stop a node after its groups have moved away. Groups that no other node can take go offline.

        The request is never retried, and `wait()` raises ValueError. To wait, give `wait_s`, and connect through
        another node.
        """
        return await self._change(api.STOP_NODE(name), options)

    @method
    async def restart(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """Restart a node with its installed version, after its groups have moved away.

        The request is never retried, and `wait()` raises ValueError. To wait, give `wait_s`, and connect through
        another node.
        """
        return await self._change(api.RESTART_NODE(name), options)

    @method
    async def upgrade(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """Upgrade a node in place to its installed version, while its groups keep running."""
        return await self._change(api.UPGRADE_NODE(name), options)

    @method
    async def rebuild_member(self, name: str, *, force: bool = False, **options: Unpack[Options]) -> Pending[M]:
        """Rebuild a node's etcd member from the other voters. Without `force`, raise Refused if it is healthy."""
        return await self._change(api.REBUILD_MEMBER(name, body=RebuildMemberRequest(force=force)), options)

    @method
    async def fence(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """Power a node off with its fence device, without asking for confirmation. Its groups fail over."""
        return await self._change(api.FENCE_NODE(name), options)

    @method
    async def confirm_off(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """Confirm that an unreachable node is powered off, so that its groups can start on other nodes.

        If the machine still runs, its groups run twice (split brain). Raise Refused if another node still receives its
        heartbeats. `name` must be the node's name, not its number.
        """
        return await self._change(api.CONFIRM_OFF(name, body=ConfirmPowerOffRequest(name=name)), options)

    @method
    async def evict(self, name: str, *, force: bool = False, **options: Unpack[Options]) -> Pending[M]:
        """Remove a node from the cluster permanently, after its groups have moved away.

        Raise Refused if the cluster needs its vote, or if no other node can take its groups. With `force`, these groups
        go offline instead.
        """
        return await self._change(api.EVICT_NODE(name, body=EvictRequest(force=force)), options)

    @method
    async def replace(self, name: str, *, confirm_off: bool = False, **options: Unpack[Options]) -> Pending[M]:
        """Evict a node that is off, and keep its name and settings for the machine that next joins under this name.

        Raise Refused if the node runs. Unless it was fenced or confirmed off, `confirm_off` must say that it is off.
        """
        return await self._change(api.REPLACE_NODE(name, body=ReplaceRequest(confirms_off=confirm_off)), options)


class Checks[M: Mode](Subject[M]):
    """`quorate node check`: what every node tests about itself, so that groups leave a failing node."""

    @method
    async def list(self) -> tuple[CheckView, ...]:
        """Return all checks, with their result on each node."""
        return (await self._connection.send(api.LIST_CHECKS())).checks

    @method
    async def show(self, name: str) -> CheckView:
        """Return a check, with its result on each node."""
        return await self._connection.send(api.SHOW_CHECK(name))

    @method
    async def create(self, new: NewCheck, **options: Unpack[Options]) -> Pending[M]:
        """Create a check. Raise Refused if its name is taken."""
        return await self._change(api.CREATE_CHECK(body=new), options)

    @method
    async def set(self, name: str, properties: Properties, **options: Unpack[Options]) -> Pending[M]:
        """Set properties of a check. None restores a default. If one value is invalid, nothing is changed."""
        return await self._change(api.CHANGE_CHECK(name, body=PropertyChange(properties={**properties})), options)

    @method
    async def delete(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """Delete a check. Raise Refused if a group needs it."""
        return await self._change(api.DELETE_CHECK(name), options)


class FaultDomains[M: Mode](Subject[M]):
    """`quorate cluster fault-domain`: sites, racks and chassis."""

    @method
    async def list(self) -> tuple[FaultDomainView, ...]:
        """Return all fault domains, with parents before their children."""
        return (await self._connection.send(api.LIST_FAULT_DOMAINS())).domains

    @method
    async def create(self, new: NewFaultDomain, **options: Unpack[Options]) -> Pending[M]:
        """Create a site, a rack or a chassis."""
        return await self._change(api.CREATE_FAULT_DOMAIN(body=new), options)

    @method
    async def set(self, name: str, change: FaultDomainChange, **options: Unpack[Options]) -> Pending[M]:
        """Rename, move or describe a fault domain. Fields that are None stay unchanged."""
        return await self._change(api.CHANGE_FAULT_DOMAIN(name, body=change), options)

    @method
    async def set_all(self, domains: Sequence[FaultDomainView], **options: Unpack[Options]) -> Pending[M]:
        """Replace all fault domains by these, in the form that `list` returns. Nodes that they omit get none."""
        return await self._change(api.IMPORT_FAULT_DOMAINS(body=FaultDomainList(domains=tuple(domains))), options)

    @method
    async def delete(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """Delete a fault domain. Raise Refused unless it is empty."""
        return await self._change(api.DELETE_FAULT_DOMAIN(name), options)
