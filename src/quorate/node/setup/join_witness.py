"""Make this machine a witness host of a cluster, with a single-use token (`witness join`).

This machine saves its new private key before it sends the request, so that the user can retry if the response is lost.
On the cluster's side, `control.nodes.join_witness` handles the request.
"""

from __future__ import annotations

import hashlib
import ipaddress
import re
import shutil
import socket
import time
from collections.abc import Callable
from typing import Final

from quorate.adapters import pki
from quorate.control.execution.names import name_problems
from quorate.core.authority.timings import PROFILES
from quorate.files import key_names
from quorate.model.cluster.versions import PROTOCOL_RELEASE
from quorate.model.problems import Problem, Refused, error, quote_name
from quorate.model.quorum.witness_host import WitnessHostState, WitnessJoinRequest, WitnessJoinResponse
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import Settings
from quorate.node.etcd.release_check import check_etcd
from quorate.node.setup.join import load_or_create_key, parse_join_token
from quorate.node.witness.files import WitnessDirectory, read_witness_settings, witness_root
from quorate.runtime import file_status
from quorate.wire.join_token import JoinToken

FIRST_WITNESS_PEER_PORT: Final = 7422
"""The etcd peer port for a witness host's first cluster. Each further cluster uses the next two ports."""

_CLUSTER_ID: Final = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")

EnrollFunction = Callable[[JoinToken, WitnessJoinRequest], WitnessJoinResponse]


def join_as_witness(
    file_paths: FilePaths,
    token_text: str,
    name: str,
    address: str,
    port: int | None,
    enroll: EnrollFunction,
    *,
    check: bool = True,
) -> WitnessHostState:
    """Join a cluster as a witness host. `enroll` sends the join request. Raises Refused for invalid input."""
    problems = name_problems(name, "name", host=True) + (_address_problems(address) if check else [])
    peer_port = port if port is not None else _free_port(file_paths)
    problems += _port_problems(file_paths, peer_port)
    etcd = check_etcd(Settings(), may_be_missing=True)
    problems += etcd.problems
    token = parse_join_token(token_text, problems)
    if token is None or problems:
        raise Refused(problems)
    directory = witness_root(file_paths) / f"joining-{hashlib.sha256(token.secret).hexdigest()[:12]}"
    key = load_or_create_key(directory)
    request = WitnessJoinRequest(
        secret=token.secret.hex(),
        name=name,
        address=address,
        peer_port=peer_port,
        certificate_request=pki.create_csr(key, name).decode(),
        release=PROTOCOL_RELEASE,
        etcd=etcd.version,
        time_s=time.time(),  # noqa: TID251 - certificates depend on this clock
    )
    try:
        response = enroll(token, request)
    except Refused:
        shutil.rmtree(directory, ignore_errors=True)
        raise
    record = _install(file_paths, request, response, key)
    shutil.rmtree(directory, ignore_errors=True)
    return record


def _response_problems(response: WitnessJoinResponse) -> list[Problem]:
    """Validate the cluster's ID and name in the join response, because they are used in paths and logs."""
    good = _CLUSTER_ID.fullmatch(response.cluster_id) and response.profile in PROFILES
    if good and not name_problems(response.cluster_name, "cluster_name"):
        return []
    return [error("witness_response_invalid", cluster=quote_name(response.cluster_name))]


def _install(
    file_paths: FilePaths, request: WitnessJoinRequest, response: WitnessJoinResponse, key: bytes
) -> WitnessHostState:
    if not pki.certificate_matches_key(response.certificate.encode(), key):
        raise Refused([error("certificate_mismatch")])
    if problems := _response_problems(response):
        raise Refused(problems)
    directory = WitnessDirectory(witness_root(file_paths) / response.cluster_id)
    if file_status.exists(directory.record_path):
        where, cluster, cluster_id = str(directory.path), response.cluster_name, response.cluster_id
        raise Refused([error("witness_already", where=where, cluster=cluster, cluster_id=cluster_id)])
    pki.write_pem_files(
        directory.pki,
        {
            key_names.NODE_CA_CERT_FILE: response.authority.encode(),
            key_names.NODE_CERT_FILE: response.certificate.encode(),
            key_names.NODE_KEY_FILE: key,
        },
    )
    record = WitnessHostState(
        cluster_id=response.cluster_id,
        cluster_name=response.cluster_name,
        profile=response.profile,
        name=request.name,
        address=request.address,
        peer_port=request.peer_port,
        nodes=response.nodes,
        key_progress=response.key_progress,
    )
    directory.write_record(record)  # last, because a directory without a record is ignored
    return record


def _address_problems(address: str) -> list[Problem]:
    try:
        family = socket.AF_INET6 if ipaddress.ip_address(address).version == 6 else socket.AF_INET
    except ValueError:
        return [error("witness_address_form", where="address", address=quote_name(address))]
    with socket.socket(family, socket.SOCK_STREAM) as probe:
        try:
            probe.bind((address, 0))
        except OSError:
            return [error("address_not_here", where="address", address=address)]
    return []


def _free_port(file_paths: FilePaths) -> int:
    taken = {record.peer_port for record in read_witness_settings(file_paths).values()}
    return next(port for port in range(FIRST_WITNESS_PEER_PORT, 65535, 2) if port not in taken)


def _port_problems(file_paths: FilePaths, port: int) -> list[Problem]:
    taken = {
        p: r.cluster_name for r in read_witness_settings(file_paths).values() for p in (r.peer_port, r.peer_port + 1)
    }
    clash = taken.get(port) or taken.get(port + 1)
    if clash:
        return [error("witness_port_taken", where="port", port=port, next_port=port + 1, cluster=clash)]
    return []
