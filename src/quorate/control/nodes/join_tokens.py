"""Create, list and revoke the tokens with which machines join the cluster (design §8).

A token is stored under the hash of its secret. The token's id is a prefix of this hash, and cannot be used to join.
Tokens are not cached, so these functions read them from etcd.
"""

from __future__ import annotations

from collections.abc import Container
from typing import Final, Literal

from quorate.control.cluster.rotate_keys import latest_key_generation
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction, no_change, put, with_audit_record
from quorate.control.execution.context import Context
from quorate.control.execution.credentials import valid_credentials
from quorate.control.execution.executor import read_store
from quorate.control.execution.names import unknown_name_error
from quorate.control.execution.read_context import api_addresses, format_rfc3339
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import CorruptData, decode, replace
from quorate.model.cluster.enrolment import TokenRecord
from quorate.model.problems import Refused, error, quote_name
from quorate.model.records import KeyUnchanged, KeyValue, unchanged_guard
from quorate.schema.tokens import NewTokenResponse, TokenList, TokenRequest, TokenState, TokenView
from quorate.wire.join_token import JoinToken, encode_token, secret_hash

MAX_TOKEN_TTL_HOURS: Final = 24 * 30
TOKEN_ID_LENGTH: Final = 12


def create_token(
    view: ClusterView,
    change_context: ChangeContext,
    request: TokenRequest,
    *,
    fingerprint: bytes,
    secret: bytes,
    credential: str = "",
) -> Transaction[NewTokenResponse]:
    """Create a single-use join token, which contains the API addresses of all nodes.

    `credential` identifies the caller's certificate or password. Revoking that credential invalidates the token.
    """
    hours = request.hours
    if not 1 <= hours <= MAX_TOKEN_TTL_HOURS:
        raise Refused([error("token_hours", where="hours", hours=hours, maximum=MAX_TOKEN_TTL_HOURS)])
    expires_s = int(change_context.at_s) + hours * 3600
    token_text = encode_token(JoinToken(api_addresses(view), fingerprint, secret, expires_s))
    key = keys.TOKEN + secret_hash(secret)
    use: Literal["node", "witness"] = "witness" if request.witness else "node"
    record = TokenRecord(
        created_at=change_context.at,
        expires_s=expires_s,
        use=use,
        author=change_context.author,
        keys_number=latest_key_generation(view),
        credential=credential,
    )
    token_id = secret_hash(secret)[:TOKEN_ID_LENGTH]
    expires_at = format_rfc3339(expires_s, "milliseconds")
    change = Transaction(
        (unchanged_guard(key, None),),
        (put(key, record),),
        NewTokenResponse(token=token_text, expires_at=expires_at, id=token_id),
    )
    return with_audit_record(change, change_context, verb="create", kind="token", object_id=token_id, object_name="")


async def list_tokens(context: Context) -> TokenList:
    """Return all join tokens, including used and expired ones. Raises TemporarilyRefused if the store is down."""
    stored = await read_store(context, prefixes=(keys.TOKEN,))
    now_s = context.wall_time_s()
    valid = valid_credentials(context.view, now_s)
    shown = [_view(context.view, item, valid, now_s) for item in stored.items]
    return TokenList(tokens=tuple(sorted(shown, key=lambda token: (token.created_at, token.id), reverse=True)))


async def find_token_key(context: Context, id_prefix: str) -> str:
    """Return the store key of the only token whose id has this prefix.

    Raises Refused if there is no such token, or more than one. Raises TemporarilyRefused if the store cannot be read.
    """
    stored = await read_store(context, prefixes=(keys.TOKEN,))
    names = {item.key.removeprefix(keys.TOKEN)[:TOKEN_ID_LENGTH]: item.key for item in stored.items}
    found = [key for name, key in names.items() if id_prefix and name.startswith(id_prefix.lower())]
    if len(found) > 1:
        raise Refused([error("token_ambiguous", where="token", count=len(found), token=quote_name(id_prefix))])
    if not found:
        raise Refused([unknown_name_error("token", id_prefix, names, "token")])
    return found[0]


def revoke_token(
    view: ClusterView, stored: KeyValue | None, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Revoke an unused join token. Raises Refused if a current node or a witness host has used the token.

    Do nothing if the token has expired, or if the node that used it was evicted.
    """
    if stored is None:
        raise Refused([error("token_unknown", where="token")])
    token_id = stored.key.removeprefix(keys.TOKEN)[:TOKEN_ID_LENGTH]
    done = ChangeResult(id=token_id, name=token_id)
    record = _record(stored)
    if record is None:
        raise Refused([error("token_damaged", where="token", token=token_id)])
    if record.node in view.nodes:
        name = _node_name(view, record)
        raise Refused([error("token_used", where="token", node=name, token=token_id, at=record.used_at)])
    if record.used_by and not record.node:
        raise Refused([error("token_used_by_witness", where="token", token=token_id, at=record.used_at)])
    if record.used_by or record.revoked_at or record.expires_s < change_context.at_s:
        return no_change(replace(done, changed=False))
    revoked = replace(record, revoked_by=change_context.author, revoked_at=change_context.at)
    change = Transaction((KeyUnchanged(stored.key, stored.mod_revision),), (put(stored.key, revoked),), done)
    return with_audit_record(change, change_context, verb="revoke", kind="token", object_id=token_id, object_name="")


def _record(item: KeyValue) -> TokenRecord | None:
    try:
        return decode(item.value, TokenRecord, item.key)
    except CorruptData:
        return None


def _view(view: ClusterView, item: KeyValue, valid: Container[str], now_s: float) -> TokenView:
    token_id = item.key.removeprefix(keys.TOKEN)[:TOKEN_ID_LENGTH]
    record = _record(item)
    if record is None:
        return TokenView(id=token_id, state="damaged")
    state: TokenState = "expired" if record.expires_s < now_s else "open"
    if state == "open" and record.keys_number < latest_key_generation(view):
        state = "outdated"
    if record.revoked_at or (state == "open" and record.credential and record.credential not in valid):
        state = "revoked"
    if record.used_by:
        state = "used"
    return TokenView(
        id=token_id,
        state=state,
        use=record.use,
        created_at=record.created_at,
        author=record.author,
        expires_at=format_rfc3339(record.expires_s, "milliseconds"),
        used_at=record.used_at,
        node=_node_name(view, record),
        revoked_at=record.revoked_at,
        revoked_by=record.revoked_by,
    )


def _node_name(view: ClusterView, record: TokenRecord) -> str:
    known = view.nodes.get(record.node)
    return known.record.name if known else str(record.node or "")
