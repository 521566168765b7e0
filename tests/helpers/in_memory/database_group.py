"""The group `db` with a replicated database, on a node in memory. A test writes what the replicas would report."""

from __future__ import annotations

from typing import Any

from in_memory.commands_run import make_group, make_resource, run
from in_memory.node_in_memory import NodeInMemory

from quorate.control.groups.group import start_group
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.replication import (
    CommitQuorum,
    DurabilityRecord,
    ReplicaDetails,
    ReplicaStatus,
    ReplicationRecord,
)
from quorate.model.resources.workload import ResourceSpec


class DatabaseGroup:
    """After `start`, node1 has the primary, and the replicas of node2 and node3 follow it."""

    def __init__(self, world: NodeInMemory) -> None:
        self.world = world

    async def start(self, **common: object) -> DatabaseGroup:
        """Create the group and its resource `server`, with these common properties, and let it run."""
        await make_group(self.world, "db")
        await make_resource(self.world, "server", "db", type="postgresql", common=common)
        await self.world.assign("db", 1)
        await run(self.world, lambda view, context: start_group(view, "db", context))
        await self.world.report_desired_states("db")
        await self.relies_on(1, 2, 3)
        return self

    @property
    def spec(self) -> ResourceSpec:
        (spec,) = self.world.view.resources_of[self.world.group_id("db")].values()
        return spec

    async def relies_on(self, primary: int, *members: int) -> None:
        """Record that these replicas follow this primary, and that one of them has each change."""
        durability = DurabilityRecord(primary=primary, setting=CommitQuorum(members=members, copies=len(members[:1])))
        await self.world.put((keys.REPLICATION + self.spec.id, ReplicationRecord(data="d", durability=(durability,))))
        for node in (primary, *members):
            await self.reports(node, followers=members if node == primary else ())

    async def reports(self, node: int, **fields: Any) -> None:
        """Change these fields in the report of a replica."""
        known = self.world.view.replicas.get(self.spec.id, {}).get(node)
        status = known.record if known is not None else ReplicaStatus(incarnation=f"{node}.a", data="d", complete=True)
        await self.world.put((keys.replica_status_key(node, self.spec.id), replace(status, **fields)))

    async def details(self, node: int, **fields: Any) -> None:
        """Let a replica report these details, and no others."""
        await self.reports(node, details=replace(ReplicaDetails(), **fields))
