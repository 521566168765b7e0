"""The package deletes a version only if it is certain that no process runs from it."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

SCRIPT = Path(__file__).parents[2] / "packaging/bin/delete-unused-versions"


@pytest.mark.parametrize("shell", ["sh", "bash"])
def test_version_stays_if_it_runs_also_if_grep_fails(tmp_path: Path, shell: str) -> None:
    for version in ("1.0", "1.1+local", "1.2"):
        (tmp_path / version / "bin").mkdir(parents=True)
        (tmp_path / version / "bin/quorate").touch()
    (tmp_path / "grep").symlink_to("/bin/false")
    (tmp_path / SCRIPT.name).write_text(SCRIPT.read_text().replace("/usr/lib/quorate", str(tmp_path)))
    with subprocess.Popen(f"{tmp_path}/1.1+local/bin/python", executable="sh", stdin=subprocess.PIPE):
        subprocess.run((shell, tmp_path / SCRIPT.name, "1.2"), env={"PATH": f"{tmp_path}:/usr/bin:/bin"}, check=True)
    assert {path.name for path in tmp_path.glob("1.*")} == {"1.1+local", "1.2"}
