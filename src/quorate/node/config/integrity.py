"""Validate a node's files before anything starts: a node with corrupt files must not start.

The check covers keys, certificates, and whether the node list contains this node. It reports all problems together and
modifies nothing.
"""

from __future__ import annotations

import ssl
from pathlib import Path

from quorate.adapters.encryption import keyring_from_file
from quorate.files import key_names
from quorate.model.problems import Problem, error
from quorate.node.config.identity import Identity, SavedCluster
from quorate.node.config.paths import FilePaths
from quorate.ports.secret_keys import DecryptionError
from quorate.runtime import file_status


def check_files(file_paths: FilePaths, identity: Identity, saved: SavedCluster) -> tuple[Problem, ...]:
    """Validate this node's keys and certificates, and that the node list includes it. Return all problems."""
    found: list[Problem] = []
    if identity.node not in {spec.node for spec in saved.nodes}:
        where = str(file_paths.identity)
        found.append(
            error(
                "node_not_listed", where=where, identity=where, number=identity.node, replica=file_paths.saved_cluster
            )
        )
    found += _check_heartbeat_key(file_paths.heartbeat_key)
    found += _check_secret_keys(file_paths.secret_keys)
    pki = file_paths.pki
    found += _check_ca(pki / key_names.NODE_CA_CERT_FILE)
    found += _check_pair(pki / key_names.NODE_CERT_FILE, pki / key_names.NODE_KEY_FILE)
    if file_status.exists(pki / key_names.API_CERT_FILE):
        found += _check_pair(pki / key_names.API_CERT_FILE, pki / key_names.API_KEY_FILE)
    if file_status.exists(pki / key_names.USER_CA_CERT_FILE):
        found += _check_ca(pki / key_names.USER_CA_CERT_FILE)
    return tuple(found)


def _check_heartbeat_key(path: Path) -> list[Problem]:
    try:
        size = len(path.read_bytes())
    except OSError as problem:
        return [_damaged(path, problem)]
    key_size = key_names.HEARTBEAT_KEY_BYTES
    if size and size % key_size == 0:
        return []
    return [error("heartbeat_key_damaged", where=str(path), file=path, size=size, key_size=key_size)]


def _check_secret_keys(path: Path) -> list[Problem]:
    try:
        keyring_from_file(path).check()
    except DecryptionError as problem:
        return [_damaged(path, problem)]
    return []


def _check_ca(path: Path) -> list[Problem]:
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(path)
    except (OSError, ssl.SSLError) as problem:
        return [_damaged(path, problem)]
    return []


def _check_pair(certificate: Path, key: Path) -> list[Problem]:
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(certificate, key)
    except (OSError, ssl.SSLError) as problem:
        return [error("certificate_damaged", where=str(certificate), file=certificate, key=key.name, problem=problem)]
    return []


def _damaged(path: Path, problem: Exception) -> Problem:
    return error("key_damaged", where=str(path), file=path, problem=problem)
