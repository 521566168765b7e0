"""The resource type IP Address: a virtual IP that moves with its group.

`online` first sets up an nftables filter that blocks the address whenever the node has no lease. Then `online` probes
for a duplicate address (ARP/NDP), adds the address to the interface and announces it.

To shorten a failover, `prepare` sends the probe early, while the previous owner may still be stopping. If that probe is
recent and got no response, `online` skips its own probe. Otherwise `online` probes again, because a response may have
come from the previous owner.

In routed mode (as with BGP), the address is added to the loopback interface without probe or announcement.
"""

from __future__ import annotations

import asyncio
import ipaddress
from typing import ClassVar, Final, override

import msgspec

from quorate.model.base import replace
from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.readiness import ReadinessRequest
from quorate.model.resources.resource_type import Manifest, ResourceClass
from quorate.model.resources.subnets import describe_reserved_address
from quorate.resources.readiness import unknown_before_dependencies
from quorate.resources.shared_properties import duration_property
from quorate.runtime.tasks import start_task
from quorate.sdk.facilities import SHORT_FAULT_MS, FacilityError, NoInterface, ServiceAddress
from quorate.sdk.resource_type import (
    CannotComeOnlineAnywhere,
    Json,
    MissingForNow,
    ResourceFailed,
    ResourceProblem,
    ResourceType,
    UnknownVerb,
)

NODE_CHECK_PROBE_TIMEOUT_MS: Final = 300
ARP_MODE_CONDITION: Final = ("mode", ("arp",))

MANIFEST: Final = Manifest(
    name="ip_address",
    display_name="IP Address",
    description="An IPv4 or IPv6 address that clients use and that moves with its group.",
    resource_class=ResourceClass.NETWORK,
    handle_kinds=("address",),
    can_have_copies=True,
    copies_require=(("mode", ("routed",)),),
    can_be_suspended=True,
    separate_monitor=False,
    can_adopt=True,
    properties=(
        PropertyDefinition(
            name="address",
            reference_alias="Address",
            kind=PropertyKind.STRING,
            form=PropertyForm.IP_ADDRESS,
            required=True,
            exclusive=True,
            words="IPv4 or IPv6 address, such as 192.0.2.10 or 192.0.2.10/24",
        ),
        PropertyDefinition(
            name="mode",
            kind=PropertyKind.STRING,
            choices=("arp", "routed"),
            default="arp",
            same_on_all_nodes=True,
            words="how traffic finds the owner; arp: the owner tells its subnet; routed: by a cloud, a load balancer "
            "or BGP, and the address is on lo as /32 or /128",
        ),
        PropertyDefinition(
            name="subnet_mask",
            only_with=ARP_MODE_CONDITION,
            reference_alias="SubnetMask",
            kind=PropertyKind.STRING,
            form=PropertyForm.IPV4_MASK,
            default="",
            words="subnet mask of an IPv4 address, instead of prefix_length",
        ),
        PropertyDefinition(
            name="prefix_length",
            reference_alias="PrefixLength",
            kind=PropertyKind.INTEGER,
            unit="bits",
            default=0,
            minimum=0,
            maximum=128,
            words="prefix length of the subnet; 0: use subnet_mask, or else that of the network interface",
        ),
        PropertyDefinition(
            name="network",
            reference_alias="Network",
            only_with=ARP_MODE_CONDITION,
            kind=PropertyKind.STRING,
            default="",
            words="name of a network interface, or a network as address/n; empty: the interface with an address in "
            "the subnet",
        ),
        duration_property(
            "interface_wait_ms",
            "how long the resource stays online if its network interface loses its link or its addresses",
            default=SHORT_FAULT_MS,
            maximum=60_000,
        ),
        duration_property(
            "probe_timeout_ms",
            "how long to check if the address is already in use; 0: no check",
            default=100,
            maximum=10_000,
        ),
        duration_property(
            "probe_fresh_ms",
            "how long the result of an early check is valid, if no machine responded",
            default=5_000,
            maximum=60_000,
        ),
    ),
)


class Settings(msgspec.Struct, frozen=True):
    """The type-specific properties of an IP Address resource, as typed values."""

    address: str
    mode: str
    subnet_mask: str
    prefix_length: int
    network: str
    interface_wait_ms: int
    probe_timeout_ms: int
    probe_fresh_ms: int

    @property
    def probe_enabled(self) -> bool:
        """Return True if duplicate address detection is on. It is always off in routed mode."""
        return self.mode == "arp" and self.probe_timeout_ms > 0

    def prefix_bits(self) -> int:
        """Return the prefix length, set directly or by the subnet mask, or 0 if neither is set."""
        if self.mode == "routed":
            return ipaddress.ip_address(self.address).max_prefixlen
        if self.prefix_length or not self.subnet_mask:
            return self.prefix_length
        return ipaddress.IPv4Network(f"0.0.0.0/{self.subnet_mask}").prefixlen


class IpAddress(ResourceType):
    """A resource that consists of one virtual IP."""

    manifest: ClassVar[Manifest] = MANIFEST
    _address: ServiceAddress | None = None
    _early_probe: asyncio.Task[tuple[str | None, float]] | None = None
    _unverified: bool = False
    """True if the early probe got a response or did not finish. The previous owner may still have had the address."""
    _verification: asyncio.Task[None] | None = None

    @override
    async def check_node(self) -> tuple[NodeCheck, ...]:
        """Check that this node has a network interface for the address, and that the address is not in use."""
        return await self._check(self.read_settings(Settings))

    @override
    async def check_readiness(self, request: ReadinessRequest) -> tuple[NodeCheck, ...]:
        """Check that this node has a network interface for the address. The owner checks that no other host has it."""
        settings = self.read_settings(Settings)
        (found,) = await self._check(replace(settings, probe_timeout_ms=0))
        if not (found.passed and request.is_running and settings.probe_enabled):
            return (unknown_before_dependencies(found, request),)
        other = await self.context.addresses.probe(self._find_interface(settings), settings.probe_timeout_ms)
        words, reason = f"the address {settings.address} is only on this node", f"{other} responds for it, too"
        return found, NodeCheck(code="address_free", words=words, passed=other is None, reason=reason)

    async def _check(self, settings: Settings) -> tuple[NodeCheck, ...]:
        bits = settings.prefix_bits()
        words = f"there is a working network interface for {settings.address}{f'/{bits}' if bits else ''}"
        try:
            address = self._find_interface(settings)
        except ResourceProblem as problem:
            reason = "" if isinstance(problem, MissingForNow) else str(problem)
            return (NodeCheck(code="interface_exists", words=words, passed=False, reason=reason, property="address"),)
        found = NodeCheck(code="interface_exists", words=words, passed=True, property="address")
        if not settings.probe_enabled:
            return (found,)
        try:
            owner = await self.context.addresses.probe(
                address, min(settings.probe_timeout_ms, NODE_CHECK_PROBE_TIMEOUT_MS)
            )
        except FacilityError:
            return (found,)
        owner = self.context.node if self.context.addresses.present(address) else owner
        free = NodeCheck(
            code="address_free",
            words=f"the address {address.address} is free",
            passed=owner is None,
            reason=f"the address {address.address} is already in use by {owner}" if owner is not None else "",
            property="address",
            is_shared=True,
        )
        return found, free

    @override
    async def prepare(self) -> None:
        """Start the duplicate address probe in the background."""
        settings = self.read_settings(Settings)
        begun = self._early_probe is not None and not self._early_probe.done()
        if self._address is None and not begun and settings.probe_enabled:
            probe = self._probe(self._find_interface(settings), settings.probe_timeout_ms)
            self._early_probe = start_task(probe, "early probe", raises=FacilityError)

    @override
    async def probe(self) -> str:
        """Report the virtual IP if something other than this resource has added it to the interface; else return ""."""
        try:
            address = self._find_interface(self.read_settings(Settings))
        except ResourceProblem:
            return ""  # `online` reports an error in the settings
        here = address != self._address and self.context.addresses.present(address)
        return f"{address.address} is on {address.interface_name}" if here else ""

    @override
    async def end_found(self) -> None:
        """Do nothing: a virtual IP added outside the cluster stays, so that `online` takes it over without downtime."""

    @override
    async def online(self) -> None:
        """Bring the virtual IP online: make it expire with the lease, check for duplicates, add it and announce it."""
        settings = self.read_settings(Settings)
        await self.terminate()
        address = self._find_interface(settings)
        self._address = address
        await self.context.addresses.protect(address)
        owner = await self._conflicting_mac(address, settings)
        if owner is not None:
            self.context.report_found(f"{address.address} is already in use on this network by {owner}")
            raise ResourceFailed(f"{address.address} is already in use on this network by {owner}")
        if self.context.addresses.present(address):
            self.context.log(
                f"{address.address} was still on network interface {address.interface_name}; the resource uses it "
                "again",
                level="warning",
            )
        await self.context.addresses.add(address, self._on_loss, settings.interface_wait_ms)
        if settings.mode == "arp":
            self.context.addresses.announce(address)
        if self._unverified:
            self._verification = start_task(self._verify(address, settings.probe_timeout_ms), "second probe")

    @override
    async def offline(self) -> None:
        """Remove the address."""
        await self.terminate()

    @override
    async def terminate(self) -> None:
        """Remove the address."""
        if self._verification is not None:
            self._verification.cancel()
            self._verification = None
        if self._address is not None:
            await self.context.addresses.remove(self._address)
            self._address = None

    @override
    async def close(self) -> None:
        """Cancel running probes."""
        for task in (self._early_probe, self._verification):
            if task is not None:
                task.cancel()

    @override
    async def looks_alive(self) -> bool:
        """Return True if the interface has a link."""
        return self._address is not None and self.context.addresses.link_up(self._address)

    @override
    async def is_alive(self) -> bool:
        """Return True if the interface has the address and a link. Raise ResourceFailed with the reason if not."""
        address = self._address
        if address is None:
            return False
        if not self.context.addresses.present(address):
            raise ResourceFailed(f"{address.interface_name} does not have the address {address.address} any more")
        if not self.context.addresses.link_up(address):
            raise ResourceFailed(f"{address.interface_name} has no link")
        return True

    @override
    async def control(self, verb: str, body: Json) -> Json:
        """Handle the verb `announce`, which announces the address to the neighbors again."""
        del body
        if verb != "announce":
            raise UnknownVerb(verb)
        if self._address is None:
            raise ResourceFailed("the address is not online on this node")
        if self.read_settings(Settings).mode == "arp":
            self.context.addresses.announce(self._address)
        return None

    def _find_interface(self, settings: Settings) -> ServiceAddress:
        bits = settings.prefix_bits()
        address = ipaddress.ip_address(settings.address)
        if settings.subnet_mask and address.version == 6:
            raise CannotComeOnlineAnywhere("an IPv6 address needs prefix_length, not subnet_mask")
        if bits > address.max_prefixlen:
            raise CannotComeOnlineAnywhere(f"prefix_length {bits} is too long for {address}")
        try:
            network = "lo" if settings.mode == "routed" else settings.network
            found = self.context.addresses.find_interface(settings.address, bits, network)
        except NoInterface as problem:
            raise MissingForNow(str(problem)) from problem
        if use := describe_reserved_address(found.address, f"{found.address}/{found.prefix_length}"):
            raise ResourceFailed(f"{found.address} is {use}")
        return found

    async def _probe(self, address: ServiceAddress, timeout_ms: int) -> tuple[str | None, float]:
        owner = await self.context.addresses.probe(address, timeout_ms)
        return owner, asyncio.get_running_loop().time()

    async def _conflicting_mac(self, address: ServiceAddress, settings: Settings) -> str | None:
        if not settings.probe_enabled:
            self._unverified = False
            return None
        early, self._early_probe = self._early_probe, None
        if early is not None and not early.done():
            early.cancel()  # the failover beat the probe: the previous owner had the address until now
            self._unverified = True
            return None
        if early is not None:
            try:
                owner, found_s = await early
            except FacilityError:
                owner, found_s = "unknown", 0.0
            age_s = asyncio.get_running_loop().time() - found_s
            if age_s * 1000 <= settings.probe_fresh_ms:
                # The machine that responded to the early probe should have removed the address by now. Probing again
                # before adding the address would delay clients, so the second probe runs while they are served. If it
                # gets a response, the resource fails.
                self._unverified = owner is not None
                return None
        self._unverified = False
        return (await self._probe(address, settings.probe_timeout_ms))[0]

    async def _verify(self, address: ServiceAddress, timeout_ms: int) -> None:
        owner, _ = await self._probe(address, timeout_ms)
        if owner is not None and self._address == address:
            self.context.report_failure("general", f"{address.address} is also in use on this network by {owner}")

    def _on_loss(self, why: str) -> None:
        self.context.report_failure("network_loss", f"{self.read_settings(Settings).address}: {why}")
