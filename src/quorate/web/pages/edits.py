"""Keeps a dialog from overwriting what somebody else has changed while it was open.

A form sends each field twice: with its text, and with the value that it showed at first. That tells which fields the
user has edited, and whether their stored values have changed meanwhile.
"""

from collections.abc import Callable
from typing import Final

from quorate.model.base import replace
from quorate.web.pages.dialog import Conflict, Dialog, Form, FormField
from quorate.web.templating import escape_controls

SHOWN_PREFIX: Final = "was:"
"""Name prefix of the hidden field with the value that a field showed before the user edited it."""
REPLACE_PREFIX: Final = "replace:"
"""Name prefix of the checkbox with which the user overwrites another person's value. It sends that value."""


def edit_dialog(build: Callable[[Form], Dialog], form: Form) -> Dialog:
    """Return a dialog that edits stored values. For a field that its form lacks, `build` must use the stored value."""
    edited = {name: text for name, text in form.items() if text != form.get(SHOWN_PREFIX + name)}
    dialog = build(edited)
    shown, conflicts = dict[str, str](), list[Conflict]()
    for field in (one for one in dialog.fields if not one.is_secret):
        name, stored = field.name, _as_sent(field)
        if name in edited:
            others = build({key: text for key, text in edited.items() if key != name}).fields
            stored = next((_as_sent(one) for one in others if one.name == name), "")
        was = shown[SHOWN_PREFIX + name] = form.get(SHOWN_PREFIX + name, stored) if name in edited else stored
        if stored not in {was, _as_sent(field)}:
            conflicts.append(conflict(form, name, field.words, theirs=stored, mine=field.value))
    return replace(dialog, hidden_fields={**dialog.hidden_fields, **shown}, conflicts=tuple(conflicts), is_edit=True)


def replacing(dialog: Dialog, form: Form, label: str, stored: str) -> Dialog:
    """Return the dialog of an action that replaces a state, such as a maintenance, which `stored` describes."""
    was = form.get(f"{SHOWN_PREFIX}state", stored)
    conflicts = (conflict(form, "state", label, theirs=stored, mine=dialog.full_title),) if was != stored else ()
    return replace(dialog, hidden_fields={**dialog.hidden_fields, f"{SHOWN_PREFIX}state": was}, conflicts=conflicts)


def conflict(form: Form, name: str, label: str, *, theirs: str, mine: str) -> Conflict:
    """Return the conflict about a field. The user's consent holds only for the value that they have seen."""
    checkbox = REPLACE_PREFIX + name
    return Conflict(checkbox, label, theirs, mine, is_accepted=form.get(checkbox) == escape_controls(theirs))


def _as_sent(field: FormField) -> str:
    """Return the text that a browser sends for an untouched field. An input of one line drops line breaks."""
    text = escape_controls(field.value).replace("\r\n", "\n").replace("\r", "\n")
    return text if field.lines > 1 else text.replace("\n", "")
