"""Predict what would happen if a node, a site, or the witness or quorum disk were lost.

The lost nodes are marked as down in a copy of the cluster state. Each is assumed to be fenced by the strongest method
available for it: a fence device, else a watchdog, else lease expiry.

If quorum is lost, no group fails over. Groups on the surviving nodes then keep running only if these nodes can still
renew their leases, or keep running without one. The groups of such a node fail over only after fencing.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from quorate.core.fencing.available_proof import can_fence_automatically
from quorate.core.fencing.required_proof import fencing_shortfall
from quorate.core.forecast.replicas import groups_losing_required_replicas
from quorate.core.forecast.simulate import ForecastBaseline, ForecastStep, Prediction, predict
from quorate.core.membership.expulsion_limit import remaining_expulsions
from quorate.core.membership.keep_running import nodes_that_keep_running
from quorate.core.quorum.quorum_health import can_renew_without_store, failure_tolerance_without, keeps_quorum_without
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.decision_time import DecisionTime
from quorate.model import keys
from quorate.model.base import LocalValue, encode, replace
from quorate.model.cluster.membership import CoordinatorRecord, StopProof
from quorate.model.quorum.configuration import QUORUM_RESOURCE_VOTER_ID
from quorate.model.resources.workload import should_group_be_online
from quorate.schema.previews import ForecastStepKind


class LossForecast(LocalValue):
    """The predicted result of losing the voters in `lost`."""

    lost: tuple[int, ...]
    keeps_majority: bool
    prediction: Prediction
    further: int
    """How many more voter failures the cluster tolerates after this loss; negative if quorum is already lost."""
    missing_proof: tuple[str, ...]
    """Ids of the groups that would wait until an operator confirms that a lost node is off."""
    moved: tuple[ForecastStep, ...]
    """The net effect on each group that would move, go on hold, stop or start."""
    commits_wait: tuple[str, ...]
    """Ids of the groups that would keep their primary, but lose a standby without which their commits block."""


def predict_loss(
    view: ClusterView,
    lost: Iterable[int],
    decision_time: DecisionTime,
    usual: ForecastBaseline | None = None,
    *,
    needs_majority: bool = True,
) -> LossForecast:
    """Predict the effects of losing the voters in `lost`, which can be nodes, the witness or the quorum disk.

    If `needs_majority` is False, skip the quorum check and assume that the cluster keeps quorum.
    """
    lost_voters = tuple(sorted(set(lost)))
    may_fence = remaining_expulsions(view, decision_time.wall_s) != 0
    unfenced = {
        n
        for n in nodes_that_keep_running(view) & {*lost_voters}
        if not (may_fence and can_fence_automatically(view, n, "fenced"))
    }
    is_pair = view.quorum_spec.model == "fenced_pair"
    keeps = not needs_majority or (keeps_quorum_without(view, lost_voters) and not (is_pair and unfenced))
    stuck = frozenset(
        group
        for node in (lost_voters if is_pair and not keeps else unfenced)
        for group in view.occupancy.load(node).hosts
        if should_group_be_online(view.intent(group))
    )
    changed_copy = view.copy_with_writes(
        node_down_writes(view, {node for node in lost_voters if node != QUORUM_RESOURCE_VOTER_ID})
    )
    waiting = tuple(
        group
        for group in sorted(view.stored_groups)
        if group in stuck or (fencing_shortfall(changed_copy, group) and not fencing_shortfall(view, group))
    )
    leads = keeps and bool(changed_copy.authority.up())
    # The coordinator cannot declare the lost nodes down without a majority, so it still needs their acknowledgements.
    leases_end = not keeps and not (
        view.authority.up().keys().isdisjoint(lost_voters) and can_renew_without_store(view, view.authority.up())
    )
    commits_wait = groups_losing_required_replicas(view, changed_copy)
    found = predict(
        view, changed_copy, decision_time, leads=leads, leases_expire=leases_end, unfenced=stuck, baseline=usual
    )
    further = failure_tolerance_without(view, frozenset(lost_voters))
    return LossForecast(
        lost_voters,
        keeps,
        found,
        max(further, 0) if keeps and needs_majority else further,  # with a tie-breaker, one of two voters is enough
        waiting,
        tuple(_net_steps(view, changed_copy, found)),
        commits_wait,
    )


def _net_steps(before: ClusterView, after: ClusterView, found: Prediction) -> Iterator[ForecastStep]:
    """Merge each group's predicted steps into one step with the net effect, such as a move, and yield it."""
    steps: dict[str, list[ForecastStep]] = {}
    for step in found.steps:
        if not step.anyway:
            steps.setdefault(step.group, []).append(step)
    for group, own in steps.items():
        known, ended = before.assignments.get(group), after.assignments.get(group)
        if ended is None:
            continue
        source, target = known.record.owner if known is not None else 0, ended.record.owner
        kinds = [step.what for step in own]
        decided = next((step for step in reversed(own) if step.what not in {"stop", "start"}), None)
        what: ForecastStepKind
        if ended.record.phase == "hold" and "hold" in kinds:
            what = "hold"
        elif source != target:
            what = "move" if source else "place"
        elif "stop" in kinds or "start" in kinds:
            what = "stay" if {"stop", "start"} <= {*kinds} else "stop" if "stop" in kinds else "start"
        else:
            continue
        cause, reasons = (decided.cause, decided.reasons) if decided is not None else ("", ())
        yield ForecastStep(group, what, source, target, cause, reasons, delays=decided.delays if decided else ())


def node_down_writes(view: ClusterView, lost: set[int]) -> list[tuple[str, bytes]]:
    """Return the writes, as (key, value), with which the cluster would declare these nodes down."""
    up = view.authority.up()
    made: list[tuple[str, bytes]] = []
    for node in sorted(lost & up.keys()):
        record = up[node].record
        down = replace(record, state="down", suspicion=None, proof=_proof(view, node), attestation=None)
        made.append((keys.member_key(node), encode(down)))
    leader = view.authority.coordinator
    successors = sorted(up.keys() - lost)
    if leader is not None and leader.record.node in lost and successors:
        made.append((keys.COORDINATOR, encode(CoordinatorRecord(node=successors[0], epoch=leader.record.epoch + 1))))
    return made


def _proof(view: ClusterView, node: int) -> StopProof:
    if can_fence_automatically(view, node, "fenced"):
        return "fenced"
    return "watchdog" if can_fence_automatically(view, node, "watchdog") else "lease_over"
