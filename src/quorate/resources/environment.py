"""The environment of a resource's program."""

from __future__ import annotations

from collections.abc import Iterable

from quorate.sdk.resource_type import Context


async def program_environment(context: Context, entries: Iterable[str]) -> dict[str, str]:
    """Return the variables in `entries`, each NAME=value, and those of the property `secret_environment`."""
    secret = await context.secret("secret_environment")
    return dict(str(entry).split("=", 1) for entry in (*entries, *(secret if isinstance(secret, list) else ())))
