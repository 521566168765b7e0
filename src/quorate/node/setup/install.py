"""Atomically install the files that make a machine a node.

All files are first written and fsynced in a staging directory, and then moved into place. If an installation is
interrupted, the next one removes the leftovers. Files that existed before the installation are never removed.
"""

from __future__ import annotations

import contextlib
import ipaddress
import shutil
import socket
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

from quorate.adapters.pki import write_pem_files
from quorate.files.paths import create_directory, fsync_directory
from quorate.model.base import LocalValue, encode
from quorate.model.problems import Problem, Refused, error, quote_name
from quorate.node.config import settings as node_settings
from quorate.node.config.identity import Identity, SavedCluster, load_identity, write_file_atomically
from quorate.node.config.paths import FilePaths
from quorate.node.config.retired_state import ARCHIVE_PREFIX
from quorate.node.config.settings import render_settings
from quorate.node.etcd.release_check import check_etcd
from quorate.runtime import file_status

PORT_SETTING_KEYS: Final = {
    "api": "api_port",
    "heartbeat": "heartbeat_port",
    "client": "client_port",
    "peer": "peer_port",
    "console": "console_port",
    "metrics": "metrics_port",
}


FILES_INSTALLED_FIRST: Final = ("pki", "replica.json")

MOVE_STARTED_MARKER_FILE: Final = "moving"
"""A marker file in the staging directory: the state directory may contain files of an interrupted install."""


class NodeInstallation(LocalValue):
    """The content of all files of a new node. `pki` maps each key or certificate file's name to its content."""

    identity: Identity
    saved_cluster: SavedCluster
    pki: Mapping[str, bytes]
    ports: Mapping[str, int]


def machine_problems(file_paths: FilePaths) -> list[Problem]:
    """Return the problems that prevent this machine from becoming a node, or an empty list.

    The machine must not be a node already, and must have an empty state directory and a supported etcd version.
    """
    try:
        identity = load_identity(file_paths)
    except Refused as refused:
        return list(refused.problems)
    if identity is not None:
        where = str(file_paths.identity)
        return [error("already_a_node", where=where, node=identity.name, cluster=identity.cluster_name)]
    try:
        names = sorted(
            entry.name
            for entry in file_paths.state.iterdir()
            if entry not in partial_install_files(file_paths) and not entry.name.startswith(ARCHIVE_PREFIX)
        )
    except FileNotFoundError:
        names = []
    except OSError as problem:
        return [_unusable(file_paths, problem)]
    if names:
        where = str(file_paths.state)
        return [error("state_directory_in_use", where=where, directory=where, names=", ".join(names[:5]))]
    try:
        return [*check_etcd(node_settings.load(file_paths.settings), may_be_missing=True).problems]
    except Refused:
        return []  # `resolve_ports` reports the problems of the settings


def address_problems(networks: Mapping[str, str]) -> list[Problem]:
    """Return a problem for each address in `networks` that this machine does not have."""
    problems: list[Problem] = []
    for network, given in networks.items():
        try:
            address = ipaddress.ip_interface(given).ip
        except ValueError:
            continue  # another check reports the invalid syntax
        family = socket.AF_INET if address.version == 4 else socket.AF_INET6
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            try:
                probe.bind((str(address), 0))
            except OSError:
                where = f"network.{network}"
                problems.append(error("address_not_here", where=where, override="--no-check", address=address))
    return problems


def resolve_ports(file_paths: FilePaths, given: Mapping[str, int]) -> tuple[dict[str, int], list[Problem]]:
    """Return this node's port numbers, keyed by setting name, and a list of validation problems.

    A port that is missing in `given` is taken from an existing node.toml, or else from the defaults.
    """
    problems: list[Problem] = []
    try:
        settings = node_settings.load(file_paths.settings)
    except Refused as refused:
        return {}, list(refused.problems)
    ports = {key: int(getattr(settings, key)) for key in PORT_SETTING_KEYS.values()}
    for name, port in given.items():
        key = PORT_SETTING_KEYS.get(name)
        if key is None:
            problems.append(
                error("port_unknown", where="port", name=quote_name(name), names=", ".join(PORT_SETTING_KEYS))
            )
        elif not 0 < port < 65536:
            problems.append(error("port_range", where=f"port.{name}", port=port))
        elif file_status.exists(file_paths.settings) and ports[key] != port:
            problems.append(
                error(
                    "port_contradicts_settings",
                    where=f"port.{name}",
                    file=file_paths.settings,
                    setting=key,
                    port=ports[key],
                )
            )
        else:
            ports[key] = port
    if len(set(ports.values())) < len(ports) and not problems:
        used = ", ".join(f"{key} = {port}" for key, port in ports.items())
        problems.append(error("port_twice", where="port", ports=used))
    return ports, problems


def install_node(file_paths: FilePaths, installation: NodeInstallation) -> None:
    """Install all files that make this machine a node. Raises Refused if they cannot be written.

    The state directory may be a mount point, so the files are staged inside it and moved one by one. The identity file
    is moved last, which commits the installation.
    """
    staging = staging_directory(file_paths)
    try:
        _undo(file_paths)
        _stage(staging, installation)
        with _settings_written(file_paths, installation.ports):
            (staging / MOVE_STARTED_MARKER_FILE).touch()
            fsync_directory(staging)
            for name in FILES_INSTALLED_FIRST:
                (staging / name).rename(file_paths.state / name)
            fsync_directory(file_paths.state)
            _move_identity(staging / file_paths.identity.name, file_paths)
    except OSError as problem:
        _undo(file_paths)
        raise Refused([_unusable(file_paths, problem)]) from problem
    except BaseException:
        _undo(file_paths)
        raise
    shutil.rmtree(staging, ignore_errors=True)


def _move_identity(staged: Path, file_paths: FilePaths) -> None:
    try:
        staged.rename(file_paths.identity)
        fsync_directory(file_paths.state)
    except BaseException:
        if not file_status.exists(staged):
            file_paths.identity.rename(staged)
        raise


def staging_directory(file_paths: FilePaths) -> Path:
    """Return the directory in which a new node's files are staged. It is inside the state directory."""
    return file_paths.state / ".installing"


def partial_install_files(file_paths: FilePaths) -> tuple[Path, ...]:
    """Return the files left behind by an interrupted installation. The result is empty if this machine is a node."""
    staging = staging_directory(file_paths)
    if file_status.exists(file_paths.identity) or not file_status.exists(staging):
        return ()
    moved = (
        tuple(file_paths.state / name for name in FILES_INSTALLED_FIRST)
        if file_status.exists(staging / MOVE_STARTED_MARKER_FILE)
        else ()
    )
    return (*moved, staging)


def _undo(file_paths: FilePaths) -> None:
    for path in partial_install_files(file_paths):
        if file_status.is_dir(path):
            shutil.rmtree(path, ignore_errors=True)
        else:
            with contextlib.suppress(OSError):  # the disk accepts no more writes; nobody reads the remaining files
                path.unlink()


def _stage(staging: Path, installation: NodeInstallation) -> None:
    create_directory(staging.parent)
    staging.mkdir(mode=0o700)
    write_pem_files(staging / "pki", installation.pki)
    files = {"replica.json": encode(installation.saved_cluster), "identity.json": encode(installation.identity)}
    write_pem_files(staging, files)


@contextlib.contextmanager
def _settings_written(file_paths: FilePaths, ports: Mapping[str, int]) -> Iterator[None]:
    if file_status.exists(file_paths.settings):
        yield
        return
    defaults = node_settings.Settings()
    chosen = {key: port for key, port in ports.items() if port != getattr(defaults, key)}
    try:
        write_file_atomically(file_paths.settings, render_settings(chosen).encode(), mode=0o644)
        yield
    except BaseException:
        file_paths.settings.unlink(missing_ok=True)
        raise


def _unusable(file_paths: FilePaths, problem: OSError) -> Problem:
    directory, why = str(file_paths.state), problem.strerror or problem
    if file_status.exists(file_paths.identity):  # the move of the identity file could not be undone
        return error("node_partly_installed", where=directory, directory=directory, problem=why)
    return error("state_directory_unusable", where=directory, directory=directory, problem=why)
