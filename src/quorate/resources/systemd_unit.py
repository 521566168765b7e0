"""The resource types `systemd:NAME`, which run the systemd unit NAME.

The unit keeps its own user, environment, limits and timeouts. But only the cluster starts and restarts the unit.
The resource is online when systemd's start job has finished.
"""

from __future__ import annotations

import functools
import re
from typing import ClassVar, Final, override

from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.resource_type import Manifest, TypeCharacteristic
from quorate.model.resources.units import (
    RELOAD_VERB,
    SERVICE_UNIT_SUFFIX,
    SYSTEMD_TYPE_PREFIX,
    is_essential_unit,
    unit_name_of_type,
)
from quorate.resources.progress import wait_with_progress
from quorate.sdk.resource_type import CannotComeOnlineHere, Json, ResourceFailed, ResourceType
from quorate.sdk.units import UnitFailed, UnitMissing

FINISH_TIMEOUT_MS: Final = 10_000
"""How long a stop waits for a program that has asked to be notified. The unit's `TimeoutStopSec=` follows."""

_NAME: Final = re.compile(r"[A-Za-z0-9:_.\\@-]{1,200}")
_OTHER_KINDS: Final = {
    "socket": "use the type systemd:{}, whose sockets start and stop with it",
    "path": "use the type systemd:{}, whose paths start and stop with it",
    "timer": "use the type scheduled_job",
    "mount": "use the type file_system",
    "automount": "use the type file_system",
    "target": "use one resource for each of its services (systemctl list-dependencies {}.target)",
    **dict.fromkeys(("device", "scope", "slice", "swap"), "use the service that needs it"),
}


class SystemdUnit(ResourceType):
    """The base class of resources that run one systemd unit. One subclass is generated for each unit."""

    unit: ClassVar[str]
    _is_stopping = False

    @override
    async def check_node(self) -> tuple[NodeCheck, ...]:
        """Check that this node has the unit and can run it."""
        missing, name = await self.context.units.missing(self.unit), f"the systemd unit {self.unit}"
        exists = NodeCheck(code="unit_exists", words=f"{name} exists", passed=not missing, property="type")
        if missing:
            return (exists,)
        why = await self.context.units.unusable(self.unit)
        reason = why and f"it {why}"
        return exists, NodeCheck(
            code="unit_usable", words=f"{name} can be used", passed=not why, reason=reason, property="type"
        )

    @override
    async def probe(self) -> str:
        """Return the unit's name if the unit was started outside the cluster and is running, or else ""."""
        return f"systemd unit {self.unit}" if await self.context.units.running(self.unit) else ""

    @override
    async def adopt(self) -> None:
        """Put the already running unit under cluster control, without a restart."""
        await self._start()

    @override
    async def end_found(self) -> None:
        """Stop the unit that was started outside the cluster."""
        await self._stop()

    @override
    async def online(self) -> None:
        """Start the unit. Return when systemd's start job has finished."""
        await self._start()

    async def _start(self) -> None:
        self._is_stopping = False
        try:
            start = self.context.units.start(self.unit, self._on_exit)
            await wait_with_progress(self.context, f"waiting for systemd to start {self.unit}", start)
        except UnitMissing as problem:
            raise CannotComeOnlineHere(str(problem)) from problem
        except UnitFailed as problem:
            raise ResourceFailed(str(problem)) from problem

    @override
    async def offline(self) -> None:
        """Stop the unit. Return when none of its processes is left.

        A program that long-polls `GET /v1/stopping` is notified first, and gets time to finish its work.
        """
        self._is_stopping = True
        finish = self.context.wait_until_finished(FINISH_TIMEOUT_MS)
        await wait_with_progress(self.context, "the program finishes its work", finish)
        await self._stop()

    async def _stop(self) -> None:
        try:
            stop = self.context.units.stop(self.unit)
            await wait_with_progress(self.context, f"waiting for systemd to stop {self.unit}", stop)
        except UnitFailed as problem:
            raise ResourceFailed(str(problem)) from problem

    @override
    async def terminate(self) -> None:
        """Kill all processes of the unit. A unit that needs its ExecStop commands for cleanup is stopped normally."""
        await wait_with_progress(self.context, f"waiting for {self.unit} to stop", self.context.units.kill(self.unit))

    @override
    async def is_alive(self) -> bool:
        """Return True if systemd reports the unit as active."""
        return await self.context.units.running(self.unit)

    @override
    async def control(self, verb: str, body: Json) -> Json:
        """Reload the unit. If that fails, the unit usually keeps its old configuration, so it is no failure."""
        if verb != RELOAD_VERB:
            return await super().control(verb, body)
        await self.context.units.reload(self.unit)
        return None

    def _on_exit(self, why: str) -> None:
        if not self._is_stopping:  # a program may exit when it has finished its work
            self.context.report_failure("general", why)


@functools.cache
def unit_type(type_name: str) -> type[SystemdUnit]:
    """Return the resource type for a name such as `systemd:nginx`. Raises ValueError if the name is invalid."""
    name = type_name.removeprefix(SYSTEMD_TYPE_PREFIX).removesuffix(SERVICE_UNIT_SUFFIX)
    if name.endswith("@"):
        raise ValueError(
            f"{name}{SERVICE_UNIT_SUFFIX} is a template; name one instance of it: {SYSTEMD_TYPE_PREFIX}{name}NAME"
        )
    if not _NAME.fullmatch(name):
        raise ValueError(f"{type_name} does not name a systemd service")
    stem, _, kind = name.rpartition(".")
    if stem and kind in _OTHER_KINDS:
        raise ValueError(
            f"{name} is a {kind} unit, and only services can be resources; {_OTHER_KINDS[kind].format(stem)}"
        )
    if is_essential_unit(name):
        raise ValueError(f"{name}{SERVICE_UNIT_SUFFIX} must run on every node, but a resource runs on one node only")
    manifest = Manifest(
        name=f"{SYSTEMD_TYPE_PREFIX}{name}",
        display_name=f"systemd unit {name}",
        description=f"The systemd unit {name}{SERVICE_UNIT_SUFFIX}. The resource is online while systemd says "
        "that it is active.",
        handle_kinds=("unit",),
        can_have_copies=True,
        can_be_suspended=True,
        characteristics=TypeCharacteristic.SINGLE_CLUSTER_INSTANCE.value,
        separate_monitor=False,
        watches_itself=True,
        can_adopt=True,
    )
    return type("SystemdUnit", (SystemdUnit,), {"manifest": manifest, "unit": unit_name_of_type(type_name)})
