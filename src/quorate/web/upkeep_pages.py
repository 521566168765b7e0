"""The pages for routine checks of a cluster: readiness, validation, cluster backups and the configuration file."""

from __future__ import annotations

import asyncio
from typing import Final

from starlette.requests import Request
from starlette.responses import Response

from quorate.adapters.backup_files import backup_name
from quorate.adapters.encryption import derive_passphrase_key, new_scrypt_parameters
from quorate.model.backup.archive import BackupRequest
from quorate.model.problems import Problem, error
from quorate.output.validation import machine_result, overall_result, report_problems
from quorate.runtime.threads import in_thread
from quorate.schema import api
from quorate.web.daemon_client import DaemonClient, RequestFailed
from quorate.web.pages.pagination import CURSOR_PARAMETER, page_links
from quorate.web.renderer import Renderer
from quorate.web.security import MAX_FORM_BYTES, read_form

READINESS_GROUPS_PER_PAGE: Final = 25
"""Each group costs one request to the daemon."""
MAX_EDITABLE_CHARS: Final = MAX_FORM_BYTES // 2
"""URL encoding lengthens a configuration file."""


class UpkeepPages:
    """Request handlers of the pages for readiness, validation, cluster backups and the configuration file."""

    def __init__(self, daemon: DaemonClient, renderer: Renderer) -> None:
        self._daemon, self._renderer = daemon, renderer
        self._deriving = asyncio.Lock()
        """scrypt needs 128 MiB, and the memory of the console is limited."""

    async def readiness(self, request: Request, session: str) -> Response:
        """Show for each group on which nodes it would start."""
        summary, after = await self._renderer.summary(session), request.query_params.get(CURSOR_PARAMETER, "")
        groups = sorted((one.name for one in summary.status.groups if one.resources), key=str.casefold)
        left = [name for name in groups if name.casefold() > after.casefold()]
        shown = left[:READINESS_GROUPS_PER_PAGE]
        rows = [await self._daemon.read(session, api.SHOW_READINESS(name)) for name in shown]
        links = page_links("/readiness", request.query_params.multi_items(), shown[-1] if left != shown else "")
        return self._renderer.show("readiness.html", session, summary, "groups", rows=rows, links=links)

    async def validation(self, request: Request, session: str) -> Response:
        """Offer a validation of the cluster. A POST runs it, and shows the report."""
        summary = await self._renderer.summary(session)
        report = await self._daemon.read(session, api.VALIDATE_CLUSTER()) if request.method == "POST" else None
        return self._renderer.show(
            "validate.html",
            session,
            summary,
            "settings",
            report=report,
            verdict=overall_result(report) if report else "",
            problems=report_problems(report) if report else (),
            machine_result=machine_result,
        )

    async def configuration(self, request: Request, session: str) -> Response:
        """Show the configuration as a file, or download it."""
        summary, found = await asyncio.gather(
            self._renderer.summary(session), self._daemon.read(session, api.EXPORT_CONFIGURATION())
        )
        if "download" in request.query_params:
            return _download("cluster.yaml", found.text.encode())
        is_editable = len(found.text) <= MAX_EDITABLE_CHARS
        return self._renderer.show(
            "configuration.html", session, summary, "settings", text=found.text, is_editable=is_editable
        )

    async def backups(self, request: Request, session: str) -> Response:
        """Show the last scheduled backup of the cluster database. A POST takes a backup, and downloads it."""
        summary, problems = await self._renderer.summary(session), tuple[Problem, ...]()
        if request.method == "POST":
            form = await read_form(request)
            try:
                body = await self._backup_request(form, summary.me.role)
                made = await self._daemon.change(session, api.TAKE_BACKUP(body=body))
            except RequestFailed as refused:
                problems = refused.problems
            else:
                return _download(backup_name(made.manifest), made.archive)
        return self._renderer.show("backups.html", session, summary, "settings", problems=problems)

    async def _backup_request(self, form: dict[str, str], role: str) -> BackupRequest:
        if (passphrase := form.get("passphrase", "")) != form.get("again", ""):
            raise RequestFailed(422, (error("passphrases_differ"),))
        if not passphrase or role != "administrator":  # the daemon refuses other roles, who must not cost a derivation
            return BackupRequest()
        parameters = new_scrypt_parameters()
        async with self._deriving:
            return BackupRequest(
                passphrase=parameters, key=await in_thread(derive_passphrase_key, passphrase, parameters)
            )


def _download(name: str, content: bytes) -> Response:
    headers = {"content-disposition": f'attachment; filename="{name}"'}
    return Response(content, headers=headers, media_type="application/octet-stream")
