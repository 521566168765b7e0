"""API requests and responses for the tokens with which machines join the cluster."""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value

DEFAULT_TOKEN_LIFETIME_H: Final = 24
TokenState = Literal["open", "used", "expired", "outdated", "revoked", "damaged"]


class TokenRequest(Value, frozen=True, kw_only=True):
    """The request to create a join token that is valid for `hours` hours.

    With `witness`, the token is for a witness host instead of a node.
    """

    hours: int = DEFAULT_TOKEN_LIFETIME_H
    witness: bool = False


class NewTokenResponse(Value, frozen=True, kw_only=True):
    """A new join token. It can be shown only once, because the cluster does not store its secret."""

    token: str
    expires_at: str
    id: str


class TokenView(Value, frozen=True, kw_only=True):
    """The state of a join token. The token's secret is not included, because the cluster does not store it."""

    id: str
    state: TokenState
    """The state of the token.

    - *open*: a machine can join with the token.
    - *outdated*: nobody can join with the token, because the shared keys were replaced after the token was created.
    - *damaged*: nobody can join with the token, because the record of the token cannot be read.
    """
    use: str = ""
    """What a machine becomes when it joins with this token: `node` or `witness`."""
    created_at: str = ""
    author: str = ""
    expires_at: str = ""
    used_at: str = ""
    node: str = ""
    """The name of the node that joined with the token, or its number if the node was removed."""
    revoked_at: str = ""
    revoked_by: str = ""


class TokenList(Value, frozen=True, kw_only=True):
    """All tokens that the cluster still has on record, newest first."""

    tokens: tuple[TokenView, ...]
