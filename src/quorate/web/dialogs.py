"""Previews a change to the cluster, and commits the change only after the user has seen the preview.

Every dialog shows the options, the predicted effects, a field for the user's reason, and the equivalent CLI command.
"""

from __future__ import annotations

import contextlib
import hmac
import os
import shlex
from collections.abc import Mapping
from collections.abc import Set as AbstractSet
from typing import Final, Protocol

from starlette.responses import RedirectResponse, Response

from quorate.model.base import replace
from quorate.model.history.change_id import ULID_RANDOM_BYTES, change_id_time_s, create_change_id
from quorate.model.history.changes import PastChangeView
from quorate.model.problems import Problem, error
from quorate.model.resources.node_overrides import OVERRIDE_SEPARATOR
from quorate.output.actions import STRANDED_PAIR_EFFECTS, action_effects
from quorate.output.cluster_summary import ClusterSummary
from quorate.schema import api
from quorate.schema.changes import ChangeResponse
from quorate.schema.previews import Preview
from quorate.web.daemon_client import DaemonClient, RequestFailed
from quorate.web.pages.dialog import SETTING_FIELD_PREFIX, Dialog
from quorate.web.pages.edits import SHOWN_PREFIX
from quorate.web.results import FlashMessageStore, OperationResult

WAIT_BEFORE_REDIRECT_S: Final = 1.0
"""How long to wait for a change, so that a quick one has taken effect when the next page appears."""
LONG_POLL_TIMEOUT_S: Final = 15.0
MAX_NONCE_AGE_S: Final = 60.0
"""An open dialog renews its nonce after this time, because the cluster accepts only recent change ids."""
REVISION_FIELD: Final = "read_at"
"""The revision of the cluster database before the console read the values for a confirmed change."""
SUBMISSION_FIELDS: Final = frozenset({"csrf_token", "do", "nonce", "seen", "unsure", REVISION_FIELD})
"""The fields of a dialog that say how it is sent, and not what it changes."""
OUTDATED_CODES: Final = frozenset({"preview_outdated", "configuration_changed", "change_id_time"})
UNKNOWN_OUTCOME_STATUSES: Final = frozenset({500, 504})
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
        form = {**form, "nonce": _nonce(form, summary.me.time_s)}
        is_blocked, refusal = bool(dialog.problems) or dialog.has_conflict, tuple[Problem, ...]()
        if form.get("do") == "it" and (not is_blocked or await self._past_change(session, _change_id(dialog, form))):
            try:
                await self._commit(session, dialog, form)
            except RequestFailed as refused:
                refusal = refused.problems
                if refused.status in UNKNOWN_OUTCOME_STATUSES:
                    form, refusal = {**form, "unsure": "yes"}, ()
                elif any(problem.code == "change_id_time" for problem in refusal):  # no change has this id
                    form = {**form, "unsure": "", "nonce": _nonce({}, summary.me.time_s)}
            else:
                return RedirectResponse(dialog.return_path, 303)
        preview, warnings, problems = None, tuple[Problem, ...](), dialog.problems
        try:
            if not is_blocked:
                handle = await self._preview(session, dialog, form.get("reason", ""))
                preview, warnings = handle.preview, handle.warnings
            if dialog.fenced_node and preview is not None:
                loss = await self._daemon.read(session, api.PREVIEW_NODE_LOSS(dialog.fenced_node))
                preview = replace(loss, digest=preview.digest, has_changes=True)
        except RequestFailed as refused:
            if _has_required_role(summary, dialog) or any(
                problem.code != "not_allowed" for problem in refused.problems
            ):
                problems = tuple(map(dialog.locate, refused.problems))  # otherwise the dialog names the needed role
        return self._page(session, summary, dialog, form, preview, problems, warnings, refusal=refusal)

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

    async def _commit(self, session: str, dialog: Dialog, form: Mapping[str, str]) -> None:
        if dialog.typed_name and form.get("typed_name", "").strip() != dialog.typed_name:
            raise RequestFailed(422, (error("name_not_typed", where="typed_name", name=dialog.typed_name),))
        change_id = _change_id(dialog, form)
        request = dialog.request.with_query(change_id=change_id, reason=form.get("reason", ""))
        conditional = request.with_query(
            if_preview=form.get("seen") or "none", if_revision=form[REVISION_FIELD] if dialog.is_edit else ""
        )
        made = await self._daemon.change(session, conditional.with_query(wait_s=self._wait_s))
        undo = dialog.undo
        if not undo and (past := await self._past_change(session, change_id)) is not None and past.objects:
            undo = f"/changes/{change_id}/revert"
        result = OperationResult(dialog.full_title, made.outcome, made.problems, undo, operation=made.operation)
        if dialog.fenced_node:  # fencing is not retried
            result = replace(result, failure="this has failed")
        if made.outcome != "pending":
            self._results.record(session, result)
        elif not change_id:  # nobody can follow it
            self._results.record(session, replace(result, outcome="accepted"))
        else:
            again = request.with_query(wait_s=LONG_POLL_TIMEOUT_S, follow=made.id)
            self._results.follow(session, result, lambda: self._daemon.change(session, again))

    async def _past_change(self, session: str, change_id: str) -> PastChangeView | None:
        with contextlib.suppress(RequestFailed):  # nothing was written, or the history cannot be read now
            return await self._daemon.read(session, api.SHOW_CHANGE(change_id)) if change_id else None
        return None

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
        refusal: tuple[Problem, ...],
    ) -> Response:
        """Render the dialog. `refusal` says why its confirmation has failed; `problems` are those of its preview."""
        has_changed = any(problem.code in OUTDATED_CODES for problem in refusal)
        problems = problems if has_changed or not refusal else tuple(map(dialog.locate, refusal))
        names = {field.name for field in dialog.fields} | {"typed_name", "reason"}
        can_override = dialog.has_override and any(problem.override for problem in problems)
        typed = ("reason", "typed_name", *(one.name for one in dialog.fields if not one.values))
        at_field = {where: problem for problem in reversed(problems) if (where := _field_of(problem, names))}
        is_first = form.get("do") != "it" and not any(form.get(name) for name in (*typed, *at_field))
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
            has_conflict=dialog.has_conflict,
            is_refused=bool(refusal),
            is_unsure=bool(form.get("unsure")),
            can_repeat=bool(_change_id(dialog, form)),
            nonce=form["nonce"],
            can_override=can_override,
            changes=preview is None or preview.has_changes,
            lacks_majority=summary.is_stale and not is_stranded,
            may=_has_required_role(summary, dialog),
            is_incomplete=is_first and bool(at_field),
        )


def _nonce(form: Mapping[str, str], now_s: float) -> str:
    """Return the ULID that identifies a dialog. It stays the same while a confirmation may be repeated."""
    made_s = change_id_time_s(form.get("nonce", ""))
    if made_s is not None and (form.get("unsure") or form.get("do") == "it" or now_s - made_s < MAX_NONCE_AGE_S):
        return form["nonce"]
    return create_change_id(now_s, os.urandom(ULID_RANDOM_BYTES))


def _change_id(dialog: Dialog, form: Mapping[str, str]) -> str:
    """Return the idempotency key of a confirmation: the same for a repetition, and another after an edit.

    A change that another node executes has none.
    """
    if "change_id" not in dialog.request.operation.query:
        return ""
    wanted = sorted(
        (name, text)
        for name, text in form.items()
        if name not in SUBMISSION_FIELDS and not name.startswith(SHOWN_PREFIX) and text != form.get(SHOWN_PREFIX + name)
    )
    digest = hmac.digest(form["nonce"].encode(), repr((dialog.url_path, wanted)).encode(), "sha256")
    return create_change_id(change_id_time_s(form["nonce"]) or 0.0, digest[:ULID_RANDOM_BYTES])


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
