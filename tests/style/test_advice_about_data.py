"""No text of a replicated type tells users to delete data: the type cannot know if another copy exists."""

from __future__ import annotations

import ast
import re
from pathlib import Path

import quorate

SOURCE = Path(quorate.__file__).parent
ADVICE = re.compile(r"(?:^|[;:,] |\b(?:or|then|and) )(?:remove|delete|erase|wipe|empty|rm)\b(?! other files)")
"""Matches a command to delete something, at the beginning of a part of a sentence."""


def test_errors_of_replicated_types_never_advise_deleting() -> None:
    marked = [file for file in SOURCE.glob("resources/**/*.py") if "ReplicatedType" in file.read_text()]
    packages = {file.parent for file in marked} - {SOURCE / "resources"}
    files = {*marked, SOURCE / "resources/existing_data.py", *(file for one in packages for file in one.glob("*.py"))}
    texts = [
        part.value
        for file in files
        for call in ast.walk(ast.parse(file.read_text()))
        if isinstance(call, ast.Return) or (isinstance(call, ast.Call) and ast.unparse(call.func) != "read_script")
        for part in ast.walk(call)
        if isinstance(part, ast.Constant) and isinstance(part.value, str)
    ]
    assert any("another database" in text for text in texts)
    assert ADVICE.search(" has another database; if nobody needs it, remove the folder")
    assert [text for text in texts if ADVICE.search(text)] == []
