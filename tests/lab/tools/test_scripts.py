"""The scripts of contributors work as the pages name them. None of these tests changes a committed file."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from pages.promised_names import current, promised
from real_nodes.built_packages import ROOT, output_of

pytestmark = [pytest.mark.soak]


@pytest.mark.parametrize(
    "script",
    [
        "scripts/messages",
        "scripts/properties",
        "scripts/type-reference",
        "scripts/client-reference",
        "scripts/command-reference",
        "scripts/openapi",
    ],
)
def test_script_finds_that_its_page_is_current(script: str) -> None:
    output_of(ROOT / script, "--check")


def test_promised_names_are_the_old_and_the_new_ones(tmp_path: Path) -> None:
    output_of(ROOT / "scripts/promise-names", tmp_path / "names.json")
    assert json.loads((tmp_path / "names.json").read_text()).keys() == {*promised(), *current()}


def test_simulator_prints_the_trace_of_a_seed() -> None:
    assert len(output_of(ROOT / "scripts/simulate", "--seed", "1", "--trace").splitlines()) > 10


@pytest.mark.root
@pytest.mark.etcd
@pytest.mark.needs("systemd", "chromium")
def test_picture_of_the_console_is_taken(tmp_path: Path) -> None:
    output_of(ROOT / "scripts/console-picture", tmp_path / "console.png")
    assert (tmp_path / "console.png").read_bytes().startswith(b"\x89PNG")


@pytest.mark.root
@pytest.mark.etcd
@pytest.mark.needs("systemd", "nginx")
def test_picture_of_a_failover_is_recorded(tmp_path: Path) -> None:
    output_of(ROOT / "scripts/failover-picture", tmp_path / "failover.svg")
    assert "node2" in (tmp_path / "failover.svg").read_text().partition("$ quorate incident show")[2]
