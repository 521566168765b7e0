"""The handler for backups and restores of a database."""

from __future__ import annotations

import msgspec

from quorate.api.call import Call
from quorate.control.groups.adoption import database_of, own_history
from quorate.core.reasons import node_name
from quorate.model.base import replace
from quorate.model.problems import Refused, error
from quorate.model.resources.database_jobs import JOB_VERB, DatabaseJob, DatabaseJobRequest


async def database_job(call: Call[DatabaseJobRequest]) -> DatabaseJob:
    """Begin a backup, a restore or a question about them on one node, or return the state of this job.

    A restore only makes a new folder. The database uses it after an adoption.
    """
    context, request = call.context, call.body
    spec = database_of(context.view, request.group)
    data, timeline = own_history(context.view, spec)
    request = replace(request, own_data=data, own_timeline=timeline)
    answer = await context.control(spec.id, JOB_VERB, msgspec.to_builtins(request))
    if answer.problem:
        node = node_name(context.view, context.node)
        raise Refused([error("database_job_failed", where="node", node=node, why=answer.problem)])
    return msgspec.convert(answer.body, DatabaseJob)
