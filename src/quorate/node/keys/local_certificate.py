"""Renew the local node's certificate. Every node has the CA key, so renewal works without a running cluster.

A certificate is renewed if it expires soon, or if it does not cover all of the node's addresses.
"""

from __future__ import annotations

import datetime as dt

from quorate.adapters import pki
from quorate.files import key_names
from quorate.model.problems import Refused, error
from quorate.node.config.identity import load_identity, load_saved_cluster, write_file_atomically
from quorate.node.config.paths import FilePaths
from quorate.node.keys.node_certificate import certificate_names, issue_node_certificate, renewal_reason


def renew_certificate(file_paths: FilePaths, *, always: bool) -> str:
    """Renew this node's certificate if that is necessary, or if `always` is True.

    Return the reason for the renewal, or "" if the certificate was not renewed. Raises Refused if this machine is not a
    node, or if its files cannot be read or written.
    """
    identity = load_identity(file_paths)
    nodes = load_saved_cluster(file_paths, identity).nodes if identity is not None else ()
    spec = next((node for node in nodes if identity is not None and node.node == identity.node), None)
    if spec is None:
        raise Refused([error("not_a_node", where=str(file_paths.identity))])
    try:
        reason = renewal_reason(
            file_paths.pki / key_names.NODE_CERT_FILE, certificate_names(spec), dt.datetime.now(dt.UTC)
        )
        reason = reason or ("an operator requested it" if always else "")
        if reason:
            ca = pki.load_ca(file_paths.pki, key_names.NODE_CA_CERT_FILE, key_names.NODE_CA_KEY_FILE)
            request = pki.create_csr((file_paths.pki / key_names.NODE_KEY_FILE).read_bytes(), spec.name)
            renewed = issue_node_certificate(ca, request, spec)
            write_file_atomically(file_paths.pki / key_names.API_CERT_FILE, renewed + ca.certificate, mode=0o644)
            write_file_atomically(file_paths.pki / key_names.NODE_CERT_FILE, renewed, mode=0o644)
    except (OSError, ValueError) as problem:
        where = str(file_paths.pki)
        raise Refused([error("certificate_not_renewed", where=where, directory=where, problem=problem)]) from problem
    return reason
