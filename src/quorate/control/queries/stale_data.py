"""Report that this node cannot reach etcd, so that its cached cluster state may be stale."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Final

from quorate.control.execution.read_context import ReadContext
from quorate.core.authority.messages import SentinelReport
from quorate.core.explain.remedies import firewall_remedy
from quorate.core.quorum.quorum_health import QUORUM_RESOURCE_NAME
from quorate.core.quorum.recovery import ForceQuorumPlan
from quorate.core.quorum.votes import has_majority
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Problem, error
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID

DEFAULT_STORE_OUTAGE_REMEDY: Final = "start the other nodes, and see the log of this node"
CACHE_STALE_AFTER_S: Final = 3.0
"""Seconds without a response from etcd after which the cache is reported as stale.

An etcd leader election and the restart of a watch take much less time."""
STORE_OUTAGE_PROBLEM_CODES: Final = frozenset(
    {
        "store_unresponsive",
        "store_unresponsive_and_lease_expired",
        "store_unread",
        "store_unread_and_no_lease",
        "running_without_majority",
    }
)
"""The codes of all problems that `store_outage_problem` can return."""
STRANDED_PAIR_PROBLEM_CODES: Final = frozenset({"pair_waits_for_fencing", "pair_without_store", "pair_cannot_continue"})


def stale_data_problem(context: ReadContext) -> Problem | None:
    """Return an error if this node's cache is stale because etcd is unreachable, else None."""
    if context.cache_age_s() < CACHE_STALE_AFTER_S or context.view.cluster is None:
        return None  # a node without data refuses queries, and the refusal includes this problem
    return next((problem for problem in context.store_problems() if problem.code in STORE_OUTAGE_PROBLEM_CODES), None)


def store_outage_remedy(
    report: SentinelReport | None,
    nodes: Iterable[NodeSpec],
    own: NodeSpec,
    voters: frozenset[int] = frozenset(),
    *,
    missing_addresses: Sequence[str] = (),
    member_is_running: bool = True,
    failure_of: Callable[[str], str] = lambda _: "",
) -> str:
    """Return advice for the administrator on how to restore this node's access to etcd.

    The advice depends on which etcd voters send heartbeats. `voters` defaults to the `nodes` that have a vote. Pass
    this node's configured addresses as `missing_addresses` only if none of them is on an active interface.
    `failure_of` returns why the last connection to a member's URL has failed, or "".
    """
    nodes = tuple(nodes)
    named = {spec.node: spec.name for spec in nodes}
    voters = voters or frozenset(spec.node for spec in nodes if spec.votes)
    if missing_addresses:
        return (
            f"the other nodes know this machine by {', '.join(missing_addresses)}, but no active interface "
            "has such an address. "
            "First make sure that no other machine has these addresses: this machine could be a copy of the node. Then "
            "connect the cables, or set one of these addresses again. Later, change only one network at a time"
        )
    if report is None or not voters:
        return DEFAULT_STORE_OUTAGE_REMEDY
    heard = {own.node, *(one.peer.node for one in report.heard if not one.silent)}
    if voters == {own.node}:
        return "this node has the only vote. See why its etcd member does not run: /var/log/quorate/etcd.log"
    idle = {one.peer.node for one in report.heard if not one.silent and not one.log_in_use}
    idle = (idle if member_is_running else idle | {own.node}) & voters
    if has_majority(voters, heard - idle):
        others = (spec for spec in nodes if spec.node in voters & (heard - idle - {own.node}))
        arrive, ports = "heartbeats arrive from a majority of the voters", firewall_remedy(own)
        if failure := next(filter(None, (failure_of(spec.client_url) for spec in others)), ""):
            return f"{arrive}, but a {failure}. If etcd runs there, {ports}"
        return (
            f"{arrive}, but the cluster database does not respond. An etcd member that hangs is restarted within 15 s. "
            f"If the message stays, see the log of this node, and {ports}"
        )
    named[QUORUM_RESOURCE_VOTER_ID] = QUORUM_RESOURCE_NAME

    def names(some: Iterable[int]) -> str:
        return ", ".join(named.get(voter, f"node {voter}") for voter in sorted(some))

    absent = voters - heard or named.keys() - heard - {QUORUM_RESOURCE_VOTER_ID}  # the votes may have moved to any node
    them = "it" if len(absent) == 1 else "them"
    start = f"Start {them}, or repair the network to {them}"
    waits = f"this node waits for {names(absent)}"
    if len(voters) == 1 and absent == voters:
        return f"{waits}, which had the only vote and has the newest data. {start}"
    if not has_majority(voters, heard):
        return f"no heartbeats arrive from {names(absent)}. {start}"
    why = f"the etcd member of {names(idle)} does not run, or has no majority"
    if absent:
        return f"{waits}, because {why}. {start}"
    return f"{why}. See the cause there: quorate status. If it shows no cause, {firewall_remedy(own)}"


def force_quorum_remedy(forcing: ForceQuorumPlan, nodes: Iterable[NodeSpec]) -> str:
    """Return instructions for forcing quorum, as the last resort if the etcd majority cannot be restored."""
    named = {spec.node: spec.name for spec in nodes} | {QUORUM_RESOURCE_VOTER_ID: "quorum"}
    without = "".join(f" --without {name}" for voter, name in named.items() if voter in forcing.without)
    absent = ", ".join(named[node] for node in sorted(forcing.absent))
    condition = "Or, if no majority can start, force quorum."
    if absent:
        they, are = ("it has", "is") if len(forcing.absent) == 1 else ("they have", "are")
        condition = (
            f"Or continue without {absent}, and lose the changes that only {they}. "
            f"First make sure that {absent} {are} off, or groups will run twice."
        )
    newest = "which has the newest data of the nodes that respond"
    if absent and forcing.last_entry:
        newest += f" (Raft index {forcing.last_entry}; of isolated nodes, choose only one, with the highest index)"
    return (
        f"{condition} Run only on {named[forcing.node]}, {newest}: "
        f"systemctl stop quorate; quorate cluster start --force-quorum{without}; systemctl start quorate"
    )


def unpaired_node_remedy(peer: NodeSpec) -> str:
    """Return the advice for a node of a fenced pair that has lost its ticket, and does not hear its peer."""
    return (
        f"{peer.name} may have fenced this node, and may run the groups alone with newer data. Repair the network to "
        f"it, or start it. Only if {peer.name} is lost and certainly off, run here: systemctl stop quorate; quorate "
        f"cluster start --force-quorum --without {peer.name}; systemctl start quorate. Before Quorate starts on "
        f"{peer.name} again, delete /var/lib/quorate/pair-survivor.json there"
    )


def store_outage_problem(
    age_s: float,
    *,
    lease_over: bool,
    has_responded: bool = True,
    remedy: str = DEFAULT_STORE_OUTAGE_REMEDY,
    keeps_running: bool = False,
) -> Problem | None:
    """Return an error if etcd has not responded for at least `CACHE_STALE_AFTER_S` seconds, else None.

    `age_s` is the length of the outage. If etcd has never responded since this node started, always return an error.
    """
    if has_responded and age_s < CACHE_STALE_AFTER_S:
        return None
    age = f"{age_s:.0f}"
    if keeps_running:
        return error("running_without_majority", where="store", age=age, steps=remedy)
    if has_responded and lease_over:
        return error("store_unresponsive_and_lease_expired", where="store", age=age, steps=remedy)
    if has_responded:
        return error("store_unresponsive", where="store", age=age, steps=remedy)
    if lease_over:
        return error("store_unread_and_no_lease", where="store", age=age, steps=remedy)
    return error("store_unread", where="store", age=age, steps=remedy)
