"""Handlers for users and their certificates."""

from __future__ import annotations

import contextlib
import secrets

from quorate.api.call import ApiCall
from quorate.api.sign_in import TOKEN_BYTES, hash_new_password
from quorate.control.cluster import sessions, users
from quorate.control.execution.context import Context
from quorate.control.execution.executor import MAX_COMMIT_ATTEMPTS, ChangeOutcomeUnknown, TemporarilyRefused, execute
from quorate.control.execution.read_context import format_rfc3339
from quorate.core.view.core_group import cluster_addresses
from quorate.model.problems import Refused, error
from quorate.model.security.sessions import SIGN_IN_LINK_TTL_S
from quorate.model.security.users import UserCertificate
from quorate.schema.api_operation import NoInput
from quorate.schema.changes import ChangeResponse
from quorate.schema.users import (
    CertificateRenewalRequest,
    IssuedCertificate,
    PasswordRequest,
    SignInLinkResponse,
    UserCertificateRequest,
)


async def issue_certificate(call: ApiCall[UserCertificateRequest]) -> IssuedCertificate:
    """Issue a client certificate that lets a user access the API."""
    request = call.body.certificate_request
    key_hash = call.context.signer.request_key_hash(request)
    record = await execute(
        call.context,
        lambda view, change_context: users.issue_certificate(view, call.body, key_hash, change_context),
        call.change_context(),
    )
    return _sign_certificate(call.context, record, request)


async def renew_own_certificate(call: ApiCall[CertificateRenewalRequest]) -> IssuedCertificate:
    """Renew the caller's own certificate. The caller's key stays the same."""
    request = call.body.certificate_request
    key_hash = call.context.signer.request_key_hash(request)
    record = await execute(
        call.context,
        lambda view, change_context: users.renew_certificate(view, call.caller, key_hash, change_context),
        call.change_context(),
    )
    return _sign_certificate(call.context, record, request)


async def set_password(call: ApiCall[PasswordRequest]) -> ChangeResponse:
    """Set a user's password and role for the console."""
    hashed_password = await hash_new_password(call.body.password)
    return await call.run_change(
        lambda view, change_context: sessions.set_password(
            view, call.name, call.body.role, hashed_password, change_context
        )
    )


async def revoke_user(call: ApiCall[NoInput]) -> ChangeResponse:
    """Revoke a user's certificates, password, sessions and unused join tokens."""
    name = call.name
    response = await call.run_change(lambda view, change_context: users.revoke_user(view, name, change_context), None)
    if "follow" in call.query:
        return response
    with contextlib.suppress(TemporarilyRefused):  # its response would claim that nothing changed
        for _ in range(MAX_COMMIT_ATTEMPTS):
            rest = await execute(
                call.context, lambda view, at: users.revoke_remaining_access(view, name, at), call.step_context()
            )
            if not rest.changed:
                return response
    raise ChangeOutcomeUnknown(Refused([error("revocation_unfinished", where=f"user.{name}", user=response.name)]))


async def create_sign_in_link(call: ApiCall[NoInput]) -> SignInLinkResponse:
    """Create a single-use link that signs the caller in to the console."""
    code = secrets.token_urlsafe(TOKEN_BYTES)
    own = sessions.token_hash(code)
    await execute(
        call.context,
        lambda view, change_context: sessions.create_sign_in_link(
            view, call.caller, call.context.node, own, change_context
        ),
        call.change_context(),
    )
    return SignInLinkResponse(code=code, lasts_s=SIGN_IN_LINK_TTL_S, addresses=_console_addresses(call.context))


def _console_addresses(context: Context) -> tuple[str, ...]:
    own, port = context.view.nodes.get(context.node), context.console_port
    hosts = (*cluster_addresses(context.view), *(own.record.addresses.values() if own is not None else ()))
    return tuple(f"https://{f'[{host}]' if ':' in host else host}:{port}" for host in hosts) if port else ()


def _sign_certificate(context: Context, record: UserCertificate, request: str) -> IssuedCertificate:
    view = context.view
    certificate, ca = context.signer.user_certificate(request, record.name, record.expires_s)
    return IssuedCertificate(
        certificate=certificate,
        authority=ca,
        cluster=view.cluster.record.name if view.cluster is not None else "",
        servers=users.server_key_hashes(view),
        endpoints=users.api_endpoint_urls(view),
        expires_at=format_rfc3339(record.expires_s),
        scrape_targets=users.scrape_targets(view, record),
    )
