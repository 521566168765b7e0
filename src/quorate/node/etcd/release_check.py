"""Check that this machine has an etcd, and that its release cannot lose or damage a cluster's data.

The release is checked before a machine becomes a node or a witness host, and before a node or witness host starts. A
restarted service does not check the release of etcd, because the node's lease is running out meanwhile (decision 0024).
"""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Final

from quorate.adapters.etcd.program import BINARY_ENVIRONMENT, EtcdMissing, find_binary
from quorate.files.path_rights import command_problem
from quorate.model.problems import Problem, error
from quorate.runtime.child_programs import ChildProgram

ACCEPTED_RELEASES: Final = "3.4.21 or later of 3.4, 3.5.6 or later of 3.5, or 3.6"
"""The releases that `check_version` accepts, in words."""

ANSWER_LIMIT_S: Final = 30.0
"""Seconds to wait until etcd has printed its version.

etcd needs about 15 ms to print its version, but much longer while a machine starts everything at once.
"""


Version = tuple[int, int, int]


def missing_etcd(named: str) -> Problem | None:
    """Return a problem if this machine has no etcd. `named` is the setting `etcd` of node.toml."""
    if named:
        return None if os.access(named, os.X_OK) else error("etcd_not_executable", where=named, file=named)
    try:
        find_binary(os.environ)
    except EtcdMissing:
        chosen = os.environ.get(BINARY_ENVIRONMENT)
        return error("etcd_not_executable", where=chosen, file=chosen) if chosen else error("etcd_missing")
    return None


def refused_release(named: str) -> Problem | None:
    """Return a problem if this machine's etcd is refused, for its release or because another user can change it.

    Return None if etcd is missing.
    """
    if missing_etcd(named) is not None:
        return None
    binary = named or str(find_binary(os.environ))
    if reason := command_problem((binary,), str(Path.cwd())):
        return error("node_file_unsafe", where=binary, file=binary, reason=reason)
    try:
        ended = ChildProgram((binary, "--version"), limit_s=ANSWER_LIMIT_S).run_blocking()
    except OSError:
        return error("etcd_not_executable", where=binary, file=binary)
    if ended.status is None:
        return None  # the machine is too busy to answer, which must not keep a node from starting
    why = check_version(ended.output.decode(errors="replace"))
    return error("etcd_release_refused", where=binary, reason=why, accepted=ACCEPTED_RELEASES) if why else None


def unusable_etcd(named: str) -> Problem | None:
    """Return a problem if this machine's etcd is missing, or is refused."""
    return missing_etcd(named) or refused_release(named)


def check_version(text: str) -> str | None:
    """Return the reason why this release of etcd must not be used, or None if it may be used.

    `text` is the output of `etcd --version`. Refused releases and reasons:

    - before 3.4.20: a leader dropped ReadIndex requests in the first moments of its term, which blocked reads;
    - 3.4.20, and 3.5.3 and 3.5.4: a cluster of one member could acknowledge a write that a crash then lost (etcd issue
      14370). The quorum model "disk only" has such a cluster;
    - 3.5.0 to 3.5.2: a crash under load could leave members with different data (etcd issue 13766);
    - 3.5.5: a crash during defragmentation could also leave members with different data (etcd issue 14685);
    - every release after 3.6: its flags and its API have not been tested.
    """
    version = parse_version(text)
    if version is None:
        return f"this etcd does not report its release, but prints {text.partition(chr(10))[0][:80]!r}"
    shown = ".".join(map(str, version))
    if version < (3, 4, 20):
        return f"etcd {shown} can block every read after an election"
    if version == (3, 4, 20) or (3, 5, 3) <= version < (3, 5, 5):
        return f"etcd {shown} can lose a write that it has acknowledged, if it is the only member"
    if (3, 5, 0) <= version < (3, 5, 3):
        return f"etcd {shown} can damage data when it crashes under load"
    if version == (3, 5, 5):
        return f"etcd {shown} can damage data when it crashes during defragmentation"
    if version >= (3, 7, 0):
        return f"etcd {shown} has not been tested with this release of Quorate"
    return None


def parse_version(text: str) -> Version | None:
    """Return the release in the output of `etcd --version`, for example (3, 4, 23).

    Return None for a pre-release or other text. Text that a distribution adds after a plus sign names its build, not
    another release.
    """
    found = re.search(r"^etcd Version: (\d+)\.(\d+)\.(\d+)(?:\+\S*)?\s*$", text, re.MULTILINE)
    return (int(found[1]), int(found[2]), int(found[3])) if found else None
