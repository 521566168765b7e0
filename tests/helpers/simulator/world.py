"""Simulate a whole cluster in one process, with its clock, its queue of events, and its networks.

The same `Options` always give the same run.
"""

from __future__ import annotations

import heapq
import itertools
import random
from collections import Counter
from collections.abc import Callable

from twins.quorum_storage_memory import MemoryStorage
from twins.store_engine import MemoryEngine

from quorate.core.authority.messages import Acknowledgement
from quorate.model import keys
from quorate.model.base import decode, encode
from quorate.model.membership import MemberRecord
from quorate.model.nodes import ClusterSpec, NodeSpec
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.records import Put, Write
from quorate.model.resources.workload import Assignment, GroupIntent, GroupSpec, ResourceSpec
from quorate.model.topology import NetworkSpec
from quorate.wire.heartbeat import Frame
from simulator.checkers import Checker
from simulator.connections import Media
from simulator.fault_effects import Troubles
from simulator.faults import inject
from simulator.network_attacker import NetworkAttacker
from simulator.node import SimNode
from simulator.options import Chaos, Options
from simulator.store import SimStore

PROGRESS_LOOK_S = 0.05


class World:
    """Simulates one cluster with its networks and its database."""

    def __init__(self, options: Options) -> None:
        self.options = options
        self.now = 0.0
        self.chance = random.Random(options.seed)
        self.engine = MemoryEngine()
        self.checker = Checker()
        self.counts: Counter[tuple[int, str]] = Counter()
        """How often each branch of a rule was used. Other events count for the rule 0."""
        self.incarnations = 0
        self.sessions = 0
        self.log: list[str] = []
        self.tracing = False
        numbers = tuple(range(1, options.nodes + 1))
        moves = options.storage in {"lock", "claim"}
        self.storage = MemoryStorage(lock_ends_with_holder=options.storage == "lock") if moves else None
        quorum_at = self._quorum_at if moves else None
        self.media = Media(
            numbers,
            options.networks,
            options.timings,
            self.chance,
            quorum_at,
            witness=options.storage == "witness",
            route=lambda one, other: self.nodes[one].sentinel.routes.chosen.get(other, ""),
            member_runs=lambda node: self.nodes[node].disk.runs,
            elected=self._elected,
        )
        self.store = SimStore(self)
        self.attacker = NetworkAttacker(self)
        self.troubles = Troubles(numbers, options.slowest)
        self.chaos = options.chaos
        """The probabilities of random failures, which are all 0 after the last fault."""
        self.disturbed_until = options.quiet_after_s
        """When the last disturbance ended: a fault, a request that was executed late, or the end of resources."""
        self.recovered_at = 0.0
        """When the whole cluster had recovered from the last fault; 0.0 if it has not recovered yet."""
        self._has_ended = False
        self._queue: list[tuple[float, int, Callable[[], None]]] = []
        self._order = itertools.count()
        drift = options.drift
        self.nodes = {
            n: SimNode(self, n, 1.0 + self.chance.uniform(-drift, drift), self.chance.uniform(10.0, 1000.0))
            for n in numbers
        }
        self._prepare()

    def _quorum_at(self) -> int:
        """Return the node that runs the quorum resource's member; 0 if no node runs it."""
        return next((n for n, node in self.nodes.items() if node.storage_process.member_runs), 0)

    def _prepare(self) -> None:
        """Write the nodes and groups into the database, as an administrator would, and plan the first events."""
        writes: list[Write] = []
        if self.options.storage:
            quorum = QuorumSpec(
                model="node_and_disk_majority",
                kind="directory" if self.storage is not None else "witness",
                path="/quorum" if self.storage is not None else "10.0.0.9:7422",
                votes=int(self.options.storage_counted),
                member="1",
            )
            writes.append(Put(keys.SPEC_QUORUM, encode(quorum)))
        if self.options.expulsion_limit:
            limit = self.options.expulsion_limit
            cluster = ClusterSpec(name="sim", id="sim", quarantine_threshold=0, expulsion_limit=limit)
            writes.append(Put(keys.SPEC_CLUSTER, encode(cluster)))
            self.checker.expulsion_limit = limit
        for network in self.options.networks:
            writes.append(Put(keys.SPEC_NETWORK + network, encode(NetworkSpec(id=network, name=network, prefixes=()))))
        for n in self.nodes:
            writes.append(Put(f"{keys.SPEC_NODE}{n}", encode(NodeSpec(node=n, name=f"node{n}"))))
        if self.options.kept_apart:
            self.checker.rivals = frozenset({"g1", "g2"})
        for g in range(1, self.options.groups + 1):
            group = f"g{g}"
            preferred = ((g - 1) % self.options.nodes + 1,)
            spec = GroupSpec(
                id=group,
                name=group,
                preferred_owners=preferred,
                auto_failback_type=g % 2,
                failover_threshold=1000,
                required_proof=self.options.required_proof,
                anti_affinity_class_names=("rivals",) if group in self.checker.rivals else (),
                anti_affinity_enforced=group == "g1" and group in self.checker.rivals,
            )
            writes.append(Put(keys.SPEC_GROUP + group, encode(spec)))
            writes.append(Put(keys.INTENT_GROUP + group, encode(GroupIntent(persistent_state=True))))
            for r in ("a", "b"):
                resource = ResourceSpec(
                    id=f"{group}{r}",
                    name=f"{group}{r}",
                    type="sim",
                    group=group,
                    depends_on=((f"{group}a",),) if r == "b" else (),
                    restart_threshold=1000,
                    retry_period_on_failure_ms=5000,
                    stop_failure_action=self.options.stop_failure_action,
                )
                writes.append(Put(keys.SPEC_RESOURCE + resource.id, encode(resource)))
        self.engine.commit((), writes)
        self.replicate()
        for n, node in self.nodes.items():
            start = self.options.first_at_s[n - 1] if self.options.first_at_s else 0.01 * n
            if start >= 0.0:
                self.at(start, lambda node=node: self.power_on(node))  # type: ignore[misc]
        self.at(self.options.quiet_after_s, self._quiet)
        for fault in self.options.faults:
            self.at(fault.at_s, lambda fault=fault: inject(self, fault))  # type: ignore[misc]

    def _quiet(self) -> None:
        """Stop all random failures, so that the cluster must recover from now on."""
        self.chaos = Chaos()
        self.at(self.now + PROGRESS_LOOK_S, self._look_for_progress)

    def disturb(self, for_s: float) -> None:
        """Record that a disturbance of the cluster lasts for `for_s` seconds from now."""
        self.disturbed_until = max(self.disturbed_until, self.now + for_s)

    def _look_for_progress(self) -> None:
        if not self.stuck():
            self.recovered_at = self.now
            self.at(self.options.may_end_at_s, self._end_if_recovered)
        else:
            self.at(self.now + PROGRESS_LOOK_S, self._look_for_progress)

    def _end_if_recovered(self) -> None:
        self._has_ended = not self.stuck()

    # ---------------------------------------------------------------- time

    def at(self, when: float, action: Callable[[], None]) -> None:
        """Call `action` at the true time `when`."""
        heapq.heappush(self._queue, (max(when, self.now), next(self._order), action))

    def after(self, delay: float, action: Callable[[], None], node: SimNode) -> None:
        """Call `action` on a node after `delay` seconds, unless the node loses power before."""
        generation = node.generation

        def guarded() -> None:
            if node.generation == generation:
                action()

        self.at(self.now + max(delay, 0.0), guarded)

    def run(self, until: float | None = None) -> None:
        """Run all events up to `until`, or to the end. Raise Violation if the cluster breaks a promise.

        The run ends earlier if the cluster has recovered and `may_end_at_s` has passed.
        """
        end = self.options.end_s if until is None else until
        queue, troubles = self._queue, self.troubles
        while queue and queue[0][0] <= end:
            self.now, _, action = heapq.heappop(queue)
            troubles.now = self.now
            action()
            if self._has_ended:
                return
        self.now = troubles.now = end

    def trace(self, node: int, text: str) -> None:
        """Add a line about `node` to the log of the run, if the run is traced."""
        if self.tracing:
            self.log.append(f"{self.now:9.4f}  node {node}  {text}")

    # ---------------------------------------------------------------- power

    def power_on(self, node: SimNode) -> None:
        """Switch a node on, if it is off."""
        if not node.powered:
            self.trace(node.number, "is switched on")
            self.media.alive.add(node.number)
            self.troubles.interrupt(node.number)
            node.power_on()

    def power_off(self, node: SimNode) -> None:
        """Switch a node off, if it is on."""
        if node.powered:
            self.trace(node.number, "loses power")
            self.media.alive.discard(node.number)
            node.power_off()
            self.media.settle(self.now)

    # ---------------------------------------------------------------- checks during the run

    def ends(self, node: SimNode, reason: str) -> None:
        """Check that a sentinel that ends all its resources has a reason."""
        self.trace(node.number, f"ends all its resources: {reason}")
        text = f"node {node.number} ended all its resources at {self.now:.3f} s: {reason}"
        if self.troubles.needless(node, reason):
            self.checker.needless.append(text)
        elif self.options.nothing_ends and not self.troubles.affected(node.number):
            self.checker.needless.append(f"{text} (no fault affected the node)")

    def stopped(self, node: SimNode, group: str) -> None:
        """Check that a resource host that stops an online resource has a reason."""
        key = keys.ASSIGNMENT + group
        (item,) = self.engine.read(keys=[key]).items
        now = decode(item.value, Assignment, key)
        loop = node.sentinel.loop
        stays = now.owner == node.number and now.phase == "run"
        stays = stays and loop is not None and now.incarnation == loop.lease.order.incarnation
        if stays and not self.troubles.had_failed(group, node.number):
            text = f"node {node.number} stopped group {group} at {self.now:.3f} s, although it should run there"
            self.checker.needless.append(text)

    # ---------------------------------------------------------------- the members' disks

    def replicate(self) -> None:
        """Write all committed changes to the disks of the members that the leader of the database reaches."""
        leader = self.media.leader
        for n, node in self.nodes.items():
            if not leader or (self.media.runs_own_member(n, self.now) and self.media.connected(leader, n)):
                node.disk.last_entry = self.engine.revision

    def _elected(self, reached: list[int]) -> None:
        """Check that a new leader of the database has every acknowledged write.

        The new leader has the newest log of its voters.
        """
        voters = [n for n in reached if self.media.runs_own_member(n, self.now)]
        newest = max(self.nodes[n].disk.last_entry for n in voters)
        self.checker.led_by(newest, self.engine.revision, voters, self.now)
        self.replicate()

    # ---------------------------------------------------------------- networks

    def send(self, sender: int, receiver: int, network: str, frame: Frame) -> None:
        """Send a datagram, which may be lost, delayed, dropped by a cut, or recorded by the attacker."""
        is_heartbeat = not isinstance(frame.message, Acknowledgement)
        self.counts[0, "heartbeat"] += is_heartbeat
        self.counts[2, "acknowledge"] += frame.acknowledges or not is_heartbeat
        if self.attacker.takes(sender, receiver, network, frame):
            return
        if not self.media.passes(sender, receiver, network) or self.chance.random() < self.chaos.loss:
            return
        delay = self.chance.uniform(0.05, 1.0) * self.options.delay_s + self.media.lag_between(sender, receiver)
        self.deliver(sender, receiver, network, frame, delay)

    def deliver(self, sender: int, receiver: int, network: str, frame: Frame, delay: float) -> None:
        """Deliver a datagram after `delay` seconds, if its path works at that time."""
        node = self.nodes[receiver]

        def arrive() -> None:
            if self.media.passes(sender, receiver, network, large=frame.large):
                node.sentinel.receive(network, frame)

        self.after(delay, arrive, node)

    # ---------------------------------------------------------------- progress

    def offline_groups(self) -> dict[str, list[int]]:
        """Return the groups that are not online on exactly one node, with the nodes where they are online."""
        found: dict[str, list[int]] = {}
        for g in range(1, self.options.groups + 1):
            wanted = [(f"g{g}", f"g{g}{r}") for r in ("a", "b")]
            online = [
                n
                for n, node in self.nodes.items()
                if node.powered and all(node.host.states.get(key) == "online" for key in wanted)
            ]
            if len(online) != 1:
                found[f"g{g}"] = online
        return found

    def whole(self) -> bool:
        """Return True if all nodes are up and none is suspected, one node is coordinator, and all groups are online."""
        up = {item.key: item.value for item in self.engine.read(prefixes=[keys.MEMBER]).items}
        return (
            len(self.checker.acting) == 1
            and all(node.powered and node.service.ready for node in self.nodes.values())
            and len(up) == len(self.nodes)
            and all(_is_up(value) for value in up.values())
            and not self.offline_groups()
        )

    def stuck(self) -> list[str]:
        """Return what has not recovered after the last fault, as sentences."""
        live = [node for node in self.nodes.values() if node.powered]
        if len(live) < len(self.nodes) // 2 + 1:
            return []
        alone = len(live) == 1  # on one node, one of two groups that must not run together has to wait
        found = [
            f"group {group} is online on {nodes} at the end"
            for group, nodes in self.offline_groups().items()
            if not (alone and group in self.checker.rivals)
        ]
        for node in live:
            known = self.engine.read(keys=[keys.member(node.number)]).items
            if not known or not _is_up(known[0].value):
                loop = node.service.loop
                if loop is None or not loop.membership.leaving:
                    found.append(f"node {node.number} is switched on, but not up")
        return found


def _is_up(value: bytes) -> bool:
    record = decode(value, MemberRecord)
    return record.state == "up" and record.suspicion is None
