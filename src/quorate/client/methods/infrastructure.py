"""The client's methods for the quorum, networks and fence devices."""

from __future__ import annotations

from typing import Unpack

from quorate.client.changes import Options, Pending, Properties, Subject
from quorate.client.modes import Mode, method
from quorate.schema import api
from quorate.schema.changes import PropertyChange, RenameRequest
from quorate.schema.fencing import (
    FenceDeviceChange,
    FenceDeviceList,
    FenceDeviceView,
    FenceTestResult,
    NewFenceDevice,
    PowerOffTestRequest,
)
from quorate.schema.networks import HeartbeatPathMatrix
from quorate.schema.objects import InterfaceView, NetworkView
from quorate.schema.quorum import QuorumRequest, QuorumView, QuorumWhatIfResponse


class Quorum[M: Mode](Subject[M]):
    """`quorate quorum`: which part of the cluster may continue after a failure."""

    @method
    async def show(self) -> QuorumView:
        """Return the quorum model and the voters."""
        return await self._connection.send(api.SHOW_QUORUM())

    @method
    async def without(self, *voters: str) -> QuorumWhatIfResponse:
        """Check if the cluster would keep its quorum without these nodes. `quorum` stands for the quorum resource."""
        return await self._connection.send(api.CHECK_QUORUM_WITHOUT(without=",".join(voters)))

    @method
    async def set(self, change: QuorumRequest, **options: Unpack[Options]) -> Pending[M]:
        """Change the quorum model, its storage or its witness. Fields that are None stay unchanged."""
        return await self._change(api.SET_QUORUM(body=change), options)


class Networks[M: Mode](Subject[M]):
    """`quorate network`: the networks between the nodes, and their network interfaces."""

    @method
    async def list(self) -> tuple[NetworkView, ...]:
        """Return all networks with their states."""
        return (await self._connection.send(api.LIST_NETWORKS())).networks

    @method
    async def show(self, name: str) -> NetworkView:
        """Return a network with its state."""
        return await self._connection.send(api.SHOW_NETWORK(name))

    @method
    async def paths(self) -> HeartbeatPathMatrix:
        """Return which nodes receive each other's heartbeats on each network, with latency and packet loss."""
        return await self._connection.send(api.LIST_PATHS())

    @method
    async def set(self, name: str, properties: Properties, **options: Unpack[Options]) -> Pending[M]:
        """Set properties of a network, such as `{"role": "cluster"}`. None restores a default.

        Raise Refused if the nodes would lose their last working network.
        """
        return await self._change(api.CHANGE_NETWORK(name, body=PropertyChange(properties={**properties})), options)

    @method
    async def rename(self, name: str, new_name: str, **options: Unpack[Options]) -> Pending[M]:
        """Rename a network."""
        return await self._change(api.RENAME_NETWORK(name, body=RenameRequest(name=new_name)), options)

    @method
    async def interfaces(self) -> tuple[InterfaceView, ...]:
        """Return the network interfaces of all nodes."""
        return (await self._connection.send(api.LIST_INTERFACES())).interfaces

    @method
    async def interface(self, name: str) -> InterfaceView:
        """Return a network interface. Its name has the form `node1 - eth0`."""
        return await self._connection.send(api.SHOW_INTERFACE(name))

    @method
    async def set_interface(self, name: str, properties: Properties, **options: Unpack[Options]) -> Pending[M]:
        """Set properties of a network interface. It has only a `description`."""
        return await self._change(api.CHANGE_INTERFACE(name, body=PropertyChange(properties={**properties})), options)


class FenceDevices[M: Mode](Subject[M]):
    """`quorate fence`: fence devices (STONITH), which power off unreachable nodes."""

    @method
    async def list(self) -> FenceDeviceList:
        """Return all fence devices, and the nodes that have none."""
        return await self._connection.send(api.LIST_FENCE_DEVICES())

    @method
    async def show(self, name: str) -> FenceDeviceView:
        """Return a fence device, with the names but not the values of its secrets."""
        return await self._connection.send(api.SHOW_FENCE_DEVICE(name))

    @method
    async def create(self, new: NewFenceDevice, **options: Unpack[Options]) -> Pending[M]:
        """Create a fence device. Raise Refused with all invalid values."""
        return await self._change(api.CREATE_FENCE_DEVICE(body=new), options)

    @method
    async def set(self, name: str, change: FenceDeviceChange, **options: Unpack[Options]) -> Pending[M]:
        """Change a fence device. What the change omits stays unchanged."""
        return await self._change(api.CHANGE_FENCE_DEVICE(name, body=change), options)

    @method
    async def test_power_off(self, name: str, node: str, **options: Unpack[Options]) -> Pending[M]:
        """Really power a drained node off and on with this device, without asking for confirmation.

        A fenced pair and `without_majority=keep_running` rely only on devices that have passed this test.
        """
        return await self._change(api.TEST_POWER_OFF(name, body=PowerOffTestRequest(node=node)), options)

    @method
    async def test(self, name: str, *, accept: bool = True) -> FenceTestResult:
        """Test a fence device without powering anything off. A failure does not raise: check `succeeded`.

        With `accept`, a device that passes counts again for the nodes that have got a new machine.
        """
        return await self._connection.send(api.ACCEPT_FENCE_DEVICE(name) if accept else api.TEST_FENCE_DEVICE(name))

    @method
    async def delete(self, name: str, **options: Unpack[Options]) -> Pending[M]:
        """Delete a fence device with its secrets."""
        return await self._change(api.DELETE_FENCE_DEVICE(name), options)
