"""The check of the keys and certificates of a node before its start."""

from __future__ import annotations

from pathlib import Path

from quorate.files import key_names
from quorate.node.config.identity import load_identity, load_saved_cluster
from quorate.node.config.integrity import check_files
from quorate.node.config.paths import FilePaths
from quorate.node.setup.create import SetupOptions, create_cluster


def test_all_missing_and_damaged_keys_are_named_together(tmp_path: Path) -> None:
    file_paths, networks = FilePaths(tmp_path), {"a": "10.77.1.1/24"}
    create_cluster(file_paths, SetupOptions(name="alpha", node_name="node1", networks=networks, check_addresses=False))
    identity = load_identity(file_paths)
    assert identity is not None
    replica, authority = load_saved_cluster(file_paths, identity), file_paths.pki / key_names.NODE_CA_CERT_FILE
    assert check_files(file_paths, identity, replica) == ()
    file_paths.heartbeat_key.unlink()
    file_paths.secret_keys.write_text("rubbish")
    authority.write_text("rubbish")
    assert [(problem.code, problem.where) for problem in check_files(file_paths, identity, replica)] == [
        ("key_damaged", str(path)) for path in (file_paths.heartbeat_key, file_paths.secret_keys, authority)
    ]
