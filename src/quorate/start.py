"""Starts the command line, or answers a status command without loading the command line.

Scripts and people ask for the status often, and the libraries of the command line take longer to load than everything
else. Therefore this module asks the service of this machine for the finished text of a status command. For all other
commands, and after every problem, this module starts the ordinary command line. The ordinary command line prints the
same text, or says what is wrong.

This module must load quickly, because every command starts with it. Therefore it loads only `os`, `sys`, `socket` and,
for JSON, `json`.
"""

import os
import sys

PATHS = {
    "status": "/v1/cluster",
    "node list": "/v1/nodes",
    "group list": "/v1/groups",
    "resource list": "/v1/resources",
    "quorum show": "/v1/quorum",
    "network list": "/v1/networks",
}
"""For each status command: the path at which the REST API returns the answer."""

ANSWER_LIMIT_S = 5.0
"""The longest wait for the service, in seconds. If the service is slower, the ordinary command line asks again, and
waits longer."""

NEW_OBJECTS = 100_000
"""Python searches for unused objects after so many new ones. Loading the modules of a command makes fewer."""

_OTHER_ENDPOINT = ("QUORATE_ENDPOINT", "QUORATE_PROFILE")
_OTHER_COLOURS = {"FORCE_COLOR", "TTY_COMPATIBLE"}
"""Environment variables that can change whether the library `rich` uses colours on a terminal."""


def main() -> None:
    """Run the command that the user wrote into the arguments of this process."""
    # Every process of a node or witness host descends from this one. With the umask 000 of a careless shell, any user
    # could replace the files that root obeys. A stricter umask stays.
    os.umask(os.umask(0o077) | 0o022)
    try:
        text = status_text(sys.argv[1:])
    except KeyboardInterrupt:
        sys.exit(130)
    except Exception:  # noqa: BLE001 - the ordinary command line says what is wrong
        text = ""
    if text:
        _print(text)
        sys.exit(0)
    import gc

    gc.set_threshold(NEW_OBJECTS)
    from quorate.cli.main import main as command_line

    try:
        command_line()
    finally:
        gc.freeze()  # Python need not search for unused objects in a process that ends


def status_text(words: list[str]) -> str:
    """Return the output of a status command. Return an empty text if the ordinary command line must run.

    If `status_text` raises an exception, the ordinary command line must run too.
    """
    as_json = words[-1:] == ["--json"]
    path = PATHS.get(" ".join(words[:-1] if as_json else words))
    if path is None or any(map(os.environ.get, _OTHER_ENDPOINT)) or not sys.stdout:
        return ""
    if as_json:
        import json

        return json.dumps(json.loads(_ask(path, "application/json")), indent=2).replace("\x7f", "\\u007f") + "\n"
    accepted = "text/plain"
    if sys.stdout.isatty() and not os.environ.get("NO_COLOR"):
        if os.environ.get("TERM", "").lower() in {"dumb", "unknown"} or _OTHER_COLOURS & set(os.environ):
            return ""
        accepted += f"; width={_terminal_width()}"
    text = _ask(path, accepted)
    return text if text.isascii() or _shows_unicode() else ""


def _ask(path: str, accepted: str) -> str:
    """Return the answer of this machine's service. Raise an exception if the answer is incomplete or unexpected."""
    import socket

    root = os.environ.get("QUORATE_ROOT", "/")
    request = f"GET {path} HTTP/1.1\r\nHost: local\r\nAccept: {accepted}\r\nConnection: close\r\n\r\n"
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(ANSWER_LIMIT_S)
        connection.connect(os.path.join(root, "run/quorate/service.sock"))  # noqa: PTH118 - pathlib loads slowly
        connection.sendall(request.encode())
        answer = b"".join(iter(lambda: connection.recv(1 << 16), b""))
    head, _, body = answer.partition(b"\r\n\r\n")
    status, *headers = head.decode().lower().split("\r\n")
    kind = f"content-type: {accepted.partition(';')[0]}"
    complete = f"content-length: {len(body)}" in headers
    if not status.startswith("http/1.1 200 ") or not complete or not any(line.startswith(kind) for line in headers):
        raise ValueError(status)
    if any(line.startswith("quorate-outdated-s:") for line in headers):
        raise ValueError(status)  # the ordinary command line warns of outdated states
    return body.decode()


def _terminal_width() -> int:
    """Return the width of the terminal, as the library `rich` finds it.

    Return 0 if the variable COLUMNS contains no number. The service refuses a width of 0.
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
    """Return True if standard output can show every character, so that none must be replaced."""
    from _locale import getencoding  # `locale` loads slowly

    return (sys.stdout.encoding, getencoding()) == ("utf-8", "UTF-8")


def _print(text: str) -> None:
    """Print the text of the service, which the service has already made safe for terminals."""
    try:
        sys.stdout.write(text)
        sys.stdout.flush()
    except KeyboardInterrupt:
        sys.exit(130)
    except BrokenPipeError:
        # The program that reads this output has ended. Standard output now leads to /dev/null. Without this change,
        # Python would report the problem again when it closes standard output.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        sys.exit(1)
