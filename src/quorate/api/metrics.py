"""Renders this node's metrics in the Prometheus text format (docs/howto/metrics.md)."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, override

from prometheus_client import CONTENT_TYPE_PLAIN_0_0_4, generate_latest
from prometheus_client.core import Metric
from prometheus_client.registry import Collector

from quorate.control.execution.context import Context
from quorate.control.execution.read_context import ReadContext, run_in_thread
from quorate.control.queries.cluster_metrics import cluster_metrics, should_export_cluster_metrics
from quorate.control.queries.node_metrics import node_metrics
from quorate.runtime.clock import boot_time_s

METRICS_CONTENT_TYPE: Final = CONTENT_TYPE_PLAIN_0_0_4


class _Collected(Collector):
    def __init__(self, metrics: Iterable[Metric]) -> None:
        self._metrics = metrics

    @override
    def collect(self) -> Iterable[Metric]:
        return self._metrics


async def render_metrics(context: Context) -> bytes:
    """Return all metrics of this node. Rendered in a thread, because a large cluster has thousands of lines."""
    own, with_cluster, report = list(node_metrics(context)), should_export_cluster_metrics(context), context.report()
    has_lease = report is None or report.lease_until > boot_time_s()
    heard = frozenset({context.node, *(one.peer.node for one in report.heard if not one.silent)} if report else ())

    def write(copy: ReadContext) -> bytes:
        of_cluster = cluster_metrics(copy, heard, has_lease=has_lease) if with_cluster else ()
        return generate_latest(_Collected([*own, *of_cluster]))

    return await run_in_thread(write, context)
