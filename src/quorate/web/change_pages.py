"""The pages that modify the cluster. Each first shows a dialog with a preview of the effects."""

from __future__ import annotations

import asyncio
import contextlib
import shlex
from functools import partial
from typing import Final
from urllib.parse import quote

from starlette.requests import Request
from starlette.responses import RedirectResponse, Response

from quorate.model.history.changes import ObjectChange
from quorate.model.problems import Problem, error
from quorate.output.possible_actions import replaced_maintenance
from quorate.schema import api
from quorate.schema.api_operation import ApiOperation, NoInput
from quorate.schema.changes import ChangeResponse
from quorate.schema.incidents import NewIncidentNote
from quorate.schema.properties import PropertyView
from quorate.schema.resource_types import TypeView
from quorate.web.daemon_client import DaemonClient, RequestFailed
from quorate.web.dialogs import DialogHandler
from quorate.web.pages.access import device_dialog, password_dialog
from quorate.web.pages.alerts import change_receiver_dialog, new_receiver_dialog
from quorate.web.pages.checks import check_dialog
from quorate.web.pages.configuration import edited_file, editor_dialog
from quorate.web.pages.dialog import (
    Dialog,
    action_dialog,
    bulk_action_dialog,
    cluster_dialog,
    power_off_dialog,
    revert_dialog,
    settings_dialog,
)
from quorate.web.pages.drills import drill_dialog
from quorate.web.pages.edits import edit_dialog, replacing
from quorate.web.pages.incidents import incident_page
from quorate.web.pages.operations import operation_title
from quorate.web.pages.resource_dialogs import change_resource_dialog, new_resource_dialog
from quorate.web.renderer import Renderer
from quorate.web.wizards import WizardPages

ALL_SETTINGS_URL_SEGMENT: Final = "several"


class ChangePages:
    """Request handlers of the console pages that modify the cluster."""

    def __init__(self, daemon: DaemonClient, renderer: Renderer, dialogs: DialogHandler, wizards: WizardPages) -> None:
        self._daemon, self._renderer, self._dialogs, self._wizards = daemon, renderer, dialogs, wizards

    async def change_setting(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Preview or apply new values for one setting or for all settings."""
        summary, (kind, name, found) = await asyncio.gather(
            self._renderer.summary(session), self.properties(request, session)
        )
        requested = request.path_params["property"]
        known = [
            one
            for one in found
            if one.name in requested.split(",") or (requested == ALL_SETTINGS_URL_SEGMENT and not one.read_only)
        ]
        if not known:
            return self.not_found(request)
        dialog = edit_dialog(partial(settings_dialog, request.url.path, kind, name, known), form)
        return await self._dialogs.respond(session, summary, dialog, form)

    async def revert(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that reverts a change from the configuration history, or apply the revert."""
        summary, past = await asyncio.gather(
            self._renderer.summary(session), self._daemon.read(session, api.SHOW_CHANGE(request.path_params["id"]))
        )
        return await self._dialogs.respond(session, summary, revert_dialog(request.url.path, past, form), form)

    async def run_bulk_action(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Preview or run an action on several groups."""
        summary = await self._renderer.summary(session)
        selected = request.query_params.getlist("group")  # the group list sends one parameter per group
        form = {**form, "group": ",".join(selected) or form.get("group", "")}
        dialog = bulk_action_dialog(request.url.path, request.path_params["verb"], summary, form)
        if dialog is None:
            return RedirectResponse("/groups", 303)  # no group is selected
        if state := replaced_maintenance(summary, request.path_params["verb"], "groups", form["group"].split(",")):
            dialog = replacing(dialog, form, "Maintenance", state)
        return await self._dialogs.respond(session, summary, dialog, form)

    async def add_resource(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that adds a resource to a group, or create the resource."""
        summary, types = await asyncio.gather(
            self._renderer.summary(session), self._daemon.read(session, api.LIST_TYPES())
        )
        chosen = await self._type(session, form.get("type", "").strip())
        dialog = new_resource_dialog(request.url.path, request.path_params["group"], types.types, chosen, form)
        return await self._dialogs.respond(session, summary, dialog, form)

    async def change_resource(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Preview or apply new settings of a resource."""
        name = request.path_params["name"]
        summary, resource, common = await asyncio.gather(
            self._renderer.summary(session),
            self._daemon.read(session, api.SHOW_RESOURCE(name)),
            self.settings_of(session, "resource", name),
        )
        chosen = await self._type(session, resource.type)
        dialog = edit_dialog(partial(change_resource_dialog, request.url.path, resource, chosen, common), form)
        return await self._dialogs.respond(session, summary, dialog, form)

    async def _type(self, session: str, name: str) -> TypeView | None:
        if not name:
            return None
        with contextlib.suppress(RequestFailed):
            return await self._daemon.read(session, api.SHOW_TYPE(name))
        return None

    async def end_session(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that ends a user's session, or end the session."""
        return await self._removal_dialog(
            request, session, form, "End session {}", api.END_SESSION, ("user", "revoke", "--session"), "/users"
        )

    async def revoke_token(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that revokes a join token, or revoke the token."""
        return await self._removal_dialog(
            request, session, form, "Revoke token {}", api.REVOKE_TOKEN, ("token", "revoke")
        )

    async def cancel_operation(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that cancels a deletion or a rolling restart, or cancel it."""
        own, found = request.path_params["id"], await self._daemon.read(session, api.LIST_OPERATIONS())
        names = (f"“{operation_title(one)}”" for one in (*found.operations, *found.ended) if one.id == own)
        dialog = Dialog(
            f"Cancel {next(names, 'the operation')}",
            "",
            api.CANCEL_OPERATION(own),
            request.url.path,
            "/groups",
            shlex.join(("quorate", "cluster", "operations", "--cancel", own)),
            "groups",
            note="The cluster begins no further step. It does not undo the steps that it has begun.",
        )
        return await self._dialogs.respond(session, await self._renderer.summary(session), dialog, form)

    async def start_drill(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that starts a failover drill, or start the drill."""
        summary = await self._renderer.summary(session)
        dialog = drill_dialog(request.url.path, request.path_params["kind"], summary, form)
        if dialog is None:
            return self.not_found(request)
        return await self._dialogs.respond(session, summary, dialog, form)

    async def stop_drill(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that stops a failover drill, or stop the drill."""
        return await self._removal_dialog(
            request, session, form, "Stop drill {}", api.STOP_DRILL, ("drill", "stop"), "/drills"
        )

    async def add_receiver(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog for a new alert receiver, or create it."""
        dialog = new_receiver_dialog(request.url.path, form)
        return await self._dialogs.respond(session, await self._renderer.summary(session), dialog, form)

    async def change_receiver(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog for changing an alert receiver, or apply the change."""
        summary, receiver = await asyncio.gather(
            self._renderer.summary(session),
            self._daemon.read(session, api.SHOW_ALERT_RECEIVER(request.path_params["id"])),
        )
        dialog = edit_dialog(partial(change_receiver_dialog, request.url.path, receiver), form)
        return await self._dialogs.respond(session, summary, dialog, form)

    async def delete_receiver(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that deletes an alert receiver, or delete the receiver."""
        argv = ("alert", "delete")
        return await self._removal_dialog(
            request, session, form, "Delete receiver {}", api.DELETE_ALERT_RECEIVER, argv, "/alerts"
        )

    async def set_password(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that adds a user or changes a user's password and role, or save the user."""
        summary, name = await self._renderer.summary(session), request.path_params.get("id", "")
        may_list = name or summary.me.role == "administrator"
        users = (await self._daemon.read(session, api.LIST_USERS())).users if may_list else ()
        roles = {one.name.casefold(): one.role for one in users if one.access == "password"}
        if name and name.casefold() not in roles:  # a new password would undo a revocation
            return self.not_found(request)
        build = partial(password_dialog, request.url.path, name, roles)
        dialog = edit_dialog(build, form) if name else build(form)
        return await self._dialogs.respond(session, summary, dialog, form)

    async def revoke_user(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that revokes a user's access, or revoke it."""
        argv = ("user", "revoke")
        return await self._removal_dialog(
            request, session, form, "Revoke the access of {}", api.REVOKE_USER, argv, "/users"
        )

    async def set_device(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that adds or changes a fence device, or save the device."""
        summary, name = await self._renderer.summary(session), request.path_params.get("id", "")
        current = await self._daemon.read(session, api.SHOW_FENCE_DEVICE(name)) if name else None
        build = partial(device_dialog, request.url.path, [node.name for node in summary.status.nodes], current)
        dialog = edit_dialog(build, form) if current else build(form)
        return await self._dialogs.respond(session, summary, dialog, form)

    async def delete_device(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that deletes a fence device, or delete the device."""
        argv = ("fence", "delete")
        return await self._removal_dialog(
            request, session, form, "Delete fence device {}", api.DELETE_FENCE_DEVICE, argv, "/fencing"
        )

    async def power_off(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog for a power-off test, or begin the test."""
        dialog = power_off_dialog(request.url.path, request.path_params["id"], request.path_params["name"])
        return await self._dialogs.respond(session, await self._renderer.summary(session), dialog, form)

    async def set_check(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that adds or changes a node check, or save the check."""
        name = request.path_params.get("id", "")
        current = await self._daemon.read(session, api.SHOW_CHECK(name)) if name else None
        build = partial(check_dialog, request.url.path, current)
        dialog = edit_dialog(build, form) if current else build(form)
        return await self._dialogs.respond(session, await self._renderer.summary(session), dialog, form)

    async def delete_check(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that deletes a node check, or delete the check."""
        argv = ("node", "check", "delete")
        return await self._removal_dialog(request, session, form, "Delete check {}", api.DELETE_CHECK, argv, "/nodes")

    async def edit_configuration(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the differences between the cluster and the text of a configuration file, or apply the file."""
        summary, present = await asyncio.gather(
            self._renderer.summary(session), self._daemon.read(session, api.EXPORT_CONFIGURATION())
        )
        file, objects, problems = edited_file(form, present.text), tuple[ObjectChange, ...](), tuple[Problem, ...]()
        try:
            objects = (await self._daemon.read(session, api.COMPARE_CONFIGURATION(body=file.request))).objects
        except RequestFailed as refused:
            problems = refused.problems
        dialog = editor_dialog(request.url.path, file, objects, problems)
        return await self._dialogs.respond(session, summary, dialog, form)

    async def run_cluster_action(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Preview or run an action on the whole cluster."""
        summary = await self._renderer.summary(session)
        dialog = cluster_dialog(request.url.path, request.path_params["verb"], summary, form)
        if dialog is None:
            return self.not_found(request)
        if state := replaced_maintenance(summary, request.path_params["verb"]):
            dialog = replacing(dialog, form, "Maintenance", state)
        return await self._dialogs.respond(session, summary, dialog, form)

    async def _removal_dialog(
        self,
        request: Request,
        session: str,
        form: dict[str, str],
        title: str,
        operation: ApiOperation[NoInput, ChangeResponse],
        command: tuple[str, ...],
        back: str = "/settings",
    ) -> Response:
        name = request.path_params["id"]
        dialog = Dialog(
            title=title,
            name=name,
            request=operation(name),
            url_path=request.url.path,
            return_path=back,
            command=shlex.join(("quorate", *command, name)),
            section="settings",
        )
        return await self._dialogs.respond(session, await self._renderer.summary(session), dialog, form)

    async def service_wizard(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the wizard that makes a service highly available."""
        del request
        return await self._wizards.create_service(session, await self._renderer.summary(session), form)

    async def quorum_wizard(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the quorum wizard."""
        summary, choice = await self._renderer.summary(session), request.path_params.get("choice", "")
        response = await self._wizards.choose_quorum(session, summary, request.url.path, choice, form)
        return response or self.not_found(request)

    async def add_node(self, request: Request, session: str) -> Response:
        """Show how to join a node."""
        summary = await self._renderer.summary(session)
        return await self._wizards.add_node(session, summary, wants_token=request.method == "POST")

    async def run_action(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog for the action in the URL, such as moving a group, or run the action."""
        given, summary = request.path_params, await self._renderer.summary(session)
        dialog = action_dialog(request.url.path, given["kind"], given["name"], given["verb"], summary, form)
        if dialog is None:
            return self.not_found(request)
        if state := replaced_maintenance(summary, given["verb"], given["kind"], [given["name"]]):
            dialog = replacing(dialog, form, "Maintenance", state)
        return await self._dialogs.respond(session, summary, dialog, form)

    async def incident(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show an incident, or add a note to it. A rejected note stays in the form."""
        name, problems = request.path_params["id"], tuple[Problem, ...]()
        text = form.get("text", "")
        if form.get("do") == "it":
            try:
                await self._daemon.change(session, api.ADD_INCIDENT_NOTE(name, body=NewIncidentNote(text=text)))
                return RedirectResponse(f"/incidents/{quote(name)}", 303)
            except RequestFailed as refused:
                problems = refused.problems
        summary, found, changes = await asyncio.gather(
            self._renderer.summary(session),
            self._daemon.read(session, api.SHOW_INCIDENT(name)),
            self._daemon.history(session, limit=200),
        )
        content = incident_page(summary, found, changes)
        return self._renderer.show(
            "incident.html", session, summary, "incidents", content=content, text=text, problems=problems
        )

    async def properties(self, request: Request, session: str) -> tuple[str, str, tuple[PropertyView, ...]]:
        """Return the kind, name and properties of the object in the request's path."""
        kind, name = request.path_params.get("kind", "cluster"), request.path_params.get("name", "")
        name = "" if kind == "cluster" else name
        return kind, name, await self.settings_of(session, kind, name)

    async def settings_of(self, session: str, kind: str, name: str) -> tuple[PropertyView, ...]:
        """Return an object's properties. For the cluster, `name` is empty."""
        found = await self._daemon.read(session, api.LIST_PROPERTIES(kind=kind, object=name))
        return found.objects[0].properties

    def not_found(self, request: Request) -> Response:
        """Return the 404 page."""
        return self._renderer.render("refused.html", 404, problems=(error("page_unknown", path=request.url.path),))
