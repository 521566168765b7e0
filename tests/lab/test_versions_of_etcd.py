"""Real nodes go from this machine's etcd to that of the package, and refuse steps that etcd does not survive."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

import pytest
from real_nodes.built_packages import bundled_etcd
from real_nodes.made_labs import namespaced, quorate, seen_from_here, shown
from real_nodes.overload import NodeLogs
from real_nodes.under_watch import PREFERRED_NODE, Cluster, under_watch, until

from quorate.adapters.etcd.member_config import find_binary
from quorate.lab.scenario import group_processes
from quorate.model.quorum.etcd_versions import parse_etcd_version
from quorate.node.etcd.release_check import read_binary_version

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak]
TIMEOUT_S = 60.0
PROGRAM = "/var/lib/quorate/bin/etcd"


def install(cluster: Cluster, node: int, program: Path) -> None:
    """Replace the etcd of a machine as a package does: the running process keeps the previous file."""
    target = seen_from_here(cluster.lab, node, PROGRAM)
    target.parent.mkdir(exist_ok=True)
    shutil.copy(program, target.with_name("new"))
    target.with_name("new").rename(target)


def remedy(cluster: Cluster, code: str) -> str:
    return " ".join(one["remedy"] for one in shown(cluster.lab, "status").get("problems", ()) if one["code"] == code)


def versions(cluster: Cluster) -> set[str]:
    return {node["etcd"] for node in shown(cluster.lab, "node", "list").get("nodes", ())}


def test_members_restart_one_by_one_with_a_newer_etcd_and_never_with_a_wrong_one(tmp_path: Path) -> None:
    old, new, too_new = find_binary(os.environ), bundled_etcd(), tmp_path / "etcd"
    assert parse_etcd_version(read_binary_version(old)) < parse_etcd_version(read_binary_version(new)), (
        "this test needs an etcd older than the bundled one"
    )
    too_new.write_text("#!/bin/sh\necho etcd Version: 3.6.14\n")
    too_new.chmod(0o755)
    with namespaced("versions", 3) as scenario:
        scenario.create_group(PREFERRED_NODE)
        cluster, lab = Cluster(scenario), scenario.lab
        for node in (1, 2, 3):
            install(cluster, node, old)
            with seen_from_here(lab, node, "/etc/quorate/node.toml").open("a") as settings:
                settings.write(f'etcd = "{PROGRAM}"\n')
            scenario.cli(1, "node", "upgrade", f"node{node}", "--wait")  # the new daemon reads the setting
        until("all nodes report their version", lambda: versions(cluster) == {read_binary_version(old)}, TIMEOUT_S)

        def assert_refused(program: Path) -> None:
            install(cluster, 3, program)
            until("the status names the version", lambda: "3.5.26" in remedy(cluster, "etcd_step_refused"), TIMEOUT_S)
            assert "3.5.26" in quorate(lab, 1, "node", "upgrade", "node3", "--wait").stderr
            scenario.cli(3, "node", "stop", "node3", "--wait")
            assert "3.5.26" in quorate(lab, 3, "node", "run").stderr

        assert_refused(too_new)
        install(cluster, 3, old)
        cluster.until_complete()
        with under_watch(cluster):
            logs, programs = NodeLogs(lab.directory), group_processes(lab, lab.machine(PREFERRED_NODE))
            for node in (1, 2, 3):
                install(cluster, node, new)
            until("it is advised", lambda: "node upgrade" in remedy(cluster, "member_runs_previous_etcd"), TIMEOUT_S)
            scenario.cli(1, "cluster", "upgrade", "--in-place", "--command", "true")
            assert versions(cluster) == {read_binary_version(new)}
            assert (logs.stops(), group_processes(lab, lab.machine(PREFERRED_NODE))) == ([], programs)
        if parse_etcd_version(read_binary_version(old))[:2] < parse_etcd_version(read_binary_version(new))[:2]:
            assert_refused(old)
