"""Read the cluster's timings and node addresses from disk, so that heartbeats can start before the daemon."""

from __future__ import annotations

import json
from dataclasses import dataclass

from quorate.core.authority.heartbeat_intervals import (
    NodeLocation,
    PeerTimings,
    parse_heartbeat_settings,
    peer_timings_of,
)
from quorate.core.authority.timings import Timings
from quorate.node.config.paths import FilePaths


@dataclass(frozen=True, slots=True)
class StartupConfig:
    """The cluster's timings and the addresses of its nodes, as this node last saved them."""

    node: int
    """The number of this node."""
    timings: Timings
    paces: PeerTimings
    addresses: dict[int, dict[str, str]]
    """The address of each node on each network on which heartbeats are sent."""
    fabric_addresses: dict[int, str]

    @staticmethod
    def read(file_paths: FilePaths) -> StartupConfig:
        """Read the files of this node. May raise OSError, ValueError, KeyError, TypeError or AttributeError."""
        node = int(json.loads(file_paths.identity.read_text())["node"])
        saved = json.loads(file_paths.saved_cluster.read_text())
        settings = parse_heartbeat_settings(saved["cluster"])
        nodes = {int(spec["node"]): spec for spec in saved["nodes"]}
        quiet = set(saved.get("networks_without_heartbeats", ()))
        addresses = {
            n: {name: at for name, at in spec["addresses"].items() if name not in quiet} for n, spec in nodes.items()
        }
        locations = {n: NodeLocation(str(spec.get("site", "")), addresses[n]) for n, spec in nodes.items()}
        return StartupConfig(
            node=node,
            timings=settings.timings(),
            paces=peer_timings_of(settings, node, locations),
            addresses=addresses,
            fabric_addresses={number: str(spec.get("fabric_address", "")) for number, spec in nodes.items()},
        )
