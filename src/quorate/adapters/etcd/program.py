"""The settings of a member, which is a process of etcd: its binary and its command line.

Nobody configures etcd by hand. Therefore `argv` writes out each flag that Quorate depends on: a default that changes
between releases could break the promises of Quorate. etcd 3.7 has other names for three of them. The
sentinel starts and ends the process of etcd.
"""

from __future__ import annotations

import shutil
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Literal

from quorate.model.base import LocalValue
from quorate.model.etcd_versions import numbers

BINARY_ENVIRONMENT = "QUORATE_ETCD"
BUNDLED_BINARY = Path(sys.prefix) / "bin" / "etcd"
"""The etcd in the folder of this version of Quorate. A later package does not change it."""

PROGRESS_INTERVAL_MS = 400
"""The time between two progress messages of a watch without changes. `store.WATCH_SILENCE_S` is longer than this time,
so that one message may be late."""

MAX_TXN_OPS = 2048
"""The largest number of guards, and also of writes, in one transaction.

This number is enough for the writes of one step in a cluster of full size. The default of etcd is 128.
"""

MAX_REQUEST_BYTES = 1_572_864
"""The largest size of a request in bytes. The value is the default of etcd. It is set here because the writer splits
its requests at 1 MiB, and so depends on this limit."""

QUOTA_BYTES = 2 * 1024**3
"""The size of the database above which etcd raises the alarm NOSPACE, in bytes.

The data of Quorate are a few MiB. The rest of the database is history, until this history is deleted.
"""

SNAPSHOT_COUNT = 1_000
"""The number of log entries after which a member of etcd writes a snapshot.

The default of etcd is 100,000, for far larger machines. After the first snapshot, an empty member gets a snapshot
instead of log entries. This should happen every day and not once a year, so that faults in it are found.
"""

BATCH_INTERVAL_MS = 500
"""How often etcd copies the changes from its log into its database file. A change is durable when it is in the log."""


class MemberTls(LocalValue):
    """The paths of a member's certificates and key.

    One authority signs the certificates of clients and peers. Both sides of a connection must show a certificate.
    """

    certificate: Path
    key: Path
    authority: Path


class MemberSettings(LocalValue):
    """The settings of one member of the cluster database.

    `client` and `peer` are the addresses at which the member listens for clients and for other members. Addresses are
    `host:port`, with an IPv6 host in brackets. Times are in milliseconds. `initial_cluster` contains the
    name and the peer address of every member, also of this one. `state` is "new" if these members form the cluster
    together, and "existing" if this member joins it. `token` separates the members of different clusters.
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
    quota_bytes: int = QUOTA_BYTES
    snapshot_count: int = SNAPSHOT_COUNT

    def __post_init__(self) -> None:
        if self.election_ms < 5 * self.heartbeat_ms:
            # etcd itself does not start if the election time is shorter than five heartbeats.
            raise ValueError(f"election {self.election_ms} ms is less than five heartbeats of {self.heartbeat_ms} ms")
        if self.name not in {name for name, _ in self.initial_cluster}:
            raise ValueError(f"member {self.name} is missing from its own initial cluster")


class EtcdMissing(Exception):
    """Raised if this machine has no etcd binary. The message says what to install."""


def argv(settings: MemberSettings, binary: Path, version: str) -> list[str]:
    """Return the command line that runs this member. `version` is that of the binary, or empty if it is not known."""
    is_new = numbers(version) >= (3, 7)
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
        # A member that returns after a network failure must not replace a leader that all other members hear.
        "pre-vote": "true",
        "strict-reconfig-check": "true",
        "snapshot-count": str(settings.snapshot_count),
        "backend-batch-interval": f"{BATCH_INTERVAL_MS}ms",
        "quota-backend-bytes": str(settings.quota_bytes),
        "max-txn-ops": str(settings.max_txn_ops),
        "max-request-bytes": str(MAX_REQUEST_BYTES),
        # Only the service knows which history the watches still need. Therefore it starts each compaction.
        "auto-compaction-retention": "0",
        **({"feature-gates": "InitialCorruptCheck=true"} if is_new else {f"{prefix}initial-corrupt-check": "true"}),
        f"{prefix}watch-progress-notify-interval": f"{PROGRESS_INTERVAL_MS}ms",
        "logger": "zap",
        "log-outputs": "stderr",
        # etcd logs a warning of every request that takes longer than 0.1 s. A slow machine would fill its log.
        "log-level": "error",
        **_tls_flags(settings.tls),
    }
    if settings.peers_from_anywhere:
        flags[f"{prefix}peer-skip-client-san-verification"] = "true"
    return [str(binary), *(f"--{flag}={value}" for flag, value in flags.items())]


def command(settings: MemberSettings, binary: Path, version: str) -> tuple[str, ...]:
    """Return the command line of `argv`, with settings that let etcd use less processor time and memory.

    With one scheduler thread, an idle leader needs a quarter less time. The earlier collection of garbage saves about
    half of the memory (decision 0205).
    """
    return ("/usr/bin/env", "GOMAXPROCS=1", "GOGC=25", *argv(settings, binary, version))


def find_binary(environment: Mapping[str, str]) -> Path:
    """Return the path of the etcd binary.

    Raises EtcdMissing. The first of these binaries is used: the one that the environment names, the bundled one, the
    one in PATH.
    """
    named = environment.get(BINARY_ENVIRONMENT)
    # `which` also checks that the file may be executed
    found = shutil.which(named or BUNDLED_BINARY)
    if found is None and not named:
        found = shutil.which("etcd", path=environment.get("PATH"))
    if found is None:
        missing = (
            f"{BINARY_ENVIRONMENT} names {named}, which cannot be executed" if named else "no etcd binary was found"
        )
        raise EtcdMissing(f"{missing}: install etcd, or set {BINARY_ENVIRONMENT} to the path of an etcd binary")
    return Path(found)


def _tls_flags(tls: MemberTls | None) -> dict[str, str]:
    if tls is None:
        return {}
    files = {"cert-file": tls.certificate, "key-file": tls.key, "trusted-ca-file": tls.authority}
    flags = {f"{role}{flag}": str(path) for role in ("", "peer-") for flag, path in files.items()}
    return flags | {"client-cert-auth": "true", "peer-client-cert-auth": "true"}
