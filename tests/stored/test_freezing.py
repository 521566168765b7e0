"""The script that freezes a release still works with the newest release."""

import json
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]


@pytest.mark.soak
@pytest.mark.root
@pytest.mark.etcd
@pytest.mark.needs("git", "namespaces", "postgresql", "pgbackrest", "redis", "fence-agents", "ocf")
def test_release_is_frozen_with_the_same_shapes_again(tmp_path):
    subprocess.run((ROOT / "scripts/freeze-release", "c542e138c", tmp_path), check=True)
    frozen = ROOT / "tests/stored/releases/2.0.1"
    assert json.loads((tmp_path / "shapes.json").read_text()) == json.loads((frozen / "shapes.json").read_text())
    assert (tmp_path / "data.tar.zst").exists()
