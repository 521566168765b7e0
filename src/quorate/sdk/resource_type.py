"""The base class of resource types, and the context that each instance gets.

Every method of a resource type is a coroutine that returns when its work is done. `online` returns when the resource is
online. It can take any amount of time, but must call `report_progress` periodically. If it reports no new progress
within the pending timeout, the host cancels it and calls `terminate`.

The host never calls two methods of one instance concurrently. Only `terminate` can be called at any time. Before
`terminate`, the host cancels a running `online` or `offline` and waits for it to return. So keep their `finally` blocks
short.

A method must not block the event loop, because a host runs many resources. If it blocks for longer than the deadlock
timeout, the host is killed with all its resources.

The methods of a resource type can raise these errors:

    ResourceProblem
    ├── ResourceFailed              this attempt failed: the restart policy restarts or moves the resource
    ├── CannotComeOnlineHere        not possible on this node now: the resource moves, and no restart is counted
    │   └── MissingForNow           the same, but only after `online` has been retried for 5 s
    └── CannotComeOnlineAnywhere    not possible on any node now: the resource waits for the administrator
    UnknownVerb                     `control` does not know the verb
    any other exception             treated as ResourceFailed, with the traceback in the log
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import ClassVar, Final, Literal, Protocol

import msgspec

from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.readiness import ReadinessRequest
from quorate.model.resources.resource_type import Manifest
from quorate.sdk.authority import Authority
from quorate.sdk.facilities import Addresses, Processes
from quorate.sdk.mounts import Mounts
from quorate.sdk.reservations import Reservations
from quorate.sdk.stored_values import StoredValues
from quorate.sdk.units import Units

Json = None | bool | int | float | str | list["Json"] | dict[str, "Json"]
LogLevel = Literal["debug", "info", "warning", "error"]
Failure = Literal["general", "embedded", "network_loss", "transient"]

_CHECKS_WHILE_RUNNING: Final = frozenset({"program_installed", "user_exists", "unit_exists", "unit_usable"})


class ResourceProblem(Exception):
    """The base class of the errors that a resource type raises deliberately.

    The message is one plain sentence for the administrator.
    """


class ResourceFailed(ResourceProblem):
    """Raised if an attempt to start or stop the resource failed.

    Another attempt, on this node or on another one, can succeed.
    """


class CannotComeOnlineHere(ResourceProblem):
    """Raised if the resource cannot start on this node now, and retries would not help."""


class MissingForNow(CannotComeOnlineHere):
    """Raised by `online` if something is missing that may reappear, such as an interface or a disk.

    Quorate retries `online` for 5 s, and then treats the error as CannotComeOnlineHere.
    """


class CannotComeOnlineAnywhere(ResourceProblem):
    """Raised if the resource cannot start on any node now, and retries would not help."""


class UnknownVerb(Exception):
    """Raised by `control` if the resource type has no operation with this name."""


class Context(Protocol):
    """A resource's interface to the cluster: its configuration, the APIs for processes and disks, and reporting.

    A resource deliberately has no access to anything else in the cluster.
    """

    @property
    def resource_id(self) -> str:
        """Return the id of the resource, which never changes."""
        ...

    @property
    def name(self) -> str:
        """Return the resource's name, which is unique only within its group. Use `resource_id` in file names."""
        ...

    @property
    def node(self) -> str:
        """Return the name of this node."""
        ...

    @property
    def token(self) -> int:
        """Return the fencing token: a number that increases whenever the group is assigned to a node.

        Pass it to storage or services that can reject requests with an older token.
        """
        ...

    @property
    def moves_to(self) -> str:
        """Return the name of the node to which the group moves, for use in `offline`.

        Return "" if the group does not move, or if its next node is not known yet.
        """
        ...

    @property
    def disposable_paths(self) -> tuple[str, ...]:
        """Return the files and directories whose data the resource may lose, as its administrator has declared."""
        ...

    @property
    def properties(self) -> Mapping[str, PropertyValue]:
        """Return the resource's type-specific properties, validated against the manifest and with defaults filled in.

        Secret properties are omitted.
        """
        ...

    async def secret(self, name: str) -> PropertyValue:
        """Return the value of a secret property, or None if it is not set.

        Call `secret` whenever you need the value, and do not cache it. Pass it to programs in a file, in the
        environment or on stdin, but never as an argument: every user can see a program's arguments.

        From then on, the resource host masks the value in logs and failure messages, including those of programs
        started later. For the form ENVIRONMENT, it masks the value of each entry. It cannot mask values derived from a
        secret.
        """
        ...

    @property
    def processes(self) -> Processes:
        """Return the API that starts the resource's programs. These programs cannot outlive the resource."""
        ...

    @property
    def addresses(self) -> Addresses:
        """Return the API that adds and removes the resource's virtual IPs."""
        ...

    @property
    def units(self) -> Units:
        """Return the API that runs the resource's systemd units."""
        ...

    @property
    def mounts(self) -> Mounts:
        """Return the API that mounts the resource's file systems."""
        ...

    @property
    def stored_values(self) -> StoredValues:
        """Return the API that stores small values of the resource in the cluster database."""
        ...

    @property
    def reservations(self) -> Reservations:
        """Return the API that takes SCSI-3 persistent reservations on the resource's disks."""
        ...

    @property
    def authority(self) -> Authority:
        """Return the API that issues TLS certificates to the resource's replicas."""
        ...

    async def wait_until_ready(self) -> None:
        """Wait until a program of the resource has reported to the cluster that it is ready (`PUT /v1/ready`).

        Raise ResourceFailed if a program reports a failure instead. The call keeps waiting if a program exits.
        """
        ...

    async def wait_until_finished(self, limit_ms: int) -> None:
        """Notify the resource's programs that the resource is about to stop, and give them time to finish.

        Return when a program reports that it has finished (`PUT /v1/finished`), or after `limit_ms`. Return immediately
        if no program has subscribed to the notification (`GET /v1/stopping`).
        """
        ...

    def log(self, text: str, *, level: LogLevel = "info") -> None:
        """Write one line to the cluster log. The line is truncated to 500 characters."""
        ...

    def report_progress(self, detail: str = "", step: int = 0) -> None:
        """Report the progress of a long call. This resets the pending timeout and the deadlock timeout.

        A report with the same `detail` and `step` as the last one is ignored, so a call that is stuck in a loop still
        times out. `step` is any number that changes as the work proceeds, such as the bytes copied.
        """
        ...

    def report_failure(self, kind: Failure, detail: str) -> None:
        """Report that the resource has failed while online. Any task may call this.

        After a *general* or *network_loss* failure, the state becomes Failed and `terminate` is called. After an
        *embedded* failure, the resource keeps running, and `embedded_failure_action` decides what happens. A
        *transient* failure is one caused by a client: it stops the resource, but the restart is not counted. In the
        first 5 s online, it counts as *general*. If the resource is not online, the report is ignored.
        """
        ...

    def suspect_failure(self, detail: str) -> None:
        """Report a possible failure, so that Quorate runs the health check `is_alive`. Any task may call this.

        If the resource is still starting, the check runs as soon as the resource is online. If it is neither starting
        nor online, the report is ignored. A type that reports every failure itself can set `watches_itself` in its
        manifest; Quorate then never polls `looks_alive`.
        """
        ...

    def clear_failure(self) -> None:
        """Report recovery from a partial (*embedded*) failure, during which the resource stayed online.

        Do nothing if no such failure was reported.
        """
        ...

    def report_found(self, what: str) -> None:
        """Report that part of the resource was already running before this `ResourceType` instance started it.

        The report appears in the resource's status and as an event.
        """
        ...

    def lock(self, reason: str) -> None:
        """Block requests to start, stop or move the resource, for example during a snapshot.

        While the resource is locked, the cluster rejects these requests, but still handles failures and lost nodes. The
        lock is released by `unlock`, or when nothing of the resource is running. It is not persisted. If the resource
        is offline, `lock` does nothing.
        """
        ...

    def unlock(self) -> None:
        """Release the lock, so that the resource can be started, stopped and moved again."""
        ...


class ResourceType(ABC):
    """The base class of all resource types. One instance is one resource on one node, from `open` to `close`."""

    manifest: ClassVar[Manifest]

    def __init__(self, context: Context) -> None:
        self.context = context

    def read_settings[Settings: msgspec.Struct](self, kind: type[Settings]) -> Settings:
        """Return the properties as a typed value.

        Call `read_settings` in `open`, and again in `online`, because the properties can have changed.
        """
        return msgspec.convert(dict(self.context.properties), kind)

    async def check_node(self) -> tuple[NodeCheck, ...]:
        """Run preflight checks on this node before the resource is created.

        A separate process calls only this method. The user is waiting, so be quick: the process is killed after one or
        two seconds. Change nothing: the context's facilities can look up interfaces, addresses, disks and units, but
        reject everything else. Secrets are not set.
        """
        return ()

    async def check_readiness(self, request: ReadinessRequest) -> tuple[NodeCheck, ...]:
        """Check that the existing resource would start on this node, without starting it.

        A separate process calls this method on every possible owner, about every ten minutes. Change nothing, and
        finish within 20 s. Unlike in `check_node`, secrets are set, and a sandbox can call programs.

        The default uses the results of `check_node`, except those about something that all nodes share. Where the
        resource runs, it has taken its own ports and disks, so only the checks of programs and users count there.
        """
        checks = [one for one in await self.check_node() if not one.is_shared]
        return tuple(one for one in checks if not request.is_running or one.code in _CHECKS_WHILE_RUNNING)

    async def open(self) -> None:
        """Prepare this instance, but do not start the resource.

        An error in `open` means that this node cannot manage the resource.
        """
        return

    async def close(self) -> None:
        """Free everything that this instance uses. The resource is already offline."""
        return

    async def prepare(self) -> None:
        """Do harmless work in advance that would speed up a later `online` on this node.

        Errors from `prepare` are only logged.
        """
        return

    async def probe(self) -> str:
        """Detect whether the resource is already running on this node, although this instance did not start it.

        Return a description of what is running, or "" if nothing was found. Quorate calls `probe` before the first
        `online` after the group was assigned to this node. `probe` delays a failover, so be quick, check only this
        node, and start nothing. Let `online` detect parts on other machines (`Context.report_found`). To prevent the
        start because the check was inconclusive, raise CannotComeOnlineHere.
        """
        return ""

    async def adopt(self) -> None:
        """Take over the already running resource that `probe` found, without a restart.

        Quorate calls `adopt` instead of `online` if the type's manifest sets `can_adopt`.
        """
        await self.online()

    async def end_found(self) -> None:
        """Stop the already running resource that `probe` found. Raise an error if it cannot be stopped.

        Quorate then calls `online` to start the resource afresh.
        """
        return

    @abstractmethod
    async def online(self) -> None:
        """Start the resource, and return when it works.

        Before the start, remove everything that a crash may have left.
        """

    @abstractmethod
    async def offline(self) -> None:
        """Stop the resource gracefully. Return when it has really stopped."""

    @abstractmethod
    async def terminate(self) -> None:
        """Stop the resource forcibly and immediately, in any state.

        Return when no part of the resource is left. Do nothing if the resource is offline.
        """

    async def renamed(self, former: str) -> None:
        """Called after the resource has been renamed. The new name is `context.name`.

        `renamed`, `leaving_group`, `joining_group`, `dependency_added` and `dependency_removed` are notifications of
        changes that have already happened. They cannot prevent the change, and the host only logs their errors. Every
        node on which the resource is open gets them, at the latest before the resource is started there. Notifications
        are lost while the type is not loaded.
        """
        del former

    async def leaving_group(self, group: str) -> None:
        """Called after the resource has left `group`.

        The host calls `joining_group` next. The resource is offline when it changes its group.
        """
        del group

    async def joining_group(self, group: str) -> None:
        """Called after the resource has joined `group`."""
        del group

    async def dependency_added(self, resource_id: str, name: str) -> None:
        """Called after the resource has gained a dependency on the resource `name`."""
        del resource_id, name

    async def dependency_removed(self, resource_id: str, name: str) -> None:
        """Called after the dependency on the resource `name` has been removed.

        The resource `name` may have been deleted.
        """
        del resource_id, name

    async def deleted(self) -> None:
        """Clean up what the resource has created, after the resource has been deleted.

        The resource is offline, and the host calls `close` next. Only the node that owned the group gets this
        notification. If the type has the characteristic DELETE_REQUIRES_ALL_NODES, every node gets it.
        """
        return

    async def looks_alive(self) -> bool:
        """Run a quick health check. Return False if the resource may have failed.

        If in doubt, return False: Quorate then immediately runs the thorough check, `is_alive`.
        """
        return await self.is_alive()

    @abstractmethod
    async def is_alive(self) -> bool:
        """Run a thorough health check. Return False only if the resource has certainly failed.

        To give a reason, raise ResourceFailed instead. The exception's message appears in the resource's state.
        """

    async def control(self, verb: str, body: Json) -> Json:
        """Execute a type-specific operation, and return its result.

        Administrators call it with `quorate resource control` while the resource is online. Return within 8 seconds.
        Raise UnknownVerb if the type has no operation `verb`, or ResourceProblem if the operation fails.
        """
        del body
        raise UnknownVerb(verb)
