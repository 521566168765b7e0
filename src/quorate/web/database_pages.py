"""The page with the backups of a PostgreSQL database, and the jobs that it starts.

A job runs on a node. The console only polls it, so the job also finishes if the console restarts.
"""

from __future__ import annotations

import asyncio
import datetime as dt
import math
import os
import shlex
import time
from collections.abc import Callable
from typing import Final, Literal

from starlette.requests import Request
from starlette.responses import RedirectResponse, Response

from quorate.model.base import LocalValue, replace
from quorate.model.problems import Problem, error, quote_name
from quorate.model.resources.database_jobs import POSTGRESQL_TYPE, DatabaseJobRequest, DatabaseJobStatus, RestoreTarget
from quorate.output.cluster_summary import ClusterSummary
from quorate.output.service_templates import BACKUPS_FIELD, backup_options
from quorate.runtime.tasks import start_task
from quorate.schema import api
from quorate.schema.groups import AdoptionRequest
from quorate.schema.objects import GroupView, ResourceView
from quorate.schema.resources import ResourceChange
from quorate.web.daemon_client import DaemonClient, RequestFailed
from quorate.web.dialogs import DialogHandler
from quorate.web.pages.dialog import Dialog, Form, FormField
from quorate.web.pages.edits import edit_dialog
from quorate.web.pages.remedies import object_path
from quorate.web.pages.settings import format_value
from quorate.web.renderer import Renderer
from quorate.web.security import read_form

POLL_INTERVAL_S: Final = 0.5
PAGE_WAIT_S: Final = 2.0
"""How long a page waits for a job. It shows a later result by itself."""
MAX_FAILED_POLLS: Final = 1200
"""Ten minutes, in which a daemon can restart, or an administrator can sign in again."""
LIST_MAX_AGE_S: Final = 60.0
FAILED_LIST_MAX_AGE_S: Final = 5.0
_ACTIONS: Final[dict[str, Literal["backup", "verify", "restore"]]] = {
    "backup": "backup",
    "full": "backup",
    "verify": "verify",
    "restore": "restore",
}


class Job(LocalValue):
    """A job that this console has started, with its last known state."""

    node: str
    request: DatabaseJobRequest
    basis: object
    """The state of the group from which the job began (`_basis`)."""
    status: DatabaseJobStatus = DatabaseJobStatus()
    problems: tuple[Problem, ...] = ()
    ended_s: float = math.inf
    """The monotonic time at which the job succeeded or failed."""

    @property
    def is_running(self) -> bool:
        """Return True until the job has succeeded or failed."""
        return self.ended_s == math.inf


class DatabasePages:
    """Request handlers for the backups of a database. `changed` makes open pages refresh."""

    def __init__(
        self, daemon: DaemonClient, renderer: Renderer, dialogs: DialogHandler, changed: Callable[[], None]
    ) -> None:
        self._daemon, self._renderer, self._dialogs, self._changed = daemon, renderer, dialogs, changed
        self._lists: dict[str, Job] = {}
        self._jobs: dict[str, Job] = {}
        """The last backup, verification or restore, by the id of its group. Only administrators may see it."""
        self._session = ""
        """The session of the administrator who has last opened the page. A job can outlast the one that started it."""
        self._polling = set[asyncio.Task[None]]()

    def close(self) -> None:
        """Stop polling."""
        for task in self._polling:
            task.cancel()

    async def backups(self, request: Request, session: str) -> Response:
        """Show the backups of a database, and the last job. A POST starts a backup, a verification or a restore."""
        summary, group = await self._find(request, session)
        is_allowed, problems = summary.me.role == "administrator", tuple[Problem, ...]()
        self._session = session if is_allowed else self._session
        if request.method == "POST" and not (problems := await self._submit(summary, group, request)):
            return RedirectResponse(request.url.path, 303)
        if (job := self._jobs.get(group.id)) is not None and job.problems and job.basis != _basis(group):
            del self._jobs[group.id]  # its cause may be gone
        if is_allowed and group.owner and _is_outdated(self._lists.get(group.id), group):
            await self._start(self._lists, group, DatabaseJobRequest(group=group.name, id="", action="list"))
        return self._renderer.show(
            "database-backups.html",
            session,
            summary,
            "groups",
            group=group,
            server=_server(group),
            listed=self._lists.get(group.id) if is_allowed else None,
            job=self._jobs.get(group.id) if is_allowed else None,
            problems=problems,
            to_time=(await read_form(request)).get("to_time", ""),
            time_text=lambda at_s: f"{dt.datetime.fromtimestamp(at_s, summary.clock.now.tzinfo):%Y-%m-%d %H:%M:%S %Z}",
        )

    async def set_up_backups(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog with the repository of a database's backups, or save it."""
        summary, group = await self._find(request, session)
        if (server := _server(group)) is None:
            raise RequestFailed(404, (error("page_unknown", path=request.url.path),))
        name = BACKUPS_FIELD.name

        def build(edited: Form) -> Dialog:
            text = edited.get(name, format_value(server.properties.get(name)))
            change = ResourceChange(properties={name: [*backup_options({name: text})] or None})
            return Dialog(
                "Set up the backups of {}",
                group.name,
                api.CHANGE_RESOURCE(server.full_name, body=change),
                request.url.path,
                f"{object_path('groups', group.name)}/backups",
                shlex.join(("quorate", "resource", "set", server.full_name, f"{name}={text}")),
                "groups",
                (FormField(name, "Repository", text, hint=BACKUPS_FIELD.hint, is_long=True),),
                "Every node needs pgBackRest. The first backup begins after a rolling restart, which this page offers.",
            )

        return await self._dialogs.respond(session, summary, edit_dialog(build, form), form)

    async def use_restored_data(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that gives a stopped database the data of the last restore, or apply it."""
        summary, group = await self._find(request, session)
        job, back = self._jobs.get(group.id), f"{object_path('groups', group.name)}/backups"
        if summary.me.role != "administrator" or job is None or job.status.found is None:
            return RedirectResponse(back, 303)
        directory = job.status.found.directory
        dialog = Dialog(
            "Replace the data of {}",
            group.name,
            api.ADOPT_DATA(group.name, body=AdoptionRequest(node=job.node, directory=directory)),
            request.url.path,
            back,
            shlex.join(("quorate", "replica", "adopt", group.name, "--node", job.node, "--directory", directory)),
            "groups",
            note=f"The data in {directory} on {job.node} replace the data on all nodes. Later commits are lost.",
            typed_name=group.name,
        )
        response = await self._dialogs.respond(session, summary, dialog, form)
        if isinstance(response, RedirectResponse):
            self._jobs.pop(group.id, None)
        return response

    async def _find(self, request: Request, session: str) -> tuple[ClusterSummary, GroupView]:
        group = self._daemon.read(session, api.SHOW_GROUP(request.path_params["name"]))
        return await asyncio.gather(self._renderer.summary(session), group)

    async def _submit(self, summary: ClusterSummary, group: GroupView, request: Request) -> tuple[Problem, ...]:
        form = await read_form(request)
        action, text, time_s = _ACTIONS.get(form.get("job", "")), form.get("to_time", "").strip(), 0.0
        if action is None or summary.me.role != "administrator":
            raise RequestFailed(403, (error("page_unknown", path=request.url.path),))
        if not group.owner:
            return (error("group_without_owner", group=group.name),)
        if action == "restore" and text and (time_s := summary.clock.parse_local(text)) <= 0:
            return (error("field_form", where="to_time", text=quote_name(text), example="2026-12-24 18:30:00"),)
        if (job := self._jobs.get(group.id)) is None or not job.is_running:  # a second click starts nothing
            wanted = DatabaseJobRequest(
                group=group.name,
                id="",
                action=action,
                is_full=form["job"] == "full",
                target=RestoreTarget(time_s=time_s),
                will_adopt=action == "restore",
            )
            await self._start(self._jobs, group, wanted)
        return ()

    async def _start(self, jobs: dict[str, Job], group: GroupView, request: DatabaseJobRequest) -> None:
        previous = jobs[group.id].status if jobs is self._lists and group.id in jobs else DatabaseJobStatus()
        jobs[group.id] = Job(group.owner, replace(request, id=os.urandom(4).hex()), _basis(group), previous)
        task = start_task(self._poll(jobs, group.id), "database job")
        self._polling.add(task)
        task.add_done_callback(self._polling.discard)
        await asyncio.wait({task}, timeout=PAGE_WAIT_S)

    async def _poll(self, jobs: dict[str, Job], group: str) -> None:
        """Poll a job until it ends. The node limits its duration."""
        job, failures = jobs[group], 0
        while job.is_running:
            try:
                status = await self._daemon.change(self._session, api.RUN_DATABASE_JOB(job.node, body=job.request))
            except RequestFailed as refused:
                failures += 1
                is_lost = refused.status in {401, 403, 429} or refused.status >= 500  # the job itself may still run
                if not is_lost or failures > MAX_FAILED_POLLS or job.request.action == "list":
                    job = replace(job, problems=refused.problems, ended_s=time.monotonic())
            else:
                failures = 0
                if status.is_done:
                    job = replace(job, status=status, ended_s=time.monotonic())
                else:
                    job = replace(job, status=replace(job.status, progress=status.progress))
            if job != jobs.get(group):
                jobs[group] = job
                self._changed()
            if job.is_running:
                await asyncio.sleep(POLL_INTERVAL_S)
        if job.request.action == "backup" and not job.problems:
            self._lists[group] = job
        elif job.request.action == "list" and job.problems:  # an open page then tries again
            await asyncio.sleep(FAILED_LIST_MAX_AGE_S)
            self._changed()


def _server(group: GroupView) -> ResourceView | None:
    return next((one for one in group.resources if one.type == POSTGRESQL_TYPE), None)


def _basis(group: GroupView) -> object:
    """Return what a job's result depends on: the owner, the state, the settings, and the last backup."""
    backups = group.replication and group.replication.backups
    return group.owner, group.state, [one.properties for one in group.resources], backups and backups.backup_s


def _is_outdated(listed: Job | None, group: GroupView) -> bool:
    if listed is None or listed.is_running:
        return listed is None
    max_age_s = FAILED_LIST_MAX_AGE_S if listed.problems else LIST_MAX_AGE_S
    return listed.basis != _basis(group) or time.monotonic() - listed.ended_s >= max_age_s
