"""The handler for backing up and restoring a user's database."""

from __future__ import annotations

import msgspec

from quorate.api.call import ApiCall
from quorate.control.backup.rebuild import refuse_during_rebuild
from quorate.control.groups.adoption import data_id_and_generation, database_resource_of
from quorate.core.group_run.unmanaged import unmanaged_server_errors
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.problems import Refused, error
from quorate.model.resources.database_jobs import (
    DATABASE_JOB_OPERATION,
    POSTGRESQL_DATA_DIRECTORY,
    DatabaseJobRequest,
    DatabaseJobStatus,
    substitute_group_name,
)
from quorate.model.resources.node_overrides import effective_values


async def start_or_poll_database_job(call: ApiCall[DatabaseJobRequest]) -> DatabaseJobStatus:
    """Start or poll a job on one node that backs up or restores a user's database, or lists its backups.

    A restore only creates a new data directory. A separate `adopt` request switches the database to that directory.
    """
    context, request = call.context, call.body
    spec = database_resource_of(context.view, request.group)
    if request.will_adopt or request.action in {"backup", "archive", "take"}:
        refuse_during_rebuild(context.view)
    if request.will_adopt and (
        servers := unmanaged_server_errors(context.view, spec.id)
    ):  # their commits are not archived
        raise Refused(servers)
    data, timeline = data_id_and_generation(context.view, spec)
    others = (known.record for known in context.view.resources.values() if known.record.id != spec.id)
    directories = tuple(
        str(effective_values(one.properties, str(context.node)).get("data_directory", POSTGRESQL_DATA_DIRECTORY))
        for one in others
        if one.type == spec.type
    )
    request = replace(request, own_data=data, own_timeline=timeline, other_directories=directories)
    response = await context.control(spec.id, DATABASE_JOB_OPERATION, msgspec.to_builtins(request))
    if response.problem:
        node = node_name(context.view, context.node)
        raise Refused(
            [
                error(
                    "database_job_failed",
                    where="node",
                    node=node,
                    why=substitute_group_name(response.problem, request.group),
                )
            ]
        )
    job = msgspec.convert(response.body, DatabaseJobStatus)
    return replace(job, warnings=tuple(substitute_group_name(one, request.group) for one in job.warnings))
