"""Two nodes with a Replicated Disk, a writer, and faults from one seed.

The coordinator may give an owner up at any moment, also one that runs. So no run relies on a lease or on a clock.
"""

from __future__ import annotations

import functools
import itertools
import random
from collections.abc import Callable

from quorate.core.replication.crashed_replicas import (
    crashed_nodes,
    missing_reports_after_crashes,
    without_crashed_replicas,
)
from quorate.core.replication.primary_election import (
    most_advanced_node,
    reported_positions,
    with_new_primary,
    without_discarded_replicas,
)
from quorate.model.resources.replication import CommitQuorum, DurabilityRecord
from simulator.replicated_disk.broken import Broken
from simulator.replicated_disk.kernel import Disk, FakeDevice, Write
from simulator.replicated_disk.node import POLICY, Database, Node, with_phase

FAULTS, CALM_STEPS = 12, 20_000


class Violation(AssertionError):
    """A promise was broken."""


class _WaitsForPerson(Violation):
    """One disk has failed, and the node of the other has crashed. Nobody can know if that disk has every write."""


class World:
    """One run."""

    def __init__(self, seed: int, broken: Broken | None = None) -> None:
        self._chance, self._numbers = random.Random(seed), itertools.count(1)
        self.database = Database()
        self.acknowledged: set[int] = set()
        self.scenario: list[str] = []
        self.waits_for_person = False
        self.choices = self.equal_starts = 0
        self._is_cut = self._disk_has_failed = False
        self._keeps_power: Node | None = None
        """The only node that can tell which disk lacks a write."""
        devices = {n: FakeDevice(broken, functools.partial(self._acknowledged, n)) for n in (1, 2)}
        devices[1].peer, devices[2].peer = devices[2], devices[1]
        self.nodes = {n: Node(n, self.database, device, broken) for n, device in devices.items()}

    def run(self) -> None:
        """Let faults happen, and then let the cluster recover without a person. Raises Violation."""
        faults: list[Callable[[Node], None]] = [
            *(self._switch_power, self._end_lease, self._pause, self._cut_off, self._cut_link),
            *(self._drop_connection, self._give_up_owner, self._move, self._move, self._fail_disk),
            *(self.fail_disk_unnoted, self.black_out),
        ]
        try:
            chosen = self._chance.sample(faults, self._chance.randint(2, len(faults)))  # few kinds meet more often
            for _ in range(FAULTS):
                if self._chance.random() < 0.3:
                    self.recover()
                self.steps(self._chance.choice((0, 3, 10, 30, 100, 300)))
                fault, node = self._chance.choice(chosen), self.nodes[self._chance.choice((1, 2))]
                self.scenario.append(f"{fault.__name__} {node.number}")
                fault(node)
            self.recover()
        except _WaitsForPerson:
            self.waits_for_person = True
        finally:
            for node in self.nodes.values():
                node.close()

    def recover(self) -> None:
        """End all faults, and wait until the primary relies on its standby again."""
        self.scenario.append("recover")
        self._is_cut = False
        for node in self.nodes.values():
            node.is_on, node.is_paused, node.is_cut_off, node.device.disk.fails = True, False, False, False
        for _ in range(CALM_STEPS // 10):
            self.steps(10)
            if self._is_healthy:
                self._disk_has_failed, self._keeps_power = False, None
                return
        if self._disk_has_failed and any(status.has_crashed for status in self.database.statuses.values()):
            raise _WaitsForPerson
        raise Violation(f"a person must act: {self.scenario} {self.database}")

    @property
    def owner(self) -> Node:
        """The node that the assignment names."""
        return self.nodes[self.database.assignment.owner]

    @property
    def _is_healthy(self) -> bool:
        owner = self.owner
        both = DurabilityRecord(primary=owner.number, setting=CommitQuorum(members=(3 - owner.number,), copies=1))
        statuses = [node.device.status() for node in self.nodes.values()]
        is_in_sync = owner.device.has_link and all(status is not None and status.is_in_sync for status in statuses)
        return owner.takes_writes and is_in_sync and self.database.record.durability == (both,)

    # ---------------------------------------------------------------- ordinary work

    def steps(self, count: int) -> None:
        """Let processes, kernels and the coordinator do a little, in any order."""
        for _ in range(count):
            node, kind = self.nodes[self._chance.choice((1, 2))], self._chance.random()
            if kind < 0.1:
                self._coordinate()
            elif not node.is_on or node.is_paused:
                continue
            elif kind < 0.6:
                assert node.work is not None
                node.work.send(None)
                self._check_primary(node)
            elif kind < 0.85:
                if node.takes_writes and node.device.is_primary and node.device.write is None and kind < 0.7:
                    node.device.write = Write(next(self._numbers))
                node.device.advance_write(reaches_peer=self._reaches_peer(node))
            else:
                self._use_network(node)

    def _reaches_peer(self, node: Node) -> bool:
        other = self.nodes[3 - node.number]
        return other.is_on and not other.is_paused and not self._is_cut

    def _use_network(self, node: Node) -> None:
        device = node.device
        if device.is_connected and not (device.has_link and self._reaches_peer(node)):
            if self._chance.random() < 0.3:
                device.lose_peer()
        elif self._reaches_peer(node):
            device.meet()
            device.copy()
            device.flush()
            status, is_quiet = device.status(), device.write is None and device.peer.write is None
            if status and status.is_in_sync and is_quiet and device.disk.blocks != device.peer.disk.blocks:
                raise Violation(f"the disks are in sync, but differ: {self.scenario}")

    def _coordinate(self) -> None:
        database = self.database
        now, record = database.assignment, database.record
        owner = self.nodes[now.owner]
        if not record.data:
            if now.incarnation != str(owner.incarnation):
                database.assignment = with_phase(now, incarnation=str(owner.incarnation))
        elif now.phase != "choose":
            if database.stopped == now.number or now.incarnation != str(owner.incarnation):
                database.assignment = with_phase(now, phase="choose")
        else:
            positions = reported_positions(database.statuses, record, now.number)
            is_patient = self._chance.random() < 0.9
            crashed = crashed_nodes(database.statuses, record, positions)
            missing = missing_reports_after_crashes(record, positions, crashed)
            if not missing and (3 - now.owner in positions or not is_patient):
                if len(positions) < 2 and self._chance.random() < 0.8:
                    return
                positions = without_crashed_replicas(record, positions, crashed) or positions
                positions = without_discarded_replicas(record, positions)
                chosen = most_advanced_node(positions, [now.to])
                self.choices += 1
                self.equal_starts += len(set(positions.values())) < len(positions)
                database.record = with_new_primary(record, chosen, positions, POLICY)
                incarnation = database.statuses[chosen].incarnation
                database.assignment = with_phase(now, phase="run", owner=chosen, incarnation=incarnation, to=0)

    # ---------------------------------------------------------------- faults

    def _switch_power(self, node: Node) -> None:
        stays_off = node.is_on and self._chance.random() < 0.5
        self.reboot(node)
        node.is_on = not stays_off

    def reboot(self, node: Node) -> None:
        """Let a node lose power, and start it again."""
        if node.is_on and node is not self._keeps_power:
            node.device.lose_power()
            node.restart()
        node.is_on, node.is_paused = True, False

    def black_out(self, survivor: Node) -> None:
        """Let both nodes lose power just after a write. Only one of them returns."""
        self._write_now()
        for node in self.nodes.values():
            self.reboot(node)
            node.is_on = node is survivor

    def fail_disk_unnoted(self, node: Node, *, tells_peer: bool | None = None) -> None:
        """Let a disk miss an acknowledged write. Its node loses power before it notes that, and the disk recovers."""
        if self._disk_has_failed or not self._is_healthy or not all(one.is_on for one in self.nodes.values()):
            return
        self._disk_has_failed = True
        if tells_peer is None:
            tells_peer = not node.device.is_primary or self._chance.random() < 0.5
        self._write_now()
        self.owner.device.write = self.owner.device.write or Write(next(self._numbers))
        node.device.lose_disk(is_noted=False, tells_peer=tells_peer)
        self._write_now()
        self.reboot(node)
        node.device.disk.fails = False
        self._keeps_power = None if tells_peer else self.nodes[3 - node.number]

    def _write_now(self) -> None:
        node = self.owner
        if node.takes_writes and node.device.is_primary and not node.is_paused:
            node.device.write = node.device.write or Write(next(self._numbers))
            for _ in range(3):
                node.device.advance_write(reaches_peer=self._reaches_peer(node))

    def _end_lease(self, node: Node) -> None:
        if not node.is_paused:
            node.device.abort()
            node.restart()

    def _pause(self, node: Node) -> None:
        node.is_paused = not node.is_paused

    def _cut_off(self, node: Node) -> None:
        node.is_cut_off = not node.is_cut_off

    def _cut_link(self, _: Node) -> None:
        self._is_cut = not self._is_cut

    def _drop_connection(self, node: Node) -> None:
        if node.device.is_connected and not node.is_paused:
            node.device.lose_peer()

    def _give_up_owner(self, _: Node) -> None:
        if self.database.record.data:
            self.database.assignment = with_phase(self.database.assignment, phase="choose")

    def _move(self, node: Node) -> None:
        if self.database.record.data and self.database.assignment.phase == "run":
            self.database.assignment = with_phase(self.database.assignment, phase="stop", to=node.number)

    def _fail_disk(self, node: Node) -> None:
        """Let a disk fail, unless the cluster may need it: no rule can replace the only copy."""
        record, device = self.database.record, node.device
        is_unused = not record.relies_on(node.number) and not device.is_connected
        gets_copy = device.connection == "SyncTarget" and not record.relies_on(node.number)
        if self._disk_has_failed or not (self._is_healthy or is_unused or gets_copy) or not node.is_on:
            return
        self._disk_has_failed = True
        if device.is_primary and device.write is None and self._chance.random() < 0.5:  # a write waits for the peer
            device.write = Write(next(self._numbers))
            device.advance_write(reaches_peer=False)
        device.lose_disk(is_noted=True)
        if device.is_primary and self._chance.random() < 0.3:
            device.lose_peer()
        elif self._chance.random() < 0.3 and not device.is_primary:
            self._switch_power(node)
            device.disk = Disk()  # a person has replaced it

    # ---------------------------------------------------------------- the checks

    def _acknowledged(self, writer: int, number: int) -> None:
        self.acknowledged.add(number)
        is_recorded = any(one.primary == writer and not one.setting.copies for one in self.database.record.durability)
        is_sent = number in self.nodes[3 - writer].device.disk.blocks | self.nodes[writer].device.unconfirmed
        if not is_sent and not is_recorded and not self._disk_has_failed:
            raise Violation(f"node {writer} has acknowledged write {number} alone, without a record: {self.scenario}")
        for node in self.nodes.values():
            self._check_primary(node)

    def _check_primary(self, node: Node) -> None:
        """Check that the present owner has every acknowledged write, if it is primary."""
        device = node.device
        is_primary = node.in_force is not None and device.has_disk and node.owns(self.database.assignment)
        if is_primary and (lost := self.acknowledged - device.disk.blocks):
            raise Violation(f"the primary on node {node.number} lacks the writes {sorted(lost)}: {self.scenario}")
