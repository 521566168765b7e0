"""The pages on which people change something. Each shows a dialog with the effects first."""

from __future__ import annotations

import asyncio
import contextlib
import shlex
from typing import Final
from urllib.parse import quote

from starlette.requests import Request
from starlette.responses import RedirectResponse, Response

from quorate.model.history import PastChangeView
from quorate.model.problems import Problem, error
from quorate.schema.alerts import AlertReceiverView
from quorate.schema.fencing import FenceDeviceView
from quorate.schema.incidents import IncidentView
from quorate.schema.objects import ResourceView
from quorate.schema.properties import PropertyList, PropertyView
from quorate.schema.resource_types import TypeList, TypeView
from quorate.schema.users import UserList
from quorate.web.dialogs import Dialogs
from quorate.web.pages.access import device_dialog, password_dialog
from quorate.web.pages.alerts import change_receiver_dialog, new_receiver_dialog
from quorate.web.pages.dialog import Dialog, act_dialog, cluster_dialog, revert_dialog, settings_dialog, several_dialog
from quorate.web.pages.drills import drill_dialog
from quorate.web.pages.incidents import incident_page
from quorate.web.pages.resource_dialogs import change_resource_dialog, new_resource_dialog
from quorate.web.screen import Screen
from quorate.web.service import NotDone, Service
from quorate.web.wizards import Wizards

SEVERAL: Final = "several"
"""Takes the place of the name of a setting in the path of the dialog that has all settings."""


class Changing:
    """The pages that change something."""

    def __init__(self, service: Service, screen: Screen, dialogs: Dialogs, wizards: Wizards) -> None:
        self._service, self._screen, self._dialogs, self._wizards = service, screen, dialogs, wizards

    async def change_setting(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the effects of new values of one setting or of all settings, or set them."""
        summary, (kind, name, found) = await asyncio.gather(
            self._screen.summary(session), self.properties(request, session)
        )
        asked = request.path_params["property"]
        known = [one for one in found if one.name in asked.split(",") or (asked == SEVERAL and not one.read_only)]
        if not known:
            return self.unknown_page(request)
        dialog = settings_dialog(request.url.path, kind, name, known, form)
        return await self._dialogs.answer(session, summary, dialog, form)

    async def revert(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the effects of reverting a past change, or revert it."""
        path = f"/v1/history/{quote(request.path_params['id'])}"
        summary, past = await asyncio.gather(
            self._screen.summary(session), self._service.read(session, path, PastChangeView)
        )
        return await self._dialogs.answer(session, summary, revert_dialog(request.url.path, past, form), form)

    async def act_on_several(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the effects of an action on several groups, or carry it out."""
        summary = await self._screen.summary(session)
        selected = request.query_params.getlist("group")  # the list of groups names each one separately
        form = {**form, "group": ",".join(selected) or form.get("group", "")}
        dialog = several_dialog(request.url.path, request.path_params["verb"], summary, form)
        if dialog is None:
            return RedirectResponse("/groups", 303)  # no group is selected
        return await self._dialogs.answer(session, summary, dialog, form)

    async def add_resource(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the effects of a new resource in a group, or create it."""
        summary, types = await asyncio.gather(
            self._screen.summary(session), self._service.read(session, "/v1/resource-types", TypeList)
        )
        chosen = await self._type(session, form.get("type", "").strip())
        dialog = new_resource_dialog(request.url.path, request.path_params["group"], types.types, chosen, form)
        return await self._dialogs.answer(session, summary, dialog, form)

    async def change_resource(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the effects of new settings of a resource, or set them."""
        name = request.path_params["name"]
        summary, resource, common = await asyncio.gather(
            self._screen.summary(session),
            self._service.read(session, f"/v1/resources/{quote(name, safe='')}", ResourceView),
            self.settings_of(session, "resource", name),
        )
        chosen = await self._type(session, resource.type)
        dialog = change_resource_dialog(request.url.path, resource, chosen, common, form)
        return await self._dialogs.answer(session, summary, dialog, form)

    async def _type(self, session: str, name: str) -> TypeView | None:
        """Return a resource type. Return None if there is no such type here; the dialog then says what is wrong."""
        if not name:
            return None
        with contextlib.suppress(NotDone):
            return await self._service.read(session, f"/v1/resource-types/{quote(name, safe='')}", TypeView)
        return None

    async def end_session(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show what the end of somebody's session does, or end it."""
        return await self._end(
            request, session, form, "End session {}", "DELETE", ("sessions",), ("user", "revoke", "--session"), "/users"
        )

    async def revoke_token(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show what it does to revoke a join token, or revoke it."""
        return await self._end(
            request, session, form, "Revoke token {}", "POST", ("tokens", "revoke"), ("token", "revoke")
        )

    async def begin_drill(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show what a drill would do, or begin it."""
        summary = await self._screen.summary(session)
        dialog = drill_dialog(request.url.path, request.path_params["kind"], summary, form)
        if dialog is None:
            return self.unknown_page(request)
        return await self._dialogs.answer(session, summary, dialog, form)

    async def stop_drill(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show what it does to stop a drill, or stop it."""
        return await self._end(
            request, session, form, "Stop drill {}", "POST", ("drills", "stop"), ("drill", "stop"), "/drills"
        )

    async def add_receiver(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog for a new receiver of alerts, or create the receiver."""
        dialog = new_receiver_dialog(request.url.path, form)
        return await self._dialogs.answer(session, await self._screen.summary(session), dialog, form)

    async def change_receiver(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that changes a receiver of alerts, or change the receiver."""
        path = f"/v1/alert-receivers/{quote(request.path_params['id'], safe='')}"
        summary, receiver = await asyncio.gather(
            self._screen.summary(session), self._service.read(session, path, AlertReceiverView)
        )
        return await self._dialogs.answer(
            session, summary, change_receiver_dialog(request.url.path, path, receiver, form), form
        )

    async def delete_receiver(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show what it does to delete a receiver of alerts, or delete it."""
        words, path = ("alert", "delete"), ("alert-receivers",)
        return await self._end(request, session, form, "Delete receiver {}", "DELETE", path, words, "/alerts")

    async def set_password(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that adds a user or changes one, or do that."""
        name, role = request.path_params.get("id", ""), "viewer"
        if name:
            users = (await self._service.read(session, "/v1/users", UserList)).users
            role = next((one.role for one in users if one.name == name and one.access == "password"), role)
        dialog = password_dialog(request.url.path, name, role, form)
        return await self._dialogs.answer(session, await self._screen.summary(session), dialog, form)

    async def revoke_user(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show what it does to take the access of a user away, or do that."""
        path, words = ("users", "revoke"), ("user", "revoke")
        return await self._end(request, session, form, "Revoke the access of {}", "POST", path, words, "/users")

    async def set_device(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the dialog that adds a fence device or changes one, or do that."""
        summary, name = await self._screen.summary(session), quote(request.path_params.get("id", ""), safe="")
        present = await self._service.read(session, f"/v1/fence/{name}", FenceDeviceView) if name else None
        dialog = device_dialog(request.url.path, (node.name for node in summary.status.nodes), present, form)
        return await self._dialogs.answer(session, summary, dialog, form)

    async def delete_device(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show what it does to delete a fence device, or delete it."""
        words = ("fence", "delete")
        return await self._end(
            request, session, form, "Delete fence device {}", "DELETE", ("fence",), words, "/fencing"
        )

    async def act_on_cluster(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the effects of an action on the whole cluster, or carry it out."""
        dialog = cluster_dialog(request.url.path, request.path_params["verb"])
        if dialog is None:
            return self.unknown_page(request)
        return await self._dialogs.answer(session, await self._screen.summary(session), dialog, form)

    async def _end(
        self,
        request: Request,
        session: str,
        form: dict[str, str],
        title: str,
        method: str,
        path: tuple[str, ...],
        command: tuple[str, ...],
        back: str = "/settings",
    ) -> Response:
        name = request.path_params["id"]
        dialog = Dialog(
            title=title,
            name=name,
            method=method,
            path="/".join(("/v1", path[0], quote(name), *path[1:])),
            here=request.url.path,
            back=back,
            command=shlex.join(("quorate", *command, name)),
            section="settings",
            role="administrator",
        )
        return await self._dialogs.answer(session, await self._screen.summary(session), dialog, form)

    async def make_service(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the assistant that makes a service highly available."""
        del request
        return await self._wizards.make_service(session, await self._screen.summary(session), form)

    async def make_quorum(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the assistant that sets the quorum."""
        summary, choice = await self._screen.summary(session), request.path_params.get("choice", "")
        answer = await self._wizards.choose_quorum(session, summary, request.url.path, choice, form)
        return answer or self.unknown_page(request)

    async def add_node(self, request: Request, session: str) -> Response:
        """Show how a node joins."""
        summary = await self._screen.summary(session)
        return await self._wizards.add_node(session, summary, wants_token=request.method == "POST")

    async def act(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show the effects of an action on an object, or carry it out."""
        given, summary = request.path_params, await self._screen.summary(session)
        dialog = act_dialog(request.url.path, given["kind"], given["name"], given["verb"], summary, form)
        if dialog is None:
            return self.unknown_page(request)
        return await self._dialogs.answer(session, summary, dialog, form)

    async def note(self, request: Request, session: str, form: dict[str, str]) -> Response:
        """Show an incident, or add a note to it. If the note is refused, the page keeps its text."""
        path, problems = f"/v1/incidents/{quote(request.path_params['id'])}", tuple[Problem, ...]()
        text = form.get("text", "").replace("\r\n", "\n")
        if form.get("do") == "it":
            try:
                await self._service.change(session, "POST", f"{path}/notes", {"text": text})
                return RedirectResponse(path.removeprefix("/v1"), 303)
            except NotDone as refused:
                problems = refused.problems
        summary, found, changes = await asyncio.gather(
            self._screen.summary(session),
            self._service.read(session, path, IncidentView),
            self._service.history(session, limit="200"),
        )
        content = incident_page(summary, found, changes)
        return self._screen.show(
            "incident.html", session, summary, "incidents", content=content, text=text, problems=problems
        )

    async def properties(self, request: Request, session: str) -> tuple[str, str, tuple[PropertyView, ...]]:
        """Return the kind, the name and the properties of the object that a request is about."""
        kind, name = request.path_params.get("kind", "cluster"), request.path_params.get("name", "")
        name = "" if kind == "cluster" else name
        return kind, name, await self.settings_of(session, kind, name)

    async def settings_of(self, session: str, kind: str, name: str) -> tuple[PropertyView, ...]:
        """Return the properties of an object. The cluster has no name here."""
        query = {"kind": kind} | ({"object": name} if name else {})
        found = await self._service.read(session, "/v1/properties", PropertyList, **query)
        return found.objects[0].properties

    def unknown_page(self, request: Request) -> Response:
        """Say that there is no such page."""
        return self._screen.render("refused.html", 404, problems=(error("page_unknown", path=request.url.path),))
