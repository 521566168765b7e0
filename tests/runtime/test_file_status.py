"""A file does not count as missing if `stat` fails for another reason."""

from __future__ import annotations

import ast
from collections.abc import Callable
from pathlib import Path

import pytest

import quorate
from quorate.runtime import file_status

QUESTIONS = (file_status.exists, file_status.is_dir, file_status.is_file, file_status.is_block_device)
HIDE_ERRORS = {
    *("exists", "is_dir", "is_file", "is_symlink"),
    *("is_block_device", "is_char_device", "is_fifo", "is_socket"),
    *("glob", "rglob"),
}
NO_PATHS = {"file_status", "os.path", "status"}
"""Other owners of these names. Lint asks for a reason beside `os.path`, and `status` is that of a systemd unit."""


@pytest.mark.parametrize("question", [*QUESTIONS, file_status.is_symlink])
def test_only_a_path_without_a_file_gives_false(question: Callable[[Path], bool], tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    (tmp_path / "loop").symlink_to("loop")
    assert [question(tmp_path / name) for name in ("missing", "file/below", "loop/below", "\0")] == [False] * 4
    with pytest.raises(OSError, match="too long"):
        question(tmp_path / ("x" * 256))


def test_links_are_followed_unless_the_question_is_about_the_link(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    (link := tmp_path / "link").symlink_to("file")
    assert [question(link) for question in QUESTIONS] == [True, False, True, False]
    assert [question(tmp_path) for question in QUESTIONS] == [True, True, False, False]
    assert (file_status.is_symlink(link), file_status.is_symlink(tmp_path / "file")) == (True, False)


@pytest.mark.parametrize("pattern", ["*", "*.wal", "*/*", "a/*.wal", "*/one.wal", "a/one.wal", "[ab]/*", "none/*"])
def test_glob_finds_the_same_paths_as_that_of_path(tmp_path: Path, pattern: str) -> None:
    for name in ("a/one.wal", "a/.two.wal", "b/three", "four.wal"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / "link").symlink_to("a")
    (tmp_path / "loop").symlink_to("loop")
    assert sorted(file_status.glob(tmp_path, pattern)) == sorted(tmp_path.glob(pattern))


@pytest.mark.parametrize("pattern", ["failing/*", "*/*", "*/marker"])
def test_directory_that_cannot_be_listed_does_not_count_as_empty(tmp_path: Path, pattern: str) -> None:
    (tmp_path / "failing").symlink_to("x" * 256)
    with pytest.raises(OSError, match="too long"):
        list(file_status.glob(tmp_path, pattern))


@pytest.mark.slow
def test_product_does_not_use_the_methods_of_path_that_hide_errors() -> None:
    source = Path(quorate.__file__).parent
    found = [
        f"{path.relative_to(source)}:{node.lineno}"
        for path in source.rglob("*.py")
        if path.relative_to(source).parts[0] not in {"lab", "demo"}
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.Attribute) and node.attr in HIDE_ERRORS and ast.unparse(node.value) not in NO_PATHS
    ]
    assert found == [], "use quorate.runtime.file_status"
