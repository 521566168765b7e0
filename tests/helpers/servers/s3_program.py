"""An S3 server on loopback, as a program. Three ports serve the same bucket, but check different conditions.

`object_servers` runs it. moto responds as S3 does. Its conditional writes first read and then write, so the server
handles only one request at a time.
"""

from __future__ import annotations

import json
import threading
from collections.abc import Callable, Iterable
from typing import Any, Final, override

from moto.moto_server.werkzeug_app import DomainDispatcherApplication, create_backend_app
from werkzeug.serving import WSGIRequestHandler, make_server

BUCKET: Final = "witnesses"
IGNORED: Final = {
    "honest": (),
    "no_if_match": ("HTTP_IF_MATCH",),
    "no_conditions": ("HTTP_IF_MATCH", "HTTP_IF_NONE_MATCH"),
}
"""The conditions that each port ignores. Some real stores are like the second and the third port."""

_ONE: Final = threading.Lock()

Application = Callable[[dict[str, Any], Any], Iterable[bytes]]


class _Quiet(WSGIRequestHandler):
    @override
    def log(self, type: str, message: str, *args: Any) -> None:
        """Write no log, because nobody reads it."""


def without_headers(application: Application, headers: tuple[str, ...]) -> Application:
    def answer(environment: dict[str, Any], start: Any) -> Iterable[bytes]:
        for header in headers:
            environment.pop(header, None)
        with _ONE:
            return application(environment, start)

    return answer


def main() -> None:
    """Serve until killed. The first line of output names the ports."""
    moto: Application = DomainDispatcherApplication(create_backend_app)
    servers = {
        name: make_server("127.0.0.1", 0, without_headers(moto, headers), threaded=True, request_handler=_Quiet)
        for name, headers in IGNORED.items()
    }
    threads = [threading.Thread(target=server.serve_forever) for server in servers.values()]
    for thread in threads:
        thread.start()
    print(json.dumps({name: server.server_port for name, server in servers.items()}), flush=True)
    for thread in threads:
        thread.join()


if __name__ == "__main__":
    main()
