"""Records of networks and network interfaces.

A network is a subnet that nodes share; a dual-stack network has two subnets. A network interface is one node's
connection to one network. `core.network.network_state` derives the state of interfaces from the nodes' reports.
"""

from __future__ import annotations

from typing import Final, Literal

from quorate.model.base import Value

NetworkRole = Literal["none", "cluster", "client", "both"]
NetworkState = Literal["unknown", "unavailable", "down", "partitioned", "up"]
InterfaceState = Literal["unknown", "unavailable", "failed", "unreachable", "up"]

NETWORK_ROLES: Final[tuple[NetworkRole, ...]] = ("none", "cluster", "client", "both")
"""Network roles, indexed by their numeric values in Windows Server Failover Clustering."""

NETWORK_STATES: Final[tuple[NetworkState, ...]] = ("unavailable", "down", "partitioned", "up")
"""Network states, indexed by their numeric values in Windows failover clusters; unknown is -1."""

INTERFACE_STATES: Final[tuple[InterfaceState, ...]] = ("unavailable", "failed", "unreachable", "up")
"""Interface states, indexed by their numbers in Windows failover clusters; unknown is -1."""

DEFAULT_NETWORK_METRIC: Final = 100
MAX_NETWORK_METRIC: Final = 0x0FFFFFFF


class NetworkSpec(Value, frozen=True, kw_only=True):
    """The specification of a network. `prefixes` are its subnets. Nodes communicate over the first subnet."""

    id: str
    name: str
    prefixes: tuple[str, ...]
    role: NetworkRole = "both"
    metric: int = DEFAULT_NETWORK_METRIC
    auto_metric: bool = True
    description: str = ""
    interface_descriptions: dict[int, str] = {}
    """The description of each node's interface on this network, by node number."""

    @property
    def carries_heartbeats(self) -> bool:
        """True if the network's role allows cluster traffic, and thus heartbeats."""
        return self.role in {"cluster", "both"}

    @property
    def effective_metric(self) -> int:
        """The network's metric; the lowest wins. With `auto_metric`, cluster-only networks are preferred."""
        if not self.auto_metric:
            return self.metric
        return DEFAULT_NETWORK_METRIC - 10 if self.role == "cluster" else DEFAULT_NETWORK_METRIC


class AdapterStatus(Value, frozen=True, kw_only=True):
    """One network adapter of a node. `addresses` are in CIDR notation, and exclude the groups' virtual IPs."""

    name: str
    hardware_address: str = ""
    has_link: bool = True
    """True if the card is up and has a carrier."""
    addresses: tuple[str, ...] = ()
    strict_source_check: bool = False
    """True if the card has a strict reverse path filter (rp_filter = 1)."""


class NodeAdaptersStatus(Value, frozen=True, kw_only=True):
    """A node's report about all its network cards that have addresses."""

    node: int
    incarnation: str
    adapters: tuple[AdapterStatus, ...] = ()
    other_machine_at_s: float = 0.0
    """The wall time at which a different machine first reported as this node, by that machine's own clock. 0.0 means
    never."""


class HeartbeatPathsStatus(Value, frozen=True, kw_only=True):
    """A node's connectivity report: for each network ID, the peers whose heartbeats the node receives."""

    node: int
    incarnation: str
    heard: dict[str, tuple[int, ...]] = {}
    missed: tuple[str, ...] = ()
    """Incarnations of the nodes that are missing from some entry of `heard`. The report does not apply to later
    ones."""
    blocked: dict[str, tuple[int, ...]] = {}
    """Nodes whose heartbeats arrive on the network, although they do not receive the heartbeats of this node."""
    loses_large_packets: dict[str, tuple[int, ...]] = {}
    """Nodes with which this node exchanges heartbeats on the network, although large packets are lost."""
    duplicate_nodes: tuple[int, ...] = ()
    """The numbers of nodes whose identity two machines use at the same time."""
