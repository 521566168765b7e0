"""`pyproject.toml` allows no version of a dependency that is older than the tested one."""

from __future__ import annotations

import re
import tomllib
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
WANTED = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
BOUNDS = {name: bounds.split(",") for name, bounds in (re.split(r"(?=[<>=~!])|$", one, maxsplit=1) for one in WANTED)}


def _locked(file: str) -> dict[str, str]:
    return dict(re.findall(r"^([\w.-]+)==(\S+)", (ROOT / "requirements" / file).read_text(), re.MULTILINE))


@pytest.mark.parametrize("file", ["runtime.txt", "dev.txt"])
def test_lower_bound_of_each_dependency_is_its_locked_version(file: str) -> None:
    locked = _locked(file)
    assert {name: bounds[0] for name, bounds in BOUNDS.items()} == {name: f">={locked[name]}" for name in BOUNDS}


def test_uvicorn_stays_at_the_tested_minor_version_because_its_inner_classes_identify_callers() -> None:
    major, minor, *_ = _locked("runtime.txt")["uvicorn"].split(".")
    assert BOUNDS["uvicorn"][1:] == [f"<{major}.{int(minor) + 1}"]
