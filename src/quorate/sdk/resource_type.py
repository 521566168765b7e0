"""The base class of resource types, and the context that each instance gets.

Every method of a resource type is a coroutine that returns when its work is done. `online` returns when the resource is
online. `online` can take any time, but it must call `report_progress` now and then. If `online` has no new report for
longer than the pending timeout, the host cancels it and calls `terminate` (behaviours 04 §5).

The host never calls two methods of one instance at the same time. Only `terminate` can be called at any time. Before
`terminate`, the host cancels a running `online` or `offline`, and waits until it has returned. So keep the `finally`
blocks of `online` and `offline` short.

A method must not block the event loop, because a host runs many resources. If a method blocks the event loop for longer
than the deadlock timeout, the host is killed with all its resources.

The methods of a resource type can raise these errors:

    ResourceProblem
    ├── ResourceFailed              this attempt failed: the restart policy restarts or moves the resource
    ├── CannotComeOnlineHere        not possible on this node now: the resource moves, and no restart is counted
    │   └── MissingForNow           the same, but only after `online` was tried again for 5 s
    └── CannotComeOnlineAnywhere    not possible on any node now: the resource waits for the administrator
    UnknownVerb                     `control` does not know the verb
    any other exception             treated as ResourceFailed, with the traceback in the log
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import ClassVar, Literal, Protocol, TypeVar

import msgspec

from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.properties import PropertyValue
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

Settings = TypeVar("Settings", bound=msgspec.Struct)


class ResourceProblem(Exception):
    """The base class of the errors that a resource type raises on purpose.

    The text of the error is one plain sentence for the administrator.
    """


class ResourceFailed(ResourceProblem):
    """Raised if an attempt to start or stop the resource failed.

    Another attempt, on this node or on another one, can succeed.
    """


class CannotComeOnlineHere(ResourceProblem):
    """Raised if the resource cannot start on this node now, however often it is tried (behaviours 03 §1, 127)."""


class MissingForNow(CannotComeOnlineHere):
    """Raised by `online` if this node lacks something that can return by itself, such as an interface or a disk.

    The host calls `online` again and again for 5 s. Only then does the error count.
    """


class CannotComeOnlineAnywhere(ResourceProblem):
    """Raised if the resource cannot start on any node now, however often it is tried (behaviours 03 §1, 126)."""


class UnknownVerb(Exception):
    """Raised by `control` if the resource type has no operation with this name."""


class Context(Protocol):
    """Everything that an instance of a resource type can know about the resource, and can use.

    An instance deliberately has no access to anything else in the cluster (behaviours 04 §12).
    """

    @property
    def resource_id(self) -> str:
        """Return the id of the resource, which never changes."""
        ...

    @property
    def name(self) -> str:
        """Return the name of the resource. Other groups can use it too, so name files after `resource_id`."""
        ...

    @property
    def node(self) -> str:
        """Return the name of this node."""
        ...

    @property
    def token(self) -> int:
        """Return the number of the assignment under which the resource runs.

        The number of the assignment only rises. Give this number to storage or services that can refuse requests with
        an older number.
        """
        ...

    @property
    def moves_to(self) -> str:
        """Return the name of the node to which the group moves, for use in `offline`.

        Return "" if the group does not move, or if its next node is not known yet.
        """
        ...

    @property
    def properties(self) -> Mapping[str, PropertyValue]:
        """Return the private properties, checked against the manifest and completed with its defaults.

        Secret properties are left out.
        """
        ...

    async def secret(self, name: str) -> PropertyValue:
        """Return the value of a secret property, or None if it is not set.

        Call `secret` whenever you need the value, and do not keep the value. Give the value to programs in files, in
        the environment or as standard input, but not as an argument. Every user can see the arguments of a program.

        From then on, the resource host hides the value in logs and failure texts, also in those of programs that start
        later. In the form ENVIRONMENT, it hides the value of each entry. It cannot hide what you compute from a secret.
        """
        ...

    @property
    def processes(self) -> Processes:
        """Return the facility that starts the resource's programs. These programs cannot outlive the resource."""
        ...

    @property
    def addresses(self) -> Addresses:
        """Return the facility for the resource's service addresses."""
        ...

    @property
    def units(self) -> Units:
        """Return the facility that runs the resource's systemd units."""
        ...

    @property
    def mounts(self) -> Mounts:
        """Return the facility that mounts the resource's file systems."""
        ...

    @property
    def stored_values(self) -> StoredValues:
        """Return the facility that stores small values of the resource in the cluster database."""
        ...

    @property
    def reservations(self) -> Reservations:
        """Return the facility that reserves the resource's disks."""
        ...

    @property
    def authority(self) -> Authority:
        """Return the facility that gives the replicas of the resource their certificates."""
        ...

    async def wait_until_ready(self) -> None:
        """Wait until a program of the resource has reported to the cluster that it is ready (`PUT /v1/ready`).

        Raise ResourceFailed if a program reports a failure instead. The end of a program does not end this call.
        """
        ...

    async def wait_until_finished(self, limit_ms: int) -> None:
        """Tell the programs of the resource that the resource is about to stop, and give them time to finish.

        Return when a program reports that it has finished (`PUT /v1/finished`), or after `limit_ms`. Return at once if
        no program has asked for the notice (`GET /v1/stopping`).
        """
        ...

    def log(self, text: str, *, level: LogLevel = "info") -> None:
        """Write one line to the cluster log. The line is cut after 500 characters."""
        ...

    def report_progress(self, detail: str = "", step: int = 0) -> None:
        """Report progress of a long call. The report restarts the pending timeout and the deadlock timeout.

        A report with the same `detail` and `step` as the last one does not count. So a call that hangs in a loop is
        ended. `step` is any number that changes while the work goes on, such as the bytes that were copied.
        """
        ...

    def report_failure(self, kind: Failure, detail: str) -> None:
        """Report at once, from any task, that the resource failed while it was online.

        A failure of the kind *general* or *network_loss* ends the resource: its state becomes Failed, and `terminate`
        is called. After a failure of the kind *embedded* the resource runs on, and `embedded_failure_action` decides
        what happens. A *transient* failure is one that a client has caused: it ends the resource, but its restart does
        not count. In the first 5 s online, it is *general*. If the resource is not online, the report is ignored.
        """
        ...

    def suspect_failure(self, detail: str) -> None:
        """Report at once, from any task, a possible failure while the resource is online.

        After this report, the host calls `is_alive`. `suspect_failure` is for types that detect failures themselves. If
        such a type detects every failure (`watches_itself` in the manifest), the host never calls `looks_alive`. If the
        resource is just coming online, the host calls `is_alive` as soon as the resource is online. If the resource is
        neither online nor coming online, the report is ignored.
        """
        ...

    def clear_failure(self) -> None:
        """Clear an *embedded* failure, because the failed part works again. Do nothing if there is no such failure."""
        ...

    def report_found(self, what: str) -> None:
        """Report that a part of the resource already runs, but that this instance has not started it.

        The report appears in the status of the resource and as an event.
        """
        ...

    def lock(self, reason: str) -> None:
        """Forbid that the resource is brought online, taken offline or moved, for example during a snapshot.

        While the resource is locked, the cluster refuses these requests, but still handles failures and lost nodes. The
        lock ends with `unlock`, or when nothing of the resource runs any more. The lock is not stored. If the resource
        is offline, `lock` does nothing (behaviours 03 §14.1).
        """
        ...

    def unlock(self) -> None:
        """Allow again that the resource is brought online, taken offline and moved."""
        ...


class ResourceType(ABC):
    """The base class of all resource types. One instance is one resource on one node, from `open` to `close`."""

    manifest: ClassVar[Manifest]

    def __init__(self, context: Context) -> None:
        self.context = context

    def read_settings(self, kind: type[Settings]) -> Settings:
        """Return the properties as a typed value.

        Call `read_settings` in `open`, and again in `online`, because the properties can have changed.
        """
        return msgspec.convert(dict(self.context.properties), kind)

    async def check_node(self) -> tuple[NodeCheck, ...]:
        """Check if this node has what the resource needs, before somebody creates the resource.

        A process of its own calls only this method. People wait for the answer, so be quick: after one or two seconds,
        the process is killed. Change nothing: the facilities of the context find interfaces, addresses, disks and
        units, and refuse everything else. Secrets are not set.
        """
        return ()

    async def open(self) -> None:
        """Prepare this instance, but do not start the resource.

        An error in `open` means that this node cannot manage the resource.
        """
        return

    async def close(self) -> None:
        """Free everything that this instance uses. The resource is already offline."""
        return

    async def prepare(self) -> None:
        """Prepare for a possible `online` on this node: do what is harmless and saves time later.

        The host only logs an error of `prepare`.
        """
        return

    async def probe(self) -> str:
        """Return a description of a part of the resource that runs here, but that this instance has not started.

        Return "" if no such part runs, or if that is not known. The host calls `probe` before the first `online` under
        each assignment. `probe` delays a takeover, so be quick, look only at this node, and start nothing. `online`
        detects parts that run on other machines of the network (`Context.report_found`). Raise CannotComeOnlineHere if
        `probe` cannot decide whether a part runs. The host then does not call `online`.
        """
        return ""

    async def adopt(self) -> None:
        """Take over the running part that `probe` found, without a restart.

        The host calls `adopt` instead of `online`, if the manifest has `can_adopt`.
        """
        await self.online()

    async def end_found(self) -> None:
        """End the running part that `probe` found. An error means that this part cannot be ended.

        After `end_found`, the host calls `online`.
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
        """Stop the resource at once, in any state.

        Return when no part of the resource is left. Do nothing if the resource is offline.
        """

    async def renamed(self, former: str) -> None:
        """Handle a new name of the resource (`context.name`).

        `renamed`, `leaving_group`, `joining_group`, `dependency_added` and `dependency_removed` are notices about a
        change that was already made. A notice cannot prevent the change, and the host only logs its errors. Every node
        on which the resource is open gets the notices, at the latest before the resource is brought online there.
        Notices that occur while the type is not loaded are lost.
        """
        del former

    async def leaving_group(self, group: str) -> None:
        """Handle that the resource has left the group `group`.

        The host calls `joining_group` next. The resource is offline when it changes its group.
        """
        del group

    async def joining_group(self, group: str) -> None:
        """Handle that the resource belongs to the group `group` now."""
        del group

    async def dependency_added(self, resource_id: str, name: str) -> None:
        """Handle that the resource now also depends on the resource `name`."""
        del resource_id, name

    async def dependency_removed(self, resource_id: str, name: str) -> None:
        """Handle that the resource does not depend on the resource `name` any more.

        The resource `name` may have been deleted.
        """
        del resource_id, name

    async def deleted(self) -> None:
        """Delete what the resource has created for itself, because the resource was deleted.

        The deleted resource is offline, and the host calls `close` next. Only the node that owned the group gets the
        notice `deleted`. If the type has the characteristic DELETE_REQUIRES_ALL_NODES, every node gets this notice.
        """
        return

    async def looks_alive(self) -> bool:
        """Return False if a quick health check finds a possible failure.

        If in doubt, return False: the host then calls `is_alive` at once.
        """
        return await self.is_alive()

    @abstractmethod
    async def is_alive(self) -> bool:
        """Return False only if a thorough health check shows that the resource has failed.

        To say why, raise ResourceFailed instead. Its text appears in the state of the resource.
        """

    async def control(self, verb: str, body: Json) -> Json:
        """Carry out an operation that only this type has, and return its result.

        Raise UnknownVerb if the type has no operation `verb`, or ResourceProblem if the operation fails.
        """
        del body
        raise UnknownVerb(verb)
