"""Find the etcd binary, and build the command line of an etcd member.

`etcd_argv` explicitly sets every flag that Quorate depends on, because etcd's defaults can change between releases.
"""

from __future__ import annotations

import shutil
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Literal

from quorate.model.base import LocalValue
from quorate.model.quorum.etcd_versions import parse_etcd_version

ETCD_BINARY_ENV_VAR = "QUORATE_ETCD"
BUNDLED_BINARY = Path(sys.prefix) / "bin" / "etcd"
"""The etcd bundled with this version of Quorate. Installing a later package does not replace it."""

WATCH_PROGRESS_INTERVAL_MS = 400
"""Interval of progress notifications on an idle watch. `store.WATCH_IDLE_TIMEOUT_S` is longer, so one may be late."""

MAX_TXN_OPS = 2048
"""Maximum comparisons, and writes, per transaction. etcd's default of 128 is too low for a large cluster."""

MAX_REQUEST_BYTES = 1_572_864
"""Maximum request size: etcd's default, pinned because the writer relies on it when splitting at 1 MiB."""

QUOTA_BACKEND_BYTES = 2 * 1024**3
"""Backend size in bytes above which etcd raises the NOSPACE alarm.

Quorate's data take a few MiB. The rest is history that awaits compaction."""

SNAPSHOT_COUNT = 1_000
"""Number of Raft entries between snapshots.

etcd's default of 100,000 suits far larger machines. After the first snapshot, an empty member receives a snapshot
instead of log entries. That code path should run daily, not yearly, so that its bugs are found."""

BACKEND_BATCH_INTERVAL_MS = 500
"""Interval at which etcd commits to its backend database. A change is already durable once it is in the WAL."""


class MemberTls(LocalValue):
    """The paths of an etcd member's certificate, key and CA, for mutual TLS with both clients and peers."""

    certificate: Path
    key: Path
    authority: Path


class MemberSettings(LocalValue):
    """The settings of one etcd member.

    `client` and `peer` are its listen addresses, as `host:port` with IPv6 hosts in brackets. `initial_cluster` has the
    name and peer address of every member, including this one. `state` is "new" if these members bootstrap the cluster,
    and "existing" if this member joins it. `token` keeps different clusters apart.
    """

    name: str
    data_dir: Path
    client: str
    peer: str
    initial_cluster: tuple[tuple[str, str], ...]
    token: str
    state: Literal["new", "existing"] = "new"
    heartbeat_ms: int = 30
    election_ms: int = 270
    tls: MemberTls | None = None
    peers_from_anywhere: bool = False
    """True if peers need only a certificate of the cluster, and may send from any address.

    Two members on one machine need this setting, because the kernel then sends from the address of the receiver.
    """
    max_txn_ops: int = MAX_TXN_OPS
    quota_bytes: int = QUOTA_BACKEND_BYTES
    snapshot_count: int = SNAPSHOT_COUNT

    def __post_init__(self) -> None:
        if self.election_ms < 5 * self.heartbeat_ms:
            # etcd refuses to start if the election timeout is shorter than five heartbeats.
            raise ValueError(f"election {self.election_ms} ms is less than five heartbeats of {self.heartbeat_ms} ms")
        if self.name not in {name for name, _ in self.initial_cluster}:
            raise ValueError(f"member {self.name} is missing from its own initial cluster")


class EtcdBinaryNotFound(Exception):
    """Raised if this machine has no etcd binary. The message says what to install."""


def etcd_argv(settings: MemberSettings, binary: Path, version: str) -> list[str]:
    """Return an etcd member's command line. `version` is the binary's version, or empty if unknown."""
    is_new = parse_etcd_version(version) >= (3, 7)
    prefix = "" if is_new else "experimental-"
    scheme = "http" if settings.tls is None else "https"
    client, peer = f"{scheme}://{settings.client}", f"{scheme}://{settings.peer}"
    flags = {
        "name": settings.name,
        "data-dir": str(settings.data_dir),
        "listen-client-urls": client,
        "advertise-client-urls": client,
        "listen-peer-urls": peer,
        "initial-advertise-peer-urls": peer,
        "initial-cluster": ",".join(f"{name}={scheme}://{address}" for name, address in settings.initial_cluster),
        "initial-cluster-state": settings.state,
        "initial-cluster-token": settings.token,
        "heartbeat-interval": str(settings.heartbeat_ms),
        "election-timeout": str(settings.election_ms),
        # A member that returns from a partition must not depose a healthy leader.
        "pre-vote": "true",
        "strict-reconfig-check": "true",
        "snapshot-count": str(settings.snapshot_count),
        "backend-batch-interval": f"{BACKEND_BATCH_INTERVAL_MS}ms",
        "quota-backend-bytes": str(settings.quota_bytes),
        "max-txn-ops": str(settings.max_txn_ops),
        "max-request-bytes": str(MAX_REQUEST_BYTES),
        # The daemon triggers compaction, because only it knows which history the watches still need.
        "auto-compaction-retention": "0",
        **({"feature-gates": "InitialCorruptCheck=true"} if is_new else {f"{prefix}initial-corrupt-check": "true"}),
        f"{prefix}watch-progress-notify-interval": f"{WATCH_PROGRESS_INTERVAL_MS}ms",
        "logger": "zap",
        "log-outputs": "stderr",
        # etcd logs a warning for every request slower than 0.1 s, which would flood the log on a slow machine.
        "log-level": "error",
        **_tls_flags(settings.tls),
    }
    if settings.peers_from_anywhere:
        flags[f"{prefix}peer-skip-client-san-verification"] = "true"
    return [str(binary), *(f"--{flag}={value}" for flag, value in flags.items())]


def etcd_launch_command(settings: MemberSettings, binary: Path, version: str) -> tuple[str, ...]:
    """Return an etcd member's command line, prefixed with Go runtime settings that save CPU and memory.

    The settings are GOMAXPROCS=1 and GOGC=25.
    """
    return ("/usr/bin/env", "GOMAXPROCS=1", "GOGC=25", *etcd_argv(settings, binary, version))


def find_binary(environment: Mapping[str, str]) -> Path:
    """Return $QUORATE_ETCD if set, else the bundled etcd, else the etcd in PATH. May raise EtcdBinaryNotFound."""
    named = environment.get(ETCD_BINARY_ENV_VAR)
    # `which` also checks that the file may be executed
    found = shutil.which(named or BUNDLED_BINARY)
    if found is None and not named:
        found = shutil.which("etcd", path=environment.get("PATH"))
    if found is None:
        missing = (
            f"{ETCD_BINARY_ENV_VAR} names {named}, which cannot be executed" if named else "no etcd binary was found"
        )
        raise EtcdBinaryNotFound(f"{missing}: install etcd, or set {ETCD_BINARY_ENV_VAR} to the path of an etcd binary")
    return Path(found)


def _tls_flags(tls: MemberTls | None) -> dict[str, str]:
    if tls is None:
        return {}
    files = {"cert-file": tls.certificate, "key-file": tls.key, "trusted-ca-file": tls.authority}
    flags = {f"{role}{flag}": str(path) for role in ("", "peer-") for flag, path in files.items()}
    return flags | {"client-cert-auth": "true", "peer-client-cert-auth": "true"}
