"""API requests and responses for the tokens with which machines join the cluster."""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value
from quorate.model.formats import Timestamp, TimestampOrEmpty

DEFAULT_TOKEN_LIFETIME_H: Final = 24
TokenState = Literal["open", "used", "expired", "outdated", "revoked", "damaged"]


class TokenRequest(Value, frozen=True, kw_only=True):
    """The request to create a join token."""

    hours: int = DEFAULT_TOKEN_LIFETIME_H
    """How long the token is valid: 1 to 720 hours."""
    witness: bool = False
    """True if the token is for a witness host instead of a node."""


class NewTokenResponse(Value, frozen=True, kw_only=True):
    """A new join token. It can be shown only once, because the cluster does not store its secret."""

    token: str
    """The text with which one machine can join. Keep it secret."""
    expires_at: Timestamp
    """When the token expires."""
    id: str
    """The id with which the token is listed and revoked. It is not secret."""


class TokenView(Value, frozen=True, kw_only=True):
    """The state of a join token. The token's secret is not included, because the cluster does not store it."""

    id: str
    """The id with which the token is listed and revoked. It is not secret."""
    state: TokenState
    """The state of the token.

    - *open*: a machine can join with the token.
    - *outdated*: nobody can join with the token, because the shared keys were replaced after the token was created.
    - *damaged*: nobody can join with the token, because the record of the token cannot be read.
    """
    use: Literal["node", "witness", ""] = ""
    """What a machine becomes when it joins with this token. Empty if the record is damaged."""
    created_at: TimestampOrEmpty = ""
    """When the token was created. Empty if the record is damaged."""
    author: str = ""
    """The user who created the token."""
    expires_at: TimestampOrEmpty = ""
    """When the token expires or expired. Empty if the record is damaged."""
    used_at: TimestampOrEmpty = ""
    """When a machine joined with the token. Empty if none has."""
    node: str = ""
    """The name of the node that joined with the token, or its number if the node was removed."""
    revoked_at: TimestampOrEmpty = ""
    """When the token was revoked. Empty if it was not."""
    revoked_by: str = ""
    """The user who revoked the token. Empty if it was not revoked."""


class TokenList(Value, frozen=True, kw_only=True):
    """All tokens that the cluster still has on record, newest first."""

    tokens: tuple[TokenView, ...]
    """The open tokens, and the used, expired and revoked ones that have not been deleted yet."""
