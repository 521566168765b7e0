"""The identity and saved cluster files: written atomically, and refused if corrupt or of another cluster."""

from __future__ import annotations

from pathlib import Path

import pytest
from user_directories import files_below

from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.problems import Refused
from quorate.node.config.identity import (
    Identity,
    SavedCluster,
    load_identity,
    load_saved_cluster,
    save_cluster,
    write_file_atomically,
)
from quorate.node.config.paths import FilePaths

IDENTITY = Identity(cluster_id="c1", cluster_name="demo", node=1, name="n1")
REPLICA = SavedCluster(
    cluster_id="c1",
    cluster=ClusterSpec(name="demo", id="c1", profile="fast"),
    nodes=(NodeSpec(node=1, name="n1", addresses={"a": "10.0.0.1"}, fabric_address="10.0.0.1"),),
)
RUBBISH = [b"", b"{", b"[]", b"\xff\xfe\x00", b'{"cluster_id":"c1"}', b'{"cluster_id":1,"node":"one"}']


@pytest.fixture
def file_paths(tmp_path: Path) -> FilePaths:
    made = FilePaths(tmp_path)
    made.state.mkdir(parents=True)
    return made


def test_machine_outside_a_cluster_has_no_identity(file_paths: FilePaths) -> None:
    assert load_identity(file_paths) is None


def test_identity_and_saved_cluster_are_read_back_and_unknown_fields_are_ignored(file_paths: FilePaths) -> None:
    file_paths.identity.write_bytes(
        b'{"cluster_id":"c1","cluster_name":"demo","node":1,"name":"n1","written_by_a_newer_version":true}'
    )
    save_cluster(file_paths, REPLICA)
    assert load_identity(file_paths) == IDENTITY
    assert load_saved_cluster(file_paths, IDENTITY) == REPLICA


@pytest.mark.parametrize("content", RUBBISH)
def test_damaged_identity_file_is_refused_by_name_and_not_changed(file_paths: FilePaths, content: bytes) -> None:
    file_paths.identity.write_bytes(content)
    before = files_below(file_paths.root)
    with pytest.raises(Refused) as refused:
        load_identity(file_paths)
    (problem,) = refused.value.problems
    assert (problem.code, problem.where) == ("identity_damaged", str(file_paths.identity))
    assert files_below(file_paths.root) == before


def test_identity_file_that_cannot_be_read_is_refused(file_paths: FilePaths) -> None:
    file_paths.identity.mkdir()
    with pytest.raises(Refused) as refused:
        load_identity(file_paths)
    assert refused.value.problems[0].code == "identity_damaged"


def test_an_identity_that_cannot_be_looked_for_is_refused_too(tmp_path: Path) -> None:
    """As for a user who may not enter the directory; root may, but a name that is too long stops root as well."""
    with pytest.raises(Refused):
        load_identity(FilePaths(tmp_path / ("x" * 256)))


@pytest.mark.parametrize("content", [None, *RUBBISH])
def test_corrupt_or_missing_saved_cluster_file_is_refused_by_name_and_not_changed(
    file_paths: FilePaths, content: bytes | None
) -> None:
    if content is not None:
        file_paths.saved_cluster.write_bytes(content)
    before = files_below(file_paths.root)
    with pytest.raises(Refused) as refused:
        load_saved_cluster(file_paths, IDENTITY)
    (problem,) = refused.value.problems
    assert (problem.code, problem.where) == ("replica_damaged", str(file_paths.saved_cluster))
    assert files_below(file_paths.root) == before


def test_saved_cluster_file_of_another_cluster_is_refused_and_not_changed(file_paths: FilePaths) -> None:
    save_cluster(file_paths, SavedCluster(cluster_id="c2", cluster=ClusterSpec(name="demo", id="c2"), nodes=()))
    before = files_below(file_paths.root)
    with pytest.raises(Refused) as refused:
        load_saved_cluster(file_paths, IDENTITY)
    (problem,) = refused.value.problems
    assert problem.code == "foreign_data"
    assert "c2" in problem.what
    assert files_below(file_paths.root) == before


def test_an_unchanged_saved_cluster_is_not_written_again(file_paths: FilePaths) -> None:
    save_cluster(file_paths, REPLICA)
    before = file_paths.saved_cluster.stat().st_ino
    save_cluster(file_paths, REPLICA)
    assert file_paths.saved_cluster.stat().st_ino == before


def test_file_is_replaced_as_a_whole_and_only_its_owner_can_read_it(file_paths: FilePaths) -> None:
    path = file_paths.state / "deep" / "file"
    write_file_atomically(path, b"old")
    with path.open("rb") as reader:
        write_file_atomically(path, b"new")
        assert reader.read() == b"old"
    assert path.read_bytes() == b"new"
    assert path.stat().st_mode & 0o777 == 0o600
    assert [entry.name for entry in path.parent.iterdir()] == ["file"]


def test_saved_cluster_is_written_although_a_crash_left_a_partial_file(file_paths: FilePaths) -> None:
    (file_paths.state / "replica.json.new").write_bytes(b"half of somethi")
    save_cluster(file_paths, REPLICA)
    assert load_saved_cluster(file_paths, IDENTITY) == REPLICA
