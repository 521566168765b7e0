"""Implements the SDK's `Context`, the object through which a resource type's code uses the cluster and node.

`InstanceContext` delegates each call to the resource's `Instance` or to the resource host.
"""

# ruff: noqa: D102 - methods that override another one are documented at the original method

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from typing import Final, Protocol, override

from quorate.model.resources.clones import strip_instance_suffix
from quorate.model.resources.properties import PropertyForm, PropertyValue, check_property_value
from quorate.model.resources.resource_type import DISK_HANDLE_KINDS
from quorate.model.security.secret import Secret, resource_associated_data
from quorate.model.security.secret_rule import substrings_to_mask
from quorate.ports.secret_keys import DecryptionError, SecretKeys
from quorate.resource_host.facilities.bundle import Facilities
from quorate.resource_host.lifecycle import phases
from quorate.resource_host.lifecycle.calls import CallTable
from quorate.resource_host.lifecycle.program_reports import ProgramStatusTracker
from quorate.resource_host.secret_registry import SecretRegistry
from quorate.resource_host.type_code import RateLimiter, sanitize_report_text
from quorate.runtime.threads import in_thread
from quorate.sdk.authority import Authority
from quorate.sdk.facilities import Addresses, Processes
from quorate.sdk.mounts import Mounts
from quorate.sdk.reservations import Reservations
from quorate.sdk.resource_type import (
    CannotComeOnlineAnywhere,
    CannotComeOnlineHere,
    Context,
    Failure,
    LogLevel,
    ResourceType,
)
from quorate.sdk.stored_values import StoredValues
from quorate.sdk.units import Units
from quorate.wire.host_channel import FailureKind, Open

LOG_RATE_LIMIT: Final = (1000, 10.0)
"""The rate limit for one resource's lines in the cluster log: a count, and a period in seconds."""

PROGRESS_RATE_LIMIT: Final = (100, 1.0)
"""The rate limit for one resource's progress reports: a count, and a period in seconds."""


class ResourceHostProtocol(Protocol):
    """The interface of the resource host that `InstanceContext` uses."""

    calls: CallTable
    secret_keys: SecretKeys
    known_secrets: SecretRegistry

    def log(self, resource_id: str, level: LogLevel, text: str) -> None:
        """Send a line to the cluster log."""
        ...


class InstanceProtocol(Protocol):
    """The interface of a running resource (`Instance`) that `InstanceContext` uses."""

    resource_id: str
    spec: Open
    properties: Mapping[str, PropertyValue]
    secrets: Mapping[str, Secret]
    token: int
    moves_to: str
    found: str
    reports: ProgramStatusTracker

    @property
    def kind(self) -> type[ResourceType]: ...

    def handle_event(self, event: phases.Event) -> None: ...

    def log(self, text: str, *, level: LogLevel = "info") -> None: ...


class InstanceContext(Context):
    """Implements the SDK's `Context`, through which a resource type's code accesses its resource and the node."""

    def __init__(self, instance: InstanceProtocol, resource_host: ResourceHostProtocol, facilities: Facilities) -> None:
        self._instance = instance
        self._resource_host = resource_host
        self._facilities = facilities
        self._progress_reports = RateLimiter(*PROGRESS_RATE_LIMIT)

    @property
    @override
    def resource_id(self) -> str:
        return strip_instance_suffix(
            self._instance.resource_id
        )  # a node has at most one clone instance, and container names cannot contain its separator

    @property
    @override
    def name(self) -> str:
        return self._instance.spec.name

    @property
    @override
    def node(self) -> str:
        return self._instance.spec.node

    @property
    @override
    def token(self) -> int:
        return self._instance.token

    @property
    @override
    def moves_to(self) -> str:
        return self._instance.moves_to

    @property
    @override
    def disposable_paths(self) -> tuple[str, ...]:
        return self._instance.spec.disposable_paths

    @property
    @override
    def properties(self) -> Mapping[str, PropertyValue]:
        return self._instance.properties

    @override
    async def secret(self, name: str) -> PropertyValue:
        spec, definition = self._instance.spec, self._instance.kind.manifest.find(name)
        if (secret := self._instance.secrets.get(name)) is not None:
            value = await self._decrypt(name, secret)
        elif definition is not None and definition.secret:
            value = spec.properties.get(name)  # set before a newer type made it secret; a failover still needs it
        else:
            return None
        if definition is not None and value is not None and check_property_value(definition, value, name):
            # Encrypted values from a restored backup have never been validated.
            raise CannotComeOnlineAnywhere(f"secret property {name} has a wrong form; set it again")
        parts = substrings_to_mask(
            value, has_names=definition is not None and definition.form is PropertyForm.ENVIRONMENT
        )
        if parts:
            self._resource_host.known_secrets.add(spec.resource_id, name, parts)
        return value

    async def register_secrets(self) -> None:
        """Mask all of the resource's secrets in logs and reports, including secrets that its type has not read yet."""
        for name in tuple(self._instance.secrets):
            with contextlib.suppress(CannotComeOnlineAnywhere, CannotComeOnlineHere):  # the start reports this
                await self.secret(name)

    async def _decrypt(self, name: str, secret: Secret) -> PropertyValue:
        if secret.missing:
            raise CannotComeOnlineAnywhere(f"secret property {name} lost its value in a restore; set it again")
        try:
            return await in_thread(
                self._resource_host.secret_keys.open,
                secret,
                resource_associated_data(self._instance.spec.resource_id, name),
            )
        except DecryptionError as problem:
            raise CannotComeOnlineHere(f"secret property {name} cannot be read: {problem}") from problem

    @property
    @override
    def processes(self) -> Processes:
        return self._facilities.processes

    @property
    @override
    def addresses(self) -> Addresses:
        return self._facilities.addresses

    @property
    @override
    def units(self) -> Units:
        return self._facilities.units

    @property
    @override
    def mounts(self) -> Mounts:
        if DISK_HANDLE_KINDS.isdisjoint(self._instance.kind.manifest.handle_kinds):
            # Without it, the group could start elsewhere while this node still writes to the disk.
            raise CannotComeOnlineAnywhere("handle_kinds of the resource type must contain file_system")
        return self._facilities.mounts

    @property
    @override
    def stored_values(self) -> StoredValues:
        return self._facilities.stored_values

    @property
    @override
    def reservations(self) -> Reservations:
        return self._facilities.reservations

    @property
    @override
    def authority(self) -> Authority:
        return self._facilities.authority

    @override
    def log(self, text: str, *, level: LogLevel = "info") -> None:
        self._instance.log(text, level=level)

    @override
    async def wait_until_ready(self) -> None:
        await self._instance.reports.wait_until_ready()

    @override
    async def wait_until_finished(self, limit_ms: int) -> None:
        await self._instance.reports.wait_until_finished(limit_ms / 1000)

    @override
    def report_progress(self, detail: str = "", step: int = 0) -> None:
        detail = sanitize_report_text(detail)
        self._resource_host.calls.renew(self._instance.resource_id, (detail, step))
        if self._progress_reports.allow():
            self._instance.handle_event(phases.ProgressReported(detail, step))

    @override
    def report_failure(self, kind: Failure, detail: str) -> None:
        self._instance.handle_event(phases.FailureReported(FailureKind(kind), sanitize_report_text(detail)))

    @override
    def suspect_failure(self, detail: str) -> None:
        self.log(f"the resource may have failed: {detail}", level="warning")
        self._instance.handle_event(phases.FailureSuspected())

    @override
    def clear_failure(self) -> None:
        self._instance.handle_event(phases.FailureCleared())

    @override
    def report_found(self, what: str) -> None:
        self._instance.found = sanitize_report_text(what)
        message = sanitize_report_text(f"already running on this node before the start: {what}")
        self._resource_host.log(self.resource_id, "warning", message)

    @override
    def lock(self, reason: str) -> None:
        self._instance.handle_event(phases.ResourceLockChanged(sanitize_report_text(reason or "locked")))

    @override
    def unlock(self) -> None:
        self._instance.handle_event(phases.ResourceLockChanged(""))
