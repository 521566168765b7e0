"""The SDK `Context` for the conformance test of a resource type on a lab machine."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import override

from quorate.adapters.process.launcher import Launcher
from quorate.files.key_names import HEARTBEAT_KEY_BYTES
from quorate.lab.type_check.fake_cluster import NODE_NAME, FakeCluster
from quorate.model.resources.properties import PropertyValue
from quorate.resource_host.facilities.address_table import AddressTable
from quorate.resource_host.facilities.addresses import VirtualIpManager
from quorate.resource_host.facilities.derived_ca import DerivedCa
from quorate.resource_host.facilities.handles import HandlesClient
from quorate.resource_host.facilities.mounts import MountManager
from quorate.resource_host.facilities.processes import ProcessManager
from quorate.resource_host.facilities.program_socket import ProgramSocket
from quorate.resource_host.facilities.reservations import ScsiReservationManager
from quorate.resource_host.facilities.stored_values import StoredValuesClient
from quorate.resource_host.facilities.units import SystemdUnitManager
from quorate.sdk.memory import RecordingContext


class LabContext(RecordingContext):
    """An SDK `Context` that manages real processes, addresses and mounts, but has a fake cluster."""

    name = "trial"
    node = NODE_NAME

    def __init__(
        self, properties: Mapping[str, PropertyValue], secrets: Mapping[str, PropertyValue], launcher: Launcher
    ) -> None:
        super().__init__(properties, secrets)
        self.has_lease = True
        handles = HandlesClient("trial", None)
        environment = {"QUORATE_TOKEN": "1", "QUORATE_RESOURCE": self.resource_id, "QUORATE_RESOURCE_NAME": self.name}
        environment["QUORATE_NODE"] = NODE_NAME
        self._cluster = FakeCluster(properties)
        self.socket = ProgramSocket(Path("/run/quorate/trial.sock"), self._cluster.handle)
        self.processes = ProcessManager(
            self.resource_id,
            launcher,
            handles,
            self._lease_is_valid,
            lambda: environment,
            self.lines.append,
            self.socket,
        )
        self.address_table = AddressTable(None)
        self.addresses = VirtualIpManager(self.resource_id, self.address_table, handles, self._lease_is_valid, self.log)
        self.units = SystemdUnitManager(self.resource_id, handles, self._lease_is_valid, environment.copy, self.socket)
        self.mounts = MountManager(
            self.resource_id, handles, self._lease_is_valid, self.lines.append, self._cluster.handle
        )
        self.stored_values = StoredValuesClient(self._cluster.handle)
        key = os.urandom(HEARTBEAT_KEY_BYTES)
        self.authority = DerivedCa(self.resource_id, NODE_NAME, lambda: key)
        self.reservations = ScsiReservationManager(self.resource_id, self._lease_is_valid, self.lines.append)

    def _lease_is_valid(self) -> bool:
        return self.has_lease

    @override
    async def wait_until_ready(self) -> None:
        await self._cluster.reports.wait_until_ready()

    @override
    async def wait_until_finished(self, limit_ms: int) -> None:
        await self._cluster.reports.wait_until_finished(limit_ms / 1000)
