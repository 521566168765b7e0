"""A resource host in memory: it records what its resources report, log and start."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import override

from quorate.adapters import encryption
from quorate.ports.secret_keys import SecretKeys
from quorate.resource_host.facilities.bundle import Facilities
from quorate.resource_host.facilities.start_markers import StartMarkerStore
from quorate.resource_host.lifecycle.calls import CallTable
from quorate.resource_host.lifecycle.instance import Instance, ResourceHost
from quorate.resource_host.outages import OutageDetector
from quorate.resource_host.process_observer import ProcessObserver
from quorate.resource_host.secret_registry import SecretRegistry
from quorate.sdk.memory import (
    MemoryAddresses,
    MemoryAuthority,
    MemoryMounts,
    MemoryProcesses,
    MemoryReservations,
    MemoryUnits,
    MemoryValues,
    World,
)
from quorate.sdk.resource_type import LogLevel
from quorate.wire.host_channel import ReplicaReport, ReportedState, StateReport


class QuietHost(ResourceHost):
    """A host that records reports and log lines."""

    def __init__(self, secret_keys: SecretKeys | None = None) -> None:
        self.calls = CallTable()
        self.process_observer = ProcessObserver()
        self.outages = OutageDetector()
        self.known_secrets = SecretRegistry()
        self.secret_keys = secret_keys or encryption.keyring_from_text("")
        self.processes = MemoryProcesses(World())
        self.reports: list[StateReport] = []
        self.replicas: list[ReplicaReport] = []
        self.replica_directory = Path("/nowhere")
        self.start_notes = StartMarkerStore(Path("/nowhere"), Path("/nowhere"), "quiet")
        self.logged: list[tuple[str, str]] = []
        self.moved = asyncio.Event()

    @property
    def states(self) -> list[ReportedState]:
        return [report.state for report in self.reports]

    @override
    def report(self, state: StateReport | ReplicaReport) -> None:
        if isinstance(state, ReplicaReport):
            self.replicas.append(state)
        else:
            self.reports.append(state)
        self.moved.set()

    @override
    def handle_resume(self) -> None:
        pass

    @override
    def replica_file(self, resource_id: str) -> Path:
        return self.replica_directory / f"{resource_id}.json"

    @override
    def log(self, resource_id: str, level: LogLevel, text: str) -> None:
        self.logged.append((resource_id, text))

    @override
    def facilities(self, instance: Instance) -> Facilities:
        world = World()
        return Facilities(
            self.processes,
            MemoryAddresses(world),
            MemoryUnits(world),
            MemoryMounts(world),
            MemoryReservations(world),
            MemoryValues(),
            MemoryAuthority(),
            self._force_cleanup,
        )

    @override
    def set_active(self, resource_id: str, *, active: bool) -> None:
        pass

    @override
    def release_locks(self, instance: Instance) -> None:
        pass

    @override
    async def register_side_effects(self, instance: Instance) -> None:
        pass

    @override
    async def release_side_effects(self, instance: Instance) -> None:
        pass

    async def _force_cleanup(self) -> None:
        raise AssertionError("nothing of it stays")

    async def until_state(self, state: ReportedState) -> None:
        """Wait until this is the last state that a resource has reported."""
        async with asyncio.timeout(60):
            while self.states[-1:] != [state]:
                self.moved.clear()
                await self.moved.wait()
