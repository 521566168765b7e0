"""Collects the states, settings, system information and logs of all nodes into a support bundle.

Each node masks its secrets before sending data. The bundle also has one merged log, corrected for clock skew.
"""

from __future__ import annotations

import gzip
import io
import json
import os
import tarfile
from collections.abc import Awaitable, Callable, Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from quorate.client.connection import Connection
from quorate.client.errors import CallFailed
from quorate.model.base import MutableState, Value, encode_all_fields
from quorate.model.problems import Refused, error
from quorate.model.text.formatting import pluralize
from quorate.runtime import file_status
from quorate.schema import api
from quorate.schema.api_operation import ApiOperation, NoInput
from quorate.schema.objects import ClusterStatus
from quorate.schema.support import LogRequest

COLLECTED_OPERATIONS: Final[tuple[ApiOperation[NoInput, Value], ...]] = (
    api.SHOW_CLUSTER,
    api.LIST_RESOURCES,
    api.SHOW_QUORUM,
    api.LIST_PATHS,
    api.LIST_PROPERTIES,
    api.LIST_INCIDENTS,
    api.LIST_HISTORY,
    api.LIST_OPERATIONS,
    api.LIST_CHECKS,
    api.LIST_ALERTS,
    api.LIST_ALERT_RECEIVERS,
)


class SupportArchive(MutableState):
    """Collects the files of a support bundle, and writes them as a tar archive."""

    connection: Connection
    limit_bytes: int
    """The maximum total size of the compressed logs."""
    since_s: float
    """The Unix time before which log lines are left out if possible."""
    report: Callable[[str], None]
    """Called with each progress message."""
    files: dict[str, bytes] = {}
    missing: list[str] = []
    """What could not be collected, with the reason."""
    clock_offsets_s: dict[str, float] = {}
    """How far the clock of each node is ahead of this machine's clock, in seconds."""

    async def create(self, path: Path) -> None:
        """Collect everything, and write it to a new file. Raise Refused if the file exists or cannot be written."""
        unusable = Refused([error("support_target_unusable", where="to", path=path)])
        if file_status.exists(path) or not file_status.is_dir(path.absolute().parent):  # noqa: ASYNC240 - a local file
            raise unusable
        await self._collect()
        try:
            self._write(path)
        except OSError as problem:
            raise unusable from problem

    async def _collect(self) -> None:
        """Fetch diagnostics from the cluster and all nodes. Failed requests are recorded in `missing`."""
        for operation in COLLECTED_OPERATIONS:
            name = operation.path.rpartition("/")[2]
            self.report(f"asking for {name}")
            if (answer := await self._try(name, self.connection.send(operation()))) is None:
                continue
            self.files[f"cluster/{name}.json"] = encode_all_fields(answer)
        status = await self.connection.send(api.SHOW_CLUSTER())
        for number, node in enumerate(status.nodes):
            self.report(f"asking {node.name}, {number + 1} of {len(status.nodes)}")
            await self._try(node.name, self._collect_node(node.name, len(status.nodes)))
        self.files["timeline.txt"] = "".join(self._timeline()).encode()
        self.files["README.txt"] = self._readme(status).encode()

    async def _try[T](self, what: str, work: Awaitable[T]) -> T | None:
        try:
            return await work
        except (CallFailed, Refused) as problem:
            self.missing.append(f"{what}: {problem}")
            return None

    async def _collect_node(self, node: str, nodes: int) -> None:
        began_s = now_s()
        machine = await self.connection.send(api.DESCRIBE_MACHINE(node))
        self.clock_offsets_s[node] = machine.time_s - (began_s + now_s()) / 2
        for name, text in machine.facts.items():
            self.files[f"{node}/{name}"] = text.encode()
        left, ends = self.limit_bytes // nodes, {log.name: log.size_bytes for log in machine.logs}
        parts: dict[str, list[bytes]] = {name: [] for name in ends}
        while left > 0 and any(ends.values()):
            for name in [name for name, end in ends.items() if end]:
                part = await self.connection.send(api.READ_NODE_LOG(node, body=LogRequest(name=name, end=ends[name])))
                content = gzip.decompress(part.text)
                parts[name].insert(0, content)
                left -= len(part.text)
                ends[name] = 0 if _began_before(content, self.since_s) else min(part.start, ends[name] - 1)
                if left <= 0:
                    break
        for name, texts in parts.items():
            self.files[f"{node}/logs/{name}"] = b"".join(texts)

    def _timeline(self) -> Iterator[str]:
        lines = list[tuple[float, str, str]]()
        for name, text in self.files.items():
            node, _, log = name.partition("/logs/")
            if log not in {"service.log", "service.log.1", "journal.log"}:
                continue
            for line in text.splitlines():
                if (found := _parse_log_line(line)) is not None:
                    lines.append((found[0] - self.clock_offsets_s[node], node, found[1]))
        width = max(map(len, self.clock_offsets_s), default=0)
        for at_s, node, words in sorted(lines, key=lambda line: line[:2]):
            yield f"{datetime.fromtimestamp(at_s, UTC):%Y-%m-%d %H:%M:%S.%f}  {node:{width}}  {words}\n"

    def _readme(self, status: ClusterStatus) -> str:
        lines = [f"Support archive of cluster {status.name}, made {datetime.now(UTC):%Y-%m-%d %H:%M} UTC.", ""]
        lines += [
            "Stored secrets and private keys were replaced by ***, where Quorate could recognise them.",
            "Ordinary properties and all other output of your programs are unchanged.",
            "So read the archive before you send it to others.",
            "",
        ]
        lines += [f"{name:40} {len(content):>10} bytes" for name, content in sorted(self.files.items())]
        lines += ["", "Clocks, compared with the machine on which this archive was made:"]
        lines += [f"  {node}: {offset_s:+.3f} s" for node, offset_s in self.clock_offsets_s.items()]
        if self.missing:
            lines += ["", "Missing:", *(f"  {line}" for line in self.missing)]
        return "\n".join(lines) + "\n"

    def _write(self, path: Path) -> None:
        """Write the archive to a new file with mode 0600. May raise OSError."""
        with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as target:
            try:
                with tarfile.open(fileobj=target, mode="w:gz") as archive:
                    for name, content in sorted(self.files.items()):
                        entry = tarfile.TarInfo(f"{path.name.partition('.')[0]}/{name}")
                        entry.size, entry.mtime, entry.mode = len(content), int(now_s()), 0o600
                        archive.addfile(entry, io.BytesIO(content))
            except BaseException:
                path.unlink()  # an incomplete archive would mislead its reader
                raise

    def summary(self) -> str:
        """Return a one-line summary with the numbers of nodes, files and timeline lines."""
        lines = self.files.get("timeline.txt", b"").count(b"\n")
        found = (
            pluralize(len(self.clock_offsets_s), "node"),
            pluralize(len(self.files), "file"),
            pluralize(lines, "line"),
        )
        return f"{', '.join(found)} in the timeline"


def now_s() -> float:
    """Return the current Unix time."""
    return datetime.now(UTC).timestamp()


def _parse_log_line(line: bytes) -> tuple[float, str] | None:
    try:
        if not line.startswith(b"{"):
            stamp, _, words = line.decode(errors="replace").partition(" ")
            return datetime.fromisoformat(stamp).timestamp(), words
        entry = json.loads(line)
        at = datetime.fromisoformat(entry.pop("timestamp")).timestamp()
    except ValueError, KeyError, AttributeError, TypeError:
        return None
    event, detail = entry.pop("event", ""), entry.pop("detail", "")
    others = " ".join(f"{name}={value}" for name, value in entry.items() if name not in {"at_s", "level"})
    return at, " ".join(filter(None, (entry.get("level", ""), event, str(detail), others)))


def _began_before(text: bytes, since_s: float) -> bool:
    first = next((found for line in text.splitlines()[:50] if (found := _parse_log_line(line)) is not None), None)
    return first is not None and first[0] < since_s
