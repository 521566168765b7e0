"""Defines the roles of users, and the caller of a request (design §7).

A node can forward the request of a caller whom it has identified. It names this caller and the role in the request, and
the other node checks the role again. `api.listeners.identity` reads the certificates and sockets by which callers are
identified.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable, Mapping

from quorate.control.execution.credentials import certificate_credential, node_credential
from quorate.model.base import LocalValue
from quorate.model.nodes import NodeSpec
from quorate.model.problems import Refused, error
from quorate.model.users import UserCertificate


class Role(enum.IntEnum):
    """The roles of users, the lowest first. Each role may do everything that the lower roles may do."""

    NOBODY = 0
    VIEWER = 1
    """A viewer can see everything and change nothing."""
    OPERATOR = 2
    """An operator can bring groups online and offline, move groups, and pause, drain and stop nodes."""
    ADMINISTRATOR = 3
    """An administrator can create, change and delete objects, and let machines join."""


class Caller(LocalValue):
    """The person or node that sent a request, with its role."""

    name: str
    role: Role
    is_node: bool = False
    """True if the caller is a node of the cluster that asks for itself."""
    is_forwarded: bool = False
    """True if another node has identified the caller, and has forwarded the request."""
    is_console: bool = False
    """True if the caller is the console of this node, which has named no session."""
    key: str = ""
    """The SHA-256 hash of the caller's public key.

    `key` is empty if the request came over the Unix socket of this machine.
    """
    credential: str = ""
    """The password, certificate or node that gives access. Empty for root on this machine, and for strangers."""


UNKNOWN_CALLER = Caller("", Role.NOBODY)
CONSOLE = Caller("", Role.NOBODY, is_console=True)
"""The console of this node. It has no rights of its own, but it can sign people in, and send requests in their
sessions."""


def caller_with_key(key: str, nodes: Iterable[NodeSpec], users: Mapping[str, UserCertificate], now_s: float) -> Caller:
    """Return the node or user that has this public key.

    Only the records of the cluster decide who has access, not the signature of the certificate. So an evicted node, a
    witness host and a revoked user have no access, even if they could sign certificates.
    """
    user = users.get(key)
    if user is not None and user.expires_s > now_s:  # a stolen authority could sign for any time
        return Caller(user.name, Role[user.role.upper()], key=key, credential=certificate_credential(key, user))
    node = next((spec for spec in nodes if key and spec.public_key == key), None)
    if node is not None:
        return Caller(node.name, Role.ADMINISTRATOR, is_node=True, key=key, credential=node_credential(node.node))
    return Caller("", Role.NOBODY, key=key)


def local_caller(user_id: int, user_name: str, service_user_id: int) -> Caller:
    """Return the caller for a user of this machine who uses the Unix socket.

    Root is an administrator. Other users have no access. If the node runs without root, as in a loopback lab, the user
    that runs the node is an administrator, too. The user that runs a node could end the node anyway.
    """
    return Caller(user_name, Role.ADMINISTRATOR if user_id in {0, service_user_id} else Role.NOBODY)


def require_role(caller: Caller, role: Role) -> None:
    """Raise Refused if the caller does not have at least this role."""
    if caller.role >= role:
        return
    if not caller.role:
        raise Refused([error("certificate_unknown", role=role.name.lower())])
    raise Refused([error("not_allowed", role=role.name.lower(), caller=caller.name, present=caller.role.name.lower())])
