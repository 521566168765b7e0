"""Put a simulated cluster together from its parts, and check what happens in it.

No part knows the cluster: each gets what it needs by name. Only faults and scenarios, which act from outside, get all.
"""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from functools import partial

from fakes.quorum_storage_memory import MemoryStorage
from fakes.store_engine import MemoryEngine

from quorate.core.membership.quarantine import quarantine_of
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import decode, encode, replace
from quorate.model.cluster.membership import MemberRecord
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.quorum.configuration import QuorumSpec
from quorate.model.records import Put, Write
from quorate.model.resources.workload import Assignment, GroupIntent, GroupSpec, ResourceSpec
from simulator.checkers import SHIPPED, Checker
from simulator.connections import Media
from simulator.fault_effects import Troubles
from simulator.member_disk import MemberDisk
from simulator.network import SimNetwork
from simulator.node import SimNode
from simulator.options import Options
from simulator.store import MemberChange, SimStore
from simulator.timeline import Timeline


class SimCluster:
    """Simulates one cluster with its networks and its store."""

    def __init__(self, options: Options) -> None:
        self.options = options
        self.timeline = timeline = Timeline(options.seed, options.quiet_after_s)
        self.at, self.trace, self.disturb = timeline.at, timeline.trace, timeline.disturb
        self.chance, self.counts = timeline.chance, timeline.counts
        self.engine = MemoryEngine()
        self._records = ClusterView()
        self.longer_lease_ended = (0.0, 0.0)
        """When the cluster last waited out the lease of a node that was alone, and the extra lease time in seconds."""
        self.checker = Checker()
        self.chaos = options.chaos
        """The probabilities of random failures, which are all 0 after the last fault."""
        self.nodes: dict[int, SimNode] = {}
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
            voters=options.voters,
            witness=options.storage == "witness",
            route=lambda one, other: self.nodes[one].sentinel.routes.chosen.get(other, ""),
            member_runs=lambda node: self.nodes[node].disk.runs,
            elected=self._elected,
        )
        self.troubles = Troubles(timeline, numbers, options.slowest)
        self.store = SimStore(
            timeline,
            options=options,
            chaos=lambda: self.chaos,
            checker=self.checker,
            troubles=self.troubles,
            media=self.media,
            engine=self.engine,
            machines=self.nodes,
            on_commit=self._committed,
        )
        network = SimNetwork(
            timeline,
            options=options,
            chaos=lambda: self.chaos,
            media=self.media,
            machines=self.nodes,
            receive=lambda node, network, frame: self.nodes[node].sentinel.receive(network, frame),
        )
        self.attacker = network.attacker
        disks: dict[int, MemberDisk] = {}
        incarnations, sessions = itertools.count(1), itertools.count(1)
        for n in numbers:
            rate, offset = 1.0 + self.chance.uniform(-options.drift, options.drift), self.chance.uniform(10.0, 1000.0)
            self.nodes[n] = SimNode(
                timeline,
                n,
                rate,
                offset,
                options=options,
                chaos=lambda: self.chaos,
                checker=self.checker,
                troubles=self.troubles,
                media=self.media,
                network=network,
                engine=self.engine,
                store=self.store,
                storage=self.storage,
                disks=disks,
                incarnations=incarnations,
                sessions=sessions,
                on_stop=self.stopped,
                on_kill=self._killed,
                on_end_all=self.ends,
            )
        disks.update({n: self.nodes[n].disk for n in self.media.voters})
        self._prepare()

    @property
    def now(self) -> float:
        """The true time."""
        return self.timeline.now

    def records(self) -> ClusterView:
        """Return what the cluster database contains now, whether or not a node can read it."""
        for batch in self.engine.changes_after(self._records.position.revision, ""):
            self._records.apply(batch.position, batch.changes)
        return self._records

    def admissible(self) -> list[SimNode]:
        """Return the nodes that are switched on, without those that a quarantine keeps out."""
        view, wall_s = self.records(), self.timeline.wall_s
        up = view.authority.up()
        return [
            node for n, node in self.nodes.items() if node.powered and (n in up or not quarantine_of(view, n, wall_s))
        ]

    def suspend_timeout_s(self, group: str) -> int:
        """Return the property `suspend_timeout_s` of a group."""
        limits = self.options.suspend_limits_s
        return limits[(int(group.removeprefix("g").partition("@")[0]) - 1) % len(limits)]

    def _quorum_at(self) -> int:
        """Return the node that runs the quorum resource's member; 0 if no node runs it."""
        return next((n for n, node in self.nodes.items() if node.storage_process.member_runs), 0)

    def _prepare(self) -> None:
        """Write the nodes and groups into the store, as an administrator would, and plan the first events."""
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
        limit = self.checker.expulsion_limit = self.options.expulsion_limit
        cluster = replace(SHIPPED, expulsion_limit=limit, cluster_group_wait_delay_s=self.options.group_wait_delay_s)
        writes.append(Put(keys.SPEC_CLUSTER, encode(cluster)))
        for network in self.options.networks:
            writes.append(Put(keys.SPEC_NETWORK + network, encode(NetworkSpec(id=network, name=network, prefixes=()))))
        for n in self.nodes:
            listed = NodeSpec(node=n, name=f"node{n}", votes=int(n in self.media.voters))
            writes.append(Put(f"{keys.SPEC_NODE}{n}", encode(listed)))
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
                required_proof=self.options.required_proof,
                suspend_timeout_s=self.suspend_timeout_s(group),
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
                    can_be_suspended=True,
                    stop_failure_action=self.options.stop_failure_action,
                )
                writes.append(Put(keys.SPEC_RESOURCE + resource.id, encode(resource)))
        writes += self._group_with_copies() if self.options.copies else []
        self.engine.commit((), writes)
        self.replicate()
        for n, node in self.nodes.items():
            start = self.options.first_at_s[n - 1] if self.options.first_at_s else 0.01 * n
            if start >= 0.0:
                self.at(start, node.power_on)

    def _group_with_copies(self) -> list[Put]:
        """Return the records of group g9, and plan the changes of its number of instances."""

        def spec(copies: int) -> Put:
            proof, timeout_s = self.options.required_proof, self.suspend_timeout_s("g9")
            made = GroupSpec(id="g9", name="g9", instances=copies, required_proof=proof, suspend_timeout_s=timeout_s)
            return Put(keys.SPEC_GROUP + "g9", encode(made))

        def change(copies: int) -> None:
            self.store.execute((), [spec(copies)])

        self.checker.max_copies = max(copies for _, copies in self.options.copies)
        for at_s, copies in self.options.copies[1:]:
            self.at(at_s, partial(change, copies))
        resource = ResourceSpec(id="g9a", name="g9a", type="sim", group="g9")
        resource = replace(resource, can_be_cloned=True, can_be_suspended=True)
        return [
            spec(self.options.copies[0][1]),
            Put(keys.INTENT_GROUP + "g9", encode(GroupIntent(persistent_state=True))),
            Put(keys.SPEC_RESOURCE + "g9a", encode(resource)),
        ]

    # ---------------------------------------------------------------- checks during the run

    def ends(self, node: SimNode, reason: str) -> None:
        """Check that a sentinel that ends all its resources has a reason."""
        self.trace(node.number, f"ends or freezes all its resources: {reason}")
        text = f"node {node.number} ended all its resources at {self.now:.3f} s: {reason}"
        leaves = node.service.loop is not None and node.service.loop.membership.leaving
        if node.service.ready and self.troubles.needless(node.number, reason, leaves=leaves):
            self.checker.needless.append(text)
        elif self.options.nothing_ends and not self.troubles.affected(node.number):
            self.checker.needless.append(f"{text} (no fault affected the node)")

    def _killed(self, node: SimNode, group: str) -> None:
        """Check that a short outage of all networks kills no group that allows a suspension (promise 3)."""
        allows = self.options.can_suspend and self.options.required_proof == "lease"
        coordinator = known.record.node if (known := self.records().authority.coordinator) else 0
        if allows and self.troubles.must_go_on(self.suspend_timeout_s(group), coordinator):
            self.checker.needless.append(f"node {node.number} killed group {group} at {self.now:.3f} s after a silence")

    def stopped(self, node: SimNode, group: str) -> None:
        """Check that a resource host that stops an online resource has a reason."""
        key = keys.ASSIGNMENT + group
        found, changes = self.engine.read(keys=[key]).items, self.options.copies[1:]
        if "@" in group and (not found or any(copies == 1 and at_s <= self.now for at_s, copies in changes)):
            return  # a node stops its instance as soon as it sees that the group is not cloned any more
        (item,) = found
        now = decode(item.value, Assignment, key)
        loop = node.sentinel.loop
        stays = now.owner == node.number and now.phase == "run"
        stays = stays and loop is not None and now.incarnation == loop.lease.order.incarnation
        if stays and not self.troubles.had_failed(group, node.number):
            text = f"node {node.number} stopped group {group} at {self.now:.3f} s, although it should run there"
            self.checker.needless.append(text)

    def _committed(self, members: Sequence[MemberChange]) -> None:
        self.replicate()
        for before, after in members:
            self._observe(before, after)
        for node in self.nodes.values():
            node.service.poke_watch()

    def _observe(self, before: MemberRecord | None, after: MemberRecord) -> None:
        self.trace(
            after.node, f"is recorded as {after.state} {after.incarnation} {after.suspicion or ''} {after.proof}"
        )
        if before is None or before.state != "up":
            return
        if after.state == "up" and after.incarnation == before.incarnation:
            return
        longer_s = before.lease_ms / 1000 - self.options.slowest.lease_s
        if longer_s > 0 and after.proof in {"", "lease_over"}:  # any other proof ends the wait
            self.longer_lease_ended = self.now, longer_s
        asks = bool(self.engine.read(keys=[keys.join_request_key(after.node)]).items)
        is_failure = after.state == "down" and after.proof not in {"released", "confirmed"}
        if is_failure and not (asks or self._is_heard(after.node)):
            self.checker.put_out(after.node, self.timeline.wall_s)
        node = self.nodes[after.node]
        loop = node.sentinel.loop
        same = node.powered and loop is not None and loop.lease.order.incarnation == before.incarnation
        has_lease = same and node.clock() < node.lease_until and node.running("sentinel")
        # Resources that only a watchdog can end may run until the watchdog resets the node. The checkers notice if
        # these resources start on another node before the reset.
        same = same and not self.options.watchdog_s
        self.checker.declared_down(after.node, self.now, same_life=same, holds_lease=has_lease)

    def _is_heard(self, node: int) -> bool:
        """Return True if the coordinator gets the node's heartbeats. If the node is the coordinator, all nodes must."""
        if not self.nodes[node].running("sentinel"):
            return False
        known = self.records().authority.coordinator
        if known is None or known.record.node == node:
            return not self.media.cut_off(node)
        return self.media.connected(node, known.record.node)

    # ---------------------------------------------------------------- the members' disks

    def replicate(self) -> None:
        """Write all committed changes to the disks of the members that the etcd leader reaches.

        Test scripts can commit without a quorum, which nodes cannot. Such a write is copied to all disks.
        """
        leader = self.media.leader
        can_commit = leader and self.media.reaches_majority(leader, self.now)
        for n, node in self.nodes.items():
            if not can_commit or (self.media.runs_own_member(n, self.now) and self.media.connected(leader, n)):
                node.disk.last_entry = self.engine.revision

    def _elected(self, reached: list[int]) -> None:
        """Check that a new etcd leader has every acknowledged write.

        The new leader has the newest log of its voters.
        """
        voters = [n for n in reached if self.media.runs_own_member(n, self.now)]
        newest = max(self.nodes[n].disk.last_entry for n in voters)
        self.checker.led_by(newest, self.engine.revision, voters, self.now)
        self.replicate()

    # ---------------------------------------------------------------- progress

    def offline_groups(self) -> dict[str, list[int]]:
        """Return the groups that are not online on exactly one node, with the nodes where they are online."""
        found: dict[str, list[int]] = {}
        for g in range(1, self.options.groups + 1):
            wanted = [(f"g{g}", f"g{g}{r}") for r in ("a", "b")]
            online = [
                n
                for n, node in self.nodes.items()
                if node.powered
                and node.host.kept is None
                and all(node.host.states.get(key) == "online" for key in wanted)
            ]
            if len(online) != 1:
                found[f"g{g}"] = online
        if self.options.copies:
            live = {node.number: node.host for node in self.admissible()}
            runs = [
                n
                for n, host in live.items()
                for key, state in host.states.items()
                if key[0][:2] == "g9" and state == "online"
            ]
            if len(runs) != min(self.options.copies[-1][1], len(live)):
                found["g9"] = runs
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
        if 2 * sum(node.number in self.media.voters for node in live) <= len(self.media.voters):
            return []
        alone = len(live) == 1  # on one node, one of two groups that must not run together has to wait
        found = [
            f"group {group} is online on {nodes} at the end"
            for group, nodes in self.offline_groups().items()
            if not (alone and group in self.checker.rivals)
        ]
        for node in self.admissible():
            known = self.engine.read(keys=[keys.member_key(node.number)]).items
            if not known or not _is_up(known[0].value):
                loop = node.service.loop
                if loop is None or not loop.membership.leaving:
                    found.append(f"node {node.number} is switched on, but not up")
            elif self.engine.read(keys=[keys.join_request_key(node.number)]).items:
                found.append(f"node {node.number} is up, but still asks to be admitted")
        return found


def _is_up(value: bytes) -> bool:
    record = decode(value, MemberRecord)
    return record.state == "up" and record.suspicion is None
