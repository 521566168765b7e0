"""Find the API endpoints of a cluster.

In order of precedence, the sources are the caller's argument, the QUORATE_ENDPOINT environment variable, the local
daemon's socket, and a saved context. A context holds addresses and credentials, as in kubeconfig.
"""

from __future__ import annotations

import base64
import contextlib
import errno
import os
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

from quorate.adapters.contexts import CONTEXT_ENV_VAR, ClientContext, contexts_directory, load_contexts
from quorate.certificates import TIME_FORMAT, parse_certificate
from quorate.client.errors import NoConnection
from quorate.model.base import LocalValue
from quorate.model.problems import Problem, Refused, error, quote_name, suggest_name
from quorate.runtime import file_status

ENDPOINT_ENV_VAR: Final = "QUORATE_ENDPOINT"
DEFAULT_PORT: Final = 7400


class Endpoint(LocalValue):
    """An API endpoint of the cluster: a Unix socket, or a URL with the client's credentials."""

    url: str
    socket: Path | None = None
    context: ClientContext | None = None
    context_directory: Path | None = None

    @property
    def label(self) -> str:
        """Return the endpoint in the form in which users write it."""
        return f"unix:{self.socket}" if self.socket is not None else self.url


def local_socket(given: str = "") -> Path | None:
    """Return the local daemon's socket, or None if `given` or an environment variable selects another endpoint."""
    if given or os.environ.get(ENDPOINT_ENV_VAR) or os.environ.get(CONTEXT_ENV_VAR):
        return None
    return _root() / "run/quorate/service.sock"


def _root() -> Path:
    return Path(os.environ.get("QUORATE_ROOT", "/"))


def find_endpoints(given: str = "") -> list[Endpoint]:
    """Return the endpoints in the order in which to try them. Raise NoConnection if no endpoint is known."""
    requested = given or os.environ.get(ENDPOINT_ENV_VAR, "")
    if requested:
        return [_parse_endpoint(requested)]
    local = local_socket(given)
    if local is not None and file_status.exists(local):
        return [Endpoint("http://local", socket=local)]
    contexts = load_contexts()
    chosen = os.environ.get(CONTEXT_ENV_VAR, "")
    names = [chosen] if chosen else list(contexts)
    if len(names) == 1 and names[0] in contexts:
        return context_endpoints(contexts[names[0]], contexts_directory() / names[0])
    if chosen:
        near, known = suggest_name(chosen, contexts), ", ".join(contexts) or "none"
        raise NoConnection([error("context_unknown", similar=near, profile=quote_name(chosen), known=known)])
    if contexts:
        raise NoConnection([error("several_contexts", known=", ".join(contexts))])
    if os.path.exists(_root() / "var/lib/quorate/identity.json"):  # noqa: PTH110 - an error counts as no
        raise NoConnection([error("daemon_not_responding", problem=f"{local} is missing")])
    raise NoConnection([error("no_cluster_here", socket=local)])


def find_cluster_endpoints(given: str = "") -> list[Endpoint]:
    """Return the endpoints of all nodes of a cluster, in the order in which to try them.

    `given` is the name of the cluster or of a saved context, or an endpoint. Without `given`, `find_endpoints` chooses
    the cluster. Raise NoConnection if no endpoint is known.
    """
    contexts = load_contexts() if given and not _is_socket(given) else {}
    names = [given] if given in contexts else [name for name, context in contexts.items() if context.cluster == given]
    if len(names) > 1 and (chosen := os.environ.get(CONTEXT_ENV_VAR)) in names:
        names = [chosen]
    if len(names) > 1:
        raise NoConnection([error("several_contexts", known=", ".join(names))])
    if names:
        return context_endpoints(contexts[names[0]], contexts_directory() / names[0])
    if given and not _is_address(given, contexts):
        near, known = suggest_name(given, contexts), ", ".join(contexts) or "none"
        raise NoConnection([error("context_unknown", similar=near, profile=quote_name(given), known=known)])
    found = find_endpoints(given)
    profile, directory = found[0].context, found[0].context_directory
    others = context_endpoints(profile, directory) if profile is not None and directory is not None else []
    return list(dict.fromkeys([*found, *others]))


def context_endpoints(context: ClientContext, directory: Path) -> list[Endpoint]:
    """Return the endpoints of a client context (saved addresses and credentials) stored in `directory`."""
    return [Endpoint(url, context=context, context_directory=directory) for url in context.endpoints]


def _is_address(text: str, contexts: Mapping[str, ClientContext]) -> bool:
    """Return True if `text` is an address, not a cluster name.

    A bare host name counts as an address only if a saved context lists it, since it could be a mistyped cluster name.
    """
    known = {urlsplit(url).hostname for context in contexts.values() for url in context.endpoints}
    return _is_socket(text) or "." in text or ":" in text or text.casefold() in known


def _is_socket(text: str) -> bool:
    return text.startswith(("unix:", "/"))


def _https_url(text: str) -> str | None:
    """Return an address as `https://HOST:PORT`, or None if it is invalid or has another scheme."""
    try:
        parts = urlsplit(text if "://" in text else f"https://{text}")
        port = DEFAULT_PORT if parts.port is None else parts.port
    except ValueError:
        return None
    if parts.scheme != "https" or not parts.hostname or not port:
        return None
    host = f"[{parts.hostname}]" if ":" in parts.hostname else parts.hostname
    return f"https://{host}:{port}"


def _parse_endpoint(text: str) -> Endpoint:
    if _is_socket(text):
        return Endpoint("http://local", socket=Path(text.removeprefix("unix:").removeprefix("//")))
    if (url := _https_url(text)) is None:
        raise Refused([error("endpoint_form", where="endpoint", endpoint=quote_name(text))])
    contexts = load_contexts()
    fitting = [name for name, context in contexts.items() if url in context.endpoints] or list(contexts)
    chosen = os.environ.get(CONTEXT_ENV_VAR) or (fitting[0] if fitting else "")
    if chosen not in contexts:
        raise NoConnection([error("no_credentials", where="endpoint", endpoint=url, directory=contexts_directory())])
    return Endpoint(url, context=contexts[chosen], context_directory=contexts_directory() / chosen)


def no_connection_problem(why: str, endpoints: list[Endpoint], unknown: str = "") -> Problem:
    """Build the error for a failure to connect to any of `endpoints`, naming the most specific cause.

    `unknown` is an endpoint whose server presented a public key that is not pinned in the client context.
    """
    if unknown:
        return error("server_key_unknown", where="endpoint", endpoint=unknown)
    if context := next((endpoint.context for endpoint in endpoints if endpoint.context is not None), None):
        with contextlib.suppress(ValueError, IndexError):  # `why` says that the certificate is corrupt
            begin, end = parse_certificate(base64.b64decode(context.certificate.split("-----")[2])).validity_period
            if not begin <= (now := time.strftime(TIME_FORMAT, time.gmtime())) <= end:
                return error("context_not_valid_now", where="endpoint", begin=begin, end=end, now=now)
    local = local_socket()
    if local is not None and [one.socket for one in endpoints] == [local]:
        problem = why.removeprefix(f"{endpoints[0].label}: ")
        if os.strerror(errno.EACCES) in problem:
            return error("no_permission", file=local, problem=problem)
        return error("daemon_not_responding", problem=problem)
    tried = ", ".join(endpoint.label for endpoint in endpoints)
    return error("no_connection", where="endpoint", endpoints=tried, problem=why)
