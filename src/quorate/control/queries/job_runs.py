"""Show the past runs of a Scheduled Job resource, as recorded in the store by its owner node."""

from __future__ import annotations

from quorate.control.execution.context import Context
from quorate.control.execution.executor import read_store
from quorate.control.execution.group_state import resource_status
from quorate.control.execution.lookup import find_or_refuse, find_resource
from quorate.control.execution.read_context import cache_freshness, format_rfc3339
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model import keys
from quorate.model.base import decode
from quorate.model.problems import Refused, error
from quorate.model.resources.group_data import read_group_data
from quorate.model.resources.job_runs import JobRun, JobRuns, job_runs_key
from quorate.model.resources.workload import ResourceSpec
from quorate.schema.resources import JobRunList, JobRunState, JobRunView

SCHEDULED_JOB_TYPE = "scheduled_job"


async def list_job_runs(context: Context, name: str) -> JobRunList:
    """Return the recent runs of a job, newest first. May raise Refused, TemporarilyRefused or CorruptData."""
    view = context.view
    spec = find_or_refuse(find_resource, view, name)
    if spec.type != SCHEDULED_JOB_TYPE:
        raise Refused([error("resource_without_runs", where="resource", resource=view.resource_name(spec))])
    place = keys.RESOURCE_DATA + spec.id
    stored = read_group_data(await read_store(context, (place,)), place).keys.get(job_runs_key(spec.id))
    known = decode(stored.value, JobRuns, place).runs if stored is not None else ()
    shown = [_view(run, runs=run is known[-1] and _is_still_running(view, spec, run)) for run in reversed(known)]
    return JobRunList(as_of=cache_freshness(context), resource=view.resource_name(spec), runs=tuple(shown))


def _is_still_running(view: ClusterView, spec: ResourceSpec, run: JobRun) -> bool:
    status, assignment = resource_status(view, spec), view.assignments.get(spec.group)
    owner = node_name(view, assignment.record.owner) if assignment is not None else ""
    return not run.ended_s and owner == run.node and status.state == "online" and status.changed_at_s <= run.began_s


def _view(run: JobRun, *, runs: bool) -> JobRunView:
    state: JobRunState = "running" if runs else "interrupted"
    if run.ended_s:
        state = "succeeded" if run.succeeded else "failed"
    return JobRunView(
        due_at=format_rfc3339(run.due_s),
        cause=run.cause,
        node=run.node,
        began_at=format_rfc3339(run.began_s),
        duration_s=round(run.ended_s - run.began_s, 3) if run.ended_s else None,
        state=state,
        result=run.result,
    )
