"""Define the options of a simulated cluster and its faults, which are usually drawn from a seed (design §10).

Every option can also be set by hand. `drawing` draws the options, and `faults` injects the faults.
"""

from __future__ import annotations

import math
from typing import Literal

from quorate.core.authority.heartbeat_intervals import PeerTimings
from quorate.core.authority.timings import DEFAULT_TIMINGS, HeartbeatTiming, LeaseTimes, Timings
from quorate.core.quorum.member_rollback import ROLLBACK_QUERY_TIMEOUT_S
from quorate.core.quorum.votes import MAX_VOTERS
from quorate.model.base import LocalValue
from quorate.model.cluster.nodes import ProfileName
from quorate.model.resources.proofs import ProofLevel
from quorate.model.resources.workload import StopFailureAction
from simulator.broken_rules.rules import BrokenRule, Parts
from simulator.checkers import SHIPPED

FaultKind = Literal[
    "power_off",
    "power_on",
    "kill_service",
    "hang_service",
    "pause_sentinel",
    "pause_host",
    "kill_host",
    "break_host",
    "lose_command",
    "freeze_node",
    "suspend_node",
    "kill_sentinel",
    "replace_programs",
    "leave",
    "leave_for_good",
    "cut",
    "cut_one_way",
    "cut_network",
    "partition",
    "heal",
    "stall_store",
    "break_channel",
    "stall_channel",
    "cut_store",
    "stop_member",
    "elect",
    "power_off_all",
    "fail_resource",
    "move_group",
    "kill_storage_process",
    "cut_storage",
    "replay_heartbeats",
    "delay_heartbeats",
    "block_heartbeats",
    "lose_large_packets",
    "put_disk_back",
    "silence",
    "change_lease",
]


class Fault(LocalValue):
    """Describes a fault: what happens, to which nodes, when (in simulated seconds), and for how long."""

    at_s: float
    kind: FaultKind
    nodes: tuple[int, ...] = ()
    duration_s: float = 0.0
    network: str = ""
    apart_s: float = 0.0
    """For a network outage: the time between the return of the first node in `nodes` and that of the last."""
    lease: tuple[ProfileName, int] = ("default", 0)
    """For a change of the lease: the profile whose ending time is used, and `lease_ms`."""


class Chaos(LocalValue):
    """Says how likely random failures are, which can happen at any time.

    Most values are probabilities for each event.
    """

    loss: float = 0.0
    response_lost: float = 0.0
    executed_late: float = 0.0
    late_s: float = 4.0
    """The longest delay in seconds until a late request is executed."""
    ending_slow: float = 0.0
    """How often the sentinel confirms late that all resources have ended."""
    ending_fails: float = 0.0
    """How often the sentinel cannot confirm that all resources have ended, so that a new sentinel starts."""
    thaw_late: float = 0.0
    """How often a sentinel is stopped between its decision to resume and the thaw."""


ROOM_S = 1.0
"""Additional time in seconds for commits, elections, and starts and restarts of resources during the recovery."""


class Options(LocalValue):
    """Holds the options of a simulated cluster. Each delay is the upper limit of a random value."""

    seed: int
    nodes: int = 3
    voters: int = MAX_VOTERS
    """The nodes with higher numbers have no etcd member."""
    groups: int = 3
    copies: tuple[tuple[float, int], ...] = ()
    """From which time one more group, g9, has how many instances. Empty: there is no such group."""
    timings: Timings = DEFAULT_TIMINGS
    sites: tuple[int, ...] = ()
    """The site of each node; empty if all nodes are at one site."""
    between_sites: HeartbeatTiming | None = None
    """The heartbeat timings between nodes of different sites; None if they are the same as within a site."""
    networks: tuple[str, ...] = ("a", "b")
    faults: tuple[Fault, ...] = ()
    quiet_after_s: float = 30.0
    """The time after which no more faults are injected, so that the cluster must recover."""
    chaos: Chaos = Chaos()
    end_s: float = 60.0
    may_end_at_s: float = math.inf
    """From this time on, the run ends as soon as the cluster has recovered, because nothing more happens to it."""
    drift: float = 0.0
    """The largest error of a clock's rate, which is at most the limit that the proofs assume."""
    wall_step_s: float = 0.0
    """By how many seconds the wall clock of each node is ahead of that of the node before it."""
    delay_s: float = 0.002
    store_delay_s: float = 0.002
    channel_delay_s: float = 0.001
    start_s: float = 0.05
    stop_s: float = 0.03
    service_start_s: float = 0.5
    broken_rule: BrokenRule | None = None
    """A rule that every node breaks on purpose, and whose break a checker must notice."""
    nothing_ends: bool = False
    """True if only nodes that a fault affects may end their resources (promise 3), as in a calm cluster."""
    storage: Literal["", "lock", "claim", "witness"] = ""
    """The kind of quorum storage; empty if the cluster has none.

    With "lock", the storage has a lock that ends with its holder. With "claim", other nodes must watch the holder's
    claim. With "witness", a witness host runs the member.
    """
    storage_counted: bool = True
    """False if the quorum resource's vote is missing in the records on purpose, which breaks rules 4 and 13."""
    required_proof: ProofLevel = "lease"
    """The proof that every group requires before it leaves a lost owner."""
    kept_apart: bool = False
    """True if the first two groups must never run on the same node. Only the first group has the setting for it."""
    stop_failure_action: StopFailureAction = "end"
    """What a resource host does if a resource does not stop."""
    expulsion_limit: int = SHIPPED.expulsion_limit
    """How many nodes may be declared down before failover is suspended; 0 means no limit."""
    group_wait_delay_s: int = SHIPPED.cluster_group_wait_delay_s
    """How long a group waits for its preferred node after a cold start."""
    watchdog_s: float = 0.0
    """The time-out in seconds of each node's watchdog; 0.0 if the nodes have no watchdogs."""
    can_suspend: bool = True
    """False if the machines cannot freeze processes, so that each node ends its resources with its lease."""
    suspend_limits_s: tuple[int, ...] = (60,)
    """The property `suspend_timeout_s` of the groups, in turn."""
    longest_lease: LeaseTimes | None = None
    """The longest times that a fault of the kind `change_lease` sets; None if there is no such fault."""
    host_clock: Literal["", "ptp", "rtc"] = ""
    """The clock of the hypervisor that each node can read; empty on hardware, or if a guest has none."""
    first_at_s: tuple[float, ...] = ()
    """The time at which each node is switched on; empty if all nodes start at the beginning."""

    @property
    def parts(self) -> Parts:
        """The classes that every simulated node is made of."""
        return Parts() if self.broken_rule is None else self.broken_rule.parts

    @property
    def recovery_timeout_s(self) -> float:
        """The time in seconds after the last fault within which all groups that can be online must be online."""
        return 1.5 * self.service_start_s + recovery_bound_s(self.slowest) + ROLLBACK_QUERY_TIMEOUT_S + ROOM_S

    @property
    def slowest(self) -> Timings:
        """The timings with the longest lease, heartbeat interval and suspicion time of any nodes."""
        timings = self.timings.with_lease(self.longest_lease or self.timings.lease_times)
        return timings.with_heartbeat(
            self.timings.pace.slowest(*(self.paces(n).slowest for n in range(1, self.nodes + 1)))
        )

    def paces(self, node: int) -> PeerTimings:
        """Return the heartbeat timings between `node` and all other nodes."""
        across, sites = self.between_sites, self.sites
        if across is None or not sites:
            return PeerTimings(self.timings.pace)
        others = range(1, self.nodes + 1)
        away = {other: across for other in others if other != node and sites[other - 1] != sites[node - 1]}
        return PeerTimings(self.timings.pace, away)

    def node_timings(self, node: int) -> Timings:
        """Return the cluster's timings with the slowest heartbeats that `node` has with any other node."""
        return self.timings.with_heartbeat(self.paces(node).slowest)


def recovery_bound_s(timings: Timings) -> float:
    """Suspicion time + 2 x takeover bound: the time from the loss of all nodes to a settled membership.

    The time for booting, for store writes and for the start of the groups must be added.

    The node that forms the cluster waits for the recorded coordinator first. As the new coordinator, the node then
    waits for the other nodes that were recorded as up and have not come back in that incarnation.
    """
    return timings.suspicion_s + 2 * timings.takeover_bound_s
