"""At startup, wait until the node's network links are up before the node forms a cluster.

Switches and bonds may bring a link up many seconds after boot. Until then the node receives no heartbeats, and must not
conclude that it is alone. The wait lasts at most `link_wait_s`, and does not delay joining an active cluster.
"""

from __future__ import annotations

import asyncio
import ipaddress
import math
from collections.abc import Callable, Iterable, Mapping
from typing import Final

from quorate.adapters.kernel.interfaces import list_links_and_addresses
from quorate.model.problems import Problem, warning
from quorate.node.context import NodeContext
from quorate.node.log import log

LINK_POLL_INTERVAL_S: Final = 0.2


def addresses_with_carrier() -> frozenset[str] | None:
    """Return this machine's addresses on interfaces with a carrier; None if the kernel does not report them."""
    found = list_links_and_addresses()
    if found is None:
        return None
    carrying = {link.index for link in found[0] if link.has_link}
    return frozenset(a.address for a in found[1] if a.interface_index in carrying)


class LinkWaiter:
    """Waits at startup for this node's network links, then calls `on_ready` once to allow forming a cluster."""

    def __init__(
        self,
        context: NodeContext,
        on_ready: Callable[[], None],
        working: Callable[[], frozenset[str] | None] = addresses_with_carrier,
    ) -> None:
        self.unusable_networks: tuple[str, ...] = ()
        """The names of the networks for which the node waits now."""
        quiet = context.saved_cluster.networks_without_heartbeats
        self._addresses = {name: at for name, at in context.local_spec().addresses.items() if name not in quiet}
        self._timeout_s = context.settings.link_wait_s
        self._working = working
        self._on_ready = on_ready

    @property
    def problem(self) -> Problem | None:
        """A warning while this node is waiting for its network links, else None."""
        if not self.unusable_networks:
            return None
        return warning(
            "node_waits_for_links",
            where="network",
            networks=", ".join(self.unusable_networks),
            addresses=", ".join(self._addresses[name] for name in self.unusable_networks),
            limit_s=f"{self._timeout_s:g}",
        )

    def check(self) -> bool:
        """Return True if this node can use every network now, or if the kernel does not report its links."""
        usable_addresses = self._working() if self._timeout_s else None
        self.unusable_networks = (
            () if usable_addresses is None else unusable_networks(self._addresses, usable_addresses)
        )
        return not self.unusable_networks

    async def run(self) -> None:
        """Wait until all links are up, but not longer than `link_wait_s`. Then call `on_ready`."""
        if not self.check():
            log.info(
                "links",
                detail=f"this node waits up to {self._timeout_s:g} s before it forms a cluster; missing networks: "
                f"{', '.join(self.unusable_networks)}",
            )
            for _ in range(math.ceil(self._timeout_s / LINK_POLL_INTERVAL_S)):
                await asyncio.sleep(min(LINK_POLL_INTERVAL_S, self._timeout_s))
                if self.check():
                    log.info("links", detail="all networks can be used")
                    break
            else:
                log.info("links", detail=f"this node continues; missing networks: {', '.join(self.unusable_networks)}")
                self.unusable_networks = ()
        self._on_ready()


def unusable_networks(addresses: Mapping[str, str], usable_addresses: frozenset[str]) -> tuple[str, ...]:
    """Return the names of the networks on which this node's address cannot be used."""
    return tuple(sorted(name for name, text in addresses.items() if not _usable(text, usable_addresses)))


def addresses_if_all_links_down(
    addresses: Mapping[str, str], quiet: Iterable[str], usable_addresses: frozenset[str] | None
) -> tuple[str, ...]:
    """Return this node's heartbeat addresses if all their links are down. Otherwise return ().

    `quiet` names the networks to ignore, because they carry no heartbeats.
    """
    known_by = {network: address for network, address in addresses.items() if network not in set(quiet)}
    if usable_addresses is None or len(unusable_networks(known_by, usable_addresses)) < len(known_by):
        return ()
    return tuple(known_by.values())


def _usable(text: str, usable_addresses: frozenset[str]) -> bool:
    try:
        address = ipaddress.ip_address(text)
    except ValueError:
        return True  # do not wait for something that is not an IP address
    return address.is_loopback or str(address) in usable_addresses
