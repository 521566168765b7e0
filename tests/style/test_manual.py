"""The manual builds without a warning and names all its pages."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


@pytest.mark.slow
def test_manual_has_no_broken_link_and_no_page_outside_its_contents(tmp_path: Path) -> None:
    words = (sys.executable, "-m", "mkdocs", "build", "--site-dir", str(tmp_path))
    done = subprocess.run(words, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert "fence device" in (tmp_path / "search/search_index.json").read_text()


def test_first_page_of_the_manual_names_the_pages_of_its_contents() -> None:
    listed = re.findall(r"^      - (\S+)$", (ROOT / "mkdocs.yml").read_text(), re.MULTILINE)
    assert re.findall(r"^- .*\((\S+)\)$", (ROOT / "docs/index.md").read_text(), re.MULTILINE) == listed
