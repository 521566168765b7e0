"""Collect troubleshooting data: diagnostics of this machine, and its logs.

Administrators may share this data, so the cluster's current secrets are masked. When the log of one resource is
requested, only that resource's secrets are masked.
"""

from __future__ import annotations

import gzip
import itertools
import json
import os
import re
import time
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from quorate.control.execution.secret_values import SecretHolder, secret_associated_data
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue, replace
from quorate.model.problems import Refused, error, quote_name
from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.units import unit_name_of_type
from quorate.model.resources.workload import ResourceSpec
from quorate.model.security.secret_mask import MIN_SUBSTRING_MASK_BYTES, SecretMask
from quorate.model.security.secret_rule import substrings_to_mask
from quorate.node.config.paths import FilePaths
from quorate.ports.secret_keys import DecryptionError, SecretKeys
from quorate.ports.worker import Worker
from quorate.runtime import file_status
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.threads import in_thread
from quorate.schema.support import (
    LogChunk,
    LogFile,
    LogLine,
    LogRequest,
    MachineDescription,
    ResourceLog,
    ResourceLogRequest,
)

LOG_CHUNK_BYTES: Final = 1 << 21
"""The uncompressed size of a log chunk. A node's response is limited to 1 MiB, and logs compress tenfold."""
COMMAND_TIMEOUT_S: Final = 5.0
MAX_OUTPUT_BYTES: Final = 32 << 20
DIAGNOSTIC_COMMANDS: Final = {
    "addresses.txt": ("ip", "address"),
    "routes.txt": ("ip", "route"),
    "disks.txt": ("df", "-h"),
    "mounts.txt": ("findmnt", "--real"),
    "processes.txt": ("ps", "-eo", "pid,ppid,user,pcpu,pmem,etime,comm"),
    "time.txt": ("timedatectl",),
}
"""The diagnostic commands, by output file name. Process arguments are omitted: they could contain passwords."""
DIAGNOSTIC_FILES: Final = {
    "system.txt": "/etc/os-release",
    "load.txt": "/proc/loadavg",
    "memory.txt": "/proc/meminfo",
    "pressure.txt": "/proc/pressure/io",
}
JOURNAL_LOG_NAME: Final = "journal.log"
MAX_JOURNAL_ENTRIES: Final = 5000
MAX_RESOURCE_LOG_LINES: Final = 1000
MAX_LINE_LENGTH: Final = 500
"""The limits of a resource's log, so that a node's response fits into 1 MiB."""
_OWN_TIME: Final = re.compile(r"^\d{4}-\d\d-\d\dT[\d:.]+Z ")
_PRIVATE_KEY: Final = re.compile(
    r"-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(-----END [A-Z ]*PRIVATE KEY-----|\Z)", re.DOTALL
)


class SupportDataCollector:
    """Reads one node's diagnostics and logs."""

    def __init__(self, file_paths: FilePaths, view: ClusterView, secret_keys: SecretKeys, worker: Worker) -> None:
        self._paths, self._view, self._secret_keys = file_paths, view, secret_keys
        self._worker = worker

    async def describe(self, node: str, time_s: float) -> MachineDescription:
        """Return this machine's diagnostics, and the names of its logs."""
        reader = self._reader()
        diagnostics, logs = await in_thread(lambda: (reader.diagnostics(), tuple(reader.logs())))
        return MachineDescription(node=node, time_s=time_s, facts=diagnostics, logs=logs)

    async def read_log(self, request: LogRequest) -> LogChunk:
        """Return the chunk of a log that ends at offset `request.end`. Raises Refused if there is no such log."""
        return await self._worker.run(self._reader().read_log, request)

    async def read_resource_log(self, request: ResourceLogRequest) -> ResourceLog:
        """Return a resource's newest lines from the daemon's log, and from its unit's journal."""
        known = self._view.stored_resources.get(strip_instance_suffix(request.resource))
        if known is None:
            return ResourceLog()
        return await self._worker.run(self._reader().resource_log, request, known.record)

    def _reader(self) -> _Reader:
        holders: list[SecretHolder] = [known.record for known in self._view.stored_resources.values()]
        holders += [known.record for known in self._view.fence_devices.values()]
        holders += [known.record for known in self._view.alert_receivers.values()]
        return _Reader(self._paths, tuple(holder for holder in holders if holder.secrets), self._secret_keys)


class _Reader(LocalValue):
    _paths: FilePaths
    _holders: tuple[SecretHolder, ...]
    _secret_keys: SecretKeys

    def resource_log(self, request: ResourceLogRequest, resource: ResourceSpec) -> ResourceLog:
        maximum = min(max(request.limit, 1), MAX_RESOURCE_LOG_LINES)
        found = list(itertools.islice(_logged_lines(self._paths.log, request), maximum))
        if unit := unit_name_of_type(resource.type):
            entries = _journal(unit, maximum, f"--since=@{(max(request.after_us, 0) + 1) / 1_000_000:.6f}")
            found += (LogLine(at_us=at_us, text=text) for at_us, text in entries)
        newest = sorted(found, key=lambda line: line.at_us)[-maximum:]
        mask = self._mask_of([resource] if newest else [])
        shown = (replace(line, text=mask_secrets(line.text, mask)[:MAX_LINE_LENGTH]) for line in newest)
        return ResourceLog(lines=tuple(shown))

    def diagnostics(self) -> dict[str, str]:
        found = {name: _output(argv) for name, argv in DIAGNOSTIC_COMMANDS.items()}
        found |= {name: _content(Path(path)) for name, path in DIAGNOSTIC_FILES.items()}
        found["node.toml"] = re.sub(r"://.*@", "://***@", _content(self._paths.settings))  # the password of a proxy
        mask = self._secrets()
        return {name: mask_secrets(text, mask) for name, text in found.items() if text}

    def logs(self) -> Iterable[LogFile]:
        for path in sorted(one for name in ("*.log", "*.log.1") for one in file_status.glob(self._paths.log, name)):
            if file_status.is_file(path) and not file_status.is_symlink(path):
                yield LogFile(name=path.name, size_bytes=path.stat().st_size)
        now_us = time.time_ns() // 1000
        if _own_journal(now_us, 1):
            yield LogFile(name=JOURNAL_LOG_NAME, size_bytes=now_us)

    def read_log(self, request: LogRequest) -> LogChunk:
        if request.name not in {log.name for log in self.logs()}:
            raise Refused([error("log_unknown", where="name", name=quote_name(request.name))])
        if request.name == JOURNAL_LOG_NAME:
            entries = _own_journal(request.end, MAX_JOURNAL_ENTRIES)
            has_all = len(entries) < MAX_JOURNAL_ENTRIES
            while len(entries) > 1 and sum(len(line) for _, line in entries) > LOG_CHUNK_BYTES:
                entries, has_all = entries[len(entries) // 2 :], False
            return self._part(0 if has_all else entries[0][0], "".join(line for _, line in entries))
        with (self._paths.log / request.name).open("rb") as log:
            end = min(request.end, os.fstat(log.fileno()).st_size)
            start = max(0, end - LOG_CHUNK_BYTES)
            log.seek(start)
            text = log.read(end - start)
        first = text.find(b"\n") + 1
        if start and first < len(text):  # the next part ends with the rest of this line; a very long line is cut
            start, text = start + first, text[first:]
        return self._part(start, text.decode(errors="replace"))

    def _part(self, start: int, text: str) -> LogChunk:
        clean = mask_secrets(text, self._secrets())
        return LogChunk(start=start, text=gzip.compress(clean.encode()))

    def _secrets(self) -> SecretMask:
        """Return a mask that hides all secrets that this node can decrypt. Use it only in output for admins."""
        return self._mask_of(self._holders)

    def _mask_of(self, holders: Iterable[SecretHolder]) -> SecretMask:
        found = set[str]()
        for holder in holders:
            for name, secret in holder.secrets.items():
                try:
                    value = (
                        self._secret_keys.open(secret, secret_associated_data(holder, name))
                        if not secret.missing
                        else ""
                    )
                except DecryptionError:
                    continue
                found.update(substrings_to_mask(value), substrings_to_mask(value, has_names=isinstance(value, list)))
        # A short secret would be found in times and addresses, and the gaps there would reveal it.
        return SecretMask(part for part in found if len(part) >= MIN_SUBSTRING_MASK_BYTES)


def mask_secrets(text: str, secrets: SecretMask) -> str:
    """Return the text with these secrets and all private keys replaced by `***`."""
    return secrets.mask(_PRIVATE_KEY.sub("***", text))


def _logged_lines(directory: Path, request: ResourceLogRequest) -> Iterator[LogLine]:
    needle = f'"resource": "{request.resource}'.encode()  # an instance's ID has this prefix too
    for name in ("service.log", "service.log.1"):
        try:
            with (directory / name).open("rb") as log:
                log.seek(max(0, os.fstat(log.fileno()).st_size - LOG_CHUNK_BYTES))
                lines = [line for line in log.read(LOG_CHUNK_BYTES).splitlines() if needle in line]
        except OSError:
            continue
        for line in reversed(lines):
            try:
                entry = json.loads(line)
                at_us = round(datetime.fromisoformat(entry["timestamp"]).timestamp() * 1_000_000)
                found = LogLine(at_us=at_us, level=entry["level"], text=entry["text"])
            except ValueError, KeyError:  # the line is truncated, or is another event
                continue
            if at_us <= request.after_us:
                return
            yield found


def _own_journal(end_us: int, maximum: int) -> list[tuple[int, str]]:
    """Return the `quorate` unit's last journal entries before `end_us`, as (microseconds, timestamped line)."""
    found = list[tuple[int, str]]()
    for at_us, text in _journal("quorate", maximum, f"--until=@{(end_us - 1) / 1_000_000:.6f}"):
        stamp = datetime.fromtimestamp(at_us / 1_000_000, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        found.append((at_us, f"{stamp} {_OWN_TIME.sub('', text)}\n"))
    return found


def _journal(unit: str, maximum: int, period: str) -> list[tuple[int, str]]:
    """Return a systemd unit's last `maximum` journal entries in chronological order; empty without systemd.

    Each entry is (Unix time in microseconds, text). `period` is a journalctl option that limits the time range.
    """
    argv = ("journalctl", f"--unit={unit}", "--quiet", "--output=json", "--reverse", f"--lines={maximum}", period)
    found = list[tuple[int, str]]()
    for line in _output(argv).splitlines():
        if line.startswith("{"):  # other lines are problems of journalctl
            entry = json.loads(line)
            at_us, message = int(entry["__REALTIME_TIMESTAMP"]), entry.get("MESSAGE")
            found.append(
                (at_us, bytes(message).decode(errors="replace") if isinstance(message, list) else str(message))
            )
    return found[::-1]


def _output(argv: tuple[str, ...]) -> str:
    try:
        result = ChildProgram(argv, timeout_s=COMMAND_TIMEOUT_S, max_bytes=MAX_OUTPUT_BYTES).run_blocking()
    except OSError as problem:
        return f"{argv[0]}: {problem}\n"
    if result.status is None:
        whole_lines = result.output[: result.output.rfind(b"\n") + 1]
        return f"{whole_lines.decode(errors='replace')}{argv[0]} {result.summary}\n"
    return (result.output + result.errors).decode(errors="replace")


def _content(path: Path) -> str:
    try:
        return path.read_text(errors="replace")
    except OSError:
        return ""
