"""Save and load client contexts: the endpoints and credentials for connecting to a cluster remotely.

Contexts are stored in `~/.config/quorate/profiles`, or in `$QUORATE_ROOT/etc/quorate/profiles` if QUORATE_ROOT is set.
"""

from __future__ import annotations

import contextlib
import json
import os
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

from quorate.files.paths import FileLocation, UnsafePath, locate_file, write_file
from quorate.model.base import CorruptData, Value, decode, encode
from quorate.model.problems import Refused, error
from quorate.runtime import file_status

CONTEXT_ENV_VAR: Final = "QUORATE_PROFILE"
CONTEXT_FILE_NAMES: Final = ("client.pem", "client.key", "node-ca.pem", "profile.json")
SCRAPE_FILE_NAMES: Final = ("nodes.pem", "targets.json")


class ClientContext(Value, frozen=True, kw_only=True):
    """One user's endpoints and credentials for one cluster. Certificates and keys are PEM."""

    cluster: str
    endpoints: tuple[str, ...]
    certificate: str
    key: str
    authority: str
    """The node CA's certificate, for other programs. Quorate itself pins the nodes' public keys."""
    servers: tuple[str, ...]
    """SHA-256 hashes of the public keys of the nodes."""


def contexts_directory() -> Path:
    """Return the directory that holds the saved contexts."""
    root = os.environ.get("QUORATE_ROOT", "/")
    if root != "/":
        return Path(root) / "etc/quorate/profiles"
    home = os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config"
    return Path(home) / "quorate/profiles"


def save_context(context: ClientContext) -> Path:
    """Save a client context in the user's configuration directory, and return the context's directory."""
    directory = contexts_directory() / safe_file_name(context.cluster)
    write_context(directory, context)
    return directory


def write_context(directory: Path, context: ClientContext) -> None:
    """Write a client context's certificates, key and settings to files that only their owner can read."""
    with _open_directory(directory, new=False) as (_, opened):
        write_context_files(opened, context)


def write_context_files(directory: int, context: ClientContext) -> None:
    """Write a client context's files into the directory with the file descriptor `directory`."""
    contents = (context.certificate.encode(), context.key.encode(), context.authority.encode(), encode(context))
    for name, content in zip(CONTEXT_FILE_NAMES, contents, strict=True):
        write_file(directory, name, content)


def write_scrape_files(directory: int, cluster: str, certificates: Mapping[str, str]) -> None:
    """Write the `ca_file` and the `file_sd_configs` file for Prometheus. `certificates` has one entry per target."""
    targets = json.dumps([{"targets": list(certificates), "labels": {"cluster": cluster}}], indent=2)
    for name, content in zip(SCRAPE_FILE_NAMES, ("".join(certificates.values()), f"{targets}\n"), strict=True):
        write_file(directory, name, content.encode())


@contextlib.contextmanager
def create_context_directory(directory: Path) -> Iterator[int]:
    """Create a directory for a client context, and yield its descriptor. Remove the directory on an error.

    Raises Refused if the directory already exists: another user could have created it to read the private key.
    """
    with contextlib.ExitStack() as stack:
        try:
            parent, opened = stack.enter_context(_open_directory(directory, new=True))
        except OSError as problem:
            why = problem.strerror or problem
            raise Refused(
                [error("directory_unusable", where="directory", directory=directory, problem=why)]
            ) from problem
        try:
            yield opened
        except BaseException:
            for name in (*CONTEXT_FILE_NAMES, *SCRAPE_FILE_NAMES):
                with contextlib.suppress(OSError):
                    os.unlink(name, dir_fd=opened)
            with contextlib.suppress(OSError):
                os.rmdir(parent.name, dir_fd=parent.directory)
            raise


@contextlib.contextmanager
def _open_directory(directory: Path, *, new: bool) -> Iterator[tuple[FileLocation, int]]:
    """Open a client context's directory, creating it if needed. May raise OSError.

    Write files only through the descriptor: the owner of the parent directory could redirect the path at any time.
    """
    with locate_file(str(directory.absolute()), follow=not new, create_parents=not new) as location:
        try:
            os.mkdir(location.name, 0o700, dir_fd=location.directory)
        except FileExistsError:
            if new:
                raise
        flags = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
        opened = os.open(location.name, flags, dir_fd=location.directory)
        try:
            if new and os.fstat(opened).st_uid != os.geteuid():
                raise UnsafePath(f"another user has created a directory at {directory}")
            yield location, opened
        finally:
            os.close(opened)


def load_contexts() -> dict[str, ClientContext]:
    """Return all saved contexts by directory name. Raises Refused if one is corrupt."""
    found: dict[str, ClientContext] = {}
    try:
        paths = sorted(file_status.glob(contexts_directory(), "*/profile.json"))
    except OSError:
        return found
    for path in paths:
        try:
            found[path.parent.name] = decode(path.read_bytes(), ClientContext, str(path))
        except CorruptData as problem:
            raise Refused([error("context_damaged", where=str(path), problem=problem)]) from problem
        except OSError:
            continue  # the context belongs to another user
    return found


def safe_file_name(text: str) -> str:
    """Return a safe directory name, with special characters replaced by `_`."""
    return "".join(character if character.isalnum() or character in "-_." else "_" for character in text)
