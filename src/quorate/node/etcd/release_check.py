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
from quorate.core.membership.etcd_versions import step_problems
from quorate.files.path_rights import command_problem
from quorate.model.base import Damaged, LocalValue, decode
from quorate.model.etcd_versions import EtcdVersions, dotted, numbers
from quorate.model.problems import Problem, error
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import Settings
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.process_setup import etcd_environment

ACCEPTED_RELEASES: Final = "3.4.21 or later of 3.4, 3.5.6 or later of 3.5, or 3.6"
"""The releases that `check_version` accepts, in words."""

ANSWER_LIMIT_S: Final = 30.0
"""Seconds to wait until etcd has printed its version.

etcd needs about 15 ms to print its version, but much longer while a machine starts everything at once.
"""


UNTESTED_ENVIRONMENT: Final = "QUORATE_ALLOW_UNTESTED_ETCD"
VERSION_ENVIRONMENT: Final = "QUORATE_INSTALLED_ETCD"
"""`quorate node run` tells the service the version that it has checked: the flags of the first start depend on it."""


class CheckedEtcd(LocalValue):
    """The version of this machine's etcd, and why it must not be used. The version is empty if it is not known."""

    version: str = ""
    problems: tuple[Problem, ...] = ()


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


def check_etcd(settings: Settings, *, may_be_missing: bool = False) -> CheckedEtcd:
    """Check that this machine has an etcd, that only root can change it, and that its release is accepted."""
    if (missing := missing_etcd(settings.etcd)) is not None:
        return CheckedEtcd(problems=() if may_be_missing else (missing,))
    binary = settings.etcd or str(find_binary(os.environ))
    if reason := command_problem((binary,), str(Path.cwd())):
        return CheckedEtcd(problems=(error("node_file_unsafe", where=binary, file=binary, reason=reason),))
    try:
        ended = ChildProgram(
            (binary, "--version"), limit_s=ANSWER_LIMIT_S, environment=etcd_environment(), is_urgent=True
        ).run_blocking()
    except OSError:
        return CheckedEtcd(problems=(error("etcd_not_executable", where=binary, file=binary),))
    if ended.status is None:
        return CheckedEtcd()  # the machine is too busy to answer, which must not keep a node from starting
    text = ended.output.decode(errors="replace")
    if version := parse_version(text):
        why = check_version(version, untested=settings.allow_untested_etcd)
    else:
        why = f"this etcd does not report its release, but prints {text.partition(chr(10))[0][:80]!r}"
    refused = error("etcd_release_refused", where=binary, reason=why, accepted=ACCEPTED_RELEASES)
    return CheckedEtcd(version, (refused,) if why else ())


def check_etcd_of_node(file_paths: FilePaths, settings: Settings, name: str) -> CheckedEtcd:
    """Do `check_etcd`, and check that etcd survives the change from the versions that this node last knew."""
    found = check_etcd(settings)
    steps = step_problems(load_versions(file_paths.etcd_versions), name, found.version)
    return CheckedEtcd(found.version, (*found.problems, *steps))


def load_versions(path: Path) -> EtcdVersions:
    """Return the versions that this node last knew. Return none if the file is missing or damaged."""
    try:
        return decode(path.read_bytes(), EtcdVersions, str(path))
    except (OSError, Damaged):
        return EtcdVersions()


def version_of(binary: Path) -> str:
    """Return the version of an etcd; empty if it does not tell it, or if others than root can change it."""
    return check_etcd(Settings(etcd=str(binary))).version


def check_version(shown: str, *, untested: bool = False) -> str:
    """Return the reason why this release of etcd must not be used; empty if it may be used.

    With `untested`, or with `UNTESTED_ENVIRONMENT`, the last of these reasons does not count:

    - before 3.4.20: a leader dropped ReadIndex requests in the first moments of its term, which blocked reads;
    - 3.4.20, and 3.5.3 and 3.5.4: a cluster of one member could acknowledge a write that a crash then lost (etcd issue
      14370). The quorum model "disk only" has such a cluster;
    - 3.5.0 to 3.5.2: a crash under load could leave members with different data (etcd issue 13766);
    - 3.5.5: a crash during defragmentation could also leave members with different data (etcd issue 14685);
    - every release after 3.6: its flags and its API have not been tested.
    """
    version = numbers(shown)
    if version < (3, 4, 20):
        return f"etcd {shown} can block every read after an election"
    if version == (3, 4, 20) or (3, 5, 3) <= version < (3, 5, 5):
        return f"etcd {shown} can lose a write that it has acknowledged, if it is the only member"
    if (3, 5, 0) <= version < (3, 5, 3):
        return f"etcd {shown} can damage data when it crashes under load"
    if version == (3, 5, 5):
        return f"etcd {shown} can damage data when it crashes during defragmentation"
    if version >= (3, 7, 0) and not untested and os.environ.get(UNTESTED_ENVIRONMENT) != "1":
        return f"Quorate has not been tested with etcd {shown}; allow_untested_etcd in node.toml accepts it"
    return ""


def parse_version(text: str) -> str:
    """Return the release in the output of `etcd --version`, for example 3.4.23.

    Return an empty text for a pre-release or other text. Text that a distribution adds after a plus sign names its
    build, not another release.
    """
    found = re.search(r"^etcd Version: (\d+\.\d+\.\S+)\s*$", text, re.MULTILINE)
    return dotted(numbers(found[1])) if found else ""
