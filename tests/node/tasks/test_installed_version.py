"""A node notices that its machine has another version of Quorate than it runs."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from quorate.node.daemon.upgrade import UpgradeRefused, installed_python_path
from quorate.node.tasks.cluster.installed_version import installed_version


def test_node_reports_the_version_that_its_next_start_will_use(tmp_path: Path) -> None:
    running = tmp_path / "0.1"
    assert installed_version(running) == "", "it was not installed from the package"
    (tmp_path / "current").symlink_to("0.1")
    assert installed_version(running) == ""
    (tmp_path / "current").unlink()
    (tmp_path / "current").symlink_to("0.2")
    assert installed_version(running) == "0.2"


@pytest.mark.root
def test_upgrade_refuses_a_release_that_other_users_can_have_put_beside_the_running_one(tmp_path: Path) -> None:
    python = tmp_path / "0.2/bin" / Path(sys.executable).name
    python.parent.mkdir(parents=True)
    python.touch()
    (tmp_path / "current").symlink_to("0.2")
    assert installed_python_path(tmp_path / "0.1") == str(python)
    (tmp_path / "0.2").chmod(0o777)
    with pytest.raises(UpgradeRefused, match="every user"):
        installed_python_path(tmp_path / "0.1")
