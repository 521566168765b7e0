"""Check once a second that this node can reach the cluster's witness host.

The result is a `StorageProcessStatus`, so that a witness host is reported like a quorum disk.
"""

from __future__ import annotations

import contextlib
import datetime as dt
from typing import Final

from quorate.adapters.etcd.peers import PeerClient, PeerUnreachable
from quorate.certificates import parse_certificate
from quorate.control.cluster.users import EXPIRY_WARNING_DAYS
from quorate.model.base import replace
from quorate.model.problems import Problem, error, warning
from quorate.model.quorum.configuration import QuorumSpec
from quorate.node.config.paths import FilePaths
from quorate.node.store_client import tls_context
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import in_thread
from quorate.wire.quorum_channel import StorageProcessStatus

CHECK_INTERVAL_S: Final = 1.0
MAX_MISSED_WITNESS_PROBES: Final = 2


class WitnessHostMonitor:
    """Polls the witness host, and keeps the latest result in `storage_status`."""

    def __init__(self, file_paths: FilePaths) -> None:
        self.storage_status: StorageProcessStatus | None = None
        self.problem: Problem | None = None
        """A warning if the witness host has not renewed its certificate in time, or None."""
        self._file_paths = file_paths
        self._peers: PeerClient | None = None
        self._next_check_at = 0.0
        self._missed = 0
        self._member = ""

    async def aclose(self) -> None:
        """Close the connection to the witness host."""
        if self._peers is not None:
            await self._peers.aclose()
            self._peers = None

    async def check(self, spec: QuorumSpec) -> None:
        """Query the witness host's status, if the next check is due."""
        if spec.kind != "witness":
            self.storage_status = self.problem = None
            return
        if spec.member != self._member and self.storage_status is not None:
            self.storage_status = replace(self.storage_status, lacks_data=False)
        self._member = spec.member
        now = boot_time_s()
        if now < self._next_check_at:
            return
        self._next_check_at = now + CHECK_INTERVAL_S
        self._peers = self._peers or PeerClient(tls_context(self._file_paths.pki))
        try:
            response = await self._peers.probe(spec.path)
        except PeerUnreachable as problem:
            await self.aclose()  # the keys may have been replaced, so read them again at the next attempt
            self._missed += 1
            if self._missed >= MAX_MISSED_WITNESS_PROBES:
                remedy = "check that quorate witness serve runs on the witness host, and that this node can reach it"
                self.storage_status = StorageProcessStatus(
                    reached=False, code="witness_unreachable", problem=str(problem), remedy=remedy
                )
            return
        self._missed = 0
        end = (await in_thread(parse_certificate, response.certificate)).expires_at  # may import a large library
        expires_soon = (end - dt.datetime.now(dt.UTC)).days < EXPIRY_WARNING_DAYS
        self.problem = warning("witness_certificate_expires", where="quorum", at=end.date()) if expires_soon else None
        # If the witness host has no member yet, or has lost its data, it reports that itself.
        self.storage_status = StorageProcessStatus(
            reached=True,
            runs=response.runs,
            lacks_data=response.lacks_data_of(spec.member),
            problem=response.witness_message,
        )


async def check_witness_reachable(file_paths: FilePaths, address: str) -> tuple[Problem, ...]:
    """Probe a witness host from this node. Return a problem if it is unreachable, else an empty tuple."""
    async with contextlib.aclosing(PeerClient(tls_context(file_paths.pki))) as peers:
        try:
            await peers.probe(address)
        except PeerUnreachable as problem:
            return (error("witness_unreachable", where="witness", address=address, problem=problem),)
    return ()
