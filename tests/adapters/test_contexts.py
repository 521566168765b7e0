"""A context holds a private key. Only root can read it, also if it is written into an ordinary user's directory."""

from __future__ import annotations

import contextlib

import pytest
from user_directories import Directories

from quorate.adapters.contexts import ClientContext, create_context_directory, write_context, write_context_files
from quorate.model.problems import Refused

pytestmark = pytest.mark.root
PROFILE = ClientContext(cluster="alpha", endpoints=(), certificate="c", key="private", authority="a", servers=())


def test_key_is_written_into_the_new_directory_even_if_a_user_replaces_that_directory(directories: Directories) -> None:
    place, moved = directories.users / "alpha-ann", directories.users / "moved"
    with create_context_directory(place) as opened:
        place.rename(moved)
        place.mkdir()
        directories.give(place)
        write_context_files(opened, PROFILE)
    assert list(place.iterdir()) == []
    assert (moved / "client.key").read_text() == "private"


def test_key_is_not_written_into_a_file_that_a_user_has_prepared(directories: Directories) -> None:
    for name in ("client.key", "client.key.new"):
        (directories.users / name).touch()
        directories.give(directories.users / name)
    write_context(directories.users, PROFILE)
    written = directories.users / "client.key"
    assert (written.read_text(), written.owner(), written.stat().st_mode & 0o777) == ("private", "root", 0o600)


def test_new_directory_is_removed_if_no_certificate_comes(directories: Directories) -> None:
    with contextlib.suppress(Refused), create_context_directory(directories.users / "alpha-ann") as opened:
        write_context_files(opened, PROFILE)
        raise Refused([])
    assert list(directories.users.iterdir()) == []


def test_new_directory_is_not_created_through_a_symlink_of_a_user(directories: Directories) -> None:
    way = directories.link_of_user(directories.users / "way", directories.roots)
    with pytest.raises(Refused, match="are not followed"), create_context_directory(way / "alpha-ann"):
        pass
    assert list(directories.roots.iterdir()) == []
