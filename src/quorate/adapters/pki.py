"""Create the cluster's CAs, and issue certificates (design §8). Keys are EC P-256, and all data is PEM.

The node CA signs the certificates of etcd and of the REST server. A separate user CA signs the certificates of REST API
clients, so etcd does not accept those. Certificates carry no permissions: the cluster database assigns permissions to
public keys (`control.execution.access`).

Each replicated resource, such as PostgreSQL, has a CA of its own that grants no access to the cluster.
"""

from __future__ import annotations

import datetime as dt
import ipaddress
import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Final

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from quorate.certificates import parse_certificate
from quorate.files.paths import create_directory, fsync_directory
from quorate.model.base import LocalValue
from quorate.model.security.shared_keys import split_pem_bundle

CA_VALIDITY_DAYS: Final = 20 * 365
NODE_CERT_VALIDITY_DAYS: Final = 10 * 365
CLUSTER_CERT_VALIDITY_DAYS: Final = 800
"""Some browsers accept no server certificate that is valid for more than 825 days."""
CERT_BACKDATE_HOURS: Final = 24
UNLIMITED_CERT_VALIDITY: Final = (
    dt.datetime(1970, 1, 1, tzinfo=dt.UTC),
    dt.datetime(9999, 12, 31, 23, 59, 59, tzinfo=dt.UTC),
)
"""Unlimited validity for resource certificates (RFC 5280 §4.1.2.5), so that a wrong clock cannot stop replication."""

NODE_OU, WITNESS_OU, USER_OU, CLUSTER_OU = "node", "witness", "user", "cluster"
"""Organizational units (OU) in certificates. They are informational only."""

_Validity = tuple[dt.datetime, dt.datetime]


class InvalidCsr(ValueError):
    """Raised if a CSR is malformed, or is not signed with its own key."""


class CertificateAndKey(LocalValue):
    """A certificate with its private key, both as PEM."""

    certificate: bytes
    key: bytes


def create_ca(common_name: str) -> CertificateAndKey:
    """Create a self-signed CA that cannot sign intermediate CAs."""
    return _self_sign(ec.generate_private_key(ec.SECP256R1()), common_name, _for_days(CA_VALIDITY_DAYS))


def derive_ca(seed: bytes, common_name: str) -> CertificateAndKey:
    """Derive the CA of a replicated resource from a 32-byte seed, so that every node gets the same key."""
    return _self_sign(_derive_key(seed), common_name, UNLIMITED_CERT_VALIDITY)


def derive_replica_certificate(ca: CertificateAndKey, seed: bytes, common_name: str, node: str) -> CertificateAndKey:
    """Derive a replica's private key from `seed`, and issue its certificate for use as TLS server and client."""
    key, usage = _derive_key(seed), [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
    subject = _subject(node, NameOID.COMMON_NAME, common_name)
    return CertificateAndKey(
        _sign_leaf(ca, key.public_key(), subject, UNLIMITED_CERT_VALIDITY, usage, None), _key_pem(key)
    )


def empty_revocation_list(ca: CertificateAndKey) -> bytes:
    """Return an empty CRL signed by the CA."""
    issuer = x509.load_pem_x509_certificate(ca.certificate).subject
    builder = (
        x509.CertificateRevocationListBuilder()
        .issuer_name(issuer)
        .last_update(UNLIMITED_CERT_VALIDITY[0])
        .next_update(UNLIMITED_CERT_VALIDITY[1])
    )
    return builder.sign(_load_key(ca.key), hashes.SHA256()).public_bytes(serialization.Encoding.PEM)


def _derive_key(seed: bytes) -> ec.EllipticCurvePrivateKey:
    # Every nonzero 255-bit number is a valid key on this curve.
    return ec.derive_private_key((int.from_bytes(seed, "big") >> 1) + 1, ec.SECP256R1())


def _self_sign(key: ec.EllipticCurvePrivateKey, common_name: str, valid: _Validity) -> CertificateAndKey:
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common_name)])
    builder = (
        _builder(name, name, key.public_key(), valid)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_key_usage(signs_certificates=True), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    )
    return CertificateAndKey(_pem(builder.sign(key, hashes.SHA256())), _key_pem(key))


def load_ca(directory: Path, certificate: str, key: str) -> CertificateAndKey:
    """Load the signing CA from its certificate and key files. May raise OSError and ValueError."""
    return select_signing_ca((directory / certificate).read_text(), (directory / key).read_bytes())


def select_signing_ca(ca_bundle: str, key: bytes) -> CertificateAndKey:
    """Return the CA in `ca_bundle` whose certificate matches the private key. Raises ValueError if none does.

    After an interrupted key rotation, the matching certificate may not be the first in the bundle.
    """
    for certificate in split_pem_bundle(ca_bundle):
        if certificate_matches_key(certificate.encode(), key):
            return CertificateAndKey(certificate.encode(), key)
    raise ValueError("no CA has this key")


def generate_key() -> bytes:
    """Generate a private key."""
    return _key_pem(ec.generate_private_key(ec.SECP256R1()))


def create_csr(key: bytes, common_name: str) -> bytes:
    """Create a certificate signing request (CSR), which proves possession of the key."""
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common_name)])
    request = x509.CertificateSigningRequestBuilder().subject_name(name).sign(_load_key(key), hashes.SHA256())
    return request.public_bytes(serialization.Encoding.PEM)


def csr_key_hash(request: bytes) -> str:
    """Return the hex SHA-256 of the public key in a CSR. May raise InvalidCsr."""
    digest = hashes.Hash(hashes.SHA256())
    digest.update(_public_bytes(_requested_key(request)))
    return digest.finalize().hex()


def issue_node_certificate(
    ca: CertificateAndKey, request: bytes, common_name: str, host_names: Iterable[str], unit: str = NODE_OU
) -> bytes:
    """Issue a node's certificate for `host_names` (IP addresses and DNS names). May raise InvalidCsr.

    The certificate is valid for servers, clients and etcd peers. Only the public key is taken from the CSR `request`.
    """
    public = _requested_key(request)
    usage = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
    alternatives = x509.SubjectAlternativeName(
        [_general_name(host_name) for host_name in dict.fromkeys(host_names) if host_name]
    )
    # etcd 3.4 treats a client certificate's CN as an etcd user, and logs a warning for every request through its
    # gateway. So the node name goes into another attribute (and the SANs).
    subject = _subject(unit, NameOID.PSEUDONYM, common_name)
    return _sign_leaf(ca, public, subject, _for_days(NODE_CERT_VALIDITY_DAYS), usage, alternatives)


def create_self_signed_certificate(key: bytes, common_name: str, host_names: Iterable[str]) -> bytes:
    """Create a server certificate for `host_names` that never expires. It is no CA, so it vouches for nothing else."""
    private = _load_key(key)
    issuer = _self_sign(private, common_name, UNLIMITED_CERT_VALIDITY)
    subject, usage = x509.load_pem_x509_certificate(issuer.certificate).subject, [ExtendedKeyUsageOID.SERVER_AUTH]
    alternatives = x509.SubjectAlternativeName([_general_name(host_name) for host_name in host_names])
    return _sign_leaf(issuer, private.public_key(), subject, UNLIMITED_CERT_VALIDITY, usage, alternatives)


def issue_cluster_certificate(ca: CertificateAndKey, key: bytes, host_names: Iterable[str]) -> bytes:
    """Issue the server certificate for the cluster's virtual IP, valid for `host_names`.

    The certificate does not allow client authentication, so it grants no access to etcd.
    """
    usage, subject = [ExtendedKeyUsageOID.SERVER_AUTH], _subject(CLUSTER_OU, NameOID.PSEUDONYM, "cluster")
    alternatives = x509.SubjectAlternativeName([_general_name(host_name) for host_name in host_names])
    return _sign_leaf(
        ca, _load_key(key).public_key(), subject, _for_days(CLUSTER_CERT_VALIDITY_DAYS), usage, alternatives
    )


def is_key_pair(certificate: bytes, key: bytes) -> bool:
    """Return True if the certificate and the private key are well-formed and match. Accepts any key type."""
    try:
        read = x509.load_pem_x509_certificate(certificate)
        parse_certificate(read.public_bytes(serialization.Encoding.DER))
        public = read.public_key()
        private = serialization.load_pem_private_key(key, password=None)
    except ValueError, TypeError, UnsupportedAlgorithm:
        return False
    form = serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
    return public.public_bytes(*form) == private.public_key().public_bytes(*form)


def issue_user_certificate(ca: CertificateAndKey, request: bytes, common_name: str, expires_s: int) -> bytes:
    """Issue a user's client certificate for the API. May raise InvalidCsr."""
    valid, usage = _until(dt.datetime.fromtimestamp(expires_s, dt.UTC)), [ExtendedKeyUsageOID.CLIENT_AUTH]
    subject = _subject(USER_OU, NameOID.COMMON_NAME, common_name)
    return _sign_leaf(ca, _requested_key(request), subject, valid, usage, None)


def certificate_matches_key(certificate: bytes, key: bytes) -> bool:
    """Return True if the certificate parses and matches the EC private key."""
    try:
        read = x509.load_pem_x509_certificate(certificate)
        parse_certificate(read.public_bytes(serialization.Encoding.DER))
        public = read.public_key()
    except ValueError:
        return False
    return _public_bytes(public) == _public_bytes(_load_key(key).public_key())


def write_pem_files(directory: Path, contents: Mapping[str, bytes]) -> None:
    """Write certificates and keys into `directory`, creating it, and fsync them. Keys get mode 0600."""
    create_directory(directory, 0o700)
    for name, content in contents.items():
        mode = 0o600 if name.endswith(".key") else 0o644
        descriptor = os.open(directory / name, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode)
        with os.fdopen(descriptor, "wb") as file:
            file.write(content)
            file.flush()
            os.fsync(file.fileno())
    fsync_directory(directory)


def _builder(
    subject: x509.Name, issuer: x509.Name, public: ec.EllipticCurvePublicKey, valid: _Validity
) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(public)
        .serial_number(x509.random_serial_number())
        .not_valid_before(valid[0])
        .not_valid_after(valid[1])
    )


def _for_days(days: int) -> _Validity:
    return _until(dt.datetime.now(dt.UTC) + dt.timedelta(days=days))


def _until(end: dt.datetime) -> _Validity:
    return dt.datetime.now(dt.UTC) - dt.timedelta(hours=CERT_BACKDATE_HOURS), end


def _subject(unit: str, attribute: x509.ObjectIdentifier, name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.ORGANIZATIONAL_UNIT_NAME, unit), x509.NameAttribute(attribute, name)])


def _sign_leaf(
    ca: CertificateAndKey,
    public: ec.EllipticCurvePublicKey,
    subject: x509.Name,
    valid: _Validity,
    usage: list[x509.ObjectIdentifier],
    alternatives: x509.SubjectAlternativeName | None,
) -> bytes:
    signer = x509.load_pem_x509_certificate(ca.certificate)
    key = _load_key(ca.key)
    builder = (
        _builder(subject, signer.subject, public, valid)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_key_usage(signs_certificates=False), critical=True)
        .add_extension(x509.ExtendedKeyUsage(usage), critical=False)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(public), critical=False)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(key.public_key()), critical=False)
    )
    if alternatives is not None:
        builder = builder.add_extension(alternatives, critical=False)
    return _pem(builder.sign(key, hashes.SHA256()))


def _key_usage(*, signs_certificates: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not signs_certificates,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=signs_certificates,
        crl_sign=signs_certificates,
        encipher_only=False,
        decipher_only=False,
    )


def _general_name(host_name: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host_name))
    except ValueError:
        return x509.DNSName(host_name)


def _load_key(key: bytes) -> ec.EllipticCurvePrivateKey:
    loaded = serialization.load_pem_private_key(key, password=None)
    if not isinstance(loaded, ec.EllipticCurvePrivateKey):
        raise InvalidCsr("the key is not an elliptic curve key")
    return loaded


def _requested_key(request: bytes) -> ec.EllipticCurvePublicKey:
    try:
        loaded = x509.load_pem_x509_csr(request)
        public = loaded.public_key()
        # Check the key type first: verifying an unusual RSA signature costs as much as a hundred requests.
        valid = isinstance(public, ec.EllipticCurvePublicKey) and loaded.is_signature_valid
    except Exception as problem:  # for corrupt input, the library raises its own errors and the backend's
        raise InvalidCsr(f"this is not a certificate request: {problem}") from problem
    if not valid or not isinstance(public, ec.EllipticCurvePublicKey):
        raise InvalidCsr("the request is not signed with its own elliptic curve key")
    return public


def _public_bytes(public: object) -> bytes:
    if not isinstance(public, ec.EllipticCurvePublicKey):
        raise InvalidCsr("the key is not an elliptic curve key")
    return public.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)


def _pem(certificate: x509.Certificate) -> bytes:
    return certificate.public_bytes(serialization.Encoding.PEM)


def _key_pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
