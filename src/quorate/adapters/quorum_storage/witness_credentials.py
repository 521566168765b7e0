"""Read the credentials for an S3 or Azure witness from this node's light-witness.toml.

The credentials are kept out of the cluster database, so that reading the database or its backups does not give write
access to the witness.
"""

from __future__ import annotations

import os
import re
import ssl
import stat
import tomllib
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal

from quorate.model.problems import Problem, Refused, error, suggest_name
from quorate.runtime.saved_text import NotUtf8, read_saved_text

_KEYS: Final = {
    "s3": ("access_key_id", "secret_access_key", "ca_file"),
    "azure": ("account_key", "sas_token", "ca_file"),
}
_PATTERNS: Final = {
    "access_key_id": re.compile(r"[!-~]+"),
    "account_key": re.compile(r"(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?"),
    "sas_token": re.compile(r"\??[a-z]+=[!-%'-~]*(?:&[a-z]+=[!-%'-~]*)*"),
}
"""Patterns for values that are sent in HTTP headers. obstore crashes on malformed ones."""


@dataclass(frozen=True, slots=True, repr=False)
class ObjectStoreCredentials:
    """Credentials for an S3 or Azure witness. If empty, obstore uses the instance role or the environment."""

    access_key_id: str = ""
    secret_access_key: str = ""
    account_key: str = ""
    sas_token: str = ""
    ca: bytes = b""
    """PEM certificates of CAs to trust in addition to the system's."""


def read_credentials(path: Path, kind: Literal["s3", "azure"]) -> ObjectStoreCredentials:
    """Read the S3 or Azure credentials from light-witness.toml. Raises Refused with every problem found."""
    raw = _read_toml(path)
    problems: list[Problem] = []
    for table, content in raw.items():
        if table not in _KEYS:
            problems.append(_unknown(path, f"[{table}]", table, tuple(_KEYS)))
        elif not isinstance(content, dict):
            problems.append(error("light_credentials_not_a_table", where=str(path), table=table))
        else:
            problems += _table_problems(path, table, content)
    if problems:
        raise Refused(problems)
    chosen = dict(raw.get(kind, {}))
    ca_file = chosen.pop("ca_file", "")
    return ObjectStoreCredentials(**chosen, ca=_certificates(path, Path(ca_file)) if ca_file else b"")


def _read_toml(path: Path) -> dict[str, dict[str, str]]:
    """Return the tables of light-witness.toml. Raises Refused, without quoting the file's secret content."""
    try:
        # Open the file only once, so that the checked mode and the content belong to the same inode. O_NONBLOCK keeps a
        # FIFO with this name from blocking the node.
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC | os.O_NONBLOCK)
        try:
            status = os.fstat(descriptor)
            if not stat.S_ISREG(status.st_mode):
                raise Refused([error("light_credentials_not_a_file", where=str(path), file=path)])
            if problems := _access_problems(path, status):
                raise Refused(problems)
            with os.fdopen(descriptor, "rb", closefd=False) as file:
                return tomllib.loads(read_saved_text(file))
        finally:
            os.close(descriptor)
    except (FileNotFoundError, NotADirectoryError) as problem:
        raise Refused([error("light_credentials_missing", where=str(path), file=path)]) from problem
    except OSError as problem:
        why = problem.strerror
        raise Refused([error("light_credentials_unreadable", where=str(path), file=path, problem=why)]) from problem
    except NotUtf8 as problem:
        place = f"line {problem.line} of {path}"
        raise Refused([error("light_credentials_not_utf8", where=str(path), file=place)]) from None
    except (ValueError, RecursionError) as problem:  # tomllib raises these for huge numbers and deep nesting
        raise Refused([error("light_credentials_not_toml", where=str(path), file=path, problem=problem)]) from None


def _access_problems(path: Path, status: os.stat_result) -> list[Problem]:
    found: list[Problem] = []
    if status.st_mode & 0o077:
        mode = f"{stat.S_IMODE(status.st_mode):04o}"
        found.append(error("light_credentials_open", where=str(path), file=path, mode=mode))
    if status.st_uid not in {0, os.geteuid()}:
        found.append(error("light_credentials_owner", where=str(path), file=path, owner=status.st_uid))
    return found


def _table_problems(path: Path, table: str, content: dict[str, str]) -> list[Problem]:
    keys = _KEYS[table]
    found = [_unknown(path, f"{key} in [{table}]", key, keys) for key in content if key not in keys]
    for key in keys:
        if key not in content:
            continue
        value = content[key]
        if not isinstance(value, str) or not value.strip():
            found.append(error("light_credentials_empty", where=str(path), key=key, table=table))
        elif key in _PATTERNS and not _PATTERNS[key].fullmatch(value):
            found.append(error("light_credentials_form", where=str(path), key=key, table=table))
    if table == "s3" and len({"access_key_id", "secret_access_key"} & content.keys()) == 1:
        found.append(error("light_credentials_incomplete", where=str(path)))
    if table == "azure" and {"account_key", "sas_token"} <= content.keys():
        found.append(error("light_credentials_ambiguous", where=str(path)))
    return found


def _certificates(path: Path, ca_file: Path) -> bytes:
    try:
        with ca_file.open("rb") as file:
            content = read_saved_text(file)
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(cadata=content)
    except (ssl.SSLError, ValueError, TypeError) as problem:
        raise Refused([error("light_credentials_ca", where=str(path), ca_file=ca_file)]) from problem
    except OSError as problem:
        why = problem.strerror
        raise Refused(
            [error("light_credentials_ca_unreadable", where=str(path), ca_file=ca_file, problem=why)]
        ) from problem
    return content.encode()


def _unknown(path: Path, name: str, key: str, known: tuple[str, ...]) -> Problem:
    near = suggest_name(key, known)
    return error("light_credentials_unknown", where=str(path), similar=near, name=name, known=", ".join(known))
