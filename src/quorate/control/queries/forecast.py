"""Answer what-if queries: predict the effects of a change or a failure (`core.forecast.simulate`).

A forecast can take seconds, so only a worker process calls these functions.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from quorate.control.execution.lookup import find_nodes
from quorate.control.execution.names import unknown_name_error
from quorate.control.execution.read_context import ReadContext, cache_freshness
from quorate.control.queries.emergency_checks import fence_check_warnings
from quorate.control.queries.explain import decision_time_now
from quorate.control.queries.objects import to_reason_views
from quorate.core.forecast.losses import LossForecast, predict_loss
from quorate.core.forecast.simulate import BlockedGroup, ForecastStep, Prediction, predict, predict_baseline
from quorate.core.group_run.durations import estimate_downtime_ms, last_durations
from quorate.core.membership.keep_running import all_keep_running
from quorate.core.placement.readiness import unready_reason
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.fault_domains import fault_domains, nodes_in_domain
from quorate.core.view.reasons import describe_assignment_cause, format_reason, node_name
from quorate.model import keys
from quorate.model.base import encode, replace
from quorate.model.cluster.fault_domains import FAULT_DOMAIN_KINDS
from quorate.model.problems import Problem, Refused, error
from quorate.model.quorum.configuration import LIGHT_WITNESS_STORAGE_KINDS, QUORUM_RESOURCE_VOTER_ID
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.probation import settings_digest
from quorate.model.resources.workload import Reason, should_group_be_online
from quorate.schema.objects import Freshness, ReasonView
from quorate.schema.previews import (
    FailureImpactView,
    Forecast,
    LossKind,
    PredictedStepView,
    Preview,
    UnavailableGroupView,
)


def preview_change(context: ReadContext, changed_view: ClusterView, of: str, *, has_changes: bool = True) -> Preview:
    """Predict which groups the cluster would start, stop or move if its state were `changed_view`.

    The prediction modifies `changed_view`, so the caller cannot reuse it.
    """
    current, decision_time, seen = (
        context.view.copy_with_writes(()),
        decision_time_now(context),
        cache_freshness(context),
    )
    changed_view.apply_writes(tuple(_failed_with_previous_settings(current, changed_view)))
    found = predict(current, changed_view, decision_time)
    return replace(_preview_with_names(current, changed_view, found, seen, of), has_changes=has_changes)


def _failed_with_previous_settings(current: ClusterView, changed: ClusterView) -> Iterator[tuple[str, bytes]]:
    """Yield the statuses of groups whose failed resources get new settings, with the settings that have failed.

    An owner remembers these, and therefore retries at once. Its stored status does not have them.
    """
    for (node, group), known in current.facts.items():
        failed = {
            own: replace(status, started_with=settings_digest(current.resources[own].record))
            for own, status in known.record.resources.items()
            if status.retry_at_s and own in current.resources and changed.resources.get(own) != current.resources[own]
        }
        if failed and (node, group) in changed.facts:
            status = replace(known.record, resources=known.record.resources | failed)
            yield keys.group_status_key(node, group), encode(status)


def preview_node_loss(context: ReadContext, names: str) -> Preview:
    """Predict what would happen if one or more nodes were lost at the same time.

    The names are separated by commas. Raises Refused if a name is unknown.
    """
    problems: list[Problem] = []
    lost = find_nodes(context.view, map(str.strip, names.split(",")), problems, "node")
    if problems:
        raise Refused(problems)
    shown = ", ".join(node_name(context.view, node) for node in lost)
    return _preview_loss(context, frozenset(lost), f"the loss of {'nodes' if len(lost) > 1 else 'node'} {shown}")


def preview_quorum_loss(context: ReadContext) -> Preview:
    """Return what would happen if the quorum resource or the witness were lost.

    Raises Refused if the cluster has neither a quorum resource nor a witness.
    """
    if not _has_quorum_resource(context.view):
        raise Refused([error("no_quorum_resource")])
    return _preview_loss(
        context, frozenset({QUORUM_RESOURCE_VOTER_ID}), f"the loss of the {_quorum_name(context.view)}"
    )


def _quorum_name(view: ClusterView) -> str:
    if view.quorum_spec.kind in LIGHT_WITNESS_STORAGE_KINDS:
        return "light witness"
    return "witness" if view.quorum_spec.kind == "witness" else "quorum storage"


def _has_quorum_resource(view: ClusterView) -> bool:
    return QUORUM_RESOURCE_VOTER_ID in view.authority.voters or view.quorum_spec.model == "light_witness"


def preview_site_loss(context: ReadContext, name: str) -> Preview:
    """Return what would happen if all nodes of a site were lost. Raises Refused if there is no such site."""
    sites = nodes_by_site(context.view)
    nodes = next((nodes for site, nodes in sites.items() if site.casefold() == name.casefold()), None)
    if not any(sites):
        raise Refused([error("no_sites", where="site")])
    if nodes is None or not name:
        raise Refused([unknown_name_error("site", name, [site for site in sites if site], "site")])
    return _preview_loss(context, nodes, f"the loss of site {name}")


def preview_domain_loss(context: ReadContext, name: str) -> Preview:
    """Predict what would happen if all nodes of a fault domain were lost. Raises Refused if it does not exist."""
    domains = fault_domains(context.view)
    one = domains.get(name.casefold())
    if one is None:
        raise Refused([unknown_name_error("fault domain", name, [each.name for each in domains.values()], "name")])
    nodes = nodes_in_domain(context.view, name)
    if not nodes:
        raise Refused([error("fault_domain_empty", where="name", kind=one.kind, name=one.name)])
    return _preview_loss(context, nodes, f"the loss of {one.kind} {one.name}")


def nodes_by_site(view: ClusterView) -> dict[str, frozenset[int]]:
    """Return the nodes of each site. Nodes without a site are under the key `""`.

    Site names are case-insensitive. Each key uses the spelling of the site's lowest-numbered node.
    """
    spellings: dict[str, str] = {}
    found: dict[str, frozenset[int]] = {}
    for node, known in sorted(view.nodes.items()):
        spelling = spellings.setdefault(known.record.site.casefold(), known.record.site)
        found[spelling] = found.get(spelling, frozenset()) | {node}
    return found


def _preview_loss(context: ReadContext, lost: frozenset[int], of: str) -> Preview:
    current, decision_time, seen = (
        context.view.copy_with_writes(()),
        decision_time_now(context),
        cache_freshness(context),
    )
    found = predict_loss(current, lost, decision_time)
    return replace(
        _preview_with_names(current, current, found.prediction, seen, of),
        keeps_majority=found.keeps_majority,
        keeps_running=all_keep_running(current),
        further_losses=found.further,
        needs_proof=tuple(current.groups[group].record.name for group in found.missing_proof),
        fence_problems=tuple(one.what for one in fence_check_warnings(current, lost)),
        commits_wait=tuple(current.groups[group].record.name for group in found.commits_wait),
    )


def forecast_failures(context: ReadContext) -> Forecast:
    """Return what would happen if any one node, any one fault domain or the quorum resource were lost now."""
    current, decision_time, seen = (
        context.view.copy_with_writes(()),
        decision_time_now(context),
        cache_freshness(context),
    )
    usual = predict_baseline(current, decision_time)
    losses = (
        _loss_view(current, seen, kind, name, predict_loss(current, lost, decision_time, usual))
        for kind, name, lost in _losses(current)
    )
    return Forecast(as_of=seen, losses=tuple(losses))


def _losses(view: ClusterView) -> Iterator[tuple[LossKind, str, frozenset[int]]]:
    for node in sorted(view.authority.up().keys() & view.nodes.keys()):
        yield "node", node_name(view, node), frozenset({node})
    sites = nodes_by_site(view)
    for site, nodes in sorted(sites.items()) if len(sites) > 1 else ():
        yield "site", site or "(no site)", nodes
    seen = {frozenset({node}) for node in view.nodes} | set(sites.values())
    for one in sorted(
        fault_domains(view).values(), key=lambda one: (FAULT_DOMAIN_KINDS.index(one.kind), one.name.casefold())
    ):
        nodes = nodes_in_domain(view, one.name)
        if one.kind != "site" and nodes and nodes not in seen:  # the same nodes have the same forecast
            seen.add(nodes)
            yield one.kind, one.name, nodes
    if _has_quorum_resource(view):
        yield "quorum", _quorum_name(view), frozenset({QUORUM_RESOURCE_VOTER_ID})


def _loss_view(view: ClusterView, seen: Freshness, kind: LossKind, name: str, loss: LossForecast) -> FailureImpactView:
    shown = _preview_with_names(view, view, loss.prediction, seen, name, reason_data=False)
    moved = replace(loss.prediction, steps=loss.moved)
    return FailureImpactView(
        lost=name,
        kind=kind,
        keeps_majority=loss.keeps_majority,
        keeps_running=all_keep_running(view),
        further_losses=loss.further,
        moves=_preview_with_names(view, view, moved, seen, name, reason_data=False).steps,
        unserved=tuple(one for one in shown.unserved if not one.before),
        needs_proof=tuple(view.groups[group].record.name for group in loss.missing_proof),
        commits_wait=tuple(view.groups[group].record.name for group in loss.commits_wait),
    )


def _preview_with_names(
    current: ClusterView,
    changed_view: ClusterView,
    found: Prediction,
    seen: Freshness,
    of: str,
    *,
    reason_data: bool = True,
) -> Preview:
    """Convert a prediction into an API response, replacing object ids with names.

    Renamed objects appear under their new names. With `reason_data`, machine-readable reasons are included.
    """

    def group(given: str) -> str:
        return next(
            (view.group_name(given) for view in (changed_view, current) if strip_instance_suffix(given) in view.groups),
            given,
        )

    def resource(given: str) -> str:
        known = changed_view.resources.get(strip_instance_suffix(given)) or current.resources.get(
            strip_instance_suffix(given)
        )
        return known.record.name if known is not None else given

    def node(given: int) -> str:
        return node_name(changed_view, given) if given else ""

    def data(reasons: tuple[Reason, ...]) -> tuple[ReasonView, ...]:
        return to_reason_views(changed_view, reasons) if reason_data else ()

    away_ms = _estimate_downtimes(current, changed_view, found.steps)
    steps = tuple(
        PredictedStepView(
            group=group(step.group),
            what=step.what,
            source=node(step.source),
            target=node(step.target),
            why=(
                *((describe_assignment_cause(step.cause),) if step.cause and step.what != "stay" else ()),
                *(format_reason(changed_view, reason) for reason in step.reasons),
            ),
            reason_data=data(step.reasons),
            resources=tuple(resource(one) for one in step.resources),
            anyway=step.anyway,
            downtime_ms=0 if step.delays else away_ms.get(number, 0),
            delays=tuple(format_reason(changed_view, reason) for reason in step.delays),
            not_ready=why.detail if (why := _unready(current, step)) is not None else "",
        )
        for number, step in enumerate(found.steps)
    )

    def to_views(kept: tuple[BlockedGroup, ...]) -> tuple[UnavailableGroupView, ...]:
        return tuple(
            UnavailableGroupView(
                group=group(one.group),
                node=node(one.node),
                why=tuple(format_reason(changed_view, reason) for reason in one.waits),
                reason_data=data(one.waits),
                before=one.before,
            )
            for one in kept
        )

    unserved, waiting = to_views(found.unserved), to_views(found.waiting)
    return Preview(as_of=seen, of=of, steps=steps, unserved=unserved, waiting=waiting, settled=found.settled)


def _unready(view: ClusterView, step: ForecastStep) -> Reason | None:
    is_arrival = step.what in {"move", "place"} and should_group_be_online(view.intent(step.group))
    return unready_reason(view, step.group, step.target) if is_arrival else None


def _estimate_downtimes(
    current: ClusterView, changed_view: ClusterView, steps: Sequence[ForecastStep]
) -> dict[int, int]:
    """Estimate the downtime in ms (0 if unknown) of each group that stops once and starts again.

    Each key is an index into `steps`: the group's move step if the group moves, or its start step if it restarts.
    """
    steps_of: dict[str, list[int]] = {}
    for number, step in enumerate(steps):
        steps_of.setdefault(step.group, []).append(number)
    found: dict[int, int] = {}
    for group, numbers in steps_of.items():
        changes = [number for number in numbers if steps[number].resources]
        if [steps[number].what for number in changes] != ["stop", "start"]:
            continue
        stop, start = changes
        shown = next((number for number in numbers if steps[number].what == "move"), start)
        found[shown] = estimate_downtime_ms(
            changed_view.resources_of.get(group, {}),
            last_durations(current, group),
            steps[stop].resources,
            steps[start].resources,
        )
    return found
