"""Handlers for drills: failures that are injected on purpose to test failover."""

from __future__ import annotations

from quorate.api.call import ApiCall
from quorate.control.local_time import decision_time_at
from quorate.control.nodes import drills
from quorate.core.drills import drill_violations
from quorate.core.view.cluster_view import ClusterView
from quorate.model.cluster.drills import Drill
from quorate.model.problems import Problem, Refused
from quorate.schema.changes import ChangeResponse
from quorate.schema.drills import NewDrill


async def start_drill(call: ApiCall[NewDrill]) -> ChangeResponse:
    """Inject a failure, provided that no group would stay offline.

    A preview shows the effects of the failure, and reports as warnings any reasons for refusing the drill.
    """
    found = [] if call.committed is not None else await _check_drill(call)  # a committed drill is not checked again
    if found and not call.is_preview:
        raise Refused(found)
    return await call.run_change(
        lambda view, change_context: (
            drills.preview_drill(view, call.body, change_context, found)
            if call.is_preview
            else drills.start_drill(view, call.body, change_context)
        ),
        lambda _, done: drills.until_drill_ended(done.id),
    )


async def _check_drill(call: ApiCall[NewDrill]) -> list[Problem]:
    """Simulate a failover drill in a worker process, and return the reasons against starting the drill now."""
    context = call.context
    current, wall_s = context.view.copy_with_writes(()), context.wall_time_s()
    drill = drills.build_drill(current, call.body, call.change_context())
    return await call.worker.run(_find_violations, current, drill, wall_s)


def _find_violations(view: ClusterView, drill: Drill, wall_s: float) -> list[Problem]:
    return drill_violations(view, drill, decision_time_at(view, wall_s, {}))
