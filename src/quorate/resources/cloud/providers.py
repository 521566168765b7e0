"""Query and change the node to which a cloud routes an IP address, using each cloud provider's CLI."""

from __future__ import annotations

import contextlib
import json
import re
import shlex
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Mapping, Sequence
from ipaddress import ip_address, ip_network
from typing import ClassVar, Final, override

import msgspec

from quorate.resources.cloud.manifest import Settings
from quorate.runtime.direct_http import DirectHttpClient
from quorate.runtime.http_requests import HttpRequest, NoResponse
from quorate.runtime.threads import in_thread
from quorate.sdk.facilities import CallEnd

METADATA_SERVICE_TIMEOUT_S: Final = 1.0
EXIT_ASSIGNED_ELSEWHERE: Final = 3
"""The exit code with which a provider command's `check` action reports that another machine has the address. It is
not 1 or 2, which programs often use for errors."""

CommandRunner = Callable[[Sequence[str], Mapping[str, str]], Awaitable[CallEnd]]
"""Runs a command with extra environment variables. Raises CloudError if the command cannot start."""


class CloudError(Exception):
    """Raised if the cloud does not respond or rejects a request. The message says why."""


class SecondInterface(msgspec.Struct, frozen=True, order=True):
    """A network interface of a machine in the cloud. The default route uses that with the `number` 0."""

    number: int
    mac: str
    subnet: str


class Provider(ABC):
    """A cloud provider's operations on one address. All methods raise CloudError."""

    package: ClassVar[str] = ""
    """The Debian package that contains the provider's CLI."""
    second_interface: SecondInterface | None = None
    """The interface that gets the address, unless it is the node's first one. `identify` sets it."""

    def __init__(self, settings: Settings, run: CommandRunner) -> None:
        self._settings, self._run, self._address = settings, run, ip_address(settings.address)

    @property
    @abstractmethod
    def program(self) -> str:
        """Return the name or path of the provider's CLI."""

    @abstractmethod
    async def identify(self) -> None:
        """Look up this node's cloud id, and check that the address can be routed to it. Needs no credentials."""

    @abstractmethod
    async def other_target(self) -> str:
        """Describe where the cloud currently routes the address. Return "" if it routes the address to this node."""

    @abstractmethod
    async def assign(self) -> None:
        """Ask the cloud to assign the address to this node. Even an accepted request may take effect late or never."""

    async def try_rights(self) -> str:
        """Raise CloudError if the cloud would refuse `assign`. Call `other_target` first. Nothing is changed.

        Return "" if the rights are proved, or else why they cannot be.
        """
        return "the node can read the address, but the right to move it has no dry run"

    async def traffic_problem(self) -> str:
        """Describe a cloud setting that blocks traffic to the assigned address, or return "" if there is none."""
        return ""

    async def _metadata(self, path: str, headers: Mapping[str, str], method: str = "GET") -> str:
        url = f"{self._settings.metadata_url.rstrip('/')}/{path}"
        request = HttpRequest(method, url, headers=headers, timeout_s=METADATA_SERVICE_TIMEOUT_S, max_bytes=10_000)

        def send() -> str:
            with contextlib.closing(DirectHttpClient(None)) as client:
                response = client.send(request)
            if response.status != 200:
                raise CloudError(f"the metadata service responds to {url} with status {response.status}")
            return response.content.decode().strip()

        try:
            return await in_thread(send)
        except (NoResponse, ValueError) as problem:
            raise CloudError(
                f"the metadata service at {self._settings.metadata_url} does not respond: {problem}"
            ) from problem

    async def _output(self, argv: Sequence[str], environment: Mapping[str, str]) -> str:
        result = await self._run(argv, environment)
        if result.exit_code != 0:
            raise CloudError(self._failure(result))
        return result.output

    def _failure(self, result: CallEnd) -> str:
        return f"{self.program} {result.failure()}"

    def _parse_json[T](self, output: str, kind: type[T]) -> T:
        for start in re.finditer(r"^[\[{]", output, re.MULTILINE):
            with contextlib.suppress(ValueError, msgspec.ValidationError):
                return msgspec.convert(json.JSONDecoder().raw_decode(output, start.start())[0], kind)
        raise CloudError(f"the response of {self.program} cannot be read: {output.strip()}")


class _Aws(Provider):
    package = "awscli"
    _region = _mac = _interface = ""

    @property
    @override
    def program(self) -> str:
        return "aws"

    @override
    async def identify(self) -> None:
        query_metadata = await self._metadata_session()
        self._region = await query_metadata("placement/region")
        self._mac = await self._choose_mac(query_metadata)
        self._interface = await query_metadata(f"network/interfaces/macs/{self._mac}/interface-id")

    async def _metadata_session(self) -> Callable[[str], Awaitable[str]]:
        token = await self._metadata("latest/api/token", {"X-aws-ec2-metadata-token-ttl-seconds": "60"}, "PUT")

        async def query_metadata(path: str) -> str:
            return await self._metadata(f"latest/meta-data/{path}", {"X-aws-ec2-metadata-token": token})

        return query_metadata

    @abstractmethod
    async def _choose_mac(self, query_metadata: Callable[[str], Awaitable[str]]) -> str:
        """Return the MAC address of the network interface that should receive the traffic."""

    def _is_in(self, networks: str) -> bool:
        try:
            return any(self._address in ip_network(network) for network in networks.split())
        except ValueError as problem:
            raise CloudError(f"the response of the metadata service cannot be read: {problem}") from problem

    async def _ec2(self, *argv: str) -> str:
        endpoint = ("--endpoint-url", self._settings.endpoint) if self._settings.endpoint else ()
        command = (self.program, "ec2", *argv, "--region", self._region, "--output", "json", *endpoint)
        return await self._output(command, {"AWS_PAGER": ""})


class AwsRouteProvider(_Aws):
    """Moves an address outside the AWS VPC by updating route tables. Works across availability zones."""

    _without_route: frozenset[str] = frozenset()
    _is_forwarding = False

    @property
    def _destination(self) -> str:
        return str(ip_network(self._address))

    @override
    async def _choose_mac(self, query_metadata: Callable[[str], Awaitable[str]]) -> str:
        mac = await query_metadata("mac")
        if self._is_in(await query_metadata(f"network/interfaces/macs/{mac}/vpc-ipv4-cidr-blocks")):
            raise CloudError(f"{self._address} is inside the VPC; aws-route needs an address outside of it")
        return mac

    @override
    async def other_target(self) -> str:
        tables, key = self._settings.route_tables or [], f"Destination{'Ipv6' * (self._address.version == 6)}CidrBlock"
        query = f"RouteTables[].[RouteTableId, Routes[?{key}=='{self._destination}'] | [0]]"
        output = await self._ec2("describe-route-tables", "--route-table-ids", *tables, "--query", query)
        routes = dict(self._parse_json(output, list[tuple[str, dict[str, object] | None]]))
        self._without_route = frozenset(table for table in tables if not routes.get(table))
        targets = {table: (routes.get(table) or {}).get("NetworkInterfaceId") for table in tables}
        return ", ".join(
            f"{target or 'no network interface'} in {table}"
            for table, target in targets.items()
            if target != self._interface
        )

    @override
    async def try_rights(self) -> str:
        for table in self._settings.route_tables or ():
            try:
                await self._change_route(table, "--dry-run")
            except CloudError as problem:
                if "DryRunOperation" not in str(problem):  # with this error, AWS says that the request is allowed
                    raise
        return ""

    async def _change_route(self, table: str, *options: str) -> None:
        verb = "create-route" if table in self._without_route else "replace-route"
        destination = (f"--destination-{'ipv6-' * (self._address.version == 6)}cidr-block", self._destination)
        await self._ec2(
            verb, "--route-table-id", table, *destination, "--network-interface-id", self._interface, *options
        )

    @override
    async def assign(self) -> None:
        problems = list[CloudError]()
        for table in self._settings.route_tables or ():
            try:
                await self._change_route(table)
            except CloudError as problem:  # clients behind the other route tables can still be served
                problems.append(problem)
        if problems:
            raise problems[0]

    @override
    async def traffic_problem(self) -> str:
        if not self._is_forwarding:
            which = ("--network-interface-ids", self._interface, "--query", "NetworkInterfaces[].SourceDestCheck")
            output = await self._ec2("describe-network-interfaces", *which)
            self._is_forwarding = not any(self._parse_json(output, list[bool]))
        remedy = f"aws ec2 modify-network-interface-attribute --network-interface-id {self._interface}"
        found = f"the source/destination check of AWS drops the traffic; run: {remedy} --no-source-dest-check"
        return "" if self._is_forwarding else found


class AwsPrivateIpProvider(_Aws):
    """Moves a secondary private IPv4 address within its AWS subnet. An Elastic IP address follows it."""

    @override
    async def _choose_mac(self, query_metadata: Callable[[str], Awaitable[str]]) -> str:
        found = list[SecondInterface]()
        for mac in (await query_metadata("network/interfaces/macs/")).replace("/", " ").split():
            if self._is_in(subnet := await query_metadata(f"network/interfaces/macs/{mac}/subnet-ipv4-cidr-block")):
                if not (number := await query_metadata(f"network/interfaces/macs/{mac}/device-number")).isdecimal():
                    raise CloudError(f"the response of the metadata service cannot be read: device number {number!r}")
                found.append(SecondInterface(int(number), mac, subnet))
        if not found:
            raise CloudError(f"{self._address} is in no IPv4 subnet of this node; between subnets, use aws-route")
        chosen = min(found)
        self.second_interface = chosen if chosen.number else None
        return chosen.mac

    @override
    async def other_target(self) -> str:
        # Other VPCs can use the same address, so query only this node's interface.
        query = "NetworkInterfaces[].PrivateIpAddresses[].PrivateIpAddress"
        which = ("--network-interface-ids", self._interface, "--query", query)
        own = self._parse_json(await self._ec2("describe-network-interfaces", *which), list[str])
        if str(self._address) not in own:
            return "another network interface, or none"
        # The API shows a move as soon as it is accepted. Only the metadata service shows that it is complete.
        query_metadata = await self._metadata_session()
        arrived = (await query_metadata(f"network/interfaces/macs/{self._mac}/local-ipv4s")).split()
        return "" if str(self._address) in arrived else "its previous network interface"

    @override
    async def assign(self) -> None:
        which = ("--network-interface-id", self._interface, "--private-ip-addresses", str(self._address))
        await self._ec2("assign-private-ip-addresses", *which, "--allow-reassignment")


class _FloatingIp(msgspec.Struct, frozen=True):
    id: int
    ip: str
    """An IPv4 address or an IPv6 /64. Some versions of `hcloud` omit the prefix length."""
    server: int | None = None


class HetznerProvider(Provider):
    """Moves a Floating IP of the Hetzner Cloud."""

    package = "hcloud-cli"
    _server = ""
    _floating_id = 0

    @property
    @override
    def program(self) -> str:
        return "hcloud"

    @override
    async def identify(self) -> None:
        self._server = await self._metadata("hetzner/v1/metadata/instance-id", {})

    @override
    async def other_target(self) -> str:
        for one in self._parse_json(await self._floating_ip("list", "--output", "json"), list[_FloatingIp]):
            with contextlib.suppress(ValueError):
                if self._address in ip_network((one.ip.partition("/")[0], 64 if ":" in one.ip else 32), strict=False):
                    self._floating_id = one.id
                    return (
                        "" if str(one.server) == self._server else f"server {one.server}" if one.server else "no server"
                    )
        raise CloudError(f"the project of the token has no Floating IP {self._address}")

    @override
    async def assign(self) -> None:
        if self._floating_id or await self.other_target():
            await self._floating_ip("assign", str(self._floating_id), self._server)

    @override
    async def try_rights(self) -> str:
        await self._floating_ip("update", str(self._floating_id))  # it changes no field, but needs a token that writes
        return ""

    async def _floating_ip(self, *argv: str) -> str:
        endpoint = {"HCLOUD_ENDPOINT": self._settings.endpoint} if self._settings.endpoint else {}
        return await self._output((self.program, "floating-ip", *argv), endpoint)


class CommandProvider(Provider):
    """Moves an address in any other cloud by running a program that the administrator supplies."""

    @property
    def _argv(self) -> list[str]:
        return shlex.split(self._settings.command_line or "")

    @property
    @override
    def program(self) -> str:
        return self._argv[0]

    @override
    async def identify(self) -> None:
        """Do nothing: the administrator's program determines the node's identity in the cloud."""

    @override
    async def other_target(self) -> str:
        result = await self._run((*self._argv, "check"), {"QUORATE_ADDRESS": str(self._address)})
        if result.exit_code not in (0, EXIT_ASSIGNED_ELSEWHERE):
            raise CloudError(self._failure(result))
        return "" if result.exit_code == 0 else result.output.strip().rpartition("\n")[2] or "another machine"

    @override
    async def assign(self) -> None:
        await self._output((*self._argv, "assign"), {"QUORATE_ADDRESS": str(self._address)})


PROVIDERS: Final[Mapping[str, Callable[[Settings, CommandRunner], Provider]]] = {
    "aws-route": AwsRouteProvider,
    "aws-private": AwsPrivateIpProvider,
    "hetzner": HetznerProvider,
    "command": CommandProvider,
}
