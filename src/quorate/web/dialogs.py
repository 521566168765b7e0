"""Previews a change to the cluster, and commits the change only after the user has seen the preview.

Every dialog shows the options, the predicted effects, a field for the user's reason, and the equivalent CLI command.
"""

from __future__ import annotations

import contextlib
import os
import shlex
from collections.abc import Mapping
from collections.abc import Set as AbstractSet
from typing import Final, Protocol

from starlette.responses import RedirectResponse, Response

from quorate.model.base import replace
from quorate.model.history.change_id import ULID_RANDOM_BYTES, create_change_id
from quorate.model.problems import Problem, error
from quorate.model.resources.node_overrides import OVERRIDE_SEPARATOR
from quorate.output.actions import STRANDED_PAIR_EFFECTS, action_effects
from quorate.output.cluster_summary import ClusterSummary
from quorate.schema import api
from quorate.schema.changes import ChangeResponse
from quorate.schema.previews import Preview
from quorate.web.daemon_client import DaemonClient, RequestFailed
from quorate.web.pages.dialog import SETTING_FIELD_PREFIX, Dialog
from quorate.web.results import FlashMessageStore, OperationResult

WAIT_BEFORE_REDIRECT_S: Final = 1.0
"""How long to wait for a change, so that a quick one has taken effect when the next page appears."""
PENDING_CHANGE_TIMEOUT_S: Final = 15.0
ROLES: Final = ("viewer", "operator", "administrator")


class PageRenderer(Protocol):
    """Renders a template in the console's layout."""

    def __call__(
        self, template: str, session: str, summary: ClusterSummary, section: str, /, **values: object
    ) -> Response:
        """Return the page."""
        ...


class DialogHandler:
    """Shows dialogs and commits their changes."""

    def __init__(self, daemon: DaemonClient, show: PageRenderer, results: FlashMessageStore, wait_s: float) -> None:
        self._daemon, self._show, self._results, self._wait_s = daemon, show, results, wait_s

    async def respond(self, session: str, summary: ClusterSummary, dialog: Dialog, form: Mapping[str, str]) -> Response:
        """Show the dialog, or commit its change if the user has seen the preview and confirmed it."""
        problems, has_changed = tuple[Problem, ...](), False
        reason = form.get("reason", "")
        if dialog.problems:
            return self._page(session, summary, dialog, form, None, dialog.problems, (), has_changed=False)
        if form.get("do") == "it":
            if dialog.typed_name and form.get("typed_name", "").strip() != dialog.typed_name:
                problems = (error("name_not_typed", where="typed_name", name=dialog.typed_name),)
            else:
                try:
                    await self._commit(
                        session, summary.me.time_s, dialog, seen=form.get("seen") or "none", reason=reason
                    )
                except RequestFailed as refused:
                    has_changed = any(problem.code == "preview_outdated" for problem in refused.problems)
                    problems = () if has_changed else refused.problems
                else:
                    return RedirectResponse(dialog.return_path, 303)
        preview, warnings = None, tuple[Problem, ...]()
        try:
            handle = await self._preview(session, dialog, reason)
            preview, warnings = handle.preview, handle.warnings
            if dialog.fenced_node and preview is not None:
                loss = await self._daemon.read(session, api.PREVIEW_NODE_LOSS(dialog.fenced_node))
                preview = replace(loss, digest=preview.digest, has_changes=True)
        except RequestFailed as refused:
            if _has_required_role(summary, dialog) or any(
                problem.code != "not_allowed" for problem in refused.problems
            ):
                problems = problems or refused.problems  # otherwise the dialog itself says which role is needed
        return self._page(session, summary, dialog, form, preview, problems, warnings, has_changed=has_changed)

    async def _preview(self, session: str, dialog: Dialog, reason: str) -> ChangeResponse:
        """Request a dry run of the dialog's change. Raises RequestFailed with all validation errors.

        If the user's `reason` text is too long, the API reports only that. A second request then finds the other
        errors.
        """
        request = dialog.request.with_query(preview=True)
        try:
            return await self._daemon.change(session, request.with_query(reason=reason))
        except RequestFailed as refused:
            if [problem.code for problem in refused.problems] != ["reason_too_long"]:
                raise
            try:
                await self._daemon.change(session, request)
            except RequestFailed as others:
                raise RequestFailed(refused.status, (*refused.problems, *others.problems)) from refused
            raise

    async def _commit(self, session: str, time_s: float, dialog: Dialog, *, seen: str, reason: str) -> None:
        # The console cannot choose the id of a change that another node executes.
        has_id = "change_id" in dialog.request.operation.query
        change_id = create_change_id(time_s, os.urandom(ULID_RANDOM_BYTES)) if has_id else ""
        request = dialog.request.with_query(change_id=change_id)
        made = await self._daemon.change(
            session, request.with_query(wait_s=self._wait_s, if_preview=seen, reason=reason)
        )
        undo = dialog.undo
        if change_id and not undo:
            with contextlib.suppress(RequestFailed):  # nothing was written, or the history cannot be read now
                past = await self._daemon.read(session, api.SHOW_CHANGE(change_id))
                undo = f"/changes/{change_id}/revert" if past.objects else ""
        result = OperationResult(dialog.full_title, made.outcome, made.problems, undo)
        if dialog.fenced_node:  # fencing is not retried
            result = replace(result, failure="this has failed")
        if made.outcome in {"done", "failed"} or not change_id:
            self._results.record(session, result)
            return
        # A destroy that has given up has committed nothing that could be followed, so it is sent again.
        follow = "" if request.operation == api.DESTROY_GROUP else made.id
        again = request.with_query(wait_s=PENDING_CHANGE_TIMEOUT_S, follow=follow, reason=reason)
        end = self._daemon.change(session, again)
        self._results.follow(session, result, end)

    def _page(
        self,
        session: str,
        summary: ClusterSummary,
        dialog: Dialog,
        form: Mapping[str, str],
        preview: Preview | None,
        problems: tuple[Problem, ...],
        warnings: tuple[Problem, ...],
        *,
        has_changed: bool,
    ) -> Response:
        names = {field.name for field in dialog.fields} | {"typed_name", "reason"}
        can_override = dialog.has_override and any(problem.override for problem in problems)
        typed = ("reason", "typed_name", *(one.name for one in dialog.fields if not one.values))
        is_first = form.get("do") != "it" and not any(form.get(name) for name in typed)
        at_field = {where: problem for problem in reversed(problems) if (where := _field_of(problem, names))}
        found, store = None, summary.status.store
        is_accepted = all(problem.code == "name_not_typed" for problem in problems)
        is_stranded = dialog.request.operation in (api.CONFIRM_OFF, api.FENCE_NODE) and bool(summary.stranded_action)
        if is_stranded and is_accepted:
            found = STRANDED_PAIR_EFFECTS
        if preview is not None:
            found = action_effects(preview, len(summary.status.groups))
            if dialog.section == "nodes" and preview.further_losses is None:
                votes = f"{len(store.voters_up)} of {len(store.voters)} are up, {store.majority} are needed"
                found = replace(found, details=(*found.details, ("Voters now", votes)))
        return self._show(
            "change.html",
            session,
            summary,
            dialog.section,
            dialog=dialog,
            form=form,
            found=found,
            command=_with_reason(dialog.command, form.get("reason", "")),
            seen=preview.digest if preview is not None else "",
            problems=tuple(problem for problem in problems if not _field_of(problem, names)),
            at_field={} if is_first else at_field,  # the form is still untouched
            warnings=warnings,
            has_changed=has_changed,
            can_override=can_override,
            changes=preview is None or preview.has_changes,
            lacks_majority=summary.is_stale and not is_stranded,
            may=_has_required_role(summary, dialog),
            is_incomplete=is_first and bool(at_field),
        )


def _has_required_role(summary: ClusterSummary, dialog: Dialog) -> bool:
    return ROLES.index(summary.me.role) >= ROLES.index(dialog.role)


def _field_of(problem: Problem, names: AbstractSet[str]) -> str:
    places = (problem.where, *reversed(problem.where.split(".")))  # such as `changes.0.possible_owners.1`
    places = ("node_values",) if OVERRIDE_SEPARATOR in problem.where else places
    return next((name for place in places for name in (SETTING_FIELD_PREFIX + place, place) if name in names), "")


def _with_reason(commands: str, reason: str) -> str:
    option = f" {shlex.join(('--reason', reason))}"
    lines = commands.split("\n")
    return "\n".join(line if not reason or option in line else f"{line}{option}" for line in lines)
