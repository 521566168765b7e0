"""Limits of programs by cgroup: what is written for each version of the kernel's interface, and where.

Here, files replace the kernel. `tests/resource_host/test_program_limits.py` tests the effect on real programs.
"""

from __future__ import annotations

import itertools
from pathlib import Path

import pytest

from quorate.adapters.program_cgroups import (
    CgroupLimits,
    CgroupV1,
    CgroupV2,
    LimitHitCounts,
    LimitsUnavailable,
    ProgramCgroup,
    find_controllers,
)

V1 = "9:name=systemd:/\n8:pids:/\n5:cpu,cpuacct:/\n4:memory:/jobs/7\n0::/\n"
V2 = "0::/system.slice/quorate.service/resources/hosts\n"
BOTH = CgroupLimits(processes=20, memory_mib=64)


def own(tmp_path: Path, text: str) -> Path:
    path = tmp_path / "own"
    path.write_text(text)
    return path


def resources(tmp_path: Path, controllers: str) -> Path:
    """Create the cgroup that `node.sentinel.node_cgroups` prepares."""
    group = tmp_path / "system.slice/quorate.service/resources"
    (group / "hosts").mkdir(parents=True)
    (group / "cgroup.subtree_control").write_text(controllers)
    return group


def make(tmp_path: Path, text: str, limits: CgroupLimits) -> ProgramCgroup:
    names = (f"app-{number}" for number in itertools.count(1))
    return ProgramCgroup(find_controllers(tmp_path, own(tmp_path, text)), names, limits)


def test_cgroup_version_2_limits_processes_and_memory_in_one_group(tmp_path: Path) -> None:
    parent = resources(tmp_path, "memory pids")
    made = make(tmp_path, V2, BOTH)
    group = parent / "app-1"
    assert made.procs_files == (str(group / "cgroup.procs"),)
    assert {path.name: path.read_text() for path in group.iterdir()} == {
        "pids.max": "20",
        "memory.max": str(64 << 20),
    }
    assert made.limit_counts() == LimitHitCounts()
    (group / "pids.events").write_text("max 3\n")
    (group / "memory.events").write_text("low 0\nhigh 0\nmax 9\noom 1\noom_kill 1\noom_group_kill 0\n")
    assert made.limit_counts() == LimitHitCounts(refused=3, killed=1)
    made.remove()
    assert made.limit_counts() == LimitHitCounts(refused=3, killed=1), "it is remembered"


def test_cgroup_version_1_limits_processes_and_memory_in_one_group_per_tree(tmp_path: Path) -> None:
    for tree in ("pids", "memory"):
        (tmp_path / tree).mkdir()
    made = make(tmp_path, V1.replace("/jobs/7", "/"), BOTH)
    pids, memory = tmp_path / "pids/app-1", tmp_path / "memory/app-1"
    assert made.procs_files == (str(pids / "cgroup.procs"), str(memory / "cgroup.procs"))
    assert (pids / "pids.max").read_text() == "20"
    assert {path.name: path.read_text() for path in memory.iterdir()} == {
        "memory.swappiness": "0",
        "memory.limit_in_bytes": str(64 << 20),
    }
    (pids / "pids.events").write_text("max 0\n")
    (memory / "memory.oom_control").write_text("oom_kill_disable 0\nunder_oom 0\noom_kill 2\n")
    assert made.limit_counts() == LimitHitCounts(killed=2)


def test_memory_limit_also_limits_swap_if_the_kernel_counts_swap(tmp_path: Path) -> None:
    for controllers, swap, limit in (
        (CgroupV2(tmp_path, "/"), "memory.swap.max", "0"),
        (CgroupV1(tmp_path, {}), "memory.memsw.limit_in_bytes", "4096"),
    ):
        (tmp_path / swap).write_text("max")
        controllers.limit_memory(tmp_path, 4096)
        assert (tmp_path / swap).read_text() == limit


def test_cgroup_in_use_stays_unchanged_and_the_next_name_is_used(tmp_path: Path) -> None:
    parent = resources(tmp_path, "memory pids")
    (parent / "app-1/full").mkdir(parents=True)
    (parent / "app-2").mkdir()
    assert make(tmp_path, V2, CgroupLimits(processes=5)).procs_files == (str(parent / "app-2/cgroup.procs"),)


def test_limit_is_refused_with_its_cause_if_the_machine_cannot_enforce_it(tmp_path: Path) -> None:
    resources(tmp_path, "pids")
    for text, limits, why in (
        (V2, BOTH, "does not have the controller memory"),
        ("0::/user.slice\n", BOTH, "is not delegated to this node"),
        (V1, CgroupLimits(memory_mib=64), "memory/jobs/7 is not delegated to this node"),
        (V1.replace("8:pids:/\n", ""), CgroupLimits(processes=9), "does not have the controller pids"),
        (V1, CgroupLimits(processes=9), "cannot be created on this machine"),
    ):
        with pytest.raises(LimitsUnavailable, match=why):
            make(tmp_path, text, limits)
    assert isinstance(find_controllers(tmp_path, own(tmp_path, V1)), CgroupV1)
    assert isinstance(find_controllers(tmp_path, own(tmp_path, V2)), CgroupV2)
