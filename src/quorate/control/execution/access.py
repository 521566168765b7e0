"""The identity and the role of a request's caller (design §7).

`api.listeners.identity` authenticates callers by certificate or Unix socket. A node that forwards a request to another
node passes on the caller's name and role, and the receiving node checks the role again.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Final

from quorate.control.execution.credentials import certificate_credential, node_credential
from quorate.model.base import LocalValue, replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Refused, error
from quorate.model.security.users import Role, UserCertificate

_LOGIN_NAME: Final = re.compile(r"[\w.@$\\-]{1,64}")


class Caller(LocalValue):
    """The user or node that sent a request, with its role."""

    name: str
    role: Role
    is_node: bool = False
    """True if the caller is a cluster node acting on its own behalf."""
    is_forwarded: bool = False
    """True if another node authenticated the caller and forwarded the request."""
    is_console: bool = False
    """True if the caller is this node's web console process, without a user session."""
    has_session: bool = False
    """True if the caller is a user of the web console."""
    key: str = ""
    """The SHA-256 hash of the caller's public key. Empty if the request came over the local Unix socket."""
    credential: str = ""
    """The id of the password, certificate or node that grants access. Empty for local root and anonymous callers."""


ANONYMOUS_CALLER = Caller("", Role.NOBODY)
CONSOLE_CALLER = Caller("", Role.NOBODY, is_console=True)
"""The identity of the web console process. It has no role, but can sign users in and relay their requests."""


def caller_for_public_key(
    key: str, nodes: Iterable[NodeSpec], users: Mapping[str, UserCertificate], now_s: float
) -> Caller:
    """Return the node or user that has this public key, or else a caller without a role.

    Only keys recorded in the store grant access, whoever signed the certificate. So an evicted node has no access, even
    though it may still have the CA's key.
    """
    user = users.get(key)
    if user is not None and user.expires_s > now_s:  # a stolen CA key could sign for any validity period
        return Caller(user.name, Role[user.role.upper()], key=key, credential=certificate_credential(key, user))
    node = next((spec for spec in nodes if key and spec.public_key == key), None)
    if node is not None:
        return Caller(node.name, Role.ADMINISTRATOR, is_node=True, key=key, credential=node_credential(node.node))
    return Caller("", Role.NOBODY, key=key)


def local_caller(user_id: int, user_name: str, daemon_user_id: int) -> Caller:
    """Return the caller for a local user who connects over the Unix socket.

    Root is an administrator. So is the user that the daemon runs as, who could kill the node anyway. Other users have
    no access.
    """
    return Caller(user_name, Role.ADMINISTRATOR if user_id in {0, daemon_user_id} else Role.NOBODY)


def behind_sudo(caller: Caller, sudo_user: str) -> Caller:
    """Return a local administrator under the name of the person who ran `sudo`. Return other callers unchanged.

    Root can claim any name, so the suffix tells this name from that of a user with a certificate or password.
    """
    is_local = caller.role is Role.ADMINISTRATOR and not (caller.key or caller.credential or caller.has_session)
    if not is_local or sudo_user == caller.name or not _LOGIN_NAME.fullmatch(sudo_user):
        return caller
    return replace(caller, name=f"{sudo_user} (sudo)")


def require_role(caller: Caller, role: Role) -> None:
    """Raise Refused if the caller does not have at least this role."""
    if caller.role >= role:
        return
    if not caller.role:
        raise Refused([error("certificate_unknown", role=role.name.lower())])
    raise Refused([error("not_allowed", role=role.name.lower(), caller=caller.name, current=caller.role.name.lower())])
