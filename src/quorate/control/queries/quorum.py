"""Show the state of the quorum (`quorum show`), and the effect of losing more voters.

`control.cluster.quorum` changes the quorum model.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from quorate.control.execution.context import Context
from quorate.control.execution.lookup import find_nodes
from quorate.control.execution.read_context import cache_freshness, cluster_not_formed_error
from quorate.control.execution.wait import are_votes_settled
from quorate.control.queries.stale_data import STORE_OUTAGE_PROBLEM_CODES, STRANDED_PAIR_PROBLEM_CODES
from quorate.core.explain.keep_running import why_fencing_is_suspended
from quorate.core.fencing.pair_waits import FIRST_WAIT_S, first_to_fence, turn_s
from quorate.core.membership.keep_running import all_keep_running, nodes_that_keep_running
from quorate.core.quorum.light_witness_view import light_witness_problem, witness_record_holder
from quorate.core.quorum.quorum_health import (
    QUORUM_RESOURCE_NAME,
    WITNESS_HOST_NAME,
    QuorumSummary,
    can_renew_without_store,
    keeps_quorum_without,
    quorum_storage_problem,
    quorum_summary,
    voter_name,
)
from quorate.core.quorum.votes import LIGHT_WITNESS_VOTER_COUNT
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.quorum.configuration import (
    LIGHT_WITNESS_STORAGE_KINDS,
    QUORUM_RESOURCE_VOTER_ID,
    TIE_BREAKER_KINDS,
    ForcedQuorum,
)
from quorate.model.text.formatting import capitalize_sentence, join_names
from quorate.schema.quorum import QuorumView, QuorumWhatIfResponse, VoterView

WSFC_QUORUM_MODEL_NUMBERS: Final = {
    "node_majority": 1,
    "node_and_disk_majority": 3,
    "disk_only": 3,
    "light_witness": 2,
    "fenced_pair": 1,
}
"""The number that Windows Server failover clusters use for each quorum model."""

STALE_DATA_PROBLEM_CODES: Final = STORE_OUTAGE_PROBLEM_CODES | STRANDED_PAIR_PROBLEM_CODES | {"light_witness_waits"}


def show_quorum(context: Context) -> QuorumView:
    """Return the state of the quorum. Raises Refused if this node has not read the store yet."""
    view = context.view
    if view.cluster is None:
        raise cluster_not_formed_error(context)
    spec, now = view.quorum_spec, quorum_summary(view)
    voters = [_voter(view, node) for node in sorted(view.nodes)]
    # The votes in an outdated cache would promise that the cluster survives a loss that it has not survived.
    if stale := [one for one in context.store_problems() if one.code in STALE_DATA_PROBLEM_CODES]:
        silent = {node_name(view, node) for node in view.observed.silent_nodes}
        voters = [replace(one, up=one.up and one.name not in silent) for one in voters]
    if spec.kind and spec.kind not in TIE_BREAKER_KINDS:
        voters.append(_voter(view, QUORUM_RESOURCE_VOTER_ID))
    holder = witness_record_holder(view) if spec.kind in LIGHT_WITNESS_STORAGE_KINDS else view.quorum_holder()
    settled = are_votes_settled(view)
    why = context.vote_change_blocker() or (quorum_storage_problem(view) if spec.model != "node_majority" else "")
    return QuorumView(
        as_of=cache_freshness(context),
        model=spec.model,
        type=2 if spec.kind == "witness" and spec.model != "node_majority" else WSFC_QUORUM_MODEL_NUMBERS[spec.model],
        kind=spec.kind,
        path=spec.path,
        holder=node_name(view, holder) if holder else "",
        dynamic_votes=spec.dynamic_votes,
        lower_priority_node=node_name(view, spec.lower_priority_node) if spec.lower_priority_node else "",
        voters=tuple(voters),
        needed=now.needed,
        further_losses=max(0, now.further),
        forced=view.forced is not None,
        prevented=context.prevents_quorum,
        settled=settled,
        waiting="" if settled else why,
        sentences=(
            *(f"{capitalize_sentence(one.what)}." for one in stale),
            *(f"{capitalize_sentence(one.remedy)}" for one in stale if one.code in STRANDED_PAIR_PROBLEM_CODES),
            *(() if stale else (*_sentences(view), *_describe_fencing(view, context.wall_time_s()))),
        ),
    )


def _voter(view: ClusterView, voter: int) -> VoterView:
    node = view.nodes.get(voter)
    return VoterView(
        name=voter_name(view, voter),
        kind="node" if node else "witness" if view.quorum_spec.kind == "witness" else "storage",
        votes=voter in view.authority.voters,
        pending=voter in view.authority.pending_voters,
        up=voter in (view.voters_up() | set(view.authority.up())),
        weight=node.record.weight if node else 1,
        quorum_if_lost="kept" if keeps_quorum_without(view, {voter}) else "lost",
    )


def _sentences(view: ClusterView) -> tuple[str, ...]:
    now = quorum_summary(view)
    forced = () if view.forced is None else (f"{forced_quorum_warning(view, view.forced.record).what}.",)
    return (*forced, *_describe_votes(view, now))


def forced_quorum_warning(view: ClusterView, forced: ForcedQuorum) -> Problem:
    """Return the warning that an operator has forced the quorum."""
    lost, node = ", ".join(voter_name(view, voter) for voter in forced.without), node_name(view, forced.node)
    return warning("quorum_forced", where="quorum", author=forced.author, at=forced.at, node=node, lost=lost)


def _describe_votes(view: ClusterView, now: QuorumSummary) -> tuple[str, ...]:
    if not now.voters:
        return ("There are no voters yet.",)
    found = [f"Voters that are up: {len(now.up)} of {len(now.voters)}. Needed for a majority: {now.needed}."]
    if now.further < 0:
        more = "1 more voter is" if now.further == -1 else f"{-now.further} more voters are"
        found.append(f"Until {more} up, the cluster cannot be changed.")
        found += [] if nodes_that_keep_running(view) else ["All groups stop, unless all nodes still hear each other."]
        return tuple(found)
    names = {
        voter: voter_name(view, voter) for voter in sorted(now.up, key=lambda v: (v == QUORUM_RESOURCE_VOTER_ID, v))
    }
    safe = [name for voter, name in names.items() if keeps_quorum_without(view, {voter})]
    needed = [name for voter, name in names.items() if not keeps_quorum_without(view, {voter})]
    if now.further > 0:
        some = "any one" if now.further == 1 else f"any {now.further}"
        found.append(f"The cluster survives the loss of {some} of these voters: {', '.join(names.values())}.")
    elif safe:
        found.append(f"The cluster survives the loss of one of these voters: {', '.join(safe)}.")
    else:
        found.append("The cluster does not survive the loss of another voter.")
    storage = names.get(QUORUM_RESOURCE_VOTER_ID, "")
    if storage in needed and can_renew_without_store(view, view.authority.up()):
        needed.remove(storage)
        found.append(f"If the {storage} is lost, the groups keep running, but the cluster cannot be changed.")
    if needed:
        effect = "no group can restart or fail over" if nodes_that_keep_running(view) else "all groups stop"
        found.append(f"If {join_names(needed, 'or')} is lost, {effect}.")
    if view.quorum_spec.model == "disk_only" and QUORUM_RESOURCE_VOTER_ID in now.up and not all_keep_running(view):
        found.append(
            "Only the quorum storage votes. If it is lost, every group goes offline, although all nodes are up."
        )
    if QUORUM_RESOURCE_VOTER_ID in now.up and view.quorum_holder():
        holder = node_name(view, view.quorum_holder())
        found.append(f"Node {holder} controls the quorum storage. If this node is lost, another node takes control.")
    if view.quorum_spec.kind in LIGHT_WITNESS_STORAGE_KINDS:
        found += _describe_light_witness(view)
    if QUORUM_RESOURCE_VOTER_ID in now.up and view.quorum_spec.kind == "witness":
        found.append(f"The witness host at {view.quorum_spec.path} votes together with the nodes that reach it.")
    return tuple(found)


def _describe_fencing(view: ClusterView, wall_s: float) -> Iterator[str]:
    spec, voters = view.quorum_spec, view.authority.voters
    if kept := [node_name(view, node) for node in sorted(nodes_that_keep_running(view))]:
        where = "" if all_keep_running(view) else f" only on {join_names(kept)}"
        yield f"Without a majority, groups keep running{where}. They fail over only when their node is known to be off."
    if spec.kind != "fence_devices":
        return
    if spec.model != "fenced_pair":
        yield "The nodes are leaving the fenced pair."
    elif len(voters) == 1:
        yield f"Node {node_name(view, min(voters))} continues alone, until a second node has copied its data."
    elif why := why_fencing_is_suspended(view, wall_s) or quorum_storage_problem(view):
        yield f"The fenced pair may need an operator if a node fails now: {why}."
    else:
        yield (
            f"In a partition, {node_name(view, first_to_fence(view))} wins, unless its node checks fail. It fences "
            f"the other node after {FIRST_WAIT_S:g} s. The other node waits {FIRST_WAIT_S + turn_s(view):.0f} s."
        )


def _describe_light_witness(view: ClusterView) -> list[str]:
    spec, trouble = view.quorum_spec, light_witness_problem(view)
    if spec.model != "light_witness":
        return [f"The record of the light witness at {spec.path} is being closed."]
    if trouble:
        return [f"The light witness at {spec.path} cannot help now: {trouble}."]
    possible_voters = [node for node, known in view.nodes.items() if known.record.weight]
    if len(possible_voters) > LIGHT_WITNESS_VOTER_COUNT and view.authority.up().keys() >= set(possible_voters):
        more = f"{len(possible_voters)} nodes may vote and are up, so the cluster needs no witness."
        return [*_light_pair(view), f"{more} Let all of them vote with `quorate quorum set node_majority`."]
    return _light_pair(view)


def _light_pair(view: ClusterView) -> list[str]:
    spec = view.quorum_spec
    if len(view.authority.voters) == 1:
        alone = node_name(view, min(view.authority.voters))
        return [
            f"Node {alone} continues alone. The light witness at {spec.path} names it, so no other node can continue."
        ]
    first = f"Before that, it must be the first to write its name to the light witness at {spec.path}."
    return [f"If one node is lost, the other node continues alone. {first}"]


def check_voter_loss(context: Context, without: tuple[str, ...]) -> QuorumWhatIfResponse:
    """Check whether the cluster would keep its quorum without these voters. Nothing is changed.

    Raises Refused if a name is unknown.
    """
    view, problems = context.view, list[Problem]()
    names = [
        name for name in without if name and name.casefold() not in {QUORUM_RESOURCE_NAME, WITNESS_HOST_NAME, "quorum"}
    ]
    lost = set(find_nodes(view, names, problems, "without"))
    if "" in without:
        problems.append(error("node_name_empty", where="without"))
    if len(names) + without.count("") < len(without):
        lost.add(QUORUM_RESOURCE_VOTER_ID)
        if QUORUM_RESOURCE_VOTER_ID not in view.authority.voters:
            problems.append(error("no_quorum_resource", where="without"))
    if problems:
        raise Refused(problems)
    holds = keeps_quorum_without(view, lost)
    return QuorumWhatIfResponse(without=without, answer=0 if holds else 1, quorum="kept" if holds else "lost")
