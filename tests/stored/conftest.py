import json
from functools import cache
from types import SimpleNamespace

import pytest
from frozen.archive import RELEASES, unpack

WITH_TYPES = [one for one in RELEASES if not one.name.startswith("1.")]


@pytest.fixture(scope="session")
def unpacked(tmp_path_factory):
    @cache
    def of(path):
        directory = unpack(path, tmp_path_factory.mktemp("release"))
        return SimpleNamespace(directory=directory, read=json.loads((directory / "read.json").read_text()))

    return of


@pytest.fixture(params=RELEASES, ids=lambda path: path.name)
def release(request, unpacked):
    """The unpacked data of a release, and what that release read from them. Tests must not change the files."""
    return unpacked(request.param)


@pytest.fixture(params=WITH_TYPES, ids=lambda path: path.name)
def full_release(request, unpacked):
    """A release that was frozen with every type."""
    return unpacked(request.param)
