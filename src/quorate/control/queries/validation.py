"""Build the `quorate validate` report from each node's system information and heartbeat statistics."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from quorate.control.execution.context import Context
from quorate.control.execution.read_context import ReadContext
from quorate.control.nodes.join import validate_join_request
from quorate.control.queries.status import cluster_status
from quorate.core.validation.measurements import Measurements
from quorate.core.validation.report import build_report
from quorate.model.cluster.enrolment import EnrolmentRequest
from quorate.model.problems import Problem, Refused, error
from quorate.schema.networks import HeartbeatPathView
from quorate.schema.validation import MachineInventory, NetworkMeasurement, ValidationReport


def validation_report(
    context: ReadContext,
    responses: Mapping[str, MachineInventory | None],
    clocks_s: Mapping[str, float],
    paths: Iterable[HeartbeatPathView],
    at: str,
) -> ValidationReport:
    """Build the validation report of a running cluster. Raises Refused if this node has not read etcd yet.

    `responses` has each queried node's system information, or None if the node did not respond. `clocks_s` says how
    many seconds each node's clock is ahead of this node's.
    """
    status = cluster_status(context)
    measured = Measurements(
        machines={name: facts for name, facts in responses.items() if facts is not None},
        unreachable={node.name: "no response" for node in status.nodes if responses.get(node.name) is None},
        clocks_s=clocks_s,
        paths=tuple(_measured_path(path) for path in paths if path.measured and path.heard),
        cluster=status.name,
        cluster_problems=(*status.problems, *status.advice),
    )
    return build_report(measured, at)


def join_problems_by_machine(
    context: Context, machines: Mapping[str, EnrolmentRequest], *, replaces: bool
) -> dict[str, tuple[Problem, ...]]:
    """Return, for each machine, everything that would prevent it from joining the cluster now.

    Raises Refused if this node has not read the store yet.
    """
    view = context.view
    if view.cluster is None:
        raise Refused([error("cluster_not_formed")])
    cluster, now_s = view.cluster.record, context.wall_time_s()
    return {
        name: tuple(validate_join_request(view, cluster, request, now_s, replaces=replaces))
        for name, request in machines.items()
    }


def _measured_path(path: HeartbeatPathView) -> NetworkMeasurement:
    return NetworkMeasurement(
        sender=path.sender,
        receiver=path.hearer,
        network=path.network,
        sent=path.expected,
        received=path.expected - path.missing,
        round_trip_us=path.round_trip_us,
    )
