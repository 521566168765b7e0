"""Per-node metrics: the lease, the network paths, the latency of etcd, and event counters.

Only one node counts each cluster event, so the counters can be summed over all nodes. `control.queries.cluster_metrics`
has the cluster-wide metrics.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily, Metric

from quorate.control.execution.context import Context
from quorate.core.view.reasons import node_name
from quorate.model.cluster.versions import LOCAL_SOFTWARE_INFO
from quorate.telemetry import HISTOGRAM_BUCKETS_S, DurationHistogram


def node_metrics(context: Context) -> Iterator[Metric]:
    """Yield all metrics about this node. Call this only in the daemon's event loop."""
    name = node_name(context.view, context.node)
    found = GaugeMetricFamily(
        "quorate_node_info", "The name of this node, and the version that it runs.", labels=("node", "version")
    )
    found.add_metric((name, LOCAL_SOFTWARE_INFO.version), 1)
    yield found
    yield GaugeMetricFamily("quorate_node_release", "The release that this node runs.", LOCAL_SOFTWARE_INFO.release)
    yield GaugeMetricFamily(
        "quorate_node_is_coordinator", "1 if this node is the coordinator, otherwise 0.", context.leads()
    )
    yield GaugeMetricFamily(
        "quorate_node_cache_age_seconds",
        "The time since this node last knew that its cache of the cluster database was up to date.",
        round(context.cache_age_s(), 3),
    )
    yield from _lease_metrics(context)
    yield from _path_metrics(context)
    yield from _counters(context)


def _lease_metrics(context: Context) -> Iterator[Metric]:
    yield GaugeMetricFamily(
        "quorate_node_lease_duration_seconds", "The duration of a lease that was just renewed.", context.timings.lease_s
    )
    yield GaugeMetricFamily(
        "quorate_node_runs_without_lease",
        "1 if this node keeps its groups running without a majority now, otherwise 0.",
        (report := context.report()) is not None and report.runs_without_lease,
    )
    left_s = context.measurements.lease_left_s.value
    if left_s is not None:
        yield GaugeMetricFamily(
            "quorate_node_lease_lowest_remaining_seconds",
            "The shortest time for which the lease of this node was still valid, in the last one to two minutes.",
            left_s,
        )


def _path_metrics(context: Context) -> Iterator[Metric]:
    labels = ("peer", "network")
    works = GaugeMetricFamily(
        "quorate_path_works", "1 if heartbeats of the peer arrive here, otherwise 0.", labels=labels
    )
    loss = GaugeMetricFamily(
        "quorate_path_heartbeat_loss_ratio",
        "The part of the last heartbeats that did not arrive (0 to 1).",
        labels=labels,
    )
    round_trip = GaugeMetricFamily(
        "quorate_path_round_trip_seconds", "The average round trip time of heartbeats.", labels=labels
    )
    for path in context.paths():
        if path.node not in context.view.nodes:
            continue
        labelled = (node_name(context.view, path.node), path.network)
        works.add_metric(labelled, path.heard)
        loss.add_metric(labelled, path.missing / path.expected if path.expected else 0)
        if path.round_trip_us >= 0:
            round_trip.add_metric(labelled, path.round_trip_us / 1e6)
    yield from (works, loss, round_trip)


def _counters(context: Context) -> Iterator[Metric]:
    known, view = context.measurements, context.view
    yield _histogram(
        "quorate_store_request_duration_seconds",
        "How long the cluster database took to respond to this node.",
        "operation",
        known.store_latency,
    )
    yield _histogram(
        "quorate_takeover_phase_duration_seconds",
        "How long each phase of an incident took. The node that recorded the incident has counted it.",
        "phase",
        known.phases,
    )
    failovers = CounterMetricFamily(
        "quorate_failovers",
        "Groups that failed over. The node that recorded the incident has counted them.",
        labels=("cause",),
    )
    for cause, count in known.failovers.items():
        failovers.add_metric((cause,), count)
    yield failovers
    yield CounterMetricFamily(
        "quorate_moves",
        "Groups that moved because a person asked for it. The node that recorded the move has counted them.",
        known.moves,
    )
    restarts = CounterMetricFamily(
        "quorate_resource_restarts",
        "How often this node has started a resource again after a failure.",
        labels=("group", "resource"),
    )
    # A counter must be exported before it increases, because Prometheus sees only differences between samples.
    for group, assignment in view.assignments.items():
        members = view.resources_of.get(group, {}) if group in view.groups else {}
        for resource, spec in members.items():
            if assignment.record.owner == context.node or resource in known.restarts:
                restarts.add_metric((view.groups[group].record.name, spec.name), known.restarts[resource])
    yield restarts


def _histogram(name: str, text: str, label: str, measured: Mapping[str, DurationHistogram]) -> Metric:
    family = HistogramMetricFamily(name, text, labels=(label,))
    for value, durations in measured.items():
        buckets, sum_of_counts = [], 0
        for limit, count in zip((*map(str, HISTOGRAM_BUCKETS_S), "+Inf"), durations.counts, strict=True):
            sum_of_counts += count
            buckets.append((limit, sum_of_counts))
        family.add_metric((value,), buckets, durations.total_s)
    return family
