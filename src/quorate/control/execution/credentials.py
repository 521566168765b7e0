"""Identify the credential that grants a caller access: a password, a certificate or a node.

Each request, session, sign-in link and join token carries the id of a credential. Deleting the credential from the
store invalidates all of them.
"""

from __future__ import annotations

import hashlib

from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.records import Guard, unchanged_guard
from quorate.model.security.sessions import PasswordRecord
from quorate.model.security.users import UserCertificate


def password_credential(password: PasswordRecord) -> str:
    """Return the credential id of a password. It differs for each new password, because the hash has a new salt."""
    return f"password {hashlib.sha256(password.hash.encode()).hexdigest()}"


def certificate_credential(key: str, certificate: UserCertificate) -> str:
    """Return the credential id of a user's certificate. `key` is the hash of its public key."""
    return f"certificate {key} {certificate.role} {certificate.issued_at}"  # a renewal changes none of these


def node_credential(node: int) -> str:
    """Return the credential id for requests from a node or its local root user. Node numbers are never reused."""
    return f"node {node}"


def valid_credentials(view: ClusterView, now_s: float) -> dict[str, Guard]:
    """Return the ids of all valid credentials, each with an etcd guard that fails if the credential changes."""
    users = ((key, known) for key, known in view.users.items() if known.record.expires_s > now_s)
    return {
        **{
            password_credential(one.record): unchanged_guard(keys.PASSWORD + name, one)
            for name, one in view.passwords.items()
        },
        **{certificate_credential(key, one.record): unchanged_guard(keys.USER + key, one) for key, one in users},
        **{node_credential(node): unchanged_guard(f"{keys.SPEC_NODE}{node}", one) for node, one in view.nodes.items()},
    }
