"""Certificates for test members, valid for an hour: one CA, and one certificate for all members.

`adapters.pki` creates the CAs of the product.
"""

from __future__ import annotations

import ssl
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from quorate.adapters.etcd.member_config import MemberTls

_SIGNS_CERTIFICATES = x509.KeyUsage(False, False, False, False, False, True, False, False, False)


def certificates(directory: Path, *, has_key_usage: bool = True) -> MemberTls:
    """Write a CA, and a certificate with its key, into `directory`. A CA from `openssl req -x509` has no key usage.

    The certificate is valid for servers and clients. The gateway of etcd uses the server's certificate when it connects
    to the gRPC port. Without client usage, the port would refuse the gateway.
    """
    authority_key, leaf_key = (ec.generate_private_key(ec.SECP256R1()) for _ in range(2))
    unsigned = (
        _builder("authority", "authority", authority_key)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(authority_key.public_key()), critical=False)
    )
    if has_key_usage:
        unsigned = unsigned.add_extension(_SIGNS_CERTIFICATES, critical=True)
    authority = unsigned.sign(authority_key, hashes.SHA256())
    leaf = (
        _builder("member", "authority", leaf_key)
        .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(authority_key.public_key()), critical=False)
        .add_extension(x509.SubjectAlternativeName([x509.IPAddress(ip_address("127.0.0.1"))]), critical=False)
        .add_extension(
            x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]), critical=False
        )
        .sign(authority_key, hashes.SHA256())
    )
    files = MemberTls(directory / "leaf.crt", directory / "leaf.key", directory / "authority.crt")
    files.authority.write_bytes(authority.public_bytes(serialization.Encoding.PEM))
    files.certificate.write_bytes(leaf.public_bytes(serialization.Encoding.PEM))
    files.key.write_bytes(
        leaf_key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )
    )
    return files


def client_context(tls: MemberTls, *, certificate: bool = True) -> ssl.SSLContext:
    """Return the TLS context of a client that trusts the CA. With `certificate`, the client shows its own."""
    context = ssl.create_default_context(cafile=str(tls.authority))
    if certificate:
        context.load_cert_chain(tls.certificate, tls.key)
    return context


def _builder(subject: str, issuer: str, key: ec.EllipticCurvePrivateKey) -> x509.CertificateBuilder:
    now = datetime.now(UTC)
    return (
        x509.CertificateBuilder()
        .subject_name(x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, subject)]))
        .issuer_name(x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, issuer)]))
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - timedelta(hours=1))
        .not_valid_after(now + timedelta(hours=1))
    )
