"""Cgroups for a node's processes and for resources. They are created only in a delegated cgroup."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from quorate.lab import cgroup

pytestmark = pytest.mark.root

DIVIDE = """
import sys
from quorate.node.sentinel.node_cgroups import CgroupsUnavailable, create_node_cgroups, join_cgroup
try:
    groups = create_node_cgroups()
except CgroupsUnavailable as why:
    print("not divided:", why)
else:
    for group in (groups.resources, groups.node):
        print(group.name, (group / "cpu.weight").read_text().strip() if groups.has_weights else "-", end=" ")
    print()
    assert create_node_cgroups() == groups, "the next program of the sentinel finds the same groups"
if sys.argv[1:]:
    join_cgroup(groups.hosts)
print(next(line for line in open("/proc/self/cgroup") if line.startswith("0::")).strip())
"""


@pytest.fixture
def group() -> Iterator[Path]:
    """Create a cgroup as systemd does for a unit with `Delegate=yes`."""
    root = cgroup.find_root()
    if root is None:
        pytest.fail("control groups version 2 are not mounted, or not writable", pytrace=False)
    made = root / f"quorate-test-{os.getpid()}"
    delegate(made)
    yield made
    assert cgroup.remove(made)


def delegate(group: Path) -> None:
    group.mkdir()
    os.setxattr(group, "trusted.delegate", b"1")


def divide(group: Path, *more: str) -> list[str]:
    """Divide the cgroup in its first process. Return what the process prints: the result, and its own cgroup."""
    words = (sys.executable, "-c", DIVIDE, *more)
    enter = 'echo $$ >"$0/cgroup.procs"; exec "$@"'
    done = subprocess.run(("sh", "-c", enter, str(group), *words), capture_output=True, text=True, check=True)
    return done.stdout.splitlines()


def offers_weights(group: Path) -> bool:
    return "cpu" in (group / "cgroup.controllers").read_text().split()


def test_node_has_a_higher_cpu_weight_than_resources_if_supported(group: Path) -> None:
    output, place = divide(group)
    if offers_weights(group):
        assert (output, place) == ("resources 100 node 1000 ", f"0::/{group.name}/node")
        assert cgroup.remove(group), "systemd does so when the sentinel has ended"
        delegate(group)
        assert divide(group, "join")[1] == f"0::/{group.name}/resources/hosts"
        limiting = (group / "resources/cgroup.subtree_control").read_text().split()
        assert limiting == ["memory", "pids"], "programs can be limited"
    else:
        assert (output, place) == ("resources - node - ", f"0::/{group.name}/node"), "resources can still be frozen"


def test_cgroup_that_is_not_delegated_is_not_changed(group: Path) -> None:
    os.removexattr(group, "trusted.delegate")
    output, place = divide(group)
    assert output == f"not divided: the cgroup {group} is not delegated to this node"
    assert place == f"0::/{group.name}"
    assert [entry.name for entry in group.iterdir() if entry.is_dir()] == []
