"""Compute keyed digests of a resource's configuration files and package versions, so that nodes can compare them."""

from __future__ import annotations

import contextlib
import hashlib
import hmac
import os
import re
import stat
from collections.abc import Collection, Iterable, Iterator, Mapping
from fnmatch import fnmatchcase
from itertools import islice
from pathlib import Path
from typing import Final

from quorate.adapters.packages import Package
from quorate.files.paths import locate_file, open_regular_file
from quorate.model.base import LocalValue
from quorate.model.resources.readiness import PACKAGE_ITEM_PREFIX, ComparedItem
from quorate.model.text.formatting import printable_text
from quorate.runtime import file_status

MAX_FILES: Final = 500
MAX_READ_BYTES: Final = 16 << 20
"""Of a larger file, only the size and the beginning are compared."""
MAX_SEARCHED_BYTES: Final = 128 << 10
DIGEST_LENGTH: Final = 16
LEFTOVERS: Final = ("*.dpkg-*", "*.ucf-*", "*.rpmnew", "*.rpmsave", "*~", "*.bak", "*.orig", "*/.*.sw?", "*/.git/*")
"""What package managers and editors leave beside a file."""
_DOCUMENT_ROOT: Final = re.compile(rb'(?:^|[{;])[ \t]*(?:root|DocumentRoot)[ \t]+"?(/[\w/.@+-]+)', re.MULTILINE)
"""nginx and Apache start without their document root, and then respond with errors."""
_CERTIFICATE: Final = re.compile(
    rb'^[^#\n]*?\b(?:ssl_certificate|SSLCertificateFile|crt)[ \t]+"?(/[\w/.@+-]+)', re.MULTILINE
)
"""A certificate is often renewed only on the owner, and no configuration test notices that it has expired."""


class TooManyFiles(Exception):
    """Raised if a resource has more than `MAX_FILES` files to compare."""


class FileSelection(LocalValue):
    """What to compare for one resource."""

    programs: tuple[str, ...]
    """Programs. If one belongs to a package, only the package's version is compared."""
    unit_file: str
    """The unit file, whose package brings its version and its configuration files. Empty if there is none."""
    paths: tuple[str, ...]
    """Files, and directories with all their files."""
    excluded: tuple[str, ...]
    """Paths and shell patterns."""
    user: str = ""
    """The user of the unit."""
    versions: Mapping[str, tuple[str, int]] = {}
    """The version and its Unix time of each item that is no file, by name."""


def compare(selection: FileSelection, packages: Mapping[str, Package], key: bytes) -> dict[str, ComparedItem]:
    """Return the digest of each file and package, by name. May raise TooManyFiles."""
    found = {
        printable_text(name): ComparedItem(digest=_digest(key, name, version.encode()), changed_s=made_s)
        for name, (version, made_s) in selection.versions.items()
    }
    roots = [*selection.paths, *(path for path in selection.programs if path not in packages)]
    for path in (*selection.programs, selection.unit_file):
        if (package := packages.get(path)) is not None and not _is_excluded(path, selection.excluded):
            item = ComparedItem(digest=_digest(key, "", package.version.encode()), changed_s=round(package.installed_s))
            found[PACKAGE_ITEM_PREFIX + package.name] = item
            roots += _config_roots(package, selection.user) if path == selection.unit_file else ()
    files = set(islice((path for root in set(roots) for path in _files(root, selection.excluded)), 4 * MAX_FILES))
    if len(files) > MAX_FILES:
        raise TooManyFiles
    named = b"\n".join(_add_file(found, path, files, key) for path in sorted(files))
    # Debian creates a "snakeoil" certificate on each machine, and names it in examples that are not enabled.
    for root in {one.decode() for one in _CERTIFICATE.findall(named) if b"snakeoil" not in one}:
        for path in set(islice(_files(root, selection.excluded), MAX_FILES)) - files:
            _add_file(found, path, files, key)
    for root in {one.decode() for one in _DOCUMENT_ROOT.findall(named)}:
        with contextlib.suppress(OSError):
            if not _is_excluded(root, selection.excluded) and stat.S_ISDIR((status := Path(root).stat()).st_mode):
                digest = _digest(key, root, b"%o" % status.st_mode)  # the content can be large, and changes often
                found[root] = ComparedItem(digest=digest, changed_s=round(status.st_ctime, 3))
    if len(found) > 2 * MAX_FILES:
        raise TooManyFiles
    return found


def is_below(path: str, directories: Iterable[str]) -> bool:
    """Return True if `path`, or the target of its symlinks, is one of `directories` or inside one."""
    forms = {f"{path}/", f"{os.path.realpath(path)}/"}
    return any(form.startswith(f"{one.rstrip('/')}/") for one in directories if one.startswith("/") for form in forms)


def _config_roots(package: Package, user: str) -> Iterator[str]:
    """Yield a package's configuration files, and its own directory in /etc, because people add files there.

    That directory is named after the package or after its user: mariadb-server has /etc/mysql.
    """
    for path in package.config_files:
        parts = Path(path).parts
        is_own_directory = (
            len(parts) > 3 and parts[1] == "etc" and (package.name.startswith(parts[2]) or parts[2] == user)
        )
        yield f"/etc/{parts[2]}" if is_own_directory else path


def _is_excluded(path: str, excluded: Collection[str]) -> bool:
    return any(fnmatchcase(path, one) for one in (*excluded, *LEFTOVERS)) or is_below(path, excluded)


def _files(root: str, excluded: Collection[str]) -> Iterator[str]:
    if _is_excluded(root, excluded):
        return
    if not file_status.is_dir(Path(root)):
        yield root
    for directory, subdirectories, names in os.walk(root.rstrip("/") or "/"):
        subdirectories[:] = (one for one in subdirectories if not _is_excluded(str(Path(directory, one)), excluded))
        yield from (path for name in names if not _is_excluded(path := str(Path(directory, name)), excluded))


def _add_file(found: dict[str, ComparedItem], path: str, files: Collection[str], key: bytes) -> bytes:
    """Add a file's digest to `found`. Return the beginning of its content, in which other paths may be named."""
    with contextlib.suppress(OSError):  # it is gone, is no regular file, or is behind a user's symlink
        if file_status.is_symlink(Path(path)) and (target := os.path.realpath(path)) in files:
            # The target has its own digest, and one change should be reported once.
            status, content, compared = os.lstat(path), b"", os.fsencode(target)
        else:
            with (
                locate_file(path) as at,
                os.fdopen(open_regular_file(at.directory, at.name, os.O_RDONLY), "rb") as file,
            ):
                status = os.fstat(file.fileno())
                content = file.read(min(status.st_size, MAX_READ_BYTES))
            compared = hashlib.sha256(content).digest() + b"%d" % status.st_size
        item = ComparedItem(digest=_digest(key, path, compared), changed_s=round(status.st_ctime, 3))
        found[printable_text(path)] = item
        return content[:MAX_SEARCHED_BYTES]
    return b""


def _digest(key: bytes, path: str, content: bytes) -> str:
    """Include the path, so that equal digests do not show that a secret file equals a known one."""
    return hmac.new(key, os.fsencode(path) + b"\0" + content, "sha256").hexdigest()[:DIGEST_LENGTH]
