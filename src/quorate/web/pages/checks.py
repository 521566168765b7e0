"""The dialog that adds or changes a node check."""

from __future__ import annotations

import shlex

from quorate.model.resources.properties import PropertyValue
from quorate.schema import api
from quorate.schema.changes import PropertyChange
from quorate.schema.checks import CheckView, NewCheck
from quorate.web.pages.dialog import Dialog, Form, FormField


def check_dialog(here: str, current: CheckView | None, form: Form) -> Dialog:
    """Return the dialog for a new check, or for the check `current`."""
    stored = current.properties if current else {}
    name = current.name if current else form.get("name", "").strip()
    before = stored.get("targets")
    text = form.get("targets", "\n".join(map(str, before)) if isinstance(before, list) else "")
    targets, user = (
        [line.strip() for line in text.splitlines() if line.strip()],
        form.get("user", str(stored.get("user") or "")),
    )
    properties: dict[str, PropertyValue] = {"targets": [*targets], "user": user.strip()}
    examples = "One in each line; one success is enough. ping://ADDRESS, tcp://ADDRESS:PORT, http://ADDRESS/PATH, "
    fields = (
        FormField("targets", "Targets", text, hint=f"{examples}link:INTERFACE, free:/PATH:10%, command:/PATH", lines=3),
        FormField("user", "User", user, hint="runs a command"),
    )
    words = [word for one in targets or ["TARGET"] for word in (("--target", one) if current else (one,))]
    words += ["--user", user.strip()] if user.strip() else []
    return Dialog(
        title="Change check {}" if current else "Add a check",
        name=name if current else "",
        request=api.CHANGE_CHECK(name, body=PropertyChange(properties={**properties}))
        if current
        else api.CREATE_CHECK(body=NewCheck(name=name, properties=properties)),
        url_path=here,
        return_path="/nodes",
        command=shlex.join(("quorate", "node", "check", "set" if current else "create", name or "NAME", *words)),
        section="nodes",
        fields=fields if current else (FormField("name", "Name", name), *fields),
        note="" if current else "Then name it in the setting “Needs checks” of a group.",
    )
