"""The resource type Cloud Address: tells the cloud to route an IP address to the group's owner.

A separate IP Address resource configures the address on the node, and only while the node has a lease. So wrong or late
routing can cause an outage, but never responses from two nodes. Cloud errors are reported, but leave the resource
online.

A stop sends no request to the cloud, so a stop can neither fail nor take the address from the next owner. An earlier
request from the previous owner can still take effect late, so the current owner polls and corrects the routing.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import shutil
from collections.abc import Mapping, Sequence
from typing import ClassVar, Final, override

from quorate.model.base import replace
from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.readiness import ReadinessRequest
from quorate.model.resources.resource_type import Manifest
from quorate.resources.cloud.manifest import MANIFEST, Settings
from quorate.resources.cloud.providers import PROVIDERS, CloudError, Provider
from quorate.resources.cloud.reply_route import route_replies
from quorate.resources.one_shot import run_one_shot
from quorate.resources.packages import install_hint
from quorate.resources.program_checks import check_program
from quorate.resources.progress import report_waiting
from quorate.runtime.proxy import STANDARD_PROXY_VARIABLES, Proxy
from quorate.runtime.tasks import start_supervised
from quorate.sdk.facilities import CallEnd, CannotStart, FacilityError, Program
from quorate.sdk.resource_type import ResourceProblem, ResourceType

ROUTING_POLL_INTERVALS_S: Final = (2.0, 5.0, 10.0, 30.0, 60.0)
ASSIGN_RETRY_DELAYS_S: Final = (1.0, 2.0, 4.0, 8.0, 15.0, 30.0)
"""The backoff delays after failed attempts. They grow because clouds rate-limit requests."""
REASSIGNMENTS_BEFORE_WARNING: Final = 3
REASSIGN_WINDOW_S: Final = 600.0
CLOUD_PREFLIGHT_TIMEOUT_S: Final = 0.5


class CloudAddress(ResourceType):
    """A resource that keeps a cloud's floating IP or route assigned to the node on which it runs."""

    manifest: ClassVar[Manifest] = MANIFEST
    _reconciler: asyncio.Task[None] | None = None
    _problem = ""
    _is_starting = False

    @override
    async def check_node(self) -> tuple[NodeCheck, ...]:
        """Check that the provider's CLI is installed, and that this node can take the address in that cloud."""
        settings = self.read_settings(Settings)
        provider = PROVIDERS[settings.provider](settings, self._run)
        if settings.provider == "command":
            return check_program("command_line", provider.program, settings.user)
        reason, is_installed = "", shutil.which(provider.program) is not None
        try:
            async with asyncio.timeout(CLOUD_PREFLIGHT_TIMEOUT_S):
                await provider.identify()
        except (CloudError, TimeoutError) as problem:
            reason = str(problem) or f"the metadata service at {settings.metadata_url} does not respond"
        return (
            NodeCheck(
                code="program_installed",
                words=f"{provider.program} is installed",
                passed=is_installed,
                reason="" if is_installed else install_hint(provider.package),
                property="provider",
            ),
            NodeCheck(
                code="cloud_usable",
                words=f"{settings.provider} can be used for {settings.address}",
                passed=not reason,
                reason=reason,
                property="provider",
            ),
        )

    @override
    async def check_readiness(self, request: ReadinessRequest) -> tuple[NodeCheck, ...]:
        """Check that the cloud would let this node take the address. The address is not moved."""
        checks, settings = await self.check_node(), self.read_settings(Settings)
        if not all(one.passed for one in checks):
            return checks
        provider = PROVIDERS[settings.provider](settings, self._run)
        allowed = NodeCheck(
            code="cloud_allows", words=f"this node can take {settings.address} in the cloud", passed=True
        )
        try:
            await provider.identify()
            await provider.other_target()
            if problem := await provider.traffic_problem():
                return *checks, replace(allowed, passed=False, reason=problem)
            return *checks, replace(allowed, not_checked=await provider.try_rights())
        except CloudError as refusal:
            return *checks, replace(allowed, passed=False, output=str(refusal))

    @override
    async def online(self) -> None:
        """Point the address at this node. Return when the cloud confirms it, or after `start_wait_ms`."""
        await self.terminate()
        settings, arrived = self.read_settings(Settings), asyncio.Event()
        self._problem, self._is_starting = (
            f"the cloud has not confirmed yet that {settings.address} points at this node",
            True,
        )
        self._reconciler = start_supervised("cloud address", lambda: self._reconcile(settings, arrived))
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(settings.start_wait_ms / 1000):
                await arrived.wait()
        self._is_starting = False
        if self._problem:  # the host accepts embedded failures only from an online resource, so `is_alive` reports it
            self.context.suspect_failure(self._problem)

    @override
    async def offline(self) -> None:
        """Cancel any running request to the cloud. The address stays assigned to this node."""
        await self.terminate()

    @override
    async def terminate(self) -> None:
        """Cancel any running request to the cloud. The address stays assigned to this node."""
        if self._reconciler is not None:
            self._reconciler.cancel()
            await asyncio.wait({self._reconciler})
            self._reconciler = None

    @override
    async def is_alive(self) -> bool:
        """Return True while the resource is online, regardless of the cloud's state."""
        if self._reconciler is not None and self._problem:
            self._report(self._problem)
        return self._reconciler is not None

    async def _reconcile(self, settings: Settings, arrived: asyncio.Event) -> None:
        provider, address = PROVIDERS[settings.provider](settings, self._run), settings.address
        clock, corrections_s, target = asyncio.get_running_loop(), list[float](), ""
        while True:
            for pause_s in _pauses(ASSIGN_RETRY_DELAYS_S):
                if not (problem := await self._try_assign(provider)):
                    break
                self._report(
                    f"clients may not reach {address}, because the cloud has not moved it to this node: {problem}"
                )
                await asyncio.sleep(pause_s)
            self._report(_conflict_warning(address, corrections_s))
            arrived.set()
            for pause_s in _pauses(ROUTING_POLL_INTERVALS_S):
                await asyncio.sleep(pause_s)
                corrections_s = [at_s for at_s in corrections_s if clock.time() - at_s < REASSIGN_WINDOW_S]
                try:
                    if target := await provider.other_target():
                        break
                    problem = await self._route_replies(provider) or await provider.traffic_problem()
                except CloudError as error:
                    problem = f"{address} pointed at this node, but the cloud cannot be asked now: {error}"
                self._report(problem or _conflict_warning(address, corrections_s))
            corrections_s.append(clock.time())
            moved = f"the cloud has pointed {address} at {target}; this node takes it back"
            self.context.log(moved, level="warning")
            self._report(_conflict_warning(address, corrections_s) or moved)

    async def _try_assign(self, provider: Provider) -> str:
        """Ask the cloud once to route the address to this node. Return "" on success, or an error message."""
        refusal = ""
        try:
            await provider.identify()
            unrouted = await self._route_replies(provider)
            try:
                await provider.assign()
            except CloudError as problem:  # the address may point here anyway
                refusal = str(problem)
            target = await provider.other_target()
        except CloudError as problem:
            return refusal or str(problem)
        return (refusal or f"it still points at {target}") if target else unrouted

    async def _route_replies(self, provider: Provider) -> str:
        """Set the routes that the address needs, which a restart of the network deletes. Return the error, or ""."""
        try:
            if provider.second_interface is not None:
                await route_replies(self._run_as_root, self.read_settings(Settings).address, provider.second_interface)
        except CloudError as problem:
            return str(problem)
        return ""

    async def _run_as_root(self, argv: Sequence[str], environment: Mapping[str, str]) -> CallEnd:
        program = Program(arguments=tuple(argv), environment=dict(environment), user="root", uses_cluster=False)
        try:
            return await run_one_shot(self.context, program, self.read_settings(Settings).call_timeout_ms)
        except (ResourceProblem, FacilityError, OSError) as problem:
            raise CloudError(str(problem)) from problem

    def _report(self, problem: str) -> None:
        self._problem = problem
        if not problem:
            self.context.clear_failure()
        elif self._is_starting:
            report_waiting(self.context, problem)
        else:
            self.context.report_failure("embedded", problem)

    async def _run(self, argv: Sequence[str], environment: Mapping[str, str]) -> CallEnd:
        settings = self.read_settings(Settings)
        try:
            secrets, token = await self.context.secret("secret_environment"), await self.context.secret("token")
            entries = (*settings.environment, *map(str, secrets if isinstance(secrets, list) else ()))
            given = dict(entry.split("=", 1) for entry in entries) | ({"HCLOUD_TOKEN": str(token)} if token else {})
            if given.keys().isdisjoint(STANDARD_PROXY_VARIABLES):  # a proxy of the resource replaces that of the node
                given |= Proxy.from_environment().standard_variables()
            program = Program(
                arguments=tuple(argv), environment={**environment, **given}, user=settings.user, uses_cluster=False
            )
            return await run_one_shot(self.context, program, settings.call_timeout_ms)
        except (ResourceProblem, FacilityError, OSError) as problem:
            package = PROVIDERS[settings.provider](settings, self._run).package
            is_missing = isinstance(problem, CannotStart) and package and shutil.which(argv[0]) is None
            raise CloudError(
                f"{argv[0]} is missing: {install_hint(package)}" if is_missing else str(problem)
            ) from problem


def _pauses(pauses_s: Sequence[float]) -> itertools.chain[float]:
    return itertools.chain(pauses_s, itertools.repeat(pauses_s[-1]))


def _conflict_warning(address: str, corrections_s: Sequence[float]) -> str:
    if len(corrections_s) < REASSIGNMENTS_BEFORE_WARNING:
        return ""
    return f"somebody else moves {address} again and again; look for another cluster or a script that manages it"
