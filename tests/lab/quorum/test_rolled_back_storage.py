"""The quorum storage is replaced by an older copy while the only node with newer data is off.

No voter can restore the changes that were acknowledged in between. The node that still has them must report the loss.
"""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator

import pytest
from real_nodes.made_labs import namespaced, seen_from_here

from quorate.lab import backends
from quorate.lab.plan import SHARED_DIRECTORY, LabError
from quorate.lab.scenario import CLI_ARGV, Scenario
from quorate.wire.backup_archive import read_archive

pytestmark = [pytest.mark.etcd, pytest.mark.root]


@pytest.fixture
def two() -> Iterator[Scenario]:
    with namespaced("d-rolled", 2, quorum="directory") as scenario:
        yield scenario


def codes(scenario: Scenario, node: int) -> dict[str, str]:
    """Return the problems that a node reports, by code."""
    done = backends.run(
        scenario.lab.backend,
        scenario.lab.machine(node),
        (*CLI_ARGV, "status", "--json"),
        timeout_s=30.0,
        capture=True,
    )
    shown = json.loads(done.stdout) if done.returncode == 0 else {}
    return {problem["code"]: problem["what"] for problem in shown.get("problems", [])}


def voters_up(scenario: Scenario) -> int:
    try:
        return len(scenario.cli_json("status")["store"]["voters_up"])
    except LabError:
        return 0


@pytest.mark.soak
def test_node_with_newer_data_reports_that_the_quorum_storage_went_back(two: Scenario) -> None:
    shared = two.lab.directory / SHARED_DIRECTORY
    two.lab.power_off(2)
    two.wait_until("node2 is missed", lambda: voters_up(two) == 2)
    older = shared.with_name("older")
    shutil.copytree(shared, older)
    for number in range(12):
        two.cli(1, "group", "create", f"acknowledged-{number}")
    until_copied(two)
    two.lab.power_off(1)
    for part in shared.iterdir():
        shutil.rmtree(part) if part.is_dir() else part.unlink()
    shutil.copytree(older, shared, dirs_exist_ok=True)
    two.lab.power_on(2, CLI_ARGV)
    two.wait_until("node2 goes on with what is there", lambda: voters_up(two) == 2, 40.0)
    assert "acknowledged-11" not in str(two.cli_json("group", "list"))
    two.lab.power_on(1, CLI_ARGV)
    two.wait_until("node1 has kept its copy", lambda: "store_went_back" in codes(two, 1), 60.0)
    kept = next(seen_from_here(two.lab, 1).glob("copy-r*.tar"))
    told = two.cli(1, "cluster", "restore", f"/var/lib/quorate/{kept.name}", "--dry-run", "--force")
    assert "acknowledged-11" in told
    two.wait_until("its member does not overwrite its data", lambda: "store_member_ahead" in codes(two, 1), 60.0)
    two.cli(1, "node", "rebuild-member", "node1")
    two.wait_until("all voters are up", lambda: voters_up(two) == 3, 60.0)


def until_copied(scenario: Scenario) -> None:
    """Wait until node1 has a snapshot of the acknowledged changes. It takes one at most every half minute."""
    copy = seen_from_here(scenario.lab, 1) / "copy.tar"

    def has_it() -> bool:
        entries = read_archive(copy.read_bytes(), str(copy)).entries if copy.exists() else ()
        return any(b"acknowledged-11" in entry.value for entry in entries)

    scenario.wait_until("the copy is new", has_it, 40.0)
