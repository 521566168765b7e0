"""Backup files: a new backup replaces the previous one completely, or the previous one stays."""

from __future__ import annotations

import os
import stat
import subprocess
import sys
from pathlib import Path
from textwrap import dedent
from typing import TYPE_CHECKING

import pytest

from quorate.adapters.backup_files import backup_name, read_backup, write_backup
from quorate.model.backup.archive import BACKUP_FORMAT_VERSION, BackupManifest
from quorate.model.problems import Refused

if TYPE_CHECKING:
    from user_directories import Directories  # a subprocess below imports this module without the test helpers

MANIFEST = BackupManifest(
    format=BACKUP_FORMAT_VERSION, cluster_id="c", cluster_name="al/pha ä", generation=1, revision=7,
    at="2027-01-15T08:00:00.000Z", node="n1", entries=0, size_bytes=0, sha256="",
)  # fmt: skip


def refused(target: Path) -> tuple[str, str]:
    with pytest.raises(Refused) as caught:
        write_backup(target, MANIFEST, b"x")
    (problem,) = caught.value.problems
    return problem.code, problem.what


def test_backup_to_a_directory_gets_a_new_file_and_backup_to_a_file_replaces_it(tmp_path: Path) -> None:
    path = write_backup(tmp_path, MANIFEST, b"one")
    assert path == tmp_path / backup_name(MANIFEST)
    assert path.name == "quorate-al_pha_-20270115T080000Z-r1.7.tar"
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert write_backup(tmp_path / "last.tar", MANIFEST, b"one") == tmp_path / "last.tar"
    write_backup(tmp_path / "last.tar", MANIFEST, b"two")
    assert read_backup(tmp_path / "last.tar") == b"two"
    assert len(list(tmp_path.iterdir())) == 2, "nothing else stays"


def test_backup_to_an_unusable_target_is_refused_and_changes_no_file(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("kept")
    for directory in (tmp_path / "file", tmp_path / "nowhere"):
        assert refused(directory / "x.tar") == ("backup_directory_missing", f"{directory} is not a directory (267)")
    os.mkfifo(tmp_path / "pipe")
    assert refused(tmp_path / "pipe")[0] == "backup_target_unusable"
    assert sorted(path.name for path in tmp_path.iterdir()) == ["file", "pipe"]
    assert (tmp_path / "file").read_text() == "kept"


FULL = """
    import os, subprocess, sys
    from pathlib import Path
    from test_backup_files import MANIFEST
    from quorate.adapters.backup_files import write_backup
    from quorate.model.problems import Refused
    place = Path(sys.argv[1])
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=256k", "tmpfs", place], check=True)
    former = write_backup(place / "b.tar", MANIFEST, b"x" * 100_000)
    try:
        write_backup(former, MANIFEST, b"y" * 400_000)
    except Refused as refused:
        print(refused.problems[0].what)
    assert former.read_bytes() == b"x" * 100_000
    assert os.listdir(place) == ["b.tar"]
    subprocess.run(["mount", "-o", "remount,ro", place], check=True)
    try:
        write_backup(former, MANIFEST, b"z")
    except Refused as refused:
        print(refused.problems[0].what)
"""


@pytest.mark.root
def test_previous_backup_stays_if_the_disk_is_full_or_read_only(tmp_path: Path) -> None:
    done = subprocess.run(
        ["unshare", "--mount", sys.executable, "-c", dedent(FULL), str(tmp_path)],
        capture_output=True, text=True, check=False, env={**os.environ, "PYTHONPATH": str(Path(__file__).parent)},
    )  # fmt: skip
    assert done.returncode == 0, done.stderr
    assert "No space left on device" in done.stdout
    assert "cannot write" in done.stdout or "Read-only file system" in done.stdout


@pytest.mark.root
def test_backup_is_not_written_through_a_symlink_of_an_ordinary_user(directories: Directories) -> None:
    way = directories.link_of_user(directories.users / "backups", directories.roots)
    with pytest.raises(Refused, match="are not followed"):
        write_backup(way / "b.tar", MANIFEST, b"x")
    assert not list(directories.roots.iterdir())


@pytest.mark.root
def test_backup_is_not_read_through_a_symlink_of_an_ordinary_user(directories: Directories) -> None:
    (directories.roots / "secret").write_text("secret")
    way = directories.link_of_user(directories.users / "b.tar", directories.roots / "secret")
    with pytest.raises(Refused, match="are not followed"):
        read_backup(way)


def test_pipe_is_refused_as_a_backup_file(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe")
    with pytest.raises(Refused, match="is a pipe"):
        read_backup(tmp_path / "pipe")
