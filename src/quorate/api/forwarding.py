"""Forwards a request over mutual TLS to the node that must handle it."""

from __future__ import annotations

import contextlib
import ssl
from collections.abc import Callable, Iterable, Mapping
from http import HTTPStatus
from pathlib import Path
from typing import Final, override
from urllib.parse import quote, unquote

from quorate.certificates import parse_certificate
from quorate.control.execution.access import Caller
from quorate.control.execution.executor import ChangeOutcomeUnknown, TemporarilyRefused
from quorate.core.network.paths import PathState, rank_networks
from quorate.model.base import CorruptData, Value, decode
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.problems import Refused, error
from quorate.model.quorum.witness_host import WitnessPeerNode
from quorate.model.security.users import Role
from quorate.runtime.http_clients import HttpClient
from quorate.runtime.http_requests import HttpRequest, NoResponse
from quorate.schema.api_operation import ApiRequest

ON_BEHALF_OF_HEADER: Final = "x-quorate-on-behalf-of"
ROLE_HEADER: Final = "x-quorate-role"
CREDENTIAL_HEADER: Final = "x-quorate-credential"
CONNECT_TIMEOUT_S: Final = 2.5
"""Timeout for the TCP connection, and again for the TLS handshake, in seconds.

No profile allows a longer round trip between two nodes."""
FORWARD_TIMEOUT_S: Final = 10.0
MAX_RESPONSE_BYTES: Final = 1 << 20

CertificateFiles = tuple[Path, Path]


def forwarded_caller(sender: Caller, headers: Mapping[str, str]) -> Caller | None:
    """Return the original caller of a forwarded request, or None if the sender acts on its own behalf."""
    name, role = unquote(headers.get(ON_BEHALF_OF_HEADER, "")), headers.get(ROLE_HEADER)
    if not sender.is_node or (not name and role is None):
        return None
    granted = Role.__members__.get((role or "").upper(), Role.NOBODY)
    return Caller(name, granted, is_forwarded=True, credential=unquote(headers.get(CREDENTIAL_HEADER, "")))


def _headers_for(caller: Caller | None) -> dict[str, str]:
    if caller is None:
        return {}
    # Percent-encode the name: a header allows neither line breaks nor non-ASCII characters.
    name, role, credential = quote(caller.name), caller.role.name.lower(), quote(caller.credential)
    return {ON_BEHALF_OF_HEADER: name, ROLE_HEADER: role, **({CREDENTIAL_HEADER: credential} if credential else {})}


class Forwarder:
    """Sends requests to nodes, authenticated by this machine's certificate."""

    def __init__(self, certificate: CertificateFiles | None, paths: Callable[[], Iterable[PathState]]) -> None:
        """`certificate` authenticates this machine. `paths` is a callback that reports which network links are up."""
        self._certificate = certificate
        self._paths = paths

    async def query[ResponseT: Value](
        self, node: NodeSpec | WitnessPeerNode, request: ApiRequest[ResponseT], caller: Caller | None
    ) -> ResponseT | None:
        """Return another node's response, or None if the node does not respond or rejects the request."""
        operation = request.operation
        try:
            status, response = await self.forward(node, operation.method, request.path, request.content or b"", caller)
            return decode(response, operation.response_type, node.name) if status == HTTPStatus.OK else None
        except TemporarilyRefused, ChangeOutcomeUnknown, CorruptData:
            return None

    async def forward(
        self, node: NodeSpec | WitnessPeerNode, method: str, target: str, body: bytes, caller: Caller | None
    ) -> tuple[int, bytes]:
        """Send a request to another node on behalf of `caller`, and return the HTTP status and body.

        If `caller` is None, the request is sent with this machine's own permissions. Raises TemporarilyRefused if the
        node is unreachable on all its addresses, and ChangeOutcomeUnknown if the response was lost.
        """
        if self._certificate is None:
            raise TemporarilyRefused(Refused([error("forwarding_without_certificate", where="node", node=node.name)]))
        headers = {"content-type": "application/json", **_headers_for(caller)}
        tls = _tls_for(node.public_key, self._certificate)
        tried = list[str]()
        async with contextlib.aclosing(HttpClient(tls)) as http:
            networks = rank_networks(node.node, node.addresses, self._paths())
            for address in dict.fromkeys(node.addresses[network] for network in networks):
                host = f"[{address}]" if ":" in address else address
                request = HttpRequest(
                    method,
                    f"https://{host}:{node.api_port}{target}",
                    timeout_s=FORWARD_TIMEOUT_S,
                    connect_timeout_s=CONNECT_TIMEOUT_S,
                    max_bytes=MAX_RESPONSE_BYTES,
                    headers=headers,
                    body=body,
                )
                try:
                    response = await http.send(request)
                except NoResponse as problem:
                    if problem.was_sent:
                        lost = error("response_lost", where="node", receiver=node.name, problem=problem)
                        raise ChangeOutcomeUnknown(Refused([lost])) from problem
                    tried.append(str(problem))
                else:
                    return response.status, response.content
        addresses = "; ".join(tried) or "it has no address"
        raise TemporarilyRefused(
            Refused([error("node_unreachable", where="node", node=node.name, addresses=addresses)])
        )


class _NodeConnection(ssl.SSLObject):
    """A TLS connection that aborts the handshake unless the peer has the expected node's public key."""

    expected_key = ""

    @override
    def do_handshake(self) -> None:
        super().do_handshake()
        shown = self.getpeercert(binary_form=True)
        try:
            key = parse_certificate(shown or b"").key_hash
        except ValueError as problem:
            raise ssl.SSLCertVerificationError("another machine") from problem
        if key != self.expected_key:
            raise ssl.SSLCertVerificationError("another machine")


def _tls_for(public_key: str, certificate: CertificateFiles) -> ssl.SSLContext:
    """Return a TLS context pinned to a node's key. `public_key` is the key's SHA-256.

    The issuer of the node's certificate is not checked.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.sslobject_class = type("_NodeConnection", (_NodeConnection,), {"expected_key": public_key})
    context.load_cert_chain(*certificate)
    return context
