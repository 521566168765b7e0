"""Send the first request of a machine that has no certificate from the cluster yet."""

from __future__ import annotations

import contextlib
import ssl
from typing import Final

from quorate.client.errors import NoConnection, OutcomeUnknown
from quorate.client.responses import Response, decode_response, raise_for_status
from quorate.client.transports import CONNECT_TIMEOUT_S
from quorate.model.base import Value
from quorate.model.problems import error
from quorate.runtime.direct_http import DirectHttpClient
from quorate.runtime.http_requests import HttpRequest, NoResponse
from quorate.schema.api_operation import ApiRequest

NODE_TLS_SERVER_NAME: Final = "localhost"
"""The name for which the certificate of every node is valid. The certificate of a witness host is not valid for it."""

MAX_RESPONSE_BYTES: Final = 4 << 20
"""The maximum size of the response to a joining machine. It contains the keys and the nodes of the cluster."""


def post_without_retry[V: Value](url: str, tls: ssl.SSLContext, request: ApiRequest[V], *, server_name: str = "") -> V:
    """Send one POST request on a new connection, and return the response.

    The server's certificate must be valid for `server_name`, which defaults to the host of `url`. Raise Refused or
    CallFailed.
    """
    sent = HttpRequest(
        request.operation.method,
        url + request.path,
        timeout_s=2 * CONNECT_TIMEOUT_S + request.operation.timeout_s,
        connect_timeout_s=CONNECT_TIMEOUT_S,
        max_bytes=MAX_RESPONSE_BYTES,
        body=request.content,
        server_name=server_name,
    )
    try:
        with contextlib.closing(DirectHttpClient(tls)) as http:
            response = http.send(sent)
    except NoResponse as problem:
        if problem.was_sent:
            raise OutcomeUnknown([error("response_lost", receiver=url, problem=problem)]) from problem
        raise NoConnection([error("no_connection", where="endpoint", endpoints=url, problem=problem)]) from problem
    whole = Response(response.status, response.content)
    raise_for_status(whole)
    return decode_response(whole, request.operation.response_type)
