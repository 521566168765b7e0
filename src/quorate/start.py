"""The CLI's entry point, with a fast path for status commands.

Importing the full CLI takes longer than a status command itself. So for these commands, this module prints text that
the local daemon has rendered. For other commands, and after any error, this module starts the full CLI.

Every command starts here, so import only `os`, `sys`, `socket` and, when needed, `json`.
"""

import os
import sys

STATUS_COMMAND_PATHS = {
    "status": "/v1/cluster",
    "node list": "/v1/nodes",
    "group list": "/v1/groups",
    "resource list": "/v1/resources",
    "quorum show": "/v1/quorum",
    "network list": "/v1/networks",
}

RESPONSE_TIMEOUT_S = 5.0
"""Timeout in seconds for the daemon's response. After it, the full CLI retries with a longer one."""

GC_THRESHOLD = 100_000
"""Garbage-collection threshold. It exceeds the number of objects that importing a command creates."""

_OTHER_ENDPOINT = ("QUORATE_ENDPOINT", "QUORATE_PROFILE")
_OTHER_COLOURS = {"FORCE_COLOR", "TTY_COMPATIBLE"}


def main() -> None:
    """Run the command in `sys.argv`."""
    # Every process of a node or witness host descends from this one. With an inherited umask of 000, any user could
    # replace files that root trusts. A stricter umask is kept.
    os.umask(os.umask(0o077) | 0o022)
    try:
        text = fetch_status_output(sys.argv[1:])
    except KeyboardInterrupt:
        sys.exit(130)
    except Exception:  # noqa: BLE001 - the ordinary command line says what is wrong
        text = ""
    if text:
        _print(text)
        sys.exit(0)
    import gc

    gc.set_threshold(GC_THRESHOLD)
    from quorate.cli.main import main as command_line

    try:
        command_line()
    finally:
        gc.freeze()  # skip the final garbage collection at exit


def fetch_status_output(argv: list[str]) -> str:
    """Fetch a status command's output from the daemon.

    An empty result or any exception means that the full CLI must run the command.
    """
    as_json = argv[-1:] == ["--json"]
    path = STATUS_COMMAND_PATHS.get(" ".join(argv[:-1] if as_json else argv))
    if path is None or any(map(os.environ.get, _OTHER_ENDPOINT)) or not sys.stdout:
        return ""
    if as_json:
        import json

        return json.dumps(json.loads(_fetch(path, "application/json")), indent=2).replace("\x7f", "\\u007f") + "\n"
    accepted = "text/plain"
    if sys.stdout.isatty() and not os.environ.get("NO_COLOR"):
        if os.environ.get("TERM", "").lower() in {"dumb", "unknown"} or _OTHER_COLOURS & set(os.environ):
            return ""
        accepted += f"; width={_terminal_width()}"
    text = _fetch(path, accepted)
    return text if text.isascii() or _shows_unicode() else ""


def _fetch(path: str, accepted: str) -> str:
    """GET a path from the local daemon. Raise an exception if the response is incomplete or unexpected."""
    import socket

    root = os.environ.get("QUORATE_ROOT", "/")
    request = f"GET {path} HTTP/1.1\r\nHost: local\r\nAccept: {accepted}\r\nConnection: close\r\n\r\n"
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(RESPONSE_TIMEOUT_S)
        connection.connect(os.path.join(root, "run/quorate/service.sock"))  # noqa: PTH118 - pathlib loads slowly
        connection.sendall(request.encode())
        response = b"".join(iter(lambda: connection.recv(1 << 16), b""))
    head, _, body = response.partition(b"\r\n\r\n")
    status, *headers = head.decode().lower().split("\r\n")
    kind = f"content-type: {accepted.partition(';')[0]}"
    complete = f"content-length: {len(body)}" in headers
    if not status.startswith("http/1.1 200 ") or not complete or not any(line.startswith(kind) for line in headers):
        raise ValueError(status)
    if any(line.startswith("quorate-outdated-s:") for line in headers):
        raise ValueError(status)  # the full CLI warns about stale state
    return body.decode()


def _terminal_width() -> int:
    """Return the terminal width as `rich` determines it.

    Return 0 if COLUMNS is not a number. The daemon then rejects the request, and the full CLI runs instead.
    """
    columns = os.environ.get("COLUMNS")
    if columns:
        return int(columns) if columns.isdigit() else 0
    for descriptor in range(3):
        try:
            return os.get_terminal_size(descriptor).columns or 80
        except OSError:
            continue
    return 80


def _shows_unicode() -> bool:
    from _locale import getencoding  # `locale` loads slowly

    return (sys.stdout.encoding, getencoding()) == ("utf-8", "UTF-8")


def _print(text: str) -> None:
    """Print text from the daemon. The daemon has already sanitized it for terminals."""
    try:
        sys.stdout.write(text)
        sys.stdout.flush()
    except KeyboardInterrupt:
        sys.exit(130)
    except BrokenPipeError:
        # The reader has exited. Redirect stdout to /dev/null, so that Python does not report the error again when it
        # flushes at exit.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        sys.exit(1)
