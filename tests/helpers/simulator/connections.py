"""Simulate the networks between nodes and the access to the store: who reaches whom, and when the store responds.

The store is one linearizable engine (`fakes.store_engine`). This module simulates only the access to the store.
The etcd leader must be connected in both directions with a majority of the voters, and an election takes
some time.
"""

from __future__ import annotations

import random
from collections.abc import Callable

from quorate.core.authority.timings import Timings


class Media:
    """Simulates the connections of one simulated cluster.

    Each node is named by its number. `alive` contains the nodes that run, because they have power and are not frozen.
    """

    def __init__(
        self,
        nodes: tuple[int, ...],
        networks: tuple[str, ...],
        timings: Timings,
        chance: random.Random,
        quorum_at: Callable[[], int] | None = None,
        *,
        voters: int,
        witness: bool = False,
        route: Callable[[int, int], str] = lambda _one, _other: "",
        member_runs: Callable[[int], bool] = lambda _node: True,
        elected: Callable[[list[int]], None] = lambda _voters: None,
    ) -> None:
        """Set up the connections, so that all paths work.

        `quorum_at` returns the node on which the quorum resource's member runs, or 0 if it does not run. If `quorum_at`
        is None, the cluster has no quorum resource. `route` returns the network over which a node connects to the
        store on another node, or an empty string for any network that works. `member_runs` returns True if a node's
        member has started. `elected` is called with the nodes whose members chose a leader. If `witness` is True, one
        more voter runs on a separate machine, which reaches every node that is not in `witness_cut`.
        """
        self._witness = witness
        self._route = route
        self._member_runs = member_runs
        self._elected = elected
        self.heartbeats_blocked: set[tuple[int, int]] = set()
        """Pairs of sender and receiver whose heartbeats a firewall drops.

        The nodes' connections to the store still work.
        """
        self.small_ports: set[tuple[int, str]] = set()
        """Pairs of node and network whose switch port drops large packets."""
        self.witness_cut: set[int] = set()
        self.unplugged: set[int] = set()
        """Nodes that have no link on any network."""
        self.nodes, self.voters = nodes, nodes[:voters]
        self._quorum_at = quorum_at
        self.networks = networks
        self.alive: set[int] = set()
        self.lag: dict[int, float] = {}
        """The delay in seconds of all datagrams that a node sends or receives."""
        self.leader = 0
        self.leader_lost_at: float | None = None
        self._cuts: set[tuple[int, int, str]] = set()
        self._chance = chance
        self._timings = timings
        self._election_due = 0.0
        self._stalled_until = 0.0
        self._kept_out_until: dict[int, float] = {}
        self._member_stopped_until: dict[int, float] = {}
        self.split_votes = 0
        """How many of the next elections fail once before they succeed."""

    # ---------------------------------------------------------------- networks

    def cut(self, sender: int, receiver: int, network: str) -> None:
        """Drop all datagrams that `sender` sends to `receiver` over `network`."""
        self._cuts.add((sender, receiver, network))

    def heal(self) -> None:
        """Restore every path between nodes, and the nodes' access to the store."""
        self._cuts.clear()
        self.unplugged.clear()
        self.lag.clear()
        self.heartbeats_blocked.clear()
        self.small_ports.clear()
        self._kept_out_until.clear()

    def cut_off(self, node: int) -> frozenset[int]:
        """Return the other running nodes that are not connected with `node`."""
        return frozenset(n for n in self.alive if n != node and not self.connected(node, n))

    def lag_between(self, one: int, other: int) -> float:
        """Return the additional delay in seconds of a datagram between the two nodes."""
        return self.lag.get(one, 0.0) + self.lag.get(other, 0.0)

    def passes(self, sender: int, receiver: int, network: str, *, large: bool = False) -> bool:
        """Return True if a datagram from `sender` to `receiver` would arrive over `network`."""
        if (sender, receiver) in self.heartbeats_blocked or (large and self._too_small(sender, receiver, network)):
            return False
        if sender in self.unplugged or receiver in self.unplugged:
            return False
        return (sender, receiver, network) not in self._cuts and receiver in self.alive

    def _too_small(self, one: int, other: int, network: str) -> bool:
        return bool(self.small_ports & {(one, network), (other, network)})

    def connected(self, one: int, other: int) -> bool:
        """Return True if two nodes reach each other in both directions over one network.

        Connections between the fabric addresses of two nodes need a network that works in both directions.
        """
        if one == other:
            return one in self.alive
        if one not in self.alive or other not in self.alive or one in self.unplugged or other in self.unplugged:
            return False
        networks = self.networks
        if self.small_ports:  # the route of the connections matters only if a port drops large packets
            routes = {self._route(one, other), self._route(other, one)} - {""}
            if any(self._too_small(one, other, network) for network in routes):
                return False
        return any(
            (one, other, network) not in self._cuts and (other, one, network) not in self._cuts for network in networks
        )

    # ---------------------------------------------------------------- store

    def stall(self, until: float) -> None:
        """Let the store respond to no node before the time `until`."""
        self._stalled_until = max(self._stalled_until, until)

    def keep_out(self, node: int, until: float) -> None:
        """Block the requests of `node` to the store until `until`.

        The node's heartbeats and its own member still work.
        """
        self._kept_out_until[node] = max(self._kept_out_until.get(node, 0.0), until)

    def stop_member(self, node: int, until: float) -> None:
        """Stop the etcd member of `node` until `until`. The node's daemon uses the members of other nodes."""
        self._member_stopped_until[node] = max(self._member_stopped_until.get(node, 0.0), until)

    def _runs(self, node: int, now: float) -> bool:
        """Return True if an etcd member runs on the node: its own member, or that of the quorum resource."""
        return self._members_at(node, now) > 0

    def _members_at(self, node: int, now: float) -> int:
        if node not in self.alive:
            return 0
        own = int(self.runs_own_member(node, now))
        return own + int(self._quorum_at is not None and self._quorum_at() == node)

    def runs_own_member(self, node: int, now: float) -> bool:
        """Return True if the node's own member runs. The quorum resource's member does not count."""
        stopped = now < self._member_stopped_until.get(node, 0.0)
        return node in self.alive and not stopped and self._member_runs(node)

    def force_election(self, now: float) -> None:
        """Let the etcd leader step down."""
        self._lose(now)

    def reaches_majority(self, node: int, now: float) -> bool:
        """Return True if the members that `node` reaches are a majority of the voters."""
        reached = sum(self._members_at(other, now) for other in self.nodes if self.connected(node, other))
        reached += int(self._witness and self._reaches_witness(node))
        voters = len(self.voters) + int(self._quorum_at is not None or self._witness)
        return reached >= voters // 2 + 1

    def _reaches_witness(self, node: int) -> bool:
        return node not in self.witness_cut and node not in self.unplugged

    def _lose(self, now: float) -> None:
        self.leader = 0
        self.leader_lost_at = now
        election = self._timings.store_election_s
        self._election_due = now + self._chance.uniform(1.0, 2.0) * election
        if self.split_votes > 0 or self._chance.random() < 0.05:
            self.split_votes = max(0, self.split_votes - 1)
            self._election_due += self._chance.uniform(1.0, 2.0) * election

    def settle(self, now: float) -> None:
        """Update the etcd leader after a change of nodes or connections."""
        if self.leader and not (self._runs(self.leader, now) and self.reaches_majority(self.leader, now)):
            self._lose(now)
        if not self.leader and now >= self._election_due:
            able = [node for node in self.nodes if self._runs(node, now) and self.reaches_majority(node, now)]
            if able:
                self.leader = self._chance.choice(able)
                if not self._with_quorum_member(self.leader):
                    self._elected([n for n in self.nodes if self.connected(self.leader, n)])
            else:
                self._election_due = now + self._timings.store_election_s / 4

    def _with_quorum_member(self, node: int) -> bool:
        """Return True if the member of the quorum resource or of the witness host votes for `node`."""
        at = self._quorum_at() if self._quorum_at is not None else 0
        return bool(at and self.connected(node, at)) or (self._witness and self._reaches_witness(node))

    def knows_no_leader(self, now: float) -> bool:
        """Return True if the etcd members have noticed that they have no leader."""
        lost = self.leader_lost_at
        return self.leader == 0 and lost is not None and now - lost >= self._timings.store_election_s

    def reaches_store(self, node: int, now: float) -> bool:
        """Return True if the store would execute a request of `node` now."""
        self.settle(now)
        if now < self._stalled_until or not self.leader or node not in self.alive:
            return False
        if now < self._kept_out_until.get(node, 0.0):
            return False
        return self.connected(node, self.leader) or any(
            self.connected(node, member) and self._runs(member, now) and self.connected(member, self.leader)
            for member in self.nodes
        )
