"""Measure one decision step with 64 nodes and 10,000 groups: full placement, loss of a node, one report of a resource.

Prints one line per figure, with its target. Only the decisions are measured. `bench/many_groups.py` includes the
store and the network.
"""

from __future__ import annotations

import gc
import statistics
import sys
import time
from collections.abc import Sequence

from figures import exit_status, report, sized
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.dirty_groups import DirtyGroups
from quorate.model import keys
from quorate.model.base import Value, decode, encode, replace
from quorate.model.cluster.membership import CoordinatorRecord, MemberRecord
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.records import KeyValue, Put, StorePosition, WatchEvent
from quorate.model.resources.workload import (
    GroupIntent,
    GroupSpec,
    GroupStatus,
    ResourceSpec,
    ResourceState,
    ResourceStatus,
)
from quorate.node.daemon.decisions.coordinator import Coordinator

NODES, GROUPS, STATUSES = 64, sized(10_000, 128), sized(200, 2)
PLACEMENT_S, LOSS_S, STATUS_S = 1.5, 0.150, 0.002


class World:
    """The cache and the coordinator of a cluster without a store.

    Each decision is written to the cache immediately.
    """

    def __init__(self, groups: int = GROUPS, copies: int = 1) -> None:
        items: list[tuple[str, Value]] = [(keys.COORDINATOR, CoordinatorRecord(node=1, epoch=1))]
        for node in range(1, NODES + 1):
            items.append((f"{keys.SPEC_NODE}{node}", NodeSpec(node=node, name=f"n{node}")))
            items.append((keys.member_key(node), MemberRecord(node=node, state="up", incarnation=f"{node}.a")))
        for number in range(groups):
            group, resource = f"g{number:05}", f"r{number:05}"
            preferred = (number % NODES + 1, (number * 7) % NODES + 1) if number % 2 else ()
            spec = GroupSpec(id=group, name=group, preferred_owners=preferred, instances=copies)
            items.append((keys.SPEC_GROUP + group, spec))
            items.append((keys.INTENT_GROUP + group, GroupIntent(persistent_state=True)))
            items.append(
                (
                    keys.SPEC_RESOURCE + resource,
                    ResourceSpec(id=resource, name=resource, type="t", group=group, can_be_cloned=True),
                )
            )
        self.revision = 1
        self.view = ClusterView()
        # The coordinator record is older than the node's member record: the node took over, and did not just form the
        # cluster.
        kept = [KeyValue(key, encode(value), 1, 1 + (at > 0)) for at, (key, value) in enumerate(items)]
        self.view.reset(StorePosition(1, 2), kept)
        self.revision, self.dirty = 2, DirtyGroups(everything=True)
        self.coordinator = Coordinator(1, self.view, lambda: 1_800_000_000.0)

    def write(self, writes: Sequence[tuple[str, bytes | None]]) -> None:
        """Write to the cache, as a watch does."""
        self.revision += 1
        changes = [WatchEvent(key, value, self.revision) for key, value in writes]
        self.dirty.add(self.view.apply(StorePosition(1, self.revision), changes))

    def touched(self) -> set[str]:
        """Return the groups that the next step would check."""
        return self.dirty.take(self.view.groups)

    def settle(self) -> float:
        """Run steps until nothing is left to decide. Return the seconds that the decisions took."""
        spent = 0.0
        touched = self.touched()
        while True:
            began = time.perf_counter()
            request, _, again = self.coordinator.assign(touched)
            spent += time.perf_counter() - began
            if request is None:
                return spent
            self.write([(write.key, write.value if isinstance(write, Put) else None) for write in request.writes])
            touched = again | self.touched()

    def report_online(self) -> None:
        """Let every owner report that its group is online."""
        writes = []
        for group, known in self.view.assignments.items():
            now = known.record
            resources = {r: ResourceStatus(state="online") for r in self.view.resources_of[group]}
            status = GroupStatus(group=group, incarnation=now.incarnation, number=now.number, resources=resources)
            writes.append((keys.group_status_key(now.owner, group), encode(status)))
        self.write(writes)
        self.settle()


def main() -> None:
    """Run the benchmark."""
    gc.disable()
    world = World()
    placement_s = world.settle()
    assert len(world.view.assignments) == GROUPS, len(world.view.assignments)
    world.report_online()
    statuses = []
    for number in range(STATUSES):
        group = f"g{number * 37 % GROUPS:05}"
        now = world.view.assignments[group].record
        key = keys.group_status_key(now.owner, group)
        state: ResourceState = "failed" if number % 2 else "online"
        status = decode(encode(world.view.facts[(now.owner, group)].record), GroupStatus, key)
        said = replace(status, resources={r: ResourceStatus(state=state) for r in status.resources})
        value = encode(said)
        began = time.perf_counter()
        world.write([(key, value)])
        world.coordinator.assign(world.touched())
        statuses.append(time.perf_counter() - began)
    lost = 7
    owned = sum(known.record.owner == lost for known in world.view.assignments.values())
    record = MemberRecord(node=lost, state="down", incarnation=f"{lost}.a", proof="lease_over")
    value = encode(record)
    began = time.perf_counter()
    world.write([(keys.member_key(lost), value)])
    touched = world.touched()
    request, _, _ = world.coordinator.assign(touched)
    loss_s = time.perf_counter() - began
    assert request is not None
    moved = sum(write.key.startswith(keys.ASSIGNMENT) for write in request.writes)
    size = f"{GROUPS} groups on {NODES} nodes"
    report(f"decision: full placement of {size}", 1000 * placement_s, "ms", 1000 * PLACEMENT_S)
    note = f"it had {owned} groups, {moved} are in the first batch"
    report(f"decision: loss of a node, {size}", 1000 * loss_s, "ms", 1000 * LOSS_S, note=note)
    note = f"worst of {STATUSES}: {1000 * max(statuses):.2f} ms"
    report(f"decision: one fact, {size}, median", 1000 * statistics.median(statuses), "ms", 1000 * STATUS_S, note=note)


if __name__ == "__main__":
    main()
    sys.exit(exit_status())
