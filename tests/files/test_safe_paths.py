"""Root follows no symlink that an ordinary user can change, and reads only regular files."""

from __future__ import annotations

import os
import struct
from pathlib import Path

import pytest
from user_directories import Directories

from quorate.files.paths import UnsafePath, locate_file, read_head

pytestmark = pytest.mark.root


def test_symlink_of_an_ordinary_user_is_not_followed(directories: Directories) -> None:
    (directories.roots / "secret").write_text("secret")
    at_the_end = directories.link_of_user(directories.users / "file", directories.roots / "secret")
    on_the_way = directories.link_of_user(directories.users / "folder", directories.roots)
    for path in (at_the_end, on_the_way / "secret"):
        with pytest.raises(UnsafePath, match="link of user nobody"):
            read_head(str(path), 100)


def test_symlink_of_root_is_followed_if_only_root_can_replace_it(directories: Directories) -> None:
    (directories.roots / "real").mkdir()
    (directories.roots / "real/file").write_text("content")
    (directories.roots / "way").symlink_to("../roots/real")
    assert read_head(str(directories.roots / "way/file"), 4) == b"cont"
    (directories.users / "way").symlink_to(directories.roots / "real")
    with pytest.raises(UnsafePath, match="other users can write"):
        read_head(str(directories.users / "way/file"), 4)


def test_directory_like_tmp_protects_only_the_files_that_root_already_has_in_it(directories: Directories) -> None:
    directories.roots.chmod(0o1777)
    (directories.roots / "old").write_text("")
    with locate_file(str(directories.roots / "old")) as old, locate_file(str(directories.roots / "new")) as new:
        assert (old.guarded, new.guarded) == (True, False)
    directories.roots.chmod(0o777)
    with locate_file(str(directories.roots / "old")) as old:
        assert not old.guarded


def test_directory_is_not_safe_if_its_access_list_lets_a_user_write(directories: Directories) -> None:
    owner, user, group, mask, others = (1, 7, 0), (2, 7, 65534), (4, 5, 0), (16, 7, 0), (32, 5, 0)
    entries = b"".join(struct.pack("<HHI", *entry) for entry in (owner, user, group, mask, others))
    try:
        os.setxattr(directories.roots, "system.posix_acl_access", struct.pack("<I", 2) + entries)
    except OSError:
        pytest.skip("this file system has no access lists")
    with locate_file(str(directories.roots / "file")) as place:
        assert not place.guarded


def test_directory_of_root_is_not_safe_inside_a_directory_of_a_user(directories: Directories) -> None:
    below = directories.users / "of-root"
    below.mkdir()
    with locate_file(str(below / "file")) as place:
        assert not place.guarded, "the user can put another folder in its place"


@pytest.mark.parametrize("kind", ["a pipe", "a device", "a directory"])
def test_pipe_device_or_directory_is_refused_immediately_instead_of_a_file(directories: Directories, kind: str) -> None:
    path = directories.users / "file"
    if kind == "a pipe":
        os.mkfifo(path)
    elif kind == "a device":
        path = Path("/dev/zero")
    else:
        path.mkdir()
    with pytest.raises(UnsafePath, match=kind):
        read_head(str(path), 100)
