"""Join an existing cluster with a single-use token (`node join`).

This machine saves its new private key before it sends the request. If the response is lost, the user can repeat the
command: the cluster recognizes the key and assigns the same node number again.
"""

from __future__ import annotations

import contextlib
import ipaddress
import shutil
import time
from collections.abc import Callable, Mapping
from pathlib import Path

from quorate.adapters import pki
from quorate.control.execution.names import name_problems
from quorate.files import key_names
from quorate.model.base import LocalValue
from quorate.model.cluster.enrolment import EnrolmentRequest, EnrolmentResponse
from quorate.model.cluster.versions import MIN_COMPATIBLE_RELEASE, PROTOCOL_RELEASE
from quorate.model.problems import Problem, Refused, error, has_errors, quote_name
from quorate.node.config.identity import Identity, SavedCluster
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import load
from quorate.node.etcd.release_check import check_etcd
from quorate.node.keys.certificate_signer import build_pki_files
from quorate.node.setup.install import NodeInstallation, address_problems, install_node, machine_problems, resolve_ports
from quorate.wire.join_token import BadToken, JoinToken, decode_token


class JoinOptions(LocalValue):
    """The unvalidated options of `node join`. Addresses include their prefix length."""

    token: str
    node_name: str
    networks: Mapping[str, str]
    version: str
    ports: Mapping[str, int] = {}
    check_addresses: bool = True
    addresses: tuple[str, ...] = ()
    """All addresses of this machine."""


EnrollFunction = Callable[[JoinToken, EnrolmentRequest], EnrolmentResponse]
"""A function that sends the join request to the cluster and returns the response.

It raises Refused if the cluster rejects the request. After any other error, the request is safe to retry."""


def join_cluster(file_paths: FilePaths, options: JoinOptions, enroll: EnrollFunction) -> EnrolmentResponse:
    """Join this machine to an existing cluster. Raises Refused with all problems; errors of `enroll` propagate."""
    ports, port_problems = resolve_ports(file_paths, options.ports)
    problems = machine_problems(file_paths) + port_problems + name_problems(options.node_name, "node_name", host=True)
    problems += _address_syntax_problems(options.networks)
    if options.check_addresses:
        problems += address_problems(options.networks)
    token = parse_join_token(options.token, problems)
    if token is None or has_errors(problems):
        raise Refused(problems)
    directory = file_paths.state.with_name(file_paths.state.name + ".joining")
    key = load_or_create_key(directory)
    request = EnrolmentRequest(
        secret=token.secret.hex(),
        name=options.node_name,
        networks=dict(options.networks),
        certificate_request=pki.create_csr(key, options.node_name).decode(),
        version=options.version,
        addresses=options.addresses,
        release=PROTOCOL_RELEASE,
        lowest_release=MIN_COMPATIBLE_RELEASE,
        etcd=check_etcd(load(file_paths.settings), may_be_missing=True).version,
        api_port=ports["api_port"],
        heartbeat_port=ports["heartbeat_port"],
        client_port=ports["client_port"],
        peer_port=ports["peer_port"],
        time_s=time.time(),  # noqa: TID251 - certificates depend on this clock
    )
    try:
        response = enroll(token, request)
    except Refused:
        shutil.rmtree(directory, ignore_errors=True)
        raise
    _install(file_paths, response, key, ports)
    shutil.rmtree(directory, ignore_errors=True)
    return response


def _install(file_paths: FilePaths, response: EnrolmentResponse, key: bytes, ports: Mapping[str, int]) -> None:
    if not pki.certificate_matches_key(response.credentials.certificate.encode(), key):
        raise Refused([error("certificate_mismatch")])
    me = next(node for node in response.nodes if node.node == response.node)
    identity = Identity(
        cluster_id=response.cluster.id, cluster_name=response.cluster.name, node=response.node, name=me.name
    )
    saved = SavedCluster(cluster_id=response.cluster.id, cluster=response.cluster, nodes=response.nodes)
    install_node(file_paths, NodeInstallation(identity, saved, build_pki_files(response.credentials, key), ports))


def _address_syntax_problems(networks: Mapping[str, str]) -> list[Problem]:
    problems: list[Problem] = []
    for network, given in networks.items():
        try:
            ipaddress.ip_interface(given)
        except ValueError:
            where, address = f"network.{network}", quote_name(given)
            problems.append(error("network_address_form", where=where, address=address, example="10.77.1.2/24"))
    return problems


def parse_join_token(token_text: str, problems: list[Problem]) -> JoinToken | None:
    """Return the decoded token. If `token_text` is not a token, add a problem to `problems` and return None."""
    try:
        return decode_token(token_text)
    except BadToken as problem:
        problems.append(error("token_form", where="token", problem=problem))
        return None


def load_or_create_key(directory: Path) -> bytes:
    """Return the private key saved by an unanswered join attempt, or else generate and save a new one."""
    path = directory / key_names.NODE_KEY_FILE
    with contextlib.suppress(OSError):
        kept = path.read_bytes()
        with contextlib.suppress(ValueError):
            pki.create_csr(kept, "kept")
            return kept
    key = pki.generate_key()
    try:
        pki.write_pem_files(directory, {key_names.NODE_KEY_FILE: key})
    except OSError as problem:
        where = str(directory)
        raise Refused(
            [error("state_directory_unusable", where=where, directory=where, problem=problem.strerror)]
        ) from problem
    return key
