"""The console's wizards. They collect input step by step, and change nothing before the last step.

The pages are stateless: each one carries all previous answers, so no input is lost.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping
from typing import Final
from urllib.parse import quote

from starlette.responses import Response

from quorate.model.problems import Problem, error, has_errors
from quorate.model.security.users import Role
from quorate.output.cluster_summary import ClusterSummary
from quorate.output.service_templates import (
    NODE_FIELD_PREFIX,
    SERVICE_TEMPLATES,
    equivalent_command,
    equivalent_config_file,
    selected_template,
    service_creation_requests,
    service_resources,
    validate_answers,
)
from quorate.schema import api
from quorate.schema.changes import BatchRequest
from quorate.schema.objects import LeaseChoice
from quorate.schema.preflight import ResourcePreflightResponse, preflight_request
from quorate.schema.previews import Preview
from quorate.schema.resources import NewResource
from quorate.schema.tokens import TokenRequest
from quorate.web.daemon_client import DaemonClient, RequestFailed
from quorate.web.dialogs import SUBMISSION_FIELDS, DialogHandler, PageRenderer
from quorate.web.pages.dialog import Dialog, FormField
from quorate.web.pages.preflight import PreflightFindings, combine_preflight_results
from quorate.web.pages.quorum_choices import quorum_choices, quorum_dialog

SERVICE_WIZARD_PATH: Final = "/make/service"
SERVICE_WIZARD_STEPS: Final = ("Template", "Settings", "Nodes", "Look and create")

PLACEMENT_SETTING_NAMES: Final = frozenset({"possible_owners", "preferred_owners"})
TYPE_PREFIX_BY_TEMPLATE: Final = {"unit": "systemd:", "disk": "systemd:", "agent": "ocf:"}


class WizardPages:
    """Handles the wizard pages."""

    def __init__(self, daemon: DaemonClient, dialogs: DialogHandler, show: PageRenderer) -> None:
        self._daemon, self._dialogs, self._show = daemon, dialogs, show

    async def create_service(self, session: str, summary: ClusterSummary, answers: Mapping[str, str]) -> Response:
        """Show a step of the wizard that makes a service highly available, or create the service."""
        nodes = tuple(node.name for node in summary.status.nodes)
        answers = _with_exclusions(answers, nodes)
        step, template = _step(answers), selected_template(answers)
        has_node = any(answers.get(NODE_FIELD_PREFIX + node) != "never" for node in nodes)
        if not has_node:
            step = min(step, 3)  # the last step must not ignore that all nodes are excluded
        if step == len(SERVICE_WIZARD_STEPS):
            asked = () if answers.get("do") == "it" else service_resources(answers)
            chosen = [node for node in nodes if answers.get(NODE_FIELD_PREFIX + node) != "never"]
            note = (await self._preflight(session, asked)).unresolved(chosen)
            warnings, _ = await self._validate_and_preview(session, {**answers, "lease_ms": ""})
            leases = summary.status.lease_choices if any(one.code == "lease_not_chosen" for one in warnings) else ()
            answers = answers if leases else {name: value for name, value in answers.items() if name != "lease_ms"}
            return await self._dialogs.respond(session, summary, _last_step(answers, note, leases), answers)
        problems, preview, findings = tuple[Problem, ...](), None, PreflightFindings()
        if step > 1:
            (problems, preview), findings = await asyncio.gather(
                self._validate_and_preview(session, answers), self._preflight(session, service_resources(answers))
            )
        if step == 2 and not answers.get("name"):
            problems = ()  # the first field has not been filled in yet
        elif step > 1:
            problems = (*validate_answers(template, answers), *problems)
        names = {question.name for question in template.questions}
        at_field = {one.where.rpartition(".")[2]: one for one in reversed(problems)}  # the first problem wins
        if step == 3 and has_errors(
            one for one in problems if not PLACEMENT_SETTING_NAMES.intersection(one.where.split("."))
        ):
            step = 2  # the settings must be valid first
        resources = service_resources(answers) if answers.get("name") else ()
        order = {one.name: number for number, one in enumerate(reversed(resources))}
        page = self._show(
            "wizard.html",
            session,
            summary,
            "groups",
            here=SERVICE_WIZARD_PATH,
            steps=SERVICE_WIZARD_STEPS,
            step=step,
            templates=SERVICE_TEMPLATES,
            template=template,
            answers=answers,
            kept=_hidden_fields(answers, names if step == 2 else set()),
            nodes=nodes,
            node_prefix=NODE_FIELD_PREFIX,
            at_field=at_field,
            is_routed=any(answers.get(one.name) for one in template.questions if one.is_routing),
            findings=findings,
            installed=await self._installed_types(session, template.key) if step == 2 else (),
            problems=(
                *(one for where, one in at_field.items() if where not in names),
                *(() if has_node else (error("no_node_chosen"),)),
            ),
            resources=tuple(reversed(resources)),
            lines=tuple(
                (order[one.name], order[need]) for one in resources for need in order if f"[{need}]" in one.depends_on
            ),
            starts_on=next((one.target for one in preview.steps if one.what == "place"), "") if preview else "",
            commands=(equivalent_command(answers),) if answers.get("name") else (),
            file=equivalent_config_file(answers) if answers.get("name") else "",
        )
        # The Back button can only redisplay the response to a form if the browser may cache it. But a page with a
        # password must never be cached.
        if not any(answers.get(one.name) for known in SERVICE_TEMPLATES for one in known.questions if one.is_secret):
            page.headers["cache-control"] = "private, no-cache"
        return page

    async def choose_quorum(
        self, session: str, summary: ClusterSummary, here: str, key: str, answers: Mapping[str, str]
    ) -> Response | None:
        """Show the dialog for the quorum option `key`, or all options if `key` is empty. None if `key` is unknown."""
        nodes = len(summary.status.nodes)
        if not key:
            return self._show(
                "quorum-choices.html", session, summary, "quorum", choices=quorum_choices(nodes), nodes=nodes
            )
        choice = next((one for one in quorum_choices(nodes) if one.key == key), None)
        if choice is None:
            return None
        return await self._dialogs.respond(session, summary, quorum_dialog(here, choice, answers), answers)

    async def add_node(self, session: str, summary: ClusterSummary, *, wants_token: bool) -> Response:
        """Show how to join a machine. With `wants_token`, create a token for it."""
        token, problems = None, tuple[Problem, ...]()
        if wants_token:
            try:
                token = await self._daemon.change(session, api.CREATE_TOKEN(body=TokenRequest()))
            except RequestFailed as refused:
                problems = refused.problems
        command = "sudo quorate node join -"
        return self._show("add-node.html", session, summary, "nodes", token=token, command=command, problems=problems)

    async def _installed_types(self, session: str, template: str) -> tuple[str, ...]:
        if template not in TYPE_PREFIX_BY_TEMPLATE:
            return ()
        prefix = TYPE_PREFIX_BY_TEMPLATE[template]
        found = await self._daemon.read(session, api.LIST_TYPES(text=prefix))
        return tuple(name.removeprefix(prefix) for name in found.types if name.startswith(prefix))

    async def _preflight(self, session: str, resources: Iterable[NewResource]) -> PreflightFindings:
        """Run the preflight checks for the new resources on the nodes.

        A resource is skipped if its settings are incomplete, or if the user may not create it.
        """

        async def check(resource: NewResource) -> ResourcePreflightResponse | None:
            try:
                return await self._daemon.read(session, api.RUN_PREFLIGHT(body=preflight_request(resource)))
            except RequestFailed:
                return None

        return combine_preflight_results(filter(None, await asyncio.gather(*map(check, resources))))

    async def _validate_and_preview(
        self, session: str, answers: Mapping[str, str]
    ) -> tuple[tuple[Problem, ...], Preview | None]:
        body = BatchRequest(changes=service_creation_requests(answers, service_resources(answers)))
        try:
            answer = await self._daemon.change(session, api.APPLY_BATCH(body=body, preview=True))
        except RequestFailed as refused:
            return refused.problems, None
        return answer.warnings, answer.preview


def _step(answers: Mapping[str, str]) -> int:
    text = answers.get("back_to") or answers.get("step") or answers.get("shown", "1")
    return min(max(int(text), 1), len(SERVICE_WIZARD_STEPS)) if text.isascii() and text.isdigit() else 1


def _with_exclusions(answers: Mapping[str, str], nodes: Iterable[str]) -> Mapping[str, str]:
    if not answers.get("exclude"):  # a replicated disk names its nodes even if none is excluded
        return {**{NODE_FIELD_PREFIX + node: "" for node in nodes if answers.get("replicated")}, **answers}
    excluded = answers["exclude"].split(",")
    chosen = {f"{NODE_FIELD_PREFIX}{node}": answers.get(f"{NODE_FIELD_PREFIX}{node}", "") for node in nodes}
    return {**answers, **chosen, **{f"{NODE_FIELD_PREFIX}{node}": "never" for node in excluded}}


def _last_step(answers: Mapping[str, str], note: str, leases: tuple[LeaseChoice, ...]) -> Dialog:
    name = answers.get("name", "")
    choices = (("", "decide later"), *((str(one.lease_ms), one.words) for one in leases))
    lease = FormField("lease_ms", "Lease of the whole cluster", answers.get("lease_ms", ""), choices)
    return Dialog(
        title="Create {}",
        name=name,
        request=api.APPLY_BATCH(
            body=BatchRequest(
                changes=service_creation_requests(answers, service_resources(answers)), title=f"Create {name}"
            )
        ),
        url_path=SERVICE_WIZARD_PATH,
        return_path=f"/groups/{quote(name)}",
        command=equivalent_command(answers),
        section="groups",
        hidden_fields={**_hidden_fields(answers, {"start", "lease_ms"}), "step": str(len(SERVICE_WIZARD_STEPS))},
        note=note,
        previous_step=len(SERVICE_WIZARD_STEPS) - 1,
        fields=(
            FormField(
                "start",
                "After the creation",
                answers.get("start", "yes"),
                (("yes", "start the service"), ("no", "leave it offline")),
            ),
            *((lease,) if leases else ()),
        )
        if service_resources(answers)
        else (),
        batch_role=Role.ADMINISTRATOR,
    )


def _hidden_fields(answers: Mapping[str, str], shown: set[str]) -> dict[str, str]:
    left_out = {"step", "shown", "exclude", "back_to", "reason", *SUBMISSION_FIELDS, *shown}
    return {name: value for name, value in answers.items() if name not in left_out}
