"""Reads what the source code says about the fields of a type.

Python does not keep the text below a field, so this module reads it from the source file.
"""

from __future__ import annotations

import ast
import functools
import inspect
import itertools
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from quorate.model.base import Value

_FOR_DEVELOPERS: Final = re.compile(r"\s*\((?:behaviours|design|decision)[^)]*\)|\s*(?:See behaviours|Raises? )[^.]*\.")
"""References to documents about the inside of Quorate, and sentences about exceptions."""


def plain(text: str | None) -> str:
    """Return a docstring as one paragraph, without what only developers of Quorate need."""
    return _FOR_DEVELOPERS.sub("", " ".join((text or "").split())).strip()


def field_descriptions(kind: type[Value]) -> Mapping[str, str]:
    """Return the text below each field of a type that has one."""
    return _classes(inspect.getfile(kind)).get(kind.__name__, {})


@functools.cache
def _classes(path: str) -> Mapping[str, Mapping[str, str]]:
    tree = ast.parse(Path(path).read_text())
    return {part.name: _texts(part) for part in tree.body if isinstance(part, ast.ClassDef)}


def _texts(found: ast.ClassDef) -> Mapping[str, str]:
    return {
        part.target.id: plain(following.value.value)
        for part, following in itertools.pairwise(found.body)
        if isinstance(part, ast.AnnAssign) and isinstance(part.target, ast.Name)
        if isinstance(following, ast.Expr) and isinstance(following.value, ast.Constant)
        if isinstance(following.value.value, str)
    }
