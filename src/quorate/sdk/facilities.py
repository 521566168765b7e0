"""The facilities that a host offers to a resource type: processes and service addresses, as protocols.

A facility belongs to one resource. Before the facility starts a process or adds an address, it registers the process or
address with the sentinel. After the end of the process or address, the facility removes it from the sentinel's list.
Therefore the sentinel can end all parts of a resource without the resource host (design §2). A resource type cannot
forget the registration, because the facility does it. `sdk.memory` contains twins of the facilities for tests.

The facilities raise these errors:

    FacilityError
    ├── HoldRefused         the node may start nothing now (no lease, or a silent sentinel): try later or elsewhere
    ├── CannotStart         the program cannot be started as described: the administrator must correct it
    ├── CannotLimit         the program cannot be limited as described: another node may be able to
    └── NoInterface         this node has no usable interface for the address: another node may have one
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Final, Literal, Protocol

SHORT_FAULT_MS: Final = 5_000
"""The time for which a missing network interface or disk is waited for, before the fault counts as a lasting one."""


class FacilityError(Exception):
    """The base class of the errors that a facility raises. The text of an error is one plain sentence."""


class HoldRefused(FacilityError):
    """Raised if the node may not start a process or add an address now."""


class CannotStart(FacilityError):
    """Raised if the program cannot be started as described."""


class CannotLimit(FacilityError):
    """Raised if this node has no control groups for the limits of the program."""


class NoInterface(FacilityError):
    """Raised if this node has no usable interface for the address."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Program:
    """A program that a resource runs, with the settings for its start.

    `environment` is added to a small clean environment: PATH, LANG, HOME of the user, QUORATE_TOKEN, QUORATE_RESOURCE,
    QUORATE_RESOURCE_NAME, QUORATE_NODE and QUORATE_SOCKET. `user` is the name of the user that runs the program. If
    `user` is empty, the program runs as the user of the resource host, which is root. If `log_path` is empty, the
    output goes to the cluster log. `ends_with` says if the program counts as ended when its first process ends, or only
    when its last process ends. Programs that put themselves into the background need `last_process`.
    """

    arguments: tuple[str, ...]
    working_folder: str = "/"
    environment: Mapping[str, str] = field(default_factory=dict)
    user: str
    log_path: str = ""
    log_limit_bytes: int = 10_000_000
    stop_signal: str = "SIGTERM"
    ends_with: Literal["first_process", "last_process"] = "first_process"
    open_files: int = 0
    """The largest number of open files for each process. 0 means the limit that the cluster service has."""
    has_network: bool = True
    """If false, the program gets an empty network namespace. Unix sockets with a path still work."""
    allow_new_privileges: bool = False
    """If true, programs that this program starts can gain privileges by setuid or file capabilities, as sudo does."""
    oom_score_adj: int = 0
    """From -1000 to 1000. If memory runs out, the kernel kills processes with a higher value first."""
    max_processes: int = 0
    """The largest number of processes and threads of the program together. 0 means no limit."""
    max_memory_mib: int = 0
    """The largest memory of all processes of the program together, without swap. 0 means no limit."""
    uses_cluster: bool = True
    """If true, the program can reach the cluster through the socket whose path is in QUORATE_SOCKET.

    The socket belongs to the resource. Root, and the user of the newest program with this setting, can use it.
    """


@dataclass(frozen=True, slots=True)
class ProgramEnd:
    """Tells how a program ended: by its `exit_code`, or by a signal (`exit_code` is None after a signal).

    `limits` names the limits that the program had reached. `limits` is empty if the program had reached none.
    """

    exit_code: int | None
    signal: int | None = None
    limits: str = ""

    @property
    def words(self) -> str:
        """Return words that say how the program ended, as part of a sentence."""
        words = f"exited with code {self.exit_code}" if self.exit_code is not None else "ended"
        if self.signal is not None:
            words = f"was killed by signal {self.signal}"
        return f"{words} after it had reached {self.limits}" if self.limits else words


class RunningProgram(Protocol):
    """A started program, with all processes that it starts."""

    @property
    def pid(self) -> int:
        """Return the id of the process that represents all processes of the program."""
        ...

    @property
    def running(self) -> bool:
        """Return True if any process of the program still runs."""
        ...

    @property
    def limits_reached(self) -> str:
        """Return the limits that the program has reached since its start, each with the reaction of the kernel.

        The text is empty if the program has reached no limit.
        """
        ...

    async def wait(self) -> ProgramEnd:
        """Wait until all processes of the program have ended."""
        ...

    async def stop(self, grace_ms: int) -> ProgramEnd:
        """Send the stop signal to the program, and kill its remaining processes after `grace_ms`.

        Return when all processes have ended.
        """
        ...

    async def kill(self) -> ProgramEnd:
        """Kill all processes of the program, and return when they have ended."""
        ...


@dataclass(frozen=True, slots=True, kw_only=True)
class CallEnd:
    """Tells how a called program ended, and what it printed.

    `exit_code` is None if a signal ended the program, or if the program did not end in time. `output` has the first
    100,000 bytes of the output.
    """

    exit_code: int | None
    signal: int | None = None
    output: str = ""

    @property
    def words(self) -> str:
        """Return words that say how the program ended, as part of a sentence."""
        if self.exit_code is None and self.signal is None:
            return "did not exit in time"
        return ProgramEnd(self.exit_code, self.signal).words

    @property
    def text(self) -> str:
        """Return what the program has printed, in one line. If it has printed nothing, say how it ended."""
        return " ".join(self.output.split()) or self.words


class Sandbox(Protocol):
    """A place for programs that work together, such as a daemon and the script that starts and stops it.

    The programs see one another. All processes end with the sandbox.
    """

    @property
    def running(self) -> bool:
        """Return True if any process runs in the sandbox."""
        ...

    def contains(self, pid: int) -> bool:
        """Return True if the process with this id on the node runs in the sandbox. A thread may call this."""
        ...

    async def call(self, program: Program, *, limit_ms: int) -> CallEnd:
        """Run a program until it ends. Processes that it leaves in the background go on.

        If the program does not end within `limit_ms`, it is killed, together with its process group. Its output goes to
        the caller. Raise CannotStart, CannotLimit or HoldRefused.
        """
        ...

    async def stop(self, grace_ms: int) -> None:
        """Send SIGTERM to all processes, and kill those that still run after `grace_ms`. The sandbox ends, too."""
        ...

    async def kill(self) -> None:
        """Kill all processes, and return when they have ended. The sandbox ends, too."""
        ...


class HeldProcess(Protocol):
    """A process that a daemon of the node has started for the resource."""

    @property
    def running(self) -> bool:
        """Return True if the process still runs."""
        ...

    async def wait(self) -> object:
        """Wait until the process has ended."""
        ...

    async def kill(self) -> object:
        """Kill the process, and return when it has ended."""
        ...


class Processes(Protocol):
    """Starts the programs of one resource."""

    async def hold(self, pid: int, on_end: Callable[[], None]) -> HeldProcess:
        """Register a process with the sentinel that a daemon of the node has started for the resource.

        From then on, the process ends with the lease, but its children do not. `on_end` is called in the event loop
        when the process has ended. Raise HoldRefused, also if there is no such process. A refused process is killed.
        """
        ...

    async def open_sandbox(self, on_empty: Callable[[], None], *, sees_machine: bool = False) -> Sandbox:
        """Register a new sandbox with the sentinel, and return it.

        Its programs see no other process of the node, and have process ids of their own. With `sees_machine`, they see
        all processes and write true pid files, but cannot have limits. This needs a node that systemd has started.

        `on_empty` is called in the event loop each time when the last process in the sandbox has ended. Raise
        CannotStart or HoldRefused.
        """
        ...

    async def start(self, program: Program, on_end: Callable[[ProgramEnd], None]) -> RunningProgram:
        """Register the program with the sentinel and start it.

        Return when the program has begun to run. `on_end` is called once in the event loop, as soon as the program has
        ended for any reason. Raise CannotStart, CannotLimit or HoldRefused.
        """
        ...


@dataclass(frozen=True, slots=True)
class ServiceAddress:
    """An IPv4 or IPv6 address (in its short form) on an interface of this node."""

    address: str
    prefix_length: int
    interface_index: int
    interface_name: str


class Addresses(Protocol):
    """Adds and removes the service addresses of one resource. The methods are listed in the order of their use."""

    def find_interface(self, address: str, prefix_length: int, network: str) -> ServiceAddress:
        """Find the network interface of this node to which an address can be added.

        `network` is the name of an interface or of a network. If `network` is empty, the interface in the subnet of the
        address is used. If `prefix_length` is 0, it is taken from the interface's own address in this subnet. Raise
        NoInterface.
        """
        ...

    async def protect(self, address: ServiceAddress) -> None:
        """Register the address with the sentinel, and protect it with the address guard.

        Raise HoldRefused. The address guard lets packets to the address pass only while the lease is valid.
        """
        ...

    async def probe(self, address: ServiceAddress, limit_ms: int) -> str | None:
        """Ask the network which machine has the address.

        Return the hardware address of this machine, or None if no machine answers in time.
        """
        ...

    async def add(self, address: ServiceAddress, on_loss: Callable[[str], None], wait_ms: int = SHORT_FAULT_MS) -> None:
        """Add the address to the interface, with a lifetime that the host renews while the lease is valid.

        If the link goes down or somebody removes the address, the host adds and announces it again as soon as it can.
        Meanwhile, `present` and `link_up` stay True. If this takes longer than `wait_ms`, `on_loss` is called in the
        event loop, with a reason. Raise HoldRefused if the address is not protected.
        """
        ...

    def announce(self, address: ServiceAddress) -> None:
        """Announce the address to the machines of its network, now and then once a minute. Return at once."""
        ...

    async def remove(self, address: ServiceAddress) -> None:
        """Remove the address from the interface, from the address guard and from the sentinel's list.

        Nothing happens if the address does not exist.
        """
        ...

    def present(self, address: ServiceAddress) -> bool:
        """Return True if the interface has the address."""
        ...

    def is_on_node(self, address: str) -> bool:
        """Return True if any interface of this node has this IP address, also for another resource."""
        ...

    def link_up(self, address: ServiceAddress) -> bool:
        """Return True if the interface is up and has a carrier."""
        ...
