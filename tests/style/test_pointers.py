"""Pointers in the code lead to a page, section or rule that exists, and pages name code that exists."""

from __future__ import annotations

import ast
import re
import tomllib
from itertools import chain
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).parents[2]
DOCS: Final = ROOT / "docs"
FILES: Final = [path for directory in ("src", "tests", "bench") for path in (ROOT / directory).rglob("*.py")]

HEADING: Final = re.compile(r"^#+ (\d+(?:\.\d+)*)", re.MULTILINE)
PAGE: Final = re.compile(r"design((?:,? (?:and |to )?§\d+(?:\.\d+)*)+)")
RULE: Final = re.compile(r"design §4 rules? (\d+)")
PAGE_PATH: Final = re.compile(r"\bdocs/[\w/-]+\.md")
MODULE: Final = re.compile(r"`([\w-]+/[\w/-]+\.py)")
PLACE: Final = re.compile(r"`([\w./-]+(?:/[\w.-]*|\.py|\.toml))(?::([\w.]+))?`")
"""A file or directory, and perhaps a name in the file: `core/authority/lease.py:Lease.tick`."""

ARCHITECTURE: Final = (ROOT / "ARCHITECTURE.md").read_text()


def test_every_pointer_to_a_section_leads_to_an_existing_section() -> None:
    sections = set(HEADING.findall((DOCS / "explanation/design.md").read_text()))
    pointers = {
        (path, section)
        for path in FILES
        for named in PAGE.findall(" ".join(path.read_text().split()))
        for section in re.findall(r"§(\d+(?:\.\d+)*)", named)
    }
    assert pointers, "the pattern finds pointers"
    assert not [f"{path.relative_to(ROOT)}: §{section}" for path, section in pointers if section not in sections]


def test_every_rule_and_page_that_the_code_names_exists() -> None:
    rules = set(re.findall(r"^(\d+)\. \*\*", (DOCS / "explanation/design.md").read_text(), re.MULTILINE))
    texts = [" ".join(path.read_text().split()) for path in FILES]
    assert set(chain.from_iterable(map(RULE.findall, texts))) <= rules
    assert not [page for page in chain.from_iterable(map(PAGE_PATH.findall, texts)) if not (ROOT / page).exists()]


def test_every_module_that_a_page_names_exists() -> None:
    pages = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *DOCS.rglob("*.md")]
    named = {(path, module) for path in pages for module in MODULE.findall(path.read_text())}
    lost = {
        f"{path.relative_to(ROOT)}: {module}"
        for path, module in named
        if not any((ROOT / directory / module).exists() for directory in (".", "src/quorate"))
    }
    assert len(named) > len(lost)
    assert not lost


def defines(path: Path, dotted_name: str) -> bool:
    """Return True if a module defines this function, class or `Class.method`."""
    body = ast.parse(path.read_text()).body
    for name in dotted_name.split("."):
        found = [
            node
            for node in body
            if isinstance(node, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef) and node.name == name
        ]
        if not found:
            return False
        body = found[0].body
    return True


def test_every_path_and_function_that_the_architecture_names_exists() -> None:
    named = PLACE.findall(ARCHITECTURE)
    assert {("core/", ""), ("start.py", "main")} <= set(named), "the pattern finds folders and functions"
    lost = [
        (place, name)
        for place, name in named
        if not any(
            path.exists() and (not name or defines(path, name)) for path in (ROOT / place, ROOT / "src/quorate" / place)
        )
    ]
    assert not lost


def test_architecture_and_design_show_the_layers_of_the_import_contract() -> None:
    contracts = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["importlinter"]["contracts"]
    (layers,) = (contract["layers"] for contract in contracts if contract["id"] == "layers")
    drawing = ARCHITECTURE.partition("## Layers")[2].split("```")[1]
    table = (DOCS / "explanation/design.md").read_text().partition("| Layer |")[2].partition("\n\n")[0]
    drawn = [line.partition("  ")[0] for line in drawing.strip().splitlines()]
    listed = [row.split("|")[1] for row in table.splitlines()[2:]]
    enforced = [re.findall(r"\w+", layer) for layer in layers]
    assert [re.findall(r"\w+", layer) for layer in drawn] == enforced
    assert [re.findall(r"\w+", layer) for layer in listed] == enforced
