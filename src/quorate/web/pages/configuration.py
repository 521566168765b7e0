"""The editor of the configuration file. A three-way merge applies the user's edits to the present configuration."""

import base64
import json
import re
import zlib
from collections.abc import Iterable
from typing import Any, Final

from quorate.model.backup.compression import decompress
from quorate.model.base import CorruptData, LocalValue, replace
from quorate.model.history.changes import ObjectChange
from quorate.model.problems import Problem
from quorate.schema import api
from quorate.schema.configuration import ConfigurationRequest
from quorate.web.pages.dialog import Conflict, Dialog, Form, FormField
from quorate.web.pages.edits import SHOWN_PREFIX, conflict
from quorate.web.pages.settings import value_changes
from quorate.web.security import MAX_FORM_BYTES
from quorate.wire.configuration_file import parse_configuration_file

_SHOWN_FIELD: Final = f"{SHOWN_PREFIX}text"
_ABSENT: Final = object()


class EditedFile(LocalValue):
    """The text in the editor, and the request that makes its edits."""

    text: str
    shown: str
    """The file that the editor showed at first."""
    request: ConfigurationRequest
    conflicts: tuple[Conflict, ...] = ()


def edited_file(form: Form, present: str) -> EditedFile:
    """Merge the edits in the form with the changes that have led to the `present` file."""
    shown = _unpack(form[_SHOWN_FIELD]) if _SHOWN_FIELD in form else present
    text = form.get("text", shown)
    if text == shown:
        return EditedFile(present, present, ConfigurationRequest(text=present))
    if shown == present or (mine := parse_configuration_file(text)).problems:  # the daemon reports the problems
        return EditedFile(text, shown, ConfigurationRequest(text=text))
    conflicts = list[Conflict]()

    def merge(path: str, base: Any, mine: Any, theirs: Any) -> Any:  # noqa: ANN401 - YAML is what it is
        if mine == base:
            return theirs
        if theirs in (base, mine):
            return mine
        if not (isinstance(mine, dict) and isinstance(theirs, dict)):
            conflicts.append(conflict(form, path, path, theirs=_as_text(theirs), mine=_as_text(mine)))
            return mine
        sides = (base if isinstance(base, dict) else {}, mine, theirs)
        merged = {
            key: merge(f"{path}.{key}".lstrip("."), *(side.get(key, _ABSENT) for side in sides))
            for key in mine | theirs
        }
        return {key: value for key, value in merged.items() if value is not _ABSENT}

    data = merge("", parse_configuration_file(shown).data, mine.data, parse_configuration_file(present).data)
    merged = json.dumps(data, ensure_ascii=False, indent=1)  # JSON is YAML, too
    return EditedFile(text, shown, ConfigurationRequest(text=merged), tuple(conflicts))


def editor_dialog(here: str, file: EditedFile, objects: Iterable[ObjectChange], problems: Iterable[Problem]) -> Dialog:
    """Return the editor. `objects` and `problems` come from the comparison of the file with the cluster."""

    def in_editor(problem: Problem) -> Problem:
        """Give a problem of the merged file the line that its value has in the editor."""
        if file.request.text == file.text:
            return problem
        return replace(
            problem, where=parse_configuration_file(file.text).location(re.sub(r"^line \d+: ", "", problem.where))
        )

    return Dialog(
        "Apply the configuration file",
        "",
        api.APPLY_CONFIGURATION(body=file.request),
        here,
        "/configuration",
        "quorate apply -f cluster.yaml",
        "settings",
        fields=(FormField("text", "Edit the file, or paste another one", file.text, is_long=True, lines=22),),
        note="Objects that the file omits stay as they are.",
        hidden_fields={_SHOWN_FIELD: base64.urlsafe_b64encode(zlib.compress(file.shown.encode())).decode()},
        problems=tuple(map(in_editor, problems)),
        differences=value_changes(objects),
        conflicts=file.conflicts,
        is_edit=True,
        locate=in_editor,
    )


def line_of(problem: Problem) -> int:
    """Return the line of a configuration file that a problem is about, or 0."""
    found = re.match(r"line (\d+)", problem.where)
    return int(found[1]) if found else 0


def _unpack(packed: str) -> str:
    """Return the file that the editor showed. It is compressed, so that both files fit into one form."""
    try:
        return decompress(base64.urlsafe_b64decode(packed), MAX_FORM_BYTES, _SHOWN_FIELD).decode()
    except CorruptData, ValueError:
        return ""  # then every value that differs from the cluster is a conflict


def _as_text(value: object) -> str:
    return "" if value is _ABSENT else value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
