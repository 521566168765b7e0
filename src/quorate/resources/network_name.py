"""The resource type Network Name: a DNS record that points to the group's IP address.

`online` returns immediately, and `nsupdate` updates the record in the background (RFC 2136, signed with TSIG). A failed
update is reported and retried. The resource stays online, because clients can still use the old record or the address.

Property changes take effect within a few seconds, without a restart.

`offline` keeps the record, because the group's next owner reuses or updates it. The record is removed only when the
resource is deleted.
"""

from __future__ import annotations

import asyncio
import ipaddress
from functools import partial
from typing import ClassVar, Final, override

import msgspec

from quorate.model.base import replace
from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.properties import PropertyApplyMode, PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.readiness import ReadinessRequest
from quorate.model.resources.resource_type import Manifest
from quorate.resources.packages import install_hint
from quorate.resources.program_checks import check_tool
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.runtime.tasks import start_supervised
from quorate.sdk.facilities import FacilityError, Program, Sandbox
from quorate.sdk.resource_type import ResourceProblem, ResourceType

MIN_DNS_UPDATE_BACKOFF_S: Final = 1.0
"""The initial delay before a failed update is retried. It doubles after each failure."""
MAX_DNS_UPDATE_BACKOFF_S: Final = 300.0
DNS_REFRESH_INTERVAL_S: Final = 600.0
"""The interval at which a successful update is repeated, in case the record was changed externally."""
DNS_SERVER_TIMEOUT_S: Final = 15
NSUPDATE_TIMEOUT_MS: Final = 20_000

NSUPDATE_SCRIPT: Final = read_script(__file__, "nsupdate", UPDATE_LIMIT_S=DNS_SERVER_TIMEOUT_S)
EXIT_COMMAND_NOT_FOUND: Final = 127

_property: Final = partial(PropertyDefinition, takes_effect=PropertyApplyMode.AT_ONCE)

MANIFEST: Final = Manifest(
    name="network_name",
    display_name="Network Name",
    description="A DNS name that leads clients to the address of the group.",
    handle_kinds=("process",),
    can_be_suspended=True,
    separate_monitor=False,
    restarts_after_embedded_failure=False,
    properties=(
        _property(
            name="name",
            reference_alias="DnsName",
            kind=PropertyKind.STRING,
            form=PropertyForm.DNS_NAME,
            required=True,
            same_on_all_nodes=True,
            example="name=www.example.com",
            words="full DNS name",
        ),
        _property(
            name="address",
            kind=PropertyKind.STRING,
            form=PropertyForm.IP_ADDRESS,
            required=True,
            example="address=192.0.2.7",
            words="IPv4 or IPv6 address that the name gets; all its other addresses are deleted",
        ),
        _property(
            name="other_addresses",
            kind=PropertyKind.STRINGS,
            form=PropertyForm.IP_ADDRESS,
            default=[],
            words="addresses of the group in other subnets; the name gets the first of all addresses that its node has",
        ),
        _property(
            name="server",
            kind=PropertyKind.STRING,
            form=PropertyForm.IP_ADDRESS,
            required=True,
            example="server=192.0.2.53",
            words="IP address of the DNS server that accepts updates of the zone",
        ),
        _property(
            name="port",
            kind=PropertyKind.INTEGER,
            default=53,
            minimum=1,
            maximum=65_535,
            words="port of the DNS server",
        ),
        _property(
            name="zone",
            kind=PropertyKind.STRING,
            form=PropertyForm.DNS_NAME,
            default="",
            words="zone that contains the name; empty: ask the DNS server",
        ),
        _property(
            name="ttl_s",
            reference_alias="HostRecordTTL",
            kind=PropertyKind.INTEGER,
            unit="s",
            default=1200,
            minimum=0,
            maximum=604_800,
            words="how long clients may keep the record",
        ),
        _property(
            name="key_name",
            kind=PropertyKind.STRING,
            form=PropertyForm.DNS_NAME,
            required=True,
            example="key_name=quorate",
            words="name of the TSIG key, as on the DNS server",
        ),
        _property(
            name="key_algorithm",
            kind=PropertyKind.STRING,
            choices=("hmac-sha256", "hmac-sha384", "hmac-sha512", "hmac-sha224", "hmac-sha1", "hmac-md5"),
            default="hmac-sha256",
            words="algorithm of the TSIG key",
        ),
        _property(
            name="key",
            kind=PropertyKind.STRING,
            form=PropertyForm.BASE64,
            required=True,
            secret=True,
            words="TSIG key in base64; from the output of tsig-keygen, only the text after `secret`, without quotes",
        ),
    ),
)


class Settings(msgspec.Struct, frozen=True):
    """The type-specific properties of a Network Name resource, as typed values."""

    name: str
    address: str
    other_addresses: list[str]
    server: str
    port: int
    zone: str
    ttl_s: int
    key_name: str
    key_algorithm: str


def _record_of(address: str) -> str:
    return f"{'A' if ipaddress.ip_address(address).version == 4 else 'AAAA'} {address}"


class NetworkName(ResourceType):
    """A resource that consists of one DNS record."""

    manifest: ClassVar[Manifest] = MANIFEST
    _updates: asyncio.Task[None] | None = None
    _published: Settings | None = None
    """The settings that are being published."""
    _sandbox: Sandbox | None = None
    """The sandbox in which `nsupdate` is currently running."""

    @override
    async def check_readiness(self, request: ReadinessRequest) -> tuple[NodeCheck, ...]:
        """Check that `nsupdate` is installed."""
        return (replace(check_tool("nsupdate", "bind9-dnsutils"), file=""),)

    @override
    async def online(self) -> None:
        """Start updating the DNS record in the background."""
        await self._publish(self._desired_settings())

    @override
    async def offline(self) -> None:
        """Cancel any running DNS update. The DNS record is not deleted."""
        await self.terminate()

    @override
    async def terminate(self) -> None:
        """Cancel any running DNS update. The DNS record is not deleted."""
        if self._updates is not None:
            self._updates.cancel()
            await asyncio.wait({self._updates})
            self._updates = None
        await self._kill_nsupdate()

    @override
    async def deleted(self) -> None:
        """Delete the DNS record of a deleted resource, unless the name now resolves to another address."""
        await self._delete(self.read_settings(Settings))

    @override
    async def is_alive(self) -> bool:
        """Return True while the resource is online, even if DNS updates fail.

        Also start a DNS update if the record's properties, or the address that it should point to, have changed.
        """
        if self._updates is not None and (wanted := self._desired_settings()) != self._published:
            await self._publish(wanted)
        return self._updates is not None

    def _desired_settings(self) -> Settings:
        settings = self.read_settings(Settings)
        every = [settings.address, *settings.other_addresses]
        # An address can be missing briefly. The name must not switch to another subnet meanwhile.
        last = [self._published.address] if self._published is not None and self._published.address in every else []
        here = [address for address in every if len(every) == 1 or self.context.addresses.is_on_node(address)]
        chosen = (here or last or every)[0]
        return replace(settings, address=chosen, other_addresses=[one for one in every if one != chosen])

    async def _publish(self, settings: Settings) -> None:
        previous = self._published if self._published is not None and self._published.name != settings.name else None
        await self.terminate()
        self._published = settings
        self._updates = start_supervised("DNS updates", lambda: self._keep_updated(settings, previous))

    async def _delete(self, settings: Settings) -> None:
        every = (settings.address, *settings.other_addresses)
        deletions = (f"update delete {settings.name} {_record_of(address)}" for address in every)
        if problem := await self._send(settings, *deletions):
            self.context.log(f"the DNS record {settings.name} was not deleted: {problem}", level="warning")

    async def _keep_updated(self, settings: Settings, previous: Settings | None) -> None:
        """Update the DNS record periodically, and report failures.

        If the DNS name has changed, first delete the old record, which the settings in `previous` describe.
        """
        if previous is not None:
            await self._delete(previous)
        replacement = (
            f"prereq nxrrset {settings.name} CNAME",  # the server would ignore the update without an error
            f"update delete {settings.name} A",
            f"update delete {settings.name} AAAA",
            f"update add {settings.name} {settings.ttl_s} {_record_of(settings.address)}",
        )
        pause_s = MIN_DNS_UPDATE_BACKOFF_S
        while True:
            if problem := await self._send(settings, *replacement):
                self.context.report_failure("embedded", f"the DNS record {settings.name} was not updated: {problem}")
                await asyncio.sleep(pause_s)
                pause_s = min(2 * pause_s, MAX_DNS_UPDATE_BACKOFF_S)
            else:
                self.context.clear_failure()
                await asyncio.sleep(DNS_REFRESH_INTERVAL_S)
                pause_s = MIN_DNS_UPDATE_BACKOFF_S

    async def _send(self, settings: Settings, *changes: str) -> str:
        zone = (f"zone {settings.zone}",) if settings.zone else ()
        commands = "\n".join((f"server {settings.server} {settings.port}", *zone, *changes, "send"))
        try:
            key = "".join(str(await self.context.secret("key")).split())
            program = Program(
                arguments=shell_command(NSUPDATE_SCRIPT, commands),
                environment={"TSIG_KEY": f"{settings.key_algorithm}:{settings.key_name} {key}"},
                user="",  # other users cannot read the environment
                uses_cluster=False,
            )
            self._sandbox = await self.context.processes.open_sandbox(lambda: None)
            result = await self._sandbox.call(program, limit_ms=NSUPDATE_TIMEOUT_MS)
        except (ResourceProblem, FacilityError, OSError) as problem:
            return str(problem)
        finally:
            await self._kill_nsupdate()
        if result.exit_code == 0:
            return ""
        if result.exit_code == EXIT_COMMAND_NOT_FOUND:
            return f"the program nsupdate is missing on this node: {install_hint('bind9-dnsutils')}"
        lines = [line.strip("; ") for line in result.output.splitlines()]
        return f"{settings.server} port {settings.port}: {'; '.join(filter(None, lines)) or f'nsupdate {result.words}'}"

    async def _kill_nsupdate(self) -> None:
        if self._sandbox is not None:
            await self._sandbox.kill()
            self._sandbox = None
