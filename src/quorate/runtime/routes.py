"""A Starlette route whose path parameters can contain an encoded slash: `/resources/web%2Faddress`."""

from __future__ import annotations

from typing import override
from urllib.parse import unquote

from starlette import routing
from starlette.types import Scope


class Route(routing.Route):
    """A route that splits the URL path before percent-decoding, so that `%2F` is not taken for a separator."""

    @override
    def matches(self, scope: Scope) -> tuple[routing.Match, Scope]:
        """Return the match type, and the scope with the path parameters."""
        raw = (scope.get("raw_path") or b"").partition(b"?")[0].decode("latin-1")
        if "%2f" not in raw.lower():
            return super().matches(scope)
        path = "/".join(unquote(part).replace("/", "%2F") for part in raw.split("/"))
        match, found = super().matches({**scope, "path": path})
        names = {key: name.replace("%2F", "/") for key, name in found.get("path_params", {}).items()}
        return match, {**found, "path": path, "path_params": names}
