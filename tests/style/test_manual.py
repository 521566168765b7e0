"""The manual builds without a warning, lists all its pages, and its search finds only pages for users."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
NAV = (ROOT / "mkdocs.yml").read_text().partition("\nnav:\n")[2]


def pages_in(nav: str) -> list[str]:
    return re.findall(r"^      - (?:.+: )?(\S+)$", nav, re.MULTILINE)


@pytest.fixture(scope="module")
def search_index(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    """Build the manual, and return the indexed text by location. A broken link or an unlisted page fails the build."""
    site = tmp_path_factory.mktemp("manual")
    argv = (sys.executable, "-m", "mkdocs", "build", "--site-dir", str(site))
    done = subprocess.run(argv, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    entries = json.loads((site / "search/search_index.json").read_text())["docs"]
    return {entry["location"]: entry["text"] for entry in entries}


@pytest.mark.slow
def test_search_has_all_pages_for_users_and_none_for_contributors(search_index: dict[str, str]) -> None:
    for_users = pages_in(NAV.partition("  - Internals:\n")[0])
    indexed = {location.partition("#")[0] for location in search_index}
    assert indexed == {"", *(page.removesuffix(".md") + "/" for page in for_users)}
    assert "fence device" in search_index["howto/fencing/"]


@pytest.mark.slow
def test_search_finds_messages_by_their_codes_only(search_index: dict[str, str]) -> None:
    sections = [text for location, text in search_index.items() if location.startswith("reference/messages/#")]
    words = " ".join(sections).split()
    assert "node_quarantined" in words
    assert {word for word in words if "_" not in word} == {"messages"}


@pytest.mark.slow
def test_manual_has_the_routes_and_fields_of_the_openapi_document(search_index: dict[str, str]) -> None:
    assert "Operation move_group" in search_index["reference/rest-routes/#post-v1groupsnamemove"]
    assert "The name of the target node." in search_index["reference/rest-routes/#moverequest"]


def test_first_page_of_the_manual_names_the_pages_of_its_contents() -> None:
    assert re.findall(r"^- .*\((\S+)\)$", (ROOT / "docs/index.md").read_text(), re.MULTILINE) == pages_in(NAV)


def test_glossary_has_at_most_60_entries() -> None:
    _header, *entries = re.findall(r"^\| ", (ROOT / "docs/reference/glossary.md").read_text(), re.MULTILINE)
    assert len(entries) <= 60
