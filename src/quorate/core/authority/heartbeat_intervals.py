"""Calculate the heartbeat interval and the failure detection timeout for each pair of nodes.

Nodes at different sites are *cross_site*. Nodes at one site are *same_subnet* if they share a network, and
*cross_subnet* otherwise. Both nodes of a pair calculate the same values. The lease duration is not affected.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Final, Literal

from quorate.core.authority.timings import PROFILES, HeartbeatTiming, Timings, effective_timings

Locality = Literal["same_subnet", "cross_subnet", "cross_site"]
LOCALITIES: Final[tuple[Locality, ...]] = ("same_subnet", "cross_subnet", "cross_site")


@dataclass(frozen=True, slots=True)
class HeartbeatSettings:
    """A cluster's heartbeat settings for same-subnet, cross-subnet and cross-site links; 0 means unset."""

    profile: str = "default"
    delays_ms: Mapping[Locality, int] = field(default_factory=dict)
    thresholds: Mapping[Locality, int] = field(default_factory=dict)
    lease_ms: int = 0
    settled_profile: str = ""
    """The previous timing profile, while the change to `profile` is in progress."""

    def timings(self, locality: Locality = "same_subnet") -> Timings:
        """Return the heartbeat timings for a same-subnet, cross-subnet or cross-site link.

        An unset value falls back to the same-subnet value, and then to the cluster's timing profile.
        """
        delay_ms = self.delays_ms.get(locality, 0) or self.delays_ms.get("same_subnet", 0)
        threshold = self.thresholds.get(locality, 0) or self.thresholds.get("same_subnet", 0)
        wanted = effective_timings(self.profile, delay_ms, threshold, self.lease_ms)
        previous = PROFILES.get(self.settled_profile) if self.settled_profile != self.profile else None
        return wanted if previous is None else wanted.compatible_with(previous)


@dataclass(frozen=True, slots=True)
class NodeLocation:
    """A node's site, and the networks on which it talks to its peers."""

    site: str = ""
    networks: Collection[str] = ()


@dataclass(frozen=True, slots=True)
class PeerTimings:
    """Heartbeat interval and failure detection timeout per peer. `base` applies to peers not in `by_node`."""

    base: HeartbeatTiming
    by_node: Mapping[int, HeartbeatTiming] = field(default_factory=dict)

    def of(self, node: int) -> HeartbeatTiming:
        """Return the heartbeat interval and the failure detection timeout for the peer `node`."""
        return self.by_node.get(node, self.base)

    @property
    def min_interval_s(self) -> float:
        """The shortest heartbeat interval between this node and any peer."""
        return min(pace.heartbeat_s for pace in (self.base, *self.by_node.values()))

    @property
    def slowest(self) -> HeartbeatTiming:
        """The longest heartbeat interval and the longest failure detection timeout among all peers."""
        return self.base.slowest(*self.by_node.values())


def locality_of(one: NodeLocation, other: NodeLocation) -> Locality:
    """Classify a link as same-subnet, cross-subnet or cross-site, comparing names case-insensitively."""
    if one.site.casefold() != other.site.casefold():
        return "cross_site"
    shared = {name.casefold() for name in one.networks} & {name.casefold() for name in other.networks}
    return "same_subnet" if shared else "cross_subnet"


def peer_timings_of(settings: HeartbeatSettings, node: int, locations: Mapping[int, NodeLocation]) -> PeerTimings:
    """Return the heartbeat intervals and suspicion timeouts between `node` and all other nodes.

    If the location of `node` is not known yet, the same-subnet values apply to every peer.
    """
    own = locations.get(node)
    made = {locality: settings.timings(locality).pace for locality in LOCALITIES}
    if own is None:
        return PeerTimings(made["same_subnet"])
    by_node = {number: made[locality_of(own, location)] for number, location in locations.items() if number != node}
    return PeerTimings(made["same_subnet"], by_node)


def transition_timings(previous: PeerTimings, wanted: PeerTimings) -> PeerTimings:
    """Return the heartbeat timings to use while the cluster changes from `previous` to `wanted`.

    Each peer gets the shorter interval and the longer timeout, so that no healthy node is suspected to be down.
    """
    nodes = previous.by_node.keys() | wanted.by_node.keys()
    return PeerTimings(
        previous.base.max_tolerant(wanted.base),
        {node: previous.of(node).max_tolerant(wanted.of(node)) for node in nodes},
    )


def routed_peer_addresses(own: Mapping[str, str], peer: Mapping[str, str]) -> dict[str, str]:
    """Map each network of this node to the heartbeat address of a peer that is behind a router.

    `own` and `peer` map network names to addresses. The networks are paired in sorted order, so that both nodes choose
    the same paths. Unpaired networks are left out. The result is empty if the nodes share a network.
    """
    if own.keys() & peer.keys():
        return {}
    return {network: peer[other] for network, other in zip(sorted(own), sorted(peer), strict=False)}


def parse_heartbeat_settings(cluster: Mapping[str, object]) -> HeartbeatSettings:
    """Parse the heartbeat settings from the cluster's configuration, as stored in the local snapshot file."""

    def number(name: str) -> int:
        value = cluster.get(name, 0)
        return value if isinstance(value, int) else 0

    profile = str(cluster.get("profile", "default"))
    return HeartbeatSettings(
        profile if profile in PROFILES else "default",
        {locality: number(f"{locality}_delay_ms") for locality in LOCALITIES},
        {reach: number(f"{reach}_threshold") for reach in LOCALITIES},
        number("lease_ms"),
        str(cluster.get("settled_profile", "")),
    )
