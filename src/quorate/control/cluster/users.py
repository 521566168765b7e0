"""Issue, renew, list and revoke the client certificates of API users (design §8).

A certificate grants access only while the store has a record with its public key and the user's role. So deleting the
record revokes access immediately, and a forged certificate grants nothing.
`control.execution.context.CertificateIssuer` signs the certificates.
"""

from __future__ import annotations

import ipaddress
import ssl
from typing import Final, get_args

from quorate.certificates import parse_certificate
from quorate.control.cluster.scrapers import endpoint_digest, metrics_endpoints
from quorate.control.cluster.sessions import session_deletions
from quorate.control.execution.access import Caller
from quorate.control.execution.change import (
    ChangeContext,
    ChangeResult,
    Transaction,
    delete,
    no_change,
    put,
    with_audit,
    with_audit_record,
)
from quorate.control.execution.names import name_problems, unknown_name_error, unknown_value_error
from quorate.control.execution.read_context import ReadContext, api_addresses, format_rfc3339, format_utc
from quorate.control.rules.networks import virtual_ips_on_network
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.core_group import cluster_addresses
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.records import unchanged_guard
from quorate.model.security.sessions import PasswordRecord
from quorate.model.security.users import MAX_VALIDITY_DAYS, RoleName, UserCertificate
from quorate.model.text.formatting import pluralize
from quorate.schema.users import ScrapeTarget, UserCertificateRequest, UserList, UserView

EXPIRY_WARNING_DAYS: Final = 30
SECONDS_PER_DAY: Final = 86_400
MAX_CERTIFICATES_PER_USER: Final = 100
"""The maximum number of certificates per user, so that one transaction can always revoke them all."""


def issue_certificate(
    view: ClusterView, request: UserCertificateRequest, key_hash: str | None, change_context: ChangeContext
) -> Transaction[UserCertificate]:
    """Record a new client certificate that gives a user access to the API.

    `key_hash` is the hash of the public key in the CSR, or None if the CSR cannot be parsed. If the user already has
    the maximum number of certificates, the new one replaces an expired one.
    """
    problems = name_problems(request.name, "name")
    current = {
        key: one.record for key, one in view.users.items() if one.record.name.casefold() == request.name.casefold()
    }
    replaced = list[str]()
    if len(current) >= MAX_CERTIFICATES_PER_USER:
        replaced = [key for key, record in current.items() if record.expires_s <= change_context.at_s][:1]
        if not replaced:
            problems.append(
                error("too_many_certificates", where="name", name=request.name, maximum=MAX_CERTIFICATES_PER_USER)
            )
    if request.role not in get_args(RoleName):
        problems.append(unknown_value_error("role", request.role, get_args(RoleName), "role"))
    if not 1 <= request.days <= MAX_VALIDITY_DAYS:
        problems.append(error("certificate_days", where="days", days=request.days, maximum=MAX_VALIDITY_DAYS))
    if key_hash is None:
        problems.append(error("certificate_request_bad", where="certificate_request"))
    elif key_hash in view.users or any(known.record.public_key == key_hash for known in view.nodes.values()):
        problems.append(error("key_in_use", where="certificate_request"))
    if problems or key_hash is None:
        raise Refused(problems)
    record = UserCertificate(
        name=request.name,
        role=_role(request.role),
        issued_at=format_rfc3339(change_context.at_s),
        expires_s=int(change_context.at_s) + request.days * SECONDS_PER_DAY,
        days=request.days,
        author=change_context.author,
        endpoints={str(node): endpoint_digest(endpoint) for node, endpoint in metrics_endpoints(view).items()},
    )
    key = keys.USER + key_hash
    change = Transaction(
        (unchanged_guard(key, None),), (put(key, record), *(delete(keys.USER + own) for own in replaced)), record
    )
    return with_audit_record(
        change,
        change_context,
        verb="create",
        kind="user",
        object_id=key_hash,
        object_name=request.name,
        detail=request.role,
    )


def renew_certificate(
    view: ClusterView, caller: Caller, key_hash: str | None, change_context: ChangeContext
) -> Transaction[UserCertificate]:
    """Renew the caller's certificate, with the same validity period as before.

    A second renewal within a day changes nothing, so that a user cannot flood the change history with renewals.
    """
    if key_hash is None:
        raise Refused([error("certificate_request_bad", where="certificate_request")])
    known = view.users.get(caller.key)
    if known is None or key_hash != caller.key:
        raise Refused([error("not_own_certificate", where="certificate_request")])
    if not known.record.is_renewable:
        validity = pluralize(known.record.days, "day")
        raise Refused([error("certificate_not_renewable", where="certificate_request", validity=validity)])
    renewed = replace(known.record, expires_s=int(change_context.at_s) + known.record.days * SECONDS_PER_DAY)
    if renewed.expires_s < known.record.expires_s + SECONDS_PER_DAY:
        return no_change(known.record)
    key = keys.USER + key_hash
    change = Transaction((unchanged_guard(key, known),), (put(key, renewed),), renewed)
    return with_audit_record(
        change, change_context, verb="renew", kind="user", object_id=key_hash, object_name=renewed.name
    )


def revoke_user(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Revoke all certificates of a user, delete the password, and end all console sessions.

    The user loses access immediately, even on open connections. The user's sessions and join tokens become invalid,
    even if their records remain.

    The transaction is unconditional, so that the user cannot block it with conflicting changes. It can therefore miss a
    certificate that is issued concurrently: call `revoke_remaining_access` afterwards.
    """
    records = _access_records(view)
    found = {key: record for key, record in records.items() if record.name.casefold() == name.casefold()}
    if not found:
        raise Refused([unknown_name_error("user", name, {record.name for record in records.values()}, "user")])
    shown = next(iter(found.values())).name
    has_given = any(record.author.casefold() == name.casefold() for key, record in records.items() if key not in found)
    could_give = has_given or any(record.role == "administrator" for record in found.values())
    warnings = (warning("given_access_remains", where=f"user.{shown}", user=shown),) if could_give else ()
    change = Transaction(
        (),
        (*map(delete, sorted({*found, keys.PASSWORD + name.casefold()})), *session_deletions(view, name)),
        ChangeResult(id=next(iter(found)).partition("/")[2], name=shown, warnings=warnings),
    )
    certificates = sum(key.startswith(keys.USER) for key in found)
    parts = [pluralize(certificates, "certificate")] + ["the password"] * (len(found) - certificates)
    return with_audit(change, change_context, "revoke", "user", " and ".join(parts) if len(found) > 1 else "")


def revoke_remaining_access(view: ClusterView, name: str, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Revoke any credentials that a user obtained concurrently with `revoke_user`. No-op if there are none."""
    if any(record.name.casefold() == name.casefold() for record in _access_records(view).values()):
        return revoke_user(view, name, change_context)
    return no_change(ChangeResult(id=name, name=name, changed=False))


def _access_records(view: ClusterView) -> dict[str, UserCertificate | PasswordRecord]:
    return {
        **{keys.USER + key: known.record for key, known in sorted(view.users.items())},
        **{keys.PASSWORD + key: known.record for key, known in view.passwords.items()},
    }


def list_users(context: ReadContext) -> UserList:
    """Return the certificates and passwords of all users, sorted by name."""
    certificates = [
        UserView(
            name=known.record.name,
            role=known.record.role,
            issued_at=known.record.issued_at,
            expires_at=format_rfc3339(known.record.expires_s),
            author=known.record.author,
        )
        for known in context.view.users.values()
    ]
    passwords = [
        UserView(
            name=known.record.name,
            role=known.record.role,
            access="password",
            issued_at=known.record.set_at,
            expires_at="",
            author=known.record.author,
        )
        for known in context.view.passwords.values()
    ]
    return UserList(users=tuple(sorted((*certificates, *passwords), key=lambda one: (one.name, one.issued_at))))


def certificate_expiry_warnings(view: ClusterView, now_s: float) -> list[Problem]:
    """Return a warning for each user whose access has expired or will expire soon.

    An expiring certificate causes no warning if the user has another one that is valid for longer.
    """
    records = sorted((known.record for known in view.users.values()), key=lambda record: record.expires_s)
    last = {record.name.casefold(): record for record in records}
    last_in_role = {(record.name.casefold(), record.role): record for record in records}
    found = []
    for record in records:
        name, role, left_s = record.name, record.role, record.expires_s - now_s
        at, where = format_utc(record.expires_s), f"user.{name}"
        if left_s < 0 and record is last[name.casefold()]:
            found.append(warning("user_certificate_expired", where=where, user=name, role=role))
        elif 0 <= left_s < _expiry_warning_period_s(record) and record is last_in_role[name.casefold(), role]:
            if record.is_renewable:
                found.append(warning("user_certificate_expires", where=where, user=name, at=at))
            else:
                found.append(warning("user_certificate_not_renewable", where=where, user=name, at=at, role=role))
    return found


def _expiry_warning_period_s(record: UserCertificate) -> float:
    return min(EXPIRY_WARNING_DAYS, record.days / 4) * SECONDS_PER_DAY


def server_key_hashes(view: ClusterView) -> tuple[str, ...]:
    """Return the SHA-256 hashes of the TLS public keys of all nodes and of the cluster's virtual IP."""
    shared = (view.cluster_certificate.record.public_key,) if view.cluster_certificate is not None else ()
    return (*sorted(known.record.public_key for known in view.nodes.values()), *shared)


def scrape_targets(view: ClusterView, record: UserCertificate) -> tuple[ScrapeTarget, ...]:
    """Return the metrics endpoints of the nodes that a user's certificate was issued with."""
    found = list[ScrapeTarget]()
    for node, endpoint in metrics_endpoints(view).items():
        host = _scrape_address(view, node, endpoint.certificate)
        address = f"{f'[{host}]' if ':' in host else host}:{endpoint.port}"
        if record.endpoints.get(str(node)) == endpoint_digest(endpoint):
            found.append(ScrapeTarget(address=address, certificate=endpoint.certificate))
    return tuple(found)


def _scrape_address(view: ClusterView, node: int, certificate: str) -> str:
    """Choose the address of a node that Prometheus most likely reaches. A network for heartbeats is often isolated."""
    networks = {known.record.name: known.record for known in view.networks.values()}
    certified = parse_certificate(ssl.PEM_cert_to_DER_cert(certificate)).addresses

    def rank(entry: tuple[str, str]) -> tuple[bool, bool, int]:
        network = networks.get(entry[0])
        has_services = network is not None and bool(virtual_ips_on_network(view, network))
        role = {"client": 0, "both": 1}.get(network.role if network is not None else "both", 2)
        return ipaddress.ip_address(entry[1]) not in certified, not has_services, role

    return min(view.nodes[node].record.addresses.items(), key=rank, default=("", ""))[1]


def api_endpoint_urls(view: ClusterView) -> tuple[str, ...]:
    """Return the URLs at which clients can reach the API.

    The cluster's virtual IP comes first, because it is always on a working node.
    """
    port = next((known.record.api_port for known in view.nodes.values()), 0)
    found = (*((address, port) for address in cluster_addresses(view)), *api_addresses(view))
    return tuple(f"https://{f'[{host}]' if ':' in host else host}:{port}" for host, port in found)


def _role(role_name: str) -> RoleName:
    roles: tuple[RoleName, ...] = get_args(RoleName)
    return next(role for role in roles if role == role_name)
