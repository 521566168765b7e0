"""How the replicas prove who they are to each other (decision 0225).

A replica shows a certificate of the resource's own authority, and so does the server. But PostgreSQL has only one
certificate and one list of authorities, and the administrator may need them for clients. Then both sides also prove
that they know a password which the cluster has made. This proof is bound to the connection, so nobody can pass it on.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
from collections.abc import Mapping
from typing import Final, Literal

from quorate.model.base import LocalValue
from quorate.resources.postgresql.manifest import Settings

AUTHORITIES: Final = "authorities.pem"
"""The file with the authorities of the resource. It has their lists of revoked certificates, too, because a server with
a list of the administrator demands one of every authority."""
CERTIFICATE: Final = "certificate.pem"
"""The file with the certificate of this node, and with its key. Both change at the same moment."""
RECEIVER_CERTIFICATE: Final = "receiver.pem"
"""The same for the process that receives changes. The file is empty while the replica follows nobody."""
ALL_AUTHORITIES: Final = "socket/authorities.pem"
"""The file with AUTHORITIES and those of the administrator. The user of the server writes it."""
START_SETTINGS: Final = frozenset({"ssl", "ssl_cert_file", "ssl_key_file", "ssl_ca_file"})
"""The administrator's settings that decide how the replicas log in. Only a start can change them."""

Proof = Literal["certificate", "bound password", "password"]
"""How a server and a replica prove who they are.

- `certificate`: both show a certificate of the resource's authority.
- `bound password`: the replica shows its certificate, and both know the password (SCRAM with channel binding).
- `password`: only the replica proves that it knows the password. See `former_password`.
"""

METHODS: Final[Mapping[Proof, tuple[str, str]]] = {
    "certificate": ("hostssl", "cert"),
    "bound password": ("hostssl", "scram-sha-256 clientcert=verify-full"),
    "password": ("host", "scram-sha-256"),
}
"""The kind of connection and the method in `pg_hba.conf`, for each proof."""


class Login(LocalValue):
    """One way to log in to another replica. `issuer` has signed the certificate of this replica."""

    proof: Proof
    issuer: str
    password: str = ""


def files_of_administrator(settings: Settings) -> dict[str, str]:
    """Return the settings with which the administrator names a certificate, its key, and authorities for clients."""
    given = {name.lower(): value for name, value in settings.given.items()}
    switch = given.get("ssl", "").lower()
    if switch.startswith(("of", "f", "n", "0")):
        return {}
    files = {name: given[name] for name in ("ssl_cert_file", "ssl_key_file", "ssl_ca_file") if given.get(name)}
    if switch or files.keys() - {"ssl_ca_file"}:
        return {"ssl_cert_file": "server.crt", "ssl_key_file": "server.key", **files}  # the defaults of PostgreSQL
    return files


def server_values(settings: Settings, folder: str) -> dict[str, str]:
    """Return the settings for TLS. They are on the command line of the server, so ALTER SYSTEM cannot replace them."""
    own, given = f"{folder}/{CERTIFICATE}", files_of_administrator(settings)
    authorities = f"{folder}/{ALL_AUTHORITIES if 'ssl_ca_file' in given else AUTHORITIES}"
    return {"ssl": "on", "ssl_cert_file": own, "ssl_key_file": own, **given, "ssl_ca_file": authorities}


def client_values(login: Login, folder: str, certificate: str) -> dict[str, str]:
    """Return the parameters of libpq for a login. They name every file, or libpq would use those in a home folder."""
    own, authorities, nothing = f"{folder}/{certificate}", f"{folder}/{AUTHORITIES}", f"{folder}/none"
    values = {"gssencmode": "disable", "sslcert": own, "sslkey": own, "sslrootcert": nothing, "sslcrl": authorities}
    match login.proof:
        case "certificate":
            return values | {"sslmode": "verify-ca", "sslrootcert": authorities, "channel_binding": "disable"}
        case "bound password":  # libpq then refuses every other request for the password, and a server that makes none
            return values | {"sslmode": "require", "channel_binding": "require"}
        case "password":
            return values | {"sslmode": "prefer", "sslcert": nothing}


def password_check(password: str, resource_id: str) -> str:
    """Return the text with which PostgreSQL can check a password without knowing it (SCRAM, RFC 5803).

    So the password itself appears neither in the log of the database nor in its statistics. PostgreSQL usually repeats
    the calculation 4096 times at each login, which takes 25 ms. A random password of 256 bits needs no repetition.
    """
    rounds, salt = 1, hashlib.sha256(resource_id.encode()).digest()[:16]
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, rounds)
    client_key, server_key = (hmac.digest(salted, word, "sha256") for word in (b"Client Key", b"Server Key"))
    encoded = [base64.b64encode(value).decode() for value in (salt, hashlib.sha256(client_key).digest(), server_key)]
    return f"SCRAM-SHA-256${rounds}:{encoded[0]}${encoded[1]}:{encoded[2]}"
