"""Trees of files: they are read, restored completely, and encrypted if they are secret."""

from __future__ import annotations

import contextlib
import os
import stat
import struct
import subprocess
import sys
import zlib
from pathlib import Path

import pytest
from user_directories import Directories

from quorate.adapters import file_trees
from quorate.adapters.encryption import decrypt, derive_checkpoint_key, keyed_digest, seal
from quorate.adapters.file_trees import TreeModifiedError, TreeTooLarge, read_tree, tree_metadata, write_tree
from quorate.model.backup.checkpoint import FileEntry, FileTree
from quorate.model.base import CorruptData, replace
from quorate.ports.secret_keys import DecryptionError
from quorate.wire.file_tree import MAX_JSON_OBJECTS, MAX_TREE_BYTES, TooManyFiles, pack_tree, unpack_tree

MIB = 1 << 20


def make(root: Path) -> None:
    (root / "sub/deep").mkdir(parents=True)
    (root / "a.conf").write_text("one")
    (root / "a.conf").chmod(0o640)
    (root / "sub/b").write_bytes(bytes(range(256)))
    (root / "sub").chmod(0o711)
    (root / "link").symlink_to("sub/b")


def test_restored_directory_has_its_previous_content_modes_and_links_and_nothing_else(tmp_path: Path) -> None:
    root = tmp_path / "tree"
    root.mkdir()
    make(root)
    tree = read_tree(root, MIB)
    assert unpack_tree(pack_tree(tree), "it") == tree
    (root / "a.conf").write_text("two")
    (root / "sub/b").unlink()
    (root / "sub/b").mkdir()
    (root / "link").unlink()
    (root / "extra/below").mkdir(parents=True)
    (root / "extra/below/file").write_text("x")
    write_tree(root, tree)
    assert read_tree(root, MIB) == tree
    assert not (root / "extra").exists()
    assert (root / "a.conf").stat().st_mode & 0o777 == 0o640
    elsewhere = tmp_path / "not/there/yet"
    write_tree(elsewhere, tree)
    assert read_tree(elsewhere, MIB) == tree


def acl_for(uid: int) -> bytes:
    """Return a POSIX ACL that gives this user all permissions, in the kernel's format."""
    owner, user, group, mask, others = (1, 7, 0), (2, 7, uid), (4, 5, 0), (16, 7, 0), (32, 0, 0)
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in (owner, user, group, mask, others))


def test_extended_attributes_and_acls_are_restored(tmp_path: Path) -> None:
    active, standby = tmp_path / "active", tmp_path / "standby"
    make(active)
    os.setxattr(active / "a.conf", "user.origin", b"\xff\0")
    os.setxattr(active / "sub", "system.posix_acl_access", acl_for(os.geteuid()))
    write_tree(standby, unpack_tree(pack_tree(read_tree(active, MIB)), "it"))
    assert os.getxattr(standby / "a.conf", "user.origin") == b"\xff\0"
    assert os.getxattr(standby / "sub", "system.posix_acl_access") == os.getxattr(
        active / "sub", "system.posix_acl_access"
    )


@pytest.mark.parametrize("name", ["system.posix_acl_access", "system.posix_acl_default", "user.origin"])
def test_acl_or_attribute_that_was_removed_from_a_directory_is_removed_on_the_next_node(
    tmp_path: Path, name: str
) -> None:
    active, standby = tmp_path / "active", tmp_path / "standby"
    make(active)
    os.setxattr(active, name, acl_for(os.geteuid()))
    write_tree(standby, read_tree(active, MIB))
    os.removexattr(active, name)
    write_tree(standby, read_tree(active, MIB))
    assert read_tree(standby, MIB) == read_tree(active, MIB)


def test_restored_file_does_not_inherit_the_default_acl_of_its_directory(tmp_path: Path) -> None:
    root = tmp_path / "tree"
    make(root)
    os.setxattr(root, "system.posix_acl_default", acl_for(os.geteuid()))
    tree = read_tree(root, MIB)
    write_tree(root, tree)
    assert "system.posix_acl_access" not in os.listxattr(root / "a.conf")
    assert read_tree(root, MIB) == tree


def test_single_file_is_restored_and_a_missing_file_is_deleted_again(tmp_path: Path) -> None:
    path = tmp_path / "state"
    nothing = read_tree(path, MIB)
    assert nothing == FileTree()
    path.write_text("x")
    one = read_tree(path, MIB)
    write_tree(path, nothing)
    assert not path.exists()
    write_tree(path, one)
    assert path.read_text() == "x"
    before = tree_metadata(path)
    path.write_text("y")
    assert tree_metadata(path) != before


def test_tree_is_read_and_written_without_following_symlinks_or_reading_pipes(tmp_path: Path) -> None:
    outside, root = tmp_path / "outside", tmp_path / "root"
    outside.mkdir()
    (outside / "kept").write_text("kept")
    root.mkdir()
    (root / "way").symlink_to(outside)
    os.mkfifo(root / "pipe")
    tree = read_tree(root, MIB)
    assert [(entry.path, entry.kind) for entry in tree.entries] == [("", "folder"), ("way", "link")]
    write_tree(root, FileTree(entries=(FileEntry(path="", kind="folder", mode=0o755),)))
    assert (outside / "kept").read_text() == "kept"


def test_tree_over_the_size_limit_and_damaged_saved_trees_are_refused(tmp_path: Path) -> None:
    path = tmp_path / "large"
    path.write_bytes(b"x" * 2000)
    with pytest.raises(TreeTooLarge):
        read_tree(path, 2000)
    packed = pack_tree(read_tree(path, 4000))
    for bad in (packed[:-3], b"", b"no"):
        with pytest.raises(CorruptData):
            unpack_tree(bad, "it")


def test_directory_with_too_many_or_too_long_names_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(file_trees, "MAX_CHECKPOINT_KIB", 8)
    for number in range(14):
        (tmp_path / str(number)).touch()
    assert len(tree_metadata(tmp_path)) == 15
    (tmp_path / "long").mkdir()
    (tmp_path / "long" / ("x" * 250)).touch()
    for look in (tree_metadata, lambda root: read_tree(root, MIB)):
        with pytest.raises(TreeTooLarge):
            look(tmp_path)


def test_directories_nested_too_deeply_are_neither_read_nor_removed(tmp_path: Path) -> None:
    deep = tmp_path.joinpath("tree", *["x"] * (file_trees.MAX_TREE_DEPTH + 2))
    deep.mkdir(parents=True)
    for work in (tree_metadata, lambda root: write_tree(root, FileTree(entries=(ROOT,)))):
        with pytest.raises(TreeTooLarge):
            work(tmp_path / "tree")


ROOT = FileEntry(path="", kind="folder", mode=0o755)


@pytest.mark.parametrize(
    "entries",
    [
        (ROOT, FileEntry(path="../up", kind="file")),
        (ROOT, FileEntry(path="/etc/passwd", kind="file")),
        (ROOT, FileEntry(path="a", kind="folder"), FileEntry(path="a/..", kind="file")),
        (ROOT, FileEntry(path="way", kind="link", target="/etc"), FileEntry(path="way/passwd", kind="file")),
        (FileEntry(path="", kind="link", target="/etc"), FileEntry(path="passwd", kind="file")),
        (ROOT, FileEntry(path="a", kind="link", target="/etc"), FileEntry(path="a", kind="folder")),
        (ROOT, FileEntry(path="device", kind="file", mode=stat.S_IFCHR | 0o666)),
        (ROOT, FileEntry(path="device", kind="device")),
    ],
)
def test_saved_tree_with_unsafe_paths_links_or_devices_is_refused(entries: tuple[FileEntry, ...]) -> None:
    with pytest.raises(CorruptData):
        unpack_tree(pack_tree(FileTree(entries=entries)), "it")


ROUNDS = 60
SWAPS = """
import ctypes, os, shutil, sys
os.chdir(sys.argv[1])
os.setgid(65534)
os.setuid(65534)
exchange = ctypes.CDLL(None).renameat2
print("ready", flush=True)
while True:
    try:
        if not os.path.islink("aside") and not os.path.islink("tree/sub"):
            shutil.rmtree("aside", ignore_errors=True)
            os.symlink(sys.argv[2], "aside")
    except OSError:
        pass
    exchange(-100, b"tree/sub", -100, b"aside", 2)
"""


@pytest.mark.root
def test_user_who_swaps_a_directory_for_a_symlink_cannot_read_or_change_files_of_root(directories: Directories) -> None:
    """Files of root are not saved from behind the link, and nothing is restored into a directory of root."""
    (directories.roots / "secret").write_text("secret")
    (directories.roots / "secret").chmod(0o600)
    before = read_tree(directories.roots, MIB)
    tree = directories.users / "tree"
    owner = directories.users.stat()
    entries = [
        ROOT,
        replace(ROOT, path="sub"),
        *(FileEntry(path=f"sub/{number}", kind="file", mode=0o644) for number in range(4)),
    ]
    saved = FileTree(entries=tuple(replace(entry, user=owner.st_uid, group=owner.st_gid) for entry in entries))
    words = [sys.executable, "-c", SWAPS, str(directories.users), str(directories.roots)]
    with subprocess.Popen(words, stdout=subprocess.PIPE) as swapping:
        assert swapping.stdout is not None
        swapping.stdout.readline()
        try:
            for _ in range(ROUNDS):
                with contextlib.suppress(OSError, TreeModifiedError):
                    write_tree(tree, saved)
                with contextlib.suppress(OSError, TreeModifiedError):
                    assert "secret" not in str(read_tree(tree, MIB))
        finally:
            swapping.kill()
    assert read_tree(directories.roots, MIB) == before


def test_tree_that_is_too_large_or_has_too_many_files_is_neither_saved_nor_restored() -> None:
    with pytest.raises(CorruptData, match="larger than"):
        unpack_tree(zlib.compress(b" " * (MAX_TREE_BYTES + 1)), "it")
    many = b'{"entries":[' + b'{"path":"a","kind":"file"},' * MAX_JSON_OBJECTS
    with pytest.raises(CorruptData, match="too many files"):
        unpack_tree(zlib.compress(many), "it")
    file = FileEntry(path="a", kind="file")
    with pytest.raises(TooManyFiles):
        pack_tree(FileTree(entries=(file,) * MAX_JSON_OBJECTS))


def test_sealed_data_opens_only_with_its_own_key_and_purpose() -> None:
    key, other = derive_checkpoint_key(b"a" * 32), derive_checkpoint_key(b"b" * 32)
    sealed = seal(key, b"hush", "r/c")
    assert b"hush" not in sealed
    assert decrypt(key, sealed, "r/c") == b"hush"
    assert seal(key, b"hush", "r/c") != sealed
    for bad_key, bad, purpose in (
        (other, sealed, "r/c"),
        (key, sealed, "r/d"),
        (key, sealed[:-1], "r/c"),
        (key, b"", "r/c"),
    ):
        with pytest.raises(DecryptionError):
            decrypt(bad_key, bad, purpose)
    assert keyed_digest(key, b"hush") != keyed_digest(other, b"hush")


WATCHED_RESTORE = """
import os, sys
from pathlib import Path
from quorate.adapters.file_trees import write_tree
from quorate.model.backup.checkpoint import FileEntry, FileTree

root, user = Path(sys.argv[1]), int(sys.argv[2])
found = []

def look(event, arguments):
    if event != "os.chown":
        return
    for folder, _, names in os.walk(root):
        closed = os.stat(folder).st_uid == 0 and not os.stat(folder).st_mode & 0o077
        found.extend(name for name in names if not closed and os.lstat(f"{folder}/{name}").st_uid == 0)

sys.addaudithook(look)
folder = FileEntry(path="", kind="folder", mode=0o755, user=user, group=user)
link = FileEntry(path="link", kind="link", user=user, group=user, target="/etc/shadow")
write_tree(root, FileTree(entries=(folder, link)))
assert os.lstat(root / "link").st_uid == user
print(found)
"""


@pytest.mark.root
def test_owner_of_a_restored_directory_never_finds_a_link_of_root_in_it(directories: Directories) -> None:
    """Once he could take such a link away, and root then followed it."""
    root, user = directories.users / "tree", directories.users.stat().st_uid
    root.mkdir()
    directories.give(root)
    words = (sys.executable, "-c", WATCHED_RESTORE, str(root), str(user))
    assert subprocess.run(words, capture_output=True, text=True, check=True).stdout.strip() == "[]"
