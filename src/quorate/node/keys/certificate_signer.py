"""Sign certificates for nodes, users and witness hosts.

`control.nodes.join` uses this module as its `CertificateIssuer`. The CA keys are read from disk on demand and not kept
in memory. The signing library is imported lazily too: it takes 10 MB, and most daemons never sign anything.
"""

from __future__ import annotations

import hashlib
import ssl
from collections.abc import Iterable, Mapping
from pathlib import Path

from quorate.files import key_names
from quorate.model.cluster.enrolment import NodeCredentials
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.security.shared_keys import KeyRotationProgress, NodeKeys, split_pem_bundle
from quorate.node.config.paths import FilePaths
from quorate.node.keys.key_files import key_file_contents, key_progress, read_keys
from quorate.node.keys.node_certificate import issue_node_certificate


def build_pki_files(credentials: NodeCredentials, key: bytes) -> Mapping[str, bytes]:
    """Return the content of each file in a node's key directory, by file name.

    etcd and the API use the same key. The API's certificate file also contains the CA certificate, which a joining
    machine compares with the fingerprint in its token.
    """
    certificate = credentials.certificate.encode()
    return {
        key_names.NODE_CERT_FILE: certificate,
        key_names.NODE_KEY_FILE: key,
        key_names.API_CERT_FILE: certificate + split_pem_bundle(credentials.keys.node_cas)[0].encode(),
        key_names.API_KEY_FILE: key,
        **key_file_contents(credentials.keys),
    }


class CertificateSigner:
    """Signs certificates with this cluster's CA keys."""

    def __init__(self, file_paths: FilePaths) -> None:
        self._file_paths = file_paths

    def fingerprint(self) -> bytes:
        """Return the SHA-256 fingerprint of the node CA's certificate."""
        signs, *_ = split_pem_bundle((self._file_paths.pki / "node-ca.pem").read_text())
        return hashlib.sha256(ssl.PEM_cert_to_DER_cert(signs)).digest()

    def request_key_hash(self, certificate_request: str) -> str | None:
        """Return the hash of the public key in a CSR, or None if the text is not a CSR."""
        from quorate.adapters import pki

        try:
            return pki.csr_key_hash(certificate_request.encode())
        except pki.InvalidCsr:
            return None

    def key_matches(self, certificate: str, key: str) -> bool:
        """Return True if a PEM certificate and a PEM private key can be parsed and match."""
        from quorate.adapters import pki

        return pki.is_key_pair(certificate.encode(), key.encode())

    def shared_keys(self) -> NodeKeys:
        """Return the keys that all nodes share. May raise OSError."""
        return read_keys(self._file_paths.pki)

    def credentials(self, certificate_request: str, node: NodeSpec) -> NodeCredentials:
        """Sign the node's certificate, and add the keys that all nodes share."""
        return issue_credentials(self.shared_keys(), certificate_request, node)

    def user_certificate(self, certificate_request: str, name: str, expires_s: int) -> tuple[str, str]:
        """Sign a user's certificate. Return it and the node CA's certificates, both in PEM."""
        from quorate.adapters import pki

        ca = pki.load_ca(self._file_paths.pki, key_names.USER_CA_CERT_FILE, key_names.USER_CA_KEY_FILE)
        signed = pki.issue_user_certificate(ca, certificate_request.encode(), name, expires_s)
        return signed.decode(), self.node_ca()

    def node_ca(self) -> str:
        """Return the node CA's certificates in PEM. Clients verify the nodes with them."""
        return (self._file_paths.pki / key_names.NODE_CA_CERT_FILE).read_text()

    def witness_keys(self, certificate_request: str, name: str, address: str) -> tuple[str, str, KeyRotationProgress]:
        """Sign a witness host's certificate.

        Return (the new certificate in PEM, the node CA's certificates in PEM, this node's key rotation status).
        """
        from quorate.adapters import pki

        ca = pki.load_ca(self._file_paths.pki, key_names.NODE_CA_CERT_FILE, key_names.NODE_CA_KEY_FILE)
        names = (address, "127.0.0.1", name)  # not localhost: that name is only in the certificates of nodes
        signed = pki.issue_node_certificate(ca, certificate_request.encode(), name, names, pki.WITNESS_OU)
        return (
            signed.decode(),
            (self._file_paths.pki / key_names.NODE_CA_CERT_FILE).read_text(),
            key_progress(self._file_paths.pki),
        )


def issue_cluster_certificate(pki_directory: Path, host_names: Iterable[str]) -> tuple[str, str]:
    """Issue a certificate for the cluster's virtual IP. May raise OSError.

    Return the certificate chain, including the CA, and the private key, both in PEM.
    """
    from quorate.adapters import pki

    ca, key = pki.load_ca(pki_directory, key_names.NODE_CA_CERT_FILE, key_names.NODE_CA_KEY_FILE), pki.generate_key()
    certificate = pki.issue_cluster_certificate(ca, key, host_names)
    return (certificate + ca.certificate).decode(), key.decode()


def issue_credentials(held: NodeKeys, certificate_request: str, node: NodeSpec) -> NodeCredentials:
    """Return the certificate for a new node's key, together with the keys that all nodes share."""
    from quorate.adapters import pki

    issuer = pki.select_signing_ca(held.node_cas, held.node_ca_key.encode())
    certificate = issue_node_certificate(issuer, certificate_request.encode(), node).decode()
    return NodeCredentials(certificate=certificate, keys=held)
