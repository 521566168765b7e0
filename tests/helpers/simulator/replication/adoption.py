"""A simulated database whose administrator now and then names other data: an older copy, or another database."""

from __future__ import annotations

import dataclasses
from enum import Enum
from typing import override

from quorate.core.replication.adoption import (
    MakeDataAuthoritative,
    authoritative_data_number,
    format_data_set_id,
    next_authoritative_data_step,
    with_authoritative_data,
)
from quorate.model.base import replace
from quorate.model.resources.replication import AuthoritativeDataChoice, ReplicaStatus, ReplicationRecord
from quorate.model.resources.workload import Assignment
from simulator.replication.cluster_records import STATUS, Write
from simulator.replication.database import ReplicatedDatabase
from simulator.replication.replicas import Change, Node, Primary, position_of
from simulator.replication.rules import Broke


class BrokenAdoption(Enum):
    """Names a rule that a run leaves out on purpose, to show that the checks notice it."""

    WHILE_RUNNING = "data can be adopted while a primary runs"
    OLD_COPIES_COUNT = "a copy from before the decision counts as a copy of the adopted data"
    GENERATION_OF_THE_DATA = "the next generation is only higher than that of the adopted data"
    GENERATION_OF_THE_CLUSTER = "the next generation is only higher than those that the cluster has given out"
    COPIES_TOO_EARLY = "the other replicas give up their data before the named data were found"
    OLDER_DECISION = "a node that reads an older decision carries it out again"


class AdoptingDatabase(ReplicatedDatabase):
    """Runs one simulation with adoptions."""

    def __init__(self, seed: int, fault: BrokenAdoption | None = None) -> None:
        self._named: dict[int, tuple[str, tuple[Change, ...], int]] = {}
        """For each decision: the identity of its data, their log, and the highest generation in their archive."""
        self._highest_generation = 0
        """The highest generation that existed anywhere at the last decision."""
        self.fault = fault
        super().__init__(seed)
        self._rate = self.chance.choice([0.005, 0.02, 0.1])

    @property
    def _adoption(self) -> int:
        return authoritative_data_number(self.records.replication.data)

    @override
    def _event(self) -> None:
        if self.chance.random() < self._rate:
            self._decide()
        super()._event()

    def _decide(self) -> None:
        """Stop the group, and name other data. The command refuses that while a previous primary may run."""
        records, node = self.records, self.chance.choice(list(self.nodes.values()))
        record = records.replication
        if not record.data:
            return
        if self.fault is not BrokenAdoption.WHILE_RUNNING:
            previous = [self.nodes[one] for one in {records.assignment.owner, *(o.primary for o in record.durability)}]
            if any(one.up and (one.hangs or one.number in self.cut) for one in previous):
                return
            for one in previous:
                one.primary = None
            self._count_confirmations_in_transit()
        made = with_authoritative_data(
            record, AuthoritativeDataChoice(node=node.number), self.nodes, records.statuses.values()
        )
        source = self.chance.choice(list(self.nodes.values())).disk.log
        name, log = "data", source[: self.chance.randint(0, len(source))]
        if self.chance.random() < 0.3:
            name, log = "other", (Change(self.chance.randint(1, record.generation + 3), next(self._ids)),)
        in_archive = self.chance.choice([0, record.generation + 3])
        self._named[authoritative_data_number(made.data)] = name, log, in_archive
        self._highest_generation = max(record.generation, in_archive, *position_of(log)[:1])
        self.acknowledged, self.accepted.number, self.accepted.kept = set(), 0, set()
        self._execute(({}, {"replication": made}))
        self.counts["decided"] += 1
        self.counts["decided without a node"] += not all(one.up for one in self.nodes.values())

    def _count_confirmations_in_transit(self) -> None:
        """Count a change as committed before the decision if its replicas have confirmed it by then.

        A deposed primary can get a confirmation late. Its client cannot tell that from a response that is late itself.
        """
        for primary, node, has in self.messages:
            if self.nodes[primary.node].primary is primary:
                primary.has[node] = max(primary.has.get(node, 0), has)
                self._acknowledge(primary)

    @override
    def _execute(self, write: Write) -> bool:
        done = super()._execute(write)
        record = self.records.replication
        if done and "replication" in write[1] and self._adoption:
            members = {node for one in record.durability for node in one.setting.members}
            if not self.counts["disk put back"] and any(self.nodes[one].disk.data != record.data for one in members):
                raise Broke("a record relies on a copy from before the decision")
        return done

    @override
    def coordinate(self, *, lost: bool) -> None:
        now = self.reader.assignment
        if now.phase == "run" and now.owner in self.reader.replication.incomplete:
            self._change(self.reader, phase="stop", to=now.owner)
        else:
            super().coordinate(lost=lost)

    @override
    def step(self, node: Node) -> None:
        view, disk = node.view, node.disk
        record = view.replication
        if record.adoption is not None and record.adoption.node == node.number:
            if view.revision >= node.answered:
                self._adopt(node, record)
            return
        had_data = disk.complete
        if self.fault is BrokenAdoption.COPIES_TOO_EARLY and record.adoption is not None:
            node.view = dataclasses.replace(view, replication=replace(record, adoption=None))
        super().step(node)
        node.view = view
        if had_data and not disk.complete and record.adoption is not None:
            raise Broke(f"node {node.number} has given up its data, although the named data may not exist")

    def _adopt(self, node: Node, record: ReplicationRecord) -> None:
        disk, view, status = node.disk, node.view, self._status(node)
        if self.fault is BrokenAdoption.OLDER_DECISION and authoritative_data_number(
            status.data
        ) > authoritative_data_number(record.data):
            status = replace(status, data="")
        name, log, in_archive = self._named[authoritative_data_number(record.data)]
        known = replace(record, generation=0) if self.fault is BrokenAdoption.GENERATION_OF_THE_DATA else record
        used = 0 if self.fault is BrokenAdoption.GENERATION_OF_THE_CLUSTER else in_archive
        match next_authoritative_data_step(
            known, view.assignment.number, status, view.statuses.get(f"{STATUS}{node.number}"), used
        ):
            case MakeDataAuthoritative(adoption=adoption):
                if adoption < authoritative_data_number(disk.data):
                    raise Broke(f"node {node.number} has gone back to the data of an older decision")
                node.primary, node.follows, node.fits = None, None, True
                disk.log, disk.data, disk.complete = log, format_data_set_id(name, adoption), True
                self._check_every_choice()
            case ReplicationRecord() as done:
                self.counts["adopted"] += self._commit(view, ("assignment", "replication"), node, replication=done)
            case None:
                pass

    @override
    def _run_primary(self, node: Node, now: Assignment) -> None:
        """A node that has not read the decision yet believes that the group must stay stopped."""
        if (
            authoritative_data_number(node.view.replication.data) == self._adoption
            or self.fault is BrokenAdoption.WHILE_RUNNING
        ):
            super()._run_primary(node, now)

    @override
    def _promote(self, node: Node, number: int, record: ReplicationRecord) -> None:
        if self._adoption and authoritative_data_number(record.data) == self._adoption:
            _, log, _ = self._named[self._adoption]
            later = node.disk.log[len(log) :]
            if node.disk.log[: len(log)] != log or any(one.generation <= self._highest_generation for one in later):
                raise Broke(f"node {node.number} became primary with other data than the adopted ones")
            if record.generation <= self._highest_generation:
                raise Broke(f"the generation {record.generation} was used before")
        super()._promote(node, number, record)

    @override
    def _acknowledge(self, primary: Primary) -> None:
        before = len(self.acknowledged)
        super()._acknowledge(primary)
        if len(self.acknowledged) > before and self._adoption and primary.generation <= self._highest_generation:
            raise Broke(f"node {primary.node} has acknowledged changes of data that were given up")

    @override
    def _status(self, node: Node) -> ReplicaStatus:
        status, known = super()._status(node), node.view.statuses.get(f"{STATUS}{node.number}")
        if self.fault is BrokenAdoption.OLD_COPIES_COUNT and node.view.replication.adoption is None:
            status = replace(status, data=node.view.replication.data)
        return status if known is not None and known.data == status.data else replace(status, highest=status.position)

    @override
    def _put_disk_back(self, node: Node) -> None:
        known = self.records.statuses.get(f"{STATUS}{node.number}")
        if known is not None and known.data == node.disk.data:  # otherwise it has not reported what it has
            super()._put_disk_back(node)
