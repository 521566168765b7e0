"""Nodes with an earlier release go on with the real package of this one, one after the other and in place."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

import pytest
from real_nodes.built_packages import ROOT, build_package, bundled_etcd, execute, install
from real_nodes.made_labs import with_systemd
from real_nodes.under_watch import until

from quorate.lab.cluster import Lab
from quorate.node.etcd.release_check import version_of

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.soak, pytest.mark.timeout(900)]

FORMER_COMMIT = "8c715fb4f5333702dd525db3ca9f42c1caa239b6"
"""The previous release. Its package gets the Python and the etcd of the distribution."""
FORMER, NEWER = "0.1", "0.2"
LIMIT_S = 120.0
A_PROGRAM = '--type "Generic Application" --set user=root --set command_line="/bin/sleep 86396.5"'


def former_sources(folder: Path) -> Path:
    """Return a folder with the earlier release, which uses the libraries of this environment."""
    folder.mkdir()
    archive = subprocess.run(["git", "archive", FORMER_COMMIT], cwd=ROOT, capture_output=True, check=True).stdout
    subprocess.run(["tar", "-x"], cwd=folder, input=archive, check=True)
    (folder / ".venv").symlink_to(ROOT / ".venv")
    return folder


def versions(lab: Lab, asked: int, of: str = "version") -> dict[str, str]:
    """Return the version of each node that is up, as one node reports them. Return nothing if it does not answer."""
    output = execute(lab, asked, "quorate node list --json || echo '{}'")
    nodes = json.loads(output).get("nodes", ()) if output.startswith("{") else ()
    return {node["name"]: node[of] for node in nodes if node["state"] == "up"}


def move_to_each(lab: Lab, asked: int) -> None:
    """Move the group once to every node. Nodes of both releases decide, run it, and give it away."""
    for target in (1, 2, 3):
        execute(lab, asked, f"quorate group move app --to node{target} --wait")
        assert f"node{target}" in execute(lab, target, "quorate group show app")


def test_two_releases_work_together_until_every_node_uses_the_newer_one(tmp_path: Path) -> None:
    former = build_package(tmp_path, FORMER, "--local", sources=former_sources(tmp_path / "former"))
    newer = build_package(tmp_path, NEWER)
    with with_systemd("releases", 3) as lab:
        for number in (1, 2, 3):
            install(lab, number, former)
        lab.recipe(lambda _: None).bring_up()
        execute(lab, 1, f"quorate group create app; quorate resource create sleeper --group app {A_PROGRAM}")
        execute(lab, 1, "quorate group start app --wait")
        monitor = "quorate alert create monitor --webhook http://127.0.0.1:9/ --alive-every 1h"
        for number in (3, 2, 1):
            install(lab, number, newer)
            execute(lab, 1, f"quorate group move app --to node{number} --wait")
            program = execute(lab, number, "pgrep -x sleep")
            execute(lab, number, "quorate node upgrade --wait")
            assert execute(lab, number, "pgrep -x sleep") == program, "the program runs on"
            assert versions(lab, number)[f"node{number}"] == NEWER
            assert "upgrade-level" in execute(lab, number, f"! {monitor} 2>&1"), "1.0 would send it alerts"
            for asked in (1, 3):
                move_to_each(lab, asked)
        bundled = version_of(bundled_etcd())
        until("all members run the bundled etcd", lambda: {*versions(lab, 1, "etcd").values()} == {bundled}, LIMIT_S)
        execute(lab, 1, "quorate node restart node2 --wait")
        move_to_each(lab, 2)
        assert "error" not in execute(lab, 1, "quorate status")
        execute(lab, 1, f"quorate cluster upgrade-level && {monitor}")
