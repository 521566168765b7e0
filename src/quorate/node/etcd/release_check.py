"""Check that the installed etcd version has no known data-loss or corruption bugs.

The check runs at the setup and at each start of a node or witness host. It is skipped if only the daemon restarts,
because the daemon must renew the node's lease quickly.
"""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Final

from quorate.adapters.etcd.member_config import ETCD_BINARY_ENV_VAR, EtcdBinaryNotFound, find_binary
from quorate.core.membership.etcd_versions import etcd_upgrade_problems
from quorate.files.path_permissions import writable_code_problem
from quorate.model.base import CorruptData, LocalValue, decode
from quorate.model.problems import Problem, error
from quorate.model.quorum.etcd_versions import EtcdVersions, format_version, parse_etcd_version
from quorate.node.config.paths import FilePaths
from quorate.node.config.settings import Settings
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.process_setup import etcd_environment

SUPPORTED_ETCD_VERSIONS_TEXT: Final = "3.4.21 or later of 3.4, 3.5.6 or later of 3.5, 3.6, or 3.7"

ETCD_VERSION_TIMEOUT_S: Final = 30.0
"""The timeout of `etcd --version`. It normally takes about 15 ms, but much longer while a machine boots."""


ALLOW_UNTESTED_ENV_VAR: Final = "QUORATE_ALLOW_UNTESTED_ETCD"
ETCD_VERSION_ENV_VAR: Final = "QUORATE_INSTALLED_ETCD"
"""The variable in which `quorate node run` passes the checked version to the daemon. The flags of the first start
depend on it."""


class EtcdCheckResult(LocalValue):
    """The version of this machine's etcd (empty if unknown), and the problems that forbid its use."""

    version: str = ""
    problems: tuple[Problem, ...] = ()


def check_etcd_installed(setting: str) -> Problem | None:
    """Return a problem if no etcd executable is found. `setting` is the path configured in node.toml, or ""."""
    if setting:
        return None if os.access(setting, os.X_OK) else error("etcd_not_executable", where=setting, file=setting)
    try:
        find_binary(os.environ)
    except EtcdBinaryNotFound:
        chosen = os.environ.get(ETCD_BINARY_ENV_VAR)
        return error("etcd_not_executable", where=chosen, file=chosen) if chosen else error("etcd_missing")
    return None


def check_etcd(settings: Settings, *, may_be_missing: bool = False) -> EtcdCheckResult:
    """Check that etcd is installed, that only root can modify the binary, and that its version is supported."""
    if (missing := check_etcd_installed(settings.etcd)) is not None:
        return EtcdCheckResult(problems=() if may_be_missing else (missing,))
    binary = settings.etcd or str(find_binary(os.environ))
    if reason := writable_code_problem((binary,), str(Path.cwd())):
        return EtcdCheckResult(problems=(error("node_file_unsafe", where=binary, file=binary, reason=reason),))
    try:
        ended = ChildProgram(
            (binary, "--version"), timeout_s=ETCD_VERSION_TIMEOUT_S, environment=etcd_environment(), is_urgent=True
        ).run_blocking()
    except OSError:
        return EtcdCheckResult(problems=(error("etcd_not_executable", where=binary, file=binary),))
    if ended.status is None:
        return EtcdCheckResult()  # a machine too busy to respond must still be able to start
    text = ended.output.decode(errors="replace")
    if version := parse_version(text):
        why = etcd_version_problem(version, untested=settings.allow_untested_etcd)
    else:
        why = f"this etcd does not report its release, but prints {text.partition(chr(10))[0][:80]!r}"
    refused = error("etcd_release_refused", where=binary, reason=why, accepted=SUPPORTED_ETCD_VERSIONS_TEXT)
    return EtcdCheckResult(version, (refused,) if why else ())


def check_etcd_of_node(file_paths: FilePaths, settings: Settings, name: str) -> EtcdCheckResult:
    """Run `check_etcd`, and also reject an unsafe upgrade or downgrade from the cluster's etcd versions."""
    found = check_etcd(settings)
    steps = etcd_upgrade_problems(load_versions(file_paths.etcd_versions), name, found.version)
    return EtcdCheckResult(found.version, (*found.problems, *steps))


def load_versions(path: Path) -> EtcdVersions:
    """Return the last known etcd versions; empty if the file is missing or corrupt."""
    try:
        return decode(path.read_bytes(), EtcdVersions, str(path))
    except OSError, CorruptData:
        return EtcdVersions()


def read_binary_version(binary: Path) -> str:
    """Run `etcd --version` and return the version. Return "" on failure, or if the binary is writable by non-root."""
    return check_etcd(Settings(etcd=str(binary))).version


def etcd_version_problem(shown: str, *, untested: bool = False) -> str:
    """Return why the etcd version `shown` must not be used, or "" if it is accepted.

    Rejected versions:
    - before 3.4.20: a leader dropped ReadIndex requests early in its term, which blocked reads;
    - 3.4.20, 3.5.3, 3.5.4: a single-member cluster could lose an acknowledged write in a crash (etcd issue 14370);
    - 3.5.0 to 3.5.2: a crash under load could leave members with different data (etcd issue 13766);
    - 3.5.5: so could a crash during defragmentation (etcd issue 14685);
    - 3.8 and later: untested, and accepted only if `untested` or `ALLOW_UNTESTED_ENV_VAR` is set.
    """
    version = parse_etcd_version(shown)
    if version < (3, 4, 20):
        return f"etcd {shown} can block every read after an election"
    if version == (3, 4, 20) or (3, 5, 3) <= version < (3, 5, 5):
        return f"etcd {shown} can lose a write that it has acknowledged, if it is the only member"
    if (3, 5, 0) <= version < (3, 5, 3):
        return f"etcd {shown} can damage data when it crashes under load"
    if version == (3, 5, 5):
        return f"etcd {shown} can damage data when it crashes during defragmentation"
    if version >= (3, 8, 0) and not untested and os.environ.get(ALLOW_UNTESTED_ENV_VAR) != "1":
        return f"Quorate has not been tested with etcd {shown}; allow_untested_etcd in node.toml accepts it"
    return ""


def parse_version(text: str) -> str:
    """Parse the version, such as 3.4.23, from the output of `etcd --version`.

    Return "" for a pre-release or unrecognized output. A build suffix such as `+dfsg` is ignored.
    """
    found = re.search(r"^etcd Version: (\d+\.\d+\.\S+)\s*$", text, re.MULTILINE)
    return format_version(parse_etcd_version(found[1])) if found else ""
