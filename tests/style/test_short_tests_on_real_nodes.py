"""`./test` shows every promise, quorum model, means of protection and built-in type on real parts."""

from __future__ import annotations

import ast
import re
from pathlib import Path
from typing import get_args

import pytest

from quorate.model.quorum.configuration import LIGHT_WITNESS_STORAGE_KINDS, QuorumModel, QuorumStorageKind
from quorate.resources import BUILT_IN_TYPES, TYPE_FACTORY_BY_PREFIX

ROOT = Path(__file__).parents[2]
LEFT_OUT = re.compile(r"mark\.(soak|skip|xfail)|\bfirst\(|\bvariant\b")
"""A test does not count if `./test` can leave out any of its cases."""
REAL = re.compile(r"mark\.(root|etcd)")


def subjects() -> set[str]:
    """Return what needs a test. The three stores of a light witness differ only in adapters, which share a contract."""
    section = (ROOT / "docs/explanation/design.md").read_text().partition("## 1. Promises")[2].partition("\n## ")[0]
    promises = {f"promise {number}" for number in re.findall(r"^(\d+)\. \*\*", section, re.MULTILINE)}
    assert promises, "the list of promises has moved"
    tie_breakers = set(get_args(QuorumStorageKind)) - LIGHT_WITNESS_STORAGE_KINDS - {""}
    types = {*BUILT_IN_TYPES, *TYPE_FACTORY_BY_PREFIX} - {
        "replicated_disk"
    }  # DRBD needs its own kernel: the soak has virtual machines
    return {*promises, *get_args(QuorumModel), *tie_breakers, "fencing", "watchdog", "shared disk", *types}


def shown_by(source: str) -> set[str]:
    """Return the subjects that the short tests on real nodes in this file have in their marks `shows`."""
    body = ast.parse(source).body
    of_file = [text for one in body if isinstance(one, ast.Assign) and (text := ast.unparse(one)).startswith("pytestm")]
    found: set[str] = set()
    for test in (one for one in body if isinstance(one, ast.FunctionDef | ast.AsyncFunctionDef)):
        marks = " ".join((*of_file, *map(ast.unparse, test.decorator_list)))
        for mark in test.decorator_list if REAL.search(marks) and not LEFT_OUT.search(marks) else ():
            if isinstance(mark, ast.Call) and ast.unparse(mark.func) == "pytest.mark.shows":
                found.update(map(ast.literal_eval, mark.args))
    return found


def test_every_promise_quorum_model_and_type_has_a_short_test_on_real_nodes() -> None:
    sources = (path.read_text() for path in (ROOT / "tests").rglob("test_*.py"))
    shown = {subject for source in sources if "mark.shows" in source for subject in shown_by(source)}
    assert subjects() - shown == set(), "give a test on real parts without the mark soak the mark `shows`"
    assert shown - subjects() == set(), "these subjects are not known"


@pytest.mark.parametrize(
    ("before", "counts"),
    [
        ("pytestmark = MARK.etcd", True),
        ("", False),
        ("pytestmark = [MARK.etcd, MARK.soak]", False),
        ("@MARK.root\n@MARK.soak", False),
        ("@MARK.root\n@MARK.parametrize('x', first(0, [1]))", False),
    ],
)
def test_only_a_test_on_real_nodes_outside_the_soak_counts(before: str, *, counts: bool) -> None:
    """The marks are not written out, because other checks search all files for them."""
    source = f"{before}\n@MARK.shows('fencing')\ndef test_it(): ..."
    assert bool(shown_by(source.replace("MARK", "pytest.mark"))) == counts
