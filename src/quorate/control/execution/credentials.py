"""Name what gives a caller access: a password, a certificate or a node (decision 0224).

Requests, sessions, links and join tokens name such a credential. They count only while the database has its record.
"""

from __future__ import annotations

import hashlib

from quorate.core.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.records import Guard, guard
from quorate.model.sessions import Password
from quorate.model.users import UserCertificate


def password_credential(password: Password) -> str:
    """Return the credential of a password. Each new password has another one, because its hash has another salt."""
    return f"password {hashlib.sha256(password.hash.encode()).hexdigest()}"


def certificate_credential(key: str, certificate: UserCertificate) -> str:
    """Return the credential of a person's certificate. `key` is the hash of its public key."""
    return f"certificate {key} {certificate.role} {certificate.issued_at}"  # a renewal changes none of these


def node_credential(node: int) -> str:
    """Return the credential of a node, and of root on it. No other node ever gets this number."""
    return f"node {node}"


def valid_credentials(view: ClusterView, now_s: float) -> dict[str, Guard]:
    """Return the credentials that give access now, each with the guard that its record has not changed."""
    users = ((key, known) for key, known in view.users.items() if known.record.expires_s > now_s)
    return {
        **{password_credential(one.record): guard(keys.PASSWORD + name, one) for name, one in view.passwords.items()},
        **{certificate_credential(key, one.record): guard(keys.USER + key, one) for key, one in users},
        **{node_credential(node): guard(f"{keys.SPEC_NODE}{node}", one) for node, one in view.nodes.items()},
    }
