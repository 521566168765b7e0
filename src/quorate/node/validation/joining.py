"""Validate machines that want to join a running cluster, by testing them against its existing nodes.

The existing nodes need no SSH: they are queried through the API, and reply to probes on the heartbeat port.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Iterable, Mapping
from functools import cached_property
from typing import Final

from quorate.core.validation.measurements import Measurements
from quorate.model.base import LocalValue, replace
from quorate.model.cluster.enrolment import EnrolmentRequest
from quorate.node.config.settings import Settings
from quorate.runtime.threads import in_thread
from quorate.schema.objects import ClusterStatus
from quorate.schema.probes import JoinValidationRequest, JoinValidationResponse, ProbePlan, ProbeTarget
from quorate.schema.validation import MachineInventory, ValidationReport

HEARTBEAT_NETWORK_ROLES: Final = ("cluster", "both")


class RunningCluster(LocalValue, dict=True):
    """The existing cluster against which prospective nodes are validated."""

    status: ClusterStatus
    report: ValidationReport
    """The validation report of the existing nodes."""
    permit: str
    """The hex token that authorizes probe packets, so that the nodes' sentinels reply to them."""
    send: Callable[[JoinValidationRequest], JoinValidationResponse]
    """Sends the request to the cluster. It blocks, and raises the client's errors."""
    node_name: str = ""
    """The name under which the machine will join. Empty: its host name."""
    replaces: bool = False
    """True if the machine will replace the node with this name."""

    @cached_property
    def nodes(self) -> dict[str, MachineInventory]:
        """The inventory of each node that has responded, listing only the addresses that carry heartbeats."""
        carrying = {network.name for network in self.status.networks if network.role in HEARTBEAT_NETWORK_ROLES}
        used = {
            node.name: {address for network, address in node.addresses.items() if network in carrying}
            for node in self.status.nodes
        }
        return {
            machine.name: replace(
                machine.facts,
                addresses=tuple(one for one in machine.facts.addresses if one.address in used[machine.name]),
            )
            for machine in self.report.machines
            if machine.facts is not None
        }

    @cached_property
    def fabric_addresses(self) -> dict[str, str]:
        """The fabric address of each node. Empty if the cluster was created with --no-fabric."""
        nodes = (node for node in self.status.nodes if node.fabric_address not in {"", *node.addresses.values()})
        return {node.name: node.fabric_address for node in nodes}

    def target(self, name: str, addresses: Mapping[str, str], settings: Settings) -> ProbeTarget:
        """Return the addresses and ports at which to probe an existing node. Its etcd ports are not probed."""
        api_port = next(node.api_port for node in self.status.nodes if node.name == name)
        return ProbeTarget(
            host_name=self.nodes[name].host_name,
            addresses=dict(addresses),
            udp_port=settings.heartbeat_port,
            tcp_ports=(api_port,),
            permit=self.permit,
            # The node has one fabric address, so the replies can take only one network.
            fabric_addresses=dict.fromkeys(list(addresses)[:1], fabric)
            if (fabric := self.fabric_addresses.get(name))
            else {},
        )

    async def check(self, plan: ProbePlan, machines: Mapping[str, MachineInventory]) -> JoinValidationResponse:
        """Have the cluster's nodes probe the joining machines, and ask whether the cluster would admit them."""
        port = plan.machines[0].udp_port
        requests = {name: replace(self._request(facts), heartbeat_port=port) for name, facts in machines.items()}
        return await in_thread(self.send, JoinValidationRequest(plan=plan, machines=requests, replaces=self.replaces))

    def _request(self, facts: MachineInventory) -> EnrolmentRequest:
        return EnrolmentRequest(
            secret="",
            certificate_request="",
            name=self.node_name or facts.host_name.partition(".")[0],
            networks={
                network.name: address
                for network in self.status.networks
                if (address := _address_in(network.prefixes, facts))
            },
            version=facts.quorate,
            release=facts.release,
            lowest_release=facts.lowest_release,
            etcd=facts.etcd,
        )

    def merge_measurements(
        self, measured: Measurements, joining: Iterable[str], response: JoinValidationResponse | None
    ) -> Measurements:
        """Merge the measurements of the prospective nodes with those of the cluster's existing nodes."""
        known = {machine.name: machine for machine in self.report.machines}
        refusals = response.refusals if response is not None else {}
        names = {name: one.names for name, one in response.sent.items()} if response is not None else {}
        return replace(
            measured,
            machines={**{name: one.facts for name, one in known.items() if one.facts is not None}, **measured.machines},
            unreachable={
                **{name: "no response" for name, one in known.items() if one.facts is None},
                **measured.unreachable,
            },
            clocks_s={**{name: one.clock_ahead_s for name, one in known.items() if one.facts}, **measured.clocks_s},
            names={**names, **measured.names},
            cluster=self.status.name,
            cluster_problems=self.status.problems,
            votes=len(self.status.store.voters),
            joining={name: refusals.get(name, ()) for name in joining},
        )


def _address_in(prefixes: Iterable[str], facts: MachineInventory) -> str:
    for one in facts.addresses:
        interface = f"{one.address}/{one.prefix_length}"
        if str(ipaddress.ip_interface(interface).network) in prefixes:
            return interface
    return ""
