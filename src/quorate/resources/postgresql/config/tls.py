"""Mutual TLS authentication between PostgreSQL replicas.

By default, primary and standby each present a certificate from the resource's own CA. If the administrator configures
another server certificate or CA file for clients, replicas also authenticate with a cluster-generated password. They
use SCRAM with channel binding, so a man in the middle cannot relay the login.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
from collections.abc import Mapping
from typing import Final, Literal

from quorate.model.base import LocalValue
from quorate.resources.postgresql.config.manifest import Settings

CA_FILE: Final = "authorities.pem"
"""The file with the resource's CA certificates. It also holds their CRLs, because a server that has a CRL from the
administrator requires one for every CA."""
CERTIFICATE_FILE: Final = "certificate.pem"
"""The file with this node's certificate and key, so that both change atomically."""
RECEIVER_CERTIFICATE_FILE: Final = "receiver.pem"
"""The file with the WAL receiver's certificate and key. It is empty while the replica has no primary."""
MERGED_CA_FILE: Final = "socket/authorities.pem"
"""The file that merges `CA_FILE` with the administrator's CAs. The server's user writes it."""
TLS_SETTINGS_NEEDING_RESTART: Final = frozenset({"ssl", "ssl_cert_file", "ssl_key_file", "ssl_ca_file"})
"""The administrator's settings that determine how replicas authenticate. Changing them needs a restart."""

AuthMethod = Literal["certificate", "bound password"]
"""How a server and a standby authenticate each other.

- `certificate`: both present a certificate from the resource's CA.
- `bound password`: the standby presents its certificate, and both know the password (SCRAM with channel binding)."""

HBA_METHODS: Final[Mapping[AuthMethod, tuple[str, str]]] = {
    "certificate": ("hostssl", "cert"),
    "bound password": ("hostssl", "scram-sha-256 clientcert=verify-full"),
}
"""The connection type and method in `pg_hba.conf` for each authentication method."""


class ReplicationLogin(LocalValue):
    """The credentials with which a replica logs in to another: method, password and certificate issuer."""

    method: AuthMethod
    issuer: str
    password: str = ""


def custom_tls_files(settings: Settings) -> dict[str, str]:
    """Return the administrator's settings for the server certificate, its key, and the client CAs."""
    given = {name.lower(): value for name, value in settings.parameters.items()}
    switch = given.get("ssl", "").lower()
    if switch.startswith(("of", "f", "n", "0")):
        return {}
    files = {name: given[name] for name in ("ssl_cert_file", "ssl_key_file", "ssl_ca_file") if given.get(name)}
    if switch or files.keys() - {"ssl_ca_file"}:
        return {"ssl_cert_file": "server.crt", "ssl_key_file": "server.key", **files}  # PostgreSQL's defaults
    return files


def server_tls_settings(settings: Settings, directory: str) -> dict[str, str]:
    """Return PostgreSQL's TLS settings for its command line, where ALTER SYSTEM cannot override them."""
    own, given = f"{directory}/{CERTIFICATE_FILE}", custom_tls_files(settings)
    ca_file = f"{directory}/{MERGED_CA_FILE if 'ssl_ca_file' in given else CA_FILE}"
    return {"ssl": "on", "ssl_cert_file": own, "ssl_key_file": own, **given, "ssl_ca_file": ca_file}


def client_tls_parameters(login: ReplicationLogin, directory: str, certificate: str) -> dict[str, str]:
    """Return libpq's TLS parameters. Every file path is explicit, so libpq reads no defaults from ~/.postgresql."""
    own, ca_file, nothing = f"{directory}/{certificate}", f"{directory}/{CA_FILE}", f"{directory}/none"
    values = {"gssencmode": "disable", "sslcert": own, "sslkey": own, "sslrootcert": nothing, "sslcrl": ca_file}
    match login.method:
        case "certificate":
            return values | {"sslmode": "verify-ca", "sslrootcert": ca_file, "channel_binding": "disable"}
        case "bound password":  # libpq then rejects any other password request, and a server that sends none
            return values | {"sslmode": "require", "channel_binding": "require"}


def scram_verifier(password: str, resource_id: str) -> str:
    """Return the SCRAM verifier (RFC 5803) for a password.

    Sending only the verifier keeps the password out of the server's log and statistics. One hash iteration is enough
    for a random 256-bit password; PostgreSQL's default of 4096 would cost 25 ms per login.
    """
    rounds, salt = 1, hashlib.sha256(resource_id.encode()).digest()[:16]
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, rounds)
    client_key, server_key = (hmac.digest(salted, word, "sha256") for word in (b"Client Key", b"Server Key"))
    encoded = [base64.b64encode(value).decode() for value in (salt, hashlib.sha256(client_key).digest(), server_key)]
    return f"SCRAM-SHA-256${rounds}:{encoded[0]}${encoded[1]}:{encoded[2]}"
