"""A forced start is planned on a node that is stopped, and that stays stopped until the command has ended."""

from __future__ import annotations

from pathlib import Path

import pytest
from in_memory.data_files import write_data_file

from quorate.model.base import encode
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.problems import Refused
from quorate.node.config.identity import Identity, SavedCluster, save_cluster, write_file_atomically
from quorate.node.config.paths import FilePaths
from quorate.node.etcd.member import learner_marker_path, member_name
from quorate.node.hardening import acquire_process_lock
from quorate.node.setup.force_quorum_plan import build_force_quorum_plan


@pytest.fixture
def file_paths(tmp_path: Path) -> FilePaths:
    """The first of two nodes that vote, with its copy of the cluster database."""
    made = FilePaths(tmp_path)
    nodes = tuple(
        NodeSpec(node=number, name=f"n{number}", addresses={"a": address}, fabric_address=address, votes=1)
        for number, address in ((1, "10.0.0.1"), (2, "10.0.0.2"))
    )
    write_file_atomically(made.identity, encode(Identity(cluster_id="c1", cluster_name="demo", node=1, name="n1")))
    save_cluster(
        made, SavedCluster(cluster_id="c1", cluster=ClusterSpec(name="demo", id="c1", profile="fast"), nodes=nodes)
    )
    (made.store / member_name(1)).mkdir(parents=True)
    return made


def test_no_sentinel_starts_while_quorum_is_forced(file_paths: FilePaths) -> None:
    assert build_force_quorum_plan(file_paths, ("n2",)).lost_names == ("n2",)
    assert acquire_process_lock(file_paths.sentinel_lock, 0.0) is None, (
        "a sentinel that systemd starts now asks for this"
    )


def test_quorum_is_not_forced_on_a_node_that_runs(file_paths: FilePaths) -> None:
    assert acquire_process_lock(file_paths.sentinel_lock, 0.0) is not None
    with pytest.raises(Refused) as refused:
        build_force_quorum_plan(file_paths, ("n2",))
    assert [problem.code for problem in refused.value.problems] == ["node_runs"]


@pytest.mark.parametrize(("entry", "suffix"), [(40, ".retired-1"), (60, "")])
def test_node_that_was_catching_up_uses_its_newest_data(file_paths: FilePaths, entry: int, suffix: str) -> None:
    nodes = (NodeSpec(node=1, name="n1", votes=0), NodeSpec(node=2, name="n2", votes=1))
    save_cluster(file_paths, SavedCluster(cluster_id="c1", cluster=ClusterSpec(name="demo", id="c1"), nodes=nodes))
    data = file_paths.store / member_name(1)
    write_data_file(Path(f"{data}.retired-1"), 50)
    write_data_file(data, entry)
    learner_marker_path(data).touch()
    assert build_force_quorum_plan(file_paths, ("n2",)).seed == Path(f"{data}{suffix}")
