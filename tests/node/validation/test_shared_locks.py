"""A lock that one machine holds in a shared directory keeps another machine out, and the trial leaves nothing."""

from __future__ import annotations

from pathlib import Path

from quorate.node.validation.shared_locks import LockTest


def test_second_machine_is_refused_until_the_first_one_ends(tmp_path: Path) -> None:
    (tmp_path / "other").mkdir()
    paths, elsewhere = [str(tmp_path), "/dev/null"], str(tmp_path / "other")
    first, second = LockTest(paths, "secret"), LockTest([*paths, elsewhere], "secret")
    first.hold()
    assert second.try_acquire() == {str(tmp_path): "refused", elsewhere: "other_folder"}
    second.close()
    assert second.try_acquire()[str(tmp_path)] == "refused", "only the first machine deletes the file"
    first.close()
    assert second.try_acquire()[str(tmp_path)] == "other_folder"
    assert [path.name for path in tmp_path.iterdir()] == ["other"]
