"""The two certificate authorities of a cluster, and the certificates that they sign (design §8).

The node authority signs the certificates of etcd and of the REST server. The user authority signs only the clients of
the REST API, because etcd accepts every certificate of its own authority. No certificate says what its owner may do:
the database knows nodes and people by their public keys (`control.execution.access`).

A replicated resource has an authority of its own, which opens nothing of the cluster (decision 0225).

The functions take and return certificates and keys as PEM bytes, and `write_files` writes such bytes to disk. Keys are
EC P-256. `quorate.certificates` reads certificates.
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

from quorate.certificates import read_certificate
from quorate.files.paths import flush_folder, make_folder
from quorate.model.base import LocalValue
from quorate.model.shared_keys import certificates

AUTHORITY_DAYS: Final = 20 * 365
NODE_DAYS: Final = 10 * 365
CLUSTER_DAYS: Final = 800
"""Some browsers accept no server certificate that is valid for more than 825 days."""
BACKDATED_HOURS: Final = 24
"""The number of hours by which the start of a new certificate lies in the past.

The clocks of two machines that meet for the first time may differ.
"""
ALWAYS: Final = (dt.datetime(1970, 1, 1, tzinfo=dt.UTC), dt.datetime(9999, 12, 31, 23, 59, 59, tzinfo=dt.UTC))
"""The validity of the certificates of resources (RFC 5280 §4.1.2.5). So no wrong clock can stop a replication."""

NODE_UNIT, WITNESS_UNIT, USER_UNIT, CLUSTER_UNIT = "node", "witness", "user", "cluster"
"""The organisational units in certificates. Units only inform people who read a certificate; no decision uses them."""

_Validity = tuple[dt.datetime, dt.datetime]


class BadRequest(ValueError):
    """Raised if a certificate request cannot be read, or was not signed with its own key."""


class Issued(LocalValue):
    """A certificate with its private key, both as PEM."""

    certificate: bytes
    key: bytes


def make_authority(common_name: str) -> Issued:
    """Return a new self-signed certificate authority, which cannot sign further authorities."""
    return _authority(ec.generate_private_key(ec.SECP256R1()), common_name, _for_days(AUTHORITY_DAYS))


def derive_authority(seed: bytes, common_name: str) -> Issued:
    """Return the authority of a resource. The same 32 random bytes give the same key on every node."""
    return _authority(_derive_key(seed), common_name, ALWAYS)


def derive_replica(authority: Issued, seed: bytes, common_name: str, node: str) -> Issued:
    """Return the certificate and key with which the replica of a node is server and client of the other replicas."""
    key, usage = _derive_key(seed), [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
    subject = _subject(node, NameOID.COMMON_NAME, common_name)
    return Issued(_sign_leaf(authority, key.public_key(), subject, ALWAYS, usage, None), _key_pem(key))


def empty_revocation_list(authority: Issued) -> bytes:
    """Return a list which says that an authority has revoked no certificate."""
    issuer = x509.load_pem_x509_certificate(authority.certificate).subject
    builder = x509.CertificateRevocationListBuilder().issuer_name(issuer).last_update(ALWAYS[0]).next_update(ALWAYS[1])
    return builder.sign(_load_key(authority.key), hashes.SHA256()).public_bytes(serialization.Encoding.PEM)


def _derive_key(seed: bytes) -> ec.EllipticCurvePrivateKey:
    # With 255 bits and without zero, each number is a valid key of this curve.
    return ec.derive_private_key((int.from_bytes(seed, "big") >> 1) + 1, ec.SECP256R1())


def _authority(key: ec.EllipticCurvePrivateKey, common_name: str, valid: _Validity) -> Issued:
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common_name)])
    builder = (
        _builder(name, name, key.public_key(), valid)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(_key_usage(signs_certificates=True), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    )
    return Issued(_pem(builder.sign(key, hashes.SHA256())), _key_pem(key))


def read_authority(folder: Path, certificate: str, key: str) -> Issued:
    """Return the authority in these files that signs new certificates. Raises OSError and ValueError."""
    return signing_authority((folder / certificate).read_text(), (folder / key).read_bytes())


def signing_authority(authorities: str, key: bytes) -> Issued:
    """Return the authority that has this key. Raises ValueError if no certificate in `authorities` fits the key.

    The other authorities are trusted, but sign no new certificates. If a replacement of the keys is interrupted, the
    key of the first certificate can be missing.
    """
    for certificate in certificates(authorities):
        if matches(certificate.encode(), key):
            return Issued(certificate.encode(), key)
    raise ValueError("no CA has this key")


def make_key() -> bytes:
    """Return a new private key."""
    return _key_pem(ec.generate_private_key(ec.SECP256R1()))


def make_request(key: bytes, common_name: str) -> bytes:
    """Return a certificate request for a key. The request proves that its sender has the private key."""
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common_name)])
    request = x509.CertificateSigningRequestBuilder().subject_name(name).sign(_load_key(key), hashes.SHA256())
    return request.public_bytes(serialization.Encoding.PEM)


def request_key_hash(request: bytes) -> str:
    """Return the SHA-256 hash of the public key in a request, in hexadecimal. Raises BadRequest."""
    digest = hashes.Hash(hashes.SHA256())
    digest.update(_public_bytes(_requested_key(request)))
    return digest.finalize().hex()


def sign_node(
    authority: Issued, request: bytes, common_name: str, host_names: Iterable[str], unit: str = NODE_UNIT
) -> bytes:
    """Return a node's certificate, valid for `host_names` (addresses and names).

    Raises BadRequest. The node uses this certificate as server, client and peer of etcd. Only the public key is taken
    from the request.
    """
    public = _requested_key(request)
    usage = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
    alternatives = x509.SubjectAlternativeName(
        [_general_name(host_name) for host_name in dict.fromkeys(host_names) if host_name]
    )
    # etcd 3.4 takes the common name of a client's certificate as a user of etcd, and logs a warning at every request
    # through its gateway. Therefore the certificate has the name of a node in another attribute (and among the
    # alternative names).
    subject = _subject(unit, NameOID.PSEUDONYM, common_name)
    return _sign_leaf(authority, public, subject, _for_days(NODE_DAYS), usage, alternatives)


def sign_cluster(authority: Issued, key: bytes, host_names: Iterable[str]) -> bytes:
    """Return the certificate of the cluster's own address, valid for `host_names` (addresses and names).

    It is no certificate of a client, so the database does not accept it.
    """
    usage, subject = [ExtendedKeyUsageOID.SERVER_AUTH], _subject(CLUSTER_UNIT, NameOID.PSEUDONYM, "cluster")
    alternatives = x509.SubjectAlternativeName([_general_name(host_name) for host_name in host_names])
    return _sign_leaf(authority, _load_key(key).public_key(), subject, _for_days(CLUSTER_DAYS), usage, alternatives)


def belong_together(certificate: bytes, key: bytes) -> bool:
    """Return True if both can be read, and the private key is that of the certificate. Any kind of key is accepted."""
    try:
        read = x509.load_pem_x509_certificate(certificate)
        read_certificate(read.public_bytes(serialization.Encoding.DER))
        public = read.public_key()
        private = serialization.load_pem_private_key(key, password=None)
    except (ValueError, TypeError, UnsupportedAlgorithm):
        return False
    form = serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
    return public.public_bytes(*form) == private.public_key().public_bytes(*form)


def sign_user(authority: Issued, request: bytes, common_name: str, expires_s: int) -> bytes:
    """Return the certificate with which a person can use the API. Raises BadRequest."""
    valid, usage = _until(dt.datetime.fromtimestamp(expires_s, dt.UTC)), [ExtendedKeyUsageOID.CLIENT_AUTH]
    subject = _subject(USER_UNIT, NameOID.COMMON_NAME, common_name)
    return _sign_leaf(authority, _requested_key(request), subject, valid, usage, None)


def matches(certificate: bytes, key: bytes) -> bool:
    """Return True if the certificate can be read and belongs to that private key."""
    try:
        read = x509.load_pem_x509_certificate(certificate)
        read_certificate(read.public_bytes(serialization.Encoding.DER))
        public = read.public_key()
    except ValueError:
        return False
    return _public_bytes(public) == _public_bytes(_load_key(key).public_key())


def write_files(folder: Path, contents: Mapping[str, bytes]) -> None:
    """Write certificates and keys as new files into a folder of their own.

    All files are on disk when the function returns. Only the owner of the files can read the private keys.
    """
    make_folder(folder, 0o700)
    for name, content in contents.items():
        mode = 0o600 if name.endswith(".key") else 0o644
        descriptor = os.open(folder / name, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, mode)
        with os.fdopen(descriptor, "wb") as file:
            file.write(content)
            file.flush()
            os.fsync(file.fileno())
    flush_folder(folder)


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
    return dt.datetime.now(dt.UTC) - dt.timedelta(hours=BACKDATED_HOURS), end


def _subject(unit: str, attribute: x509.ObjectIdentifier, name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.ORGANIZATIONAL_UNIT_NAME, unit), x509.NameAttribute(attribute, name)])


def _sign_leaf(
    authority: Issued,
    public: ec.EllipticCurvePublicKey,
    subject: x509.Name,
    valid: _Validity,
    usage: list[x509.ObjectIdentifier],
    alternatives: x509.SubjectAlternativeName | None,
) -> bytes:
    signer = x509.load_pem_x509_certificate(authority.certificate)
    key = _load_key(authority.key)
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
        raise BadRequest("the key is not an elliptic curve key")
    return loaded


def _requested_key(request: bytes) -> ec.EllipticCurvePublicKey:
    try:
        loaded = x509.load_pem_x509_csr(request)
        public = loaded.public_key()
        # The kind of the key is checked before the signature, because the check of an unusual RSA signature takes as
        # long as a hundred requests.
        valid = isinstance(public, ec.EllipticCurvePublicKey) and loaded.is_signature_valid
    except Exception as problem:  # the library raises its own and the backend's errors for damaged input
        raise BadRequest(f"this is not a certificate request: {problem}") from problem
    if not valid or not isinstance(public, ec.EllipticCurvePublicKey):
        raise BadRequest("the request is not signed with its own elliptic curve key")
    return public


def _public_bytes(public: object) -> bytes:
    if not isinstance(public, ec.EllipticCurvePublicKey):
        raise BadRequest("the key is not an elliptic curve key")
    return public.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)


def _pem(certificate: x509.Certificate) -> bytes:
    return certificate.public_bytes(serialization.Encoding.PEM)


def _key_pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
