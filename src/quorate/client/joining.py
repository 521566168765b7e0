"""Ask a cluster to admit this machine, after verifying that the cluster issued the join token.

A first, unverified TLS connection fetches the server's certificate chain. One certificate in the chain must match the
fingerprint in the token. The join request then uses a second connection, with that certificate as the only CA.
"""

from __future__ import annotations

import hashlib
import socket
import ssl
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor  # noqa: TID251 - a command without an event loop
from functools import partial
from typing import Final

from quorate.certificates import TIME_FORMAT, parse_certificate
from quorate.client.bootstrap_request import NODE_TLS_SERVER_NAME, post_without_retry
from quorate.client.errors import NoConnection, OutcomeUnknown
from quorate.client.transports import CONNECT_TIMEOUT_S
from quorate.model.base import Value
from quorate.model.cluster.enrolment import JOIN_TOO_SOON_ERROR_CODE, EnrolmentRequest, EnrolmentResponse
from quorate.model.problems import Refused, error
from quorate.model.quorum.witness_host import WitnessJoinRequest, WitnessJoinResponse
from quorate.runtime.connection_errors import connection_failure
from quorate.schema import internal_api
from quorate.schema.api_operation import ApiRequest
from quorate.wire.join_token import JoinToken

RETRY_DELAY_S: Final = 1.0
"""The delay between attempts to join, in seconds, if this machine tried too soon after an eviction."""


class _UnknownCa(OSError):
    """Raised if a node's CA does not match the join token: wrong cluster, or the CA has been rotated."""


def enroll(token: JoinToken, request: EnrolmentRequest) -> EnrolmentResponse:
    """Request to join the token's cluster as a node. May raise Refused or CallFailed."""
    return _send(token, internal_api.JOIN_AS_NODE(body=request))


def enroll_witness(token: JoinToken, request: WitnessJoinRequest) -> WitnessJoinResponse:
    """Request to join the token's cluster as its witness host. May raise Refused or CallFailed."""
    return _send(token, internal_api.JOIN_AS_WITNESS(body=request))


class _OutsideValidityPeriod(OSError):
    """Raised if a node's certificates match the join token, but are expired or not yet valid by the local clock."""

    def __init__(self, now: str, begin: str, end: str) -> None:
        super().__init__(f"its certificate is valid from {begin} to {end}")
        self.problem = error("clock_outside_certificate", where="clock", now=now, begin=begin, end=end)


def _send[V: Value](token: JoinToken, request: ApiRequest[V]) -> V:
    """Send the request to the first responding node among those listed in the join token.

    Nothing is sent if any listed node's CA differs from the token's. The CA may have been rotated after an eviction,
    and the evicted node must not learn the token's secret.
    """
    with ThreadPoolExecutor(len(token.endpoints) or 1) as threads:
        found = list(threads.map(partial(_find_ca, token.fingerprint), token.endpoints))
    results = tuple(zip(token.endpoints, found, strict=True))
    why = [connection_failure(*endpoint, problem) for endpoint, problem in results if isinstance(problem, OSError)]
    if any(isinstance(one, _UnknownCa) for one in found):
        command = "quorate token create" + (" --witness" if isinstance(request.body, WitnessJoinRequest) else "")
        raise NoConnection([error("token_outdated", where="token", problems="; ".join(why), command=command)])
    for (host, port), ca in results:
        if isinstance(ca, OSError):
            continue
        url = f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(cadata=ca)
        try:
            return post_without_retry(url, context, request, server_name=NODE_TLS_SERVER_NAME)
        except NoConnection as problem:
            why.append(str(problem.__cause__))
        except OutcomeUnknown as problem:
            raise OutcomeUnknown([error("join_response_lost", host=host)]) from problem
    for one in found:
        if isinstance(one, _OutsideValidityPeriod):
            raise Refused([one.problem])
    raise NoConnection([error("no_node_responds", problems="; ".join(why))])


def _find_ca(fingerprint: bytes, endpoint: tuple[str, int]) -> str | OSError:
    try:
        return _pinned_ca(*endpoint, fingerprint)
    except OSError as problem:
        return problem


def _pinned_ca(host: str, port: int, fingerprint: bytes) -> str:
    """Fetch the server's certificate chain, and return the certificate with this fingerprint in PEM format.

    The connection is not verified. Raise `_UnknownCa` if no certificate matches.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    with socket.create_connection((host, port), timeout=CONNECT_TIMEOUT_S) as raw, context.wrap_socket(raw) as tls:
        chain = tls.get_unverified_chain()
    for certificate in chain:
        if hashlib.sha256(certificate).digest() == fingerprint:
            _require_valid_now((chain[0], certificate))
            return ssl.DER_cert_to_PEM_cert(certificate)
    raise _UnknownCa("its certificate does not match the token")


def _require_valid_now(certificates: tuple[bytes, ...]) -> None:
    try:
        begins, ends = zip(*(parse_certificate(one).validity_period for one in certificates), strict=True)
    except ValueError as problem:
        raise OSError(f"its certificate cannot be read: {problem}") from problem
    now = time.strftime(TIME_FORMAT, time.gmtime())
    if not max(begins) <= now <= min(ends):
        raise _OutsideValidityPeriod(now, max(begins), min(ends))


def enroll_with_retry(
    token: JoinToken, request: EnrolmentRequest, say: Callable[[str], None], pause: Callable[[float], None]
) -> EnrolmentResponse:
    """Join the cluster as a node. Keep retrying while the cluster refuses joins shortly after an eviction.

    May raise Refused or CallFailed. `say` prints a message for the user, and `pause` sleeps.
    """
    reported = False
    while True:
        try:
            return enroll(token, request)
        except Refused as refused:
            if {problem.code for problem in refused.problems} != {JOIN_TOO_SOON_ERROR_CODE}:
                raise
            if not reported:
                say(f"waiting: {refused.problems[0].what}")
            reported = True
        pause(RETRY_DELAY_S)
