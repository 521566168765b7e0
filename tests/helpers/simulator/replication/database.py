"""Simulate a replicated database on three to five nodes, and check that no acknowledged change is ever lost.

Each node has a replica with a log on its disk, and reads the records of the cluster late. A primary acknowledges a
change as soon as enough replicas have it. Nodes lose power, networks are cut, messages and writes to the cluster
database arrive late or get no response, groups are moved, and disks are put back to an older copy. A node that was
declared lost can still run a primary, which knows nothing of that. The rules of `core.replication` decide everything.
After an accepted loss, the last copy of the lost changes must stay until the administrator discards it.
Some runs have the setting `acceptable_loss=any`. With `has_policy`, the administrator chooses another durability.

The same seed always gives the same run. The simulation picks one possible event at a time, and has no clock, so every
waiting time may be over immediately.
"""

from __future__ import annotations

import random
from collections import Counter
from copy import copy
from itertools import combinations, count
from typing import Any

from quorate.core.replication.divergence import with_data_discarded
from quorate.core.replication.durability import (
    ActiveSyncSetting,
    ApplySyncSetting,
    DurabilityPolicy,
    PendingSyncSetting,
    WriteReplicationRecord,
    next_durability_step,
)
from quorate.core.replication.replica import (
    FollowPrimary,
    MarkInSync,
    MarkOutOfSync,
    RebuildReplica,
    RejectOldPrimary,
    may_promote,
    next_replica_step,
)
from quorate.model.base import replace
from quorate.model.resources.replication import (
    CommitQuorum,
    DurabilityRecord,
    ReplicaStatus,
    ReplicationRecord,
)
from quorate.model.resources.workload import Assignment
from simulator.replication.accepted_loss import AcceptableLoss, AcceptedLoss
from simulator.replication.cluster_records import STATUS, Records, Write, revised
from simulator.replication.event_mix import WEIGHTS, cumulative_weights
from simulator.replication.policies import Policies, draw_policy
from simulator.replication.replicas import Change, Disk, Node, Primary, position_of
from simulator.replication.rules import Broke, Broken, ChoiceRules

EVENTS = 600


class ReplicatedDatabase:
    """Runs one simulation."""

    def __init__(self, seed: int, broken: Broken | None = None, *, has_policy: bool = False) -> None:
        self.chance = random.Random(seed)
        self.broken = broken
        self._rules = ChoiceRules(broken)
        self.weights = cumulative_weights(self.chance)
        numbers = range(1, self.chance.choice([2, 3, 3, 3, 4, 5]) + 1)
        self.records = Records(Assignment(group="g", owner=1, incarnation="", number=1))
        self.nodes = {number: Node(number, self.records) for number in numbers}
        self.reader = self.records
        """What the coordinator has read."""
        self.cut: set[int] = set()
        self.late: list[Write] = []
        self.messages: list[tuple[Primary, int, int]] = []
        self.acknowledged: set[int] = set()
        self.current: Primary | None = None
        """The newest primary."""
        self.accepted = AcceptedLoss(broken)
        self.acceptable = AcceptableLoss() if self.chance.random() < 0.2 else None
        """None if the setting `acceptable_loss` is `none`."""
        self._previous = self.records
        """The records as they were before the newest assignment."""
        self.counts: Counter[str] = Counter()
        self._ids = count(1)
        first, second = (draw_policy(self.chance, numbers) if has_policy else DurabilityPolicy() for _ in range(2))
        self.policies, self._rules.policy = Policies(first, second, broken), first
        self._policy_changes_at = self.chance.randrange(2 * EVENTS) if has_policy else None
        if self.chance.random() < 0.8:
            self._begin_with_copies()

    def _begin_with_copies(self) -> None:
        """Let all replicas have the same data, because many runs would end before they have."""
        others = tuple(node for node in self.nodes if node != 1)
        record = DurabilityRecord(primary=1, setting=self.policies.first.setting(others))
        self._execute(({}, {"replication": ReplicationRecord(data="data", durability=(record,), generation=1)}))
        for node in self.nodes.values():
            node.disk, node.view = Disk((Change(1, 0),), "data", 1, complete=True), self.records

    def run(self) -> None:
        """Run all events. Raise Broke if an acknowledged change is lost, or if no primary works in the end."""
        for number in range(EVENTS):
            self.policies.has_changed |= number == self._policy_changes_at
            self._event()
        self.cut.clear()
        for node in self.nodes.values():
            node.up, node.hangs = True, False
        before = len(self.acknowledged)
        for turn in range(60):
            for number in self.records.replication.diverged if turn >= 20 else ():
                self._discard(self.nodes[number])
            for node in self.chance.sample(list(self.nodes.values()), len(self.nodes)):
                node.view = self.reader = self.records
                self.policies.inform(node.number)
                self.coordinate(lost=False)
                self.step(node)
                self.stream(node)
                self.report(node)
                self.deliver()
                if node.primary is not None and node.primary.ordered is not None:
                    self._use(node.primary, node.primary.ordered)
                self.write(node)
        if len(self.acknowledged) == before and not self.counts["disk put back"]:
            raise Broke(f"no primary works although everything is whole again: {self.records}")
        if self.current is not None and self._policy_changes_at is not None and not self.counts["disk put back"]:
            self.policies.check_end(self.current, self.nodes)

    def _event(self) -> None:
        node = self.nodes[self.chance.choice(list(self.nodes))]
        what = self.chance.choices(list(WEIGHTS), cum_weights=self.weights)[0]
        match what:
            case "coordinate":
                self.reader = self.records if self.chance.random() < 0.7 else self.reader
                self.coordinate(lost=False)
            case "lose":
                self.nodes[self.reader.assignment.owner].hangs = True
                self.coordinate(lost=True)
            case "accept" if node.number in self.records.replication.diverged:
                self._discard(node)
            case "accept" if self.acceptable is None:
                self.accepted.accept(self.records, self.nodes, self.acknowledged)
            case "move":
                self._change(self.reader, phase="stop", to=self.chance.choice(list(self.nodes)))
            case "late" if self.late:
                self._execute(self.late.pop(self.chance.randrange(len(self.late))))
            case "deliver":
                self.deliver()
            case "order" if node.primary is not None and node.primary.ordered is not None:
                self._use(node.primary, node.primary.ordered)
            case "stream" | "write" if node.up:
                (self.stream if what == "stream" else self.write)(node)
            case "step" if node.up and not node.hangs:
                if self.chance.random() < 0.7 and node.number not in self.cut:
                    node.view = self.records
                    self.policies.inform(node.number)
                self.step(node)
                if self.chance.random() < 0.7:
                    self.report(node)
            case _:
                self._fault_or_repair(what, node)

    def _discard(self, node: Node) -> None:
        """Let the administrator rebuild a diverged replica. The command needs a running primary."""
        now = self.records.assignment
        if now.phase == "run" and (primary := self.nodes[now.owner].primary) and primary.number == now.number:
            self.accepted.kept -= {change.id for change in node.disk.log}
            self._execute(({}, {"replication": with_data_discarded(self.records.replication, node.number)}))
            self.counts["discarded a diverged replica"] += 1

    def _fault_or_repair(self, what: str, node: Node) -> None:
        match what:
            case "hang" | "wake":
                node.hangs = what == "hang"
            case "power off" | "crash":
                node.up, node.hangs = what == "crash", node.hangs and what == "crash"
                self.end_processes(node)
                if what == "power off":
                    node.ended, node.answered = max(node.ended, node.view.assignment.number), 0
            case "restart" if node.up:
                self._restart(node)
            case "power on":
                node.up = True
            case "cut":
                self.cut.add(node.number)
            case "heal":
                self.cut.clear()
            case "old disk":
                self._put_disk_back(node)
            case _:
                pass

    def end_processes(self, node: Node) -> None:
        """Kill all processes of a replica. What is on its disk stays."""
        node.primary = node.follows = None
        if self.broken is Broken.SEAL_IN_MEMORY:
            node.disk.number = 0

    def _restart(self, node: Node) -> None:
        """Restart the replica and the daemon of a node. The new daemon has not read the newest assignment yet."""
        self.end_processes(node)
        if not self.counts["disk put back"]:  # such a disk has an older seal, too
            node.view, node.answered = self._previous, 0
            self.step(node)

    # ---------------------------------------------------------------- the cluster database

    def _commit(self, view: Records, depends_on: tuple[str, ...], node: Node | None = None, **written: object) -> bool:
        """Write records if those in `depends_on` are as in `view`. Return True if the store has confirmed that."""
        write = {key: view.revisions.get(key, 0) for key in depends_on}, written
        fate = self.chance.choices(["done", "late", "answer lost"], [10, 1, 1])[0]
        if fate == "late" or (node is not None and node.number in self.cut):
            self.late.append(write)
            return False
        done = self._execute(write)
        if node is not None and fate == "done":
            node.answered = self.records.revision
        return done and fate == "done"

    def _execute(self, write: Write) -> bool:
        records = revised(self.records, write)
        if records is None:
            return False
        self._previous = self.records if "assignment" in write[1] else self._previous
        self.records = records
        if "assignment" in write[1] and self.acceptable is not None:
            owner = self.nodes[records.assignment.owner]
            lost = self.acceptable.lost_with(records.assignment, owner, self.acknowledged)
            self.acknowledged -= lost
            self.counts["lost acceptable changes"] += bool(lost)
        elif "assignment" in write[1] and records.assignment.number == self.accepted.number + 1:
            lost = self.accepted.lost_with(self.nodes[records.assignment.owner], self.acknowledged)
            self.acknowledged -= lost
            self.counts["lost accepted changes"] += bool(lost)
        if "replication" in write[1]:
            self._check_every_choice()
        return True

    def _check_every_choice(self) -> None:
        """Check that every choice that the rules would allow now finds a replica with all acknowledged changes."""
        record = self.records.replication
        statuses = {node.number: replace(self._status(node), number=1) for node in self.nodes.values()}
        positions = self._rules.positions(record, statuses, 1)
        for size in range(1, len(positions) + 1):
            for answering in combinations(positions, size):
                chosen = self._rules.chosen(record, {node: positions[node] for node in answering}, ())
                if chosen:
                    lost = self.acknowledged - {change.id for change in self.nodes[chosen].disk.log}
                    if lost:
                        raise Broke(f"if only {answering} answered, these changes would be lost: {sorted(lost)}")
        disks = [node.disk for node in self.nodes.values() if node.disk.complete]
        if all(one.setting.copies for one in record.durability) and not self.counts["disk put back"]:
            copies = Counter(change.id for disk in disks for change in disk.log)
            if single := sorted(change for change in self.acknowledged if copies[change] < 2):
                raise Broke(f"only one replica has these acknowledged changes: {single}")

    # ---------------------------------------------------------------- the coordinator

    def _change(self, view: Records, **changes: Any) -> None:
        """Give the group its next assignment, if it runs."""
        if view.assignment.phase == "run":
            following = replace(view.assignment, number=view.assignment.number + 1, **changes)
            self._commit(view, ("assignment",), assignment=following)

    def coordinate(self, *, lost: bool) -> None:
        """Let the coordinator do the next thing. `lost` is True if it believes that the owner is lost."""
        view, now, self._rules.policy = self.reader, self.reader.assignment, self.policies.current
        if now.phase == "run":
            owner = self.nodes[now.owner]
            if lost or not owner.up or now.number <= owner.ended:
                # A group that was on hold for a time has another owner now, which never was the primary.
                self._change(view, phase="choose", owner=self.chance.choice([now.owner, now.owner, *self.nodes]))
        elif now.phase == "stop":
            status = view.statuses.get(f"{STATUS}{now.owner}")
            if not self.nodes[now.owner].up or (status is not None and status.number == now.number):
                self._commit(view, ("assignment",), assignment=replace(now, number=now.number + 1, phase="choose"))
        elif now.phase == "choose":
            self._choose(view, now)

    def _choose(self, view: Records, now: Assignment) -> None:
        record, statuses, number = view.replication, view.statuses_by_node(), now.number
        if not record.data:  # no data were created yet, so any node may begin
            owner = self.chance.choice([node for node in self.nodes if node not in self._rules.policy.never_primary])
            self._commit(
                view,
                ("assignment", "replication"),
                assignment=replace(now, number=number + 1, phase="run", owner=owner),
            )
            return
        if self.broken is Broken.OLD_POSITIONS:
            statuses = {node: replace(status, number=number) for node, status in statuses.items()}
        positions = self._rules.positions(record, statuses, number)
        others = [node for node in self.nodes if node != now.owner]
        owner = self._rules.chosen(record, positions, (now.to, *others))
        after_loss = not owner and bool(positions) and (self.acceptable is not None or self.accepted.holds_for(number))
        if after_loss:
            owner = self._rules.chosen_after_loss(record, positions, others)
            self.counts["accepted a loss" if self.acceptable is None else "went on by the setting"] += 1
        if not owner:
            self.counts["waited for answers"] += 1
            return
        made = replace(now, number=number + 1, phase="run", owner=owner, to=0)
        if after_loss and self.acceptable is not None:
            unchanged = () if self.counts["disk put back"] else self._rules.may_lead(record, positions)
            # A disk that was put back can differ from its report.
            self.acceptable.chosen(made, (self.nodes[node] for node in unchanged))
        promoted = self._rules.record_of(record, owner, positions, after_loss=after_loss)
        if after_loss and self.acceptable is None:
            promoted = self._rules.keeping(record, promoted, positions, statuses)
        self._commit(view, ("assignment", "replication"), assignment=made, replication=promoted)
        self.counts["chosen"] += 1

    # ---------------------------------------------------------------- one node

    def step(self, node: Node) -> None:
        """Let the daemon of a node do the next thing that its cache of the records demands."""
        view, disk = node.view, node.disk
        if view.revision < node.answered:
            return
        now = view.assignment
        if now.owner == node.number and now.phase == "run" and now.number >= disk.number and now.number > node.ended:
            self._run_primary(node, now)
            return
        if node.primary is not None and now.number <= node.primary.number:
            return
        node.primary = None  # a previous primary stops all its processes before it does anything else
        match next_replica_step(node.number, now, view.replication, self._status(node), fits=node.fits):
            case RejectOldPrimary(number=number):
                disk.number = number
                if self.broken is not Broken.NO_SEALS:
                    node.follows = None
            case FollowPrimary(primary=primary, number=number):
                disk.number, node.follows = number, (primary, number)
            case MarkInSync(record=record):
                self._commit(view, ("replication",), node, replication=record)
            case MarkOutOfSync(record=record):
                if self._commit(view, ("replication",), node, replication=record):
                    disk.complete = False
            case RebuildReplica(primary=primary, number=number):
                if not self.counts["disk put back"]:
                    self.accepted.check_overwrite(node, self.nodes.values())
                disk.number, disk.log, disk.data = number, (), view.replication.data
                node.follows, node.fits = (primary, number), True
            case None if self.broken is Broken.REBUILD_AT_ONCE and not node.fits:
                disk.complete, disk.log, node.fits = False, (), True
                self._check_every_choice()
            case None:
                pass

    def _run_primary(self, node: Node, now: Assignment) -> None:
        view, disk, record = node.view, node.disk, node.view.replication
        if node.primary is None or node.primary.number != now.number:
            if not record.data or (self.broken is Broken.CREATE_AGAIN and not disk.log):
                self._create(node)
            elif may_promote(node.number, record, self._status(node)) or self.broken is Broken.INCOMPLETE_COUNTS:
                self._start(node, now.number, record)
            return
        primary = node.primary
        followers = {
            other: position_of(disk.log[:has])
            for other, has in primary.has.items()
            if (self.nodes[other].follows == (node.number, now.number) or self._waits_for(primary, other))
            and other not in record.incomplete
        }
        ordered = PendingSyncSetting(setting=primary.ordered) if primary.ordered is not None else None
        ordered = None if self.broken is Broken.FORGOTTEN_ORDER else ordered
        needing_copy = {other for other, status in view.statuses_by_node().items() if status.needs_rebuild(record.data)}
        leaving = self.nodes.keys() - followers if self.broken is Broken.ABSENT_MEMBER_RELEASED else needing_copy
        leaving = set() if self.broken is Broken.MEMBER_NEVER_RELEASED else leaving
        policy = self.policies.of(node.number)
        match next_durability_step(record, node.number, primary.in_force, followers, ordered, policy, leaving):
            case WriteReplicationRecord(record=changed):
                self.policies.check_release(record, changed, is_needed=bool(needing_copy))
                if self.broken is Broken.RECORD_LATER:
                    self._use(primary, changed.durability[-1].setting)
                guards = () if self.broken is Broken.NO_GUARD else ("assignment", "replication")
                self._commit(view, guards, node, replication=changed)
            case ApplySyncSetting(setting=setting):
                primary.ordered = setting
                if self.broken is Broken.REMOVE_AT_ONCE:
                    only = replace(record, durability=record.durability[-1:])
                    self._commit(view, ("assignment", "replication"), node, replication=only)
            case None:
                pass

    def _waits_for(self, primary: Primary, other: int) -> bool:
        """Return True if the primary still hopes that this replica returns, and lets commits wait."""
        return other in primary.in_force.setting.members and self.chance.random() < 0.9

    def _use(self, primary: Primary, setting: CommitQuorum) -> None:
        primary.in_force = ActiveSyncSetting(setting=setting, since=position_of(self.nodes[primary.node].disk.log))
        primary.ordered = None

    def _create(self, node: Node) -> None:
        """Create data. They are used only when their identity is recorded."""
        node.disk.data = node.disk.data or f"data {next(self._ids)}"
        node.disk.complete = True
        alone = (DurabilityRecord(primary=node.number),)
        record = ReplicationRecord(data=node.disk.data, durability=alone, generation=1)
        self._commit(node.view, ("assignment", "replication"), node, replication=record)

    def _start(self, node: Node, number: int, record: ReplicationRecord) -> None:
        """Start the primary, or write the record that it needs first. Sometimes its members do not follow."""
        if self._policy_changes_at is not None:
            available = [other for other in self.nodes if self.nodes[other].up] if self.chance.random() < 0.8 else []
            if (wanted := self.policies.record_for_start(node.number, record, available)) != record:
                self._commit(node.view, ("assignment", "replication"), node, replication=wanted)
                return
        self.policies.check_primary(node.number)
        self._promote(node, number, record)
        assert node.primary is not None
        if len(node.primary.in_force.setting.members) < node.primary.in_force.setting.copies:
            node.primary.shown = len(node.disk.log)
            self.counts["started without the required replicas"] += 1
            self._acknowledge(node.primary)

    def _promote(self, node: Node, number: int, record: ReplicationRecord) -> None:
        disk = node.disk
        disk.number, node.follows = number, None
        if not disk.log or disk.log[-1].generation != record.generation:
            disk.log = (*disk.log, Change(record.generation, next(self._ids)))
        in_force = ActiveSyncSetting(setting=record.durability[-1].setting, since=position_of(disk.log))
        node.primary = Primary(node.number, number, record.generation, in_force, disk.log)
        lost = self.acknowledged - {change.id for change in disk.log}
        if lost and (self.current is None or number >= self.current.number):
            raise Broke(f"node {node.number} became primary without acknowledged changes: {sorted(lost)}")
        if self.current is None or number >= self.current.number:
            self.current = node.primary
        self.counts["promoted"] += 1
        previous = [one for one in record.durability if one.primary != node.number]
        self.counts["another primary"] += bool(previous)

    def _status(self, node: Node) -> ReplicaStatus:
        disk, known = node.disk, node.view.statuses.get(f"{STATUS}{node.number}")
        position = position_of(disk.log)
        return ReplicaStatus(
            incarnation="",
            number=disk.number,
            data=disk.data,
            position=position,
            highest=max(position, known.highest) if known is not None else position,
            complete=disk.complete,
            fits=node.fits,
        )

    def report(self, node: Node) -> None:
        """Let a node report its replica."""
        key = f"{STATUS}{node.number}"
        self._commit(node.view, (key,), node, **{key: self._status(node)})

    # ---------------------------------------------------------------- replication

    def write(self, node: Node) -> None:
        """Let a client write a change, if this node has a primary."""
        if node.primary is not None:
            node.disk.log = (*node.disk.log, Change(node.primary.generation, next(self._ids)))
            self._acknowledge(node.primary)

    def stream(self, node: Node) -> None:
        """Let a replica receive some changes of the primary that it follows."""
        if node.follows is None:
            return
        number, disk = node.follows[1], node.disk
        source = self.nodes[node.follows[0]]
        primary = source.primary
        if primary is None or not source.up or {node.number, source.number} & self.cut:
            return
        if primary.number != number and self.broken is not Broken.NO_SEALS:
            return
        log = source.disk.log
        if not disk.complete:
            disk.log, disk.complete = log, True
            self.counts["got a new copy"] += 1
        elif log[: len(disk.log)] != disk.log:
            node.fits, node.follows = False, None
            return
        else:
            disk.log = log[: self.chance.randint(len(disk.log), len(log))]
        self.messages.append((primary, node.number, len(disk.log)))

    def deliver(self) -> None:
        """Let a primary learn how much a replica has."""
        if self.messages:
            primary, node, has = self.messages.pop(self.chance.randrange(len(self.messages)))
            primary.has[node] = max(primary.has.get(node, 0), has)
            if self.nodes[primary.node].primary is primary:
                self._acknowledge(primary)

    def _acknowledge(self, primary: Primary) -> None:
        """Acknowledge every change that enough replicas have.

        A change of a previous generation counts only when a later one of this generation is acknowledged. Until then,
        another replica with a higher generation can lack it, and still become primary.
        """
        log, setting = self.nodes[primary.node].disk.log, primary.in_force.setting
        copied = sorted((primary.has.get(node, 0) for node in setting.members), reverse=True)
        until = len(log) if not setting.copies else max([primary.shown, *copied[setting.copies - 1 :]])
        if until <= primary.acknowledged:
            return
        if until > primary.shown:  # what clients have read must not be lost either
            self.policies.check_copies(primary, until)
        if log[until - 1].generation != primary.generation and self.broken is not Broken.OLD_GENERATIONS:
            return
        if self.acceptable is not None and primary.number < self.acceptable.number:
            self.counts["acknowledged after a loss"] += 1  # the setting allows the loss of these changes, too
            return
        current = self.current
        assert current is not None
        if primary is not current and current.began_with[:until] != log[:until]:
            raise Broke(f"node {primary.node} acknowledged changes that the present primary lacks")
        if primary is current and DurabilityRecord(primary=primary.node, setting=setting) not in self._durability():
            raise Broke(f"no record covers the setting of the primary on node {primary.node}")
        self.acknowledged |= {change.id for change in log[primary.acknowledged : until]}
        primary.acknowledged = until
        self._check_every_choice()

    def _durability(self) -> tuple[DurabilityRecord, ...]:
        return self.records.replication.durability

    def _put_disk_back(self, node: Node) -> None:
        """Replace the disk of a node by an older copy of it, if the node has reported what it had.

        The rules cannot notice the loss of what a replica never reported. The node reads the records again when it
        starts with this disk.
        """
        previous, known = node.old_disk, self.records.statuses.get(f"{STATUS}{node.number}")
        node.old_disk = copy(node.disk)
        if previous is None or known is None or known.highest < position_of(node.disk.log):
            return
        node.disk, node.primary, node.follows, node.view = previous, None, None, self.records
        self.counts["disk put back"] += 1
