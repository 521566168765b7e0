"""The base class of resource types that export a directory of a shared disk over NFS or SMB.

Each share has its own server. The server starts before the group's virtual IP is added, and stops after the IP is
removed. So a client that reaches the IP always finds a server.

The server's persistent state is on the shared disk, but its configuration file is not. NFS clients can reach any file
on that disk, and must not be able to reconfigure a server that runs as root.
"""

from __future__ import annotations

import errno
import ipaddress
import os
import shutil
import socket
from abc import abstractmethod
from pathlib import Path
from typing import ClassVar, Final, override

from quorate.files.mounts import find_containing_mount
from quorate.files.paths import locate_file, write_file
from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.readiness import ReadinessRequest
from quorate.resources.packages import install_hint
from quorate.resources.program_checks import check_tool
from quorate.resources.sandboxed_service import SandboxedService
from quorate.resources.server_ports import IPV4_WILDCARD, IPV6_WILDCARD, PortChecker, request_error, try_bind
from quorate.runtime import file_status
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.runtime.shell_scripts import ShellScript, read_script, shell_command
from quorate.runtime.threads import in_thread
from quorate.sdk.facilities import CannotStart, Program
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed

STATE_DIRECTORY: Final = ".quorate"
RUN_DIRECTORY: Final = Path("/run/quorate/shares")
"""The parent of one directory per server, with its configuration and its state for current connections.

Only root can enter it, because a user who can read one of Samba's files can lock it, and so block the server."""
CONFIG_FILE: Final = "server.conf"
DISK_IO_TIMEOUT_S: Final = 30.0
SERVER_START_TIMEOUT_MS: Final = 60_000
STOP_GRACE_MS: Final = 5_000
EXIT_COMMAND_NOT_FOUND: Final = 127

START_SHARE_SCRIPT: Final = read_script(__file__, "start-share")

DIRECTORY_PROPERTY: Final = PropertyDefinition(
    name="directory",
    kind=PropertyKind.STRING,
    form=PropertyForm.PLAIN_PATH,
    path_use=PathUse.ROOT_PASSES_ON,
    required=True,
    same_on_all_nodes=True,
    example="directory=/srv/data/files",
    words="directory that clients can use; it must be below the mount point of its disk",
)
READ_ONLY_PROPERTY: Final = PropertyDefinition(
    name="read_only", kind=PropertyKind.BOOLEAN, default=False, words="true if clients can only read"
)
ADDRESS_PROPERTY: Final = PropertyDefinition(
    name="address",
    kind=PropertyKind.STRING,
    form=PropertyForm.IP_ADDRESS,
    default="",
    words="address of the group, if several shares on one node have the same port; empty: all addresses of the node",
)


class FileShare(SandboxedService):
    """The base class of resources that export one directory through a dedicated NFS or SMB server."""

    packages: ClassVar[tuple[str, ...]]
    """The Debian packages that contain the server."""
    log_filter: ClassVar[str]
    """The sed script that selects the server's messages for the cluster log."""
    health_request: ClassVar[bytes]
    """The health check request, which any client may send."""
    is_dual_stack: ClassVar[bool] = False
    """True if the server has one socket for IPv4 and IPv6."""
    preparation: ClassVar[ShellScript | None] = None
    """Shell commands that run before the server. `$CONFIG_FILE` is the path of its configuration file."""

    @abstractmethod
    def _configuration(self, state: str) -> str:
        """Return the server's configuration. `state` is the directory for its persistent state."""

    @abstractmethod
    def _command(self, configuration: str) -> tuple[str, ...]:
        """Return the command that runs the server in the foreground with the config file `configuration`."""

    async def _environment(self) -> dict[str, str]:
        return {}

    @override
    async def check_node(self) -> tuple[NodeCheck, ...]:
        """Check that no other program, such as the distribution's own server, uses the port."""
        return (await self._wanted_ports().node_check(),)

    @override
    async def check_readiness(self, request: ReadinessRequest) -> tuple[NodeCheck, ...]:
        """Check that the server is installed, that its port is free, and that it may bind to its address."""
        installed = check_tool(self._command("")[0], *self.packages)
        if request.is_running:
            return (installed,)
        (port,) = await self.check_node()
        try:
            self._require_usable_address()
        except CannotComeOnlineHere as problem:
            if port.passed:
                port = NodeCheck(
                    code="address_usable", words="the server can listen", passed=False, reason=str(problem)
                )
        return installed, port

    @override
    async def online(self) -> None:
        """Start the server. Return when clients can connect to it."""
        await self.terminate()
        self._ports = self._wanted_ports()
        await self._ports.require_free(". Several shares can have the same port if each has its own `address`")
        self._require_usable_address()
        configuration = await self._write_configuration()
        command = self._command(configuration)
        program = Program(
            arguments=shell_command(START_SHARE_SCRIPT, self.preparation or "", self.log_filter, *command),
            environment={**await self._environment(), "CONFIGURATION": configuration},
            user="",
            uses_cluster=False,
        )
        await self._open_sandbox()
        assert self._sandbox is not None
        try:
            result = await self._sandbox.call(program, limit_ms=SERVER_START_TIMEOUT_MS)
        except CannotStart as problem:
            raise ResourceFailed(str(problem)) from problem
        if result.exit_code == EXIT_COMMAND_NOT_FOUND:
            missing = f"the program {command[0]} is missing on this node: {install_hint(*self.packages)}"
            raise CannotComeOnlineHere(missing)
        if result.exit_code != 0:
            raise ResourceFailed(f"the server was not started: {result.error}")
        await self._ports.wait_until_listening(self._sandbox)
        self._left_processes = True

    @override
    async def offline(self) -> None:
        """Stop the server. Return when none of its processes uses the disk."""
        self._left_processes = False
        if self._sandbox is not None:
            await self._sandbox.stop(STOP_GRACE_MS)
        await self.terminate()

    @override
    async def terminate(self) -> None:
        """Kill the server, and delete its configuration and connection state."""
        await super().terminate()
        await in_thread(lambda: shutil.rmtree(self._run_directory, ignore_errors=True))

    @override
    async def is_alive(self) -> bool:
        """Check that the file server listens and, if this node has the share's virtual IP, answers a request."""
        if self._sandbox is None:
            return False
        if not self._sandbox.running:
            raise ResourceFailed("the server has exited; its messages are in the cluster log")
        if fault := await self._ports.listen_error(self._sandbox):
            raise ResourceFailed(f"the server {fault}")
        problem = await request_error(*self._endpoint, self.health_request) if self._has_address() else ""
        if problem and self._has_address():  # the address can be removed at any time
            raise ResourceFailed(f"the server does not respond: {problem}")
        return True

    # ---------------------------------------------------------------- address and port

    @property
    def _endpoint(self) -> tuple[str, int]:
        properties = self.context.properties
        return str(properties["address"] or "127.0.0.1"), int(str(properties["port"]))

    def _wanted_ports(self) -> PortChecker:
        host, port = self._endpoint
        hosts = (host,) if self.context.properties["address"] else (IPV4_WILDCARD, IPV6_WILDCARD)
        return PortChecker(hosts, port, dual_stack=self.is_dual_stack)

    def _require_usable_address(self) -> None:
        host, port = self._endpoint
        match try_bind(host if self.context.properties["address"] else IPV4_WILDCARD, port):
            case 0:
                return
            case errno.EADDRNOTAVAIL:
                version = "ipv6" if ":" in host else "ipv4"
                raise CannotComeOnlineHere(
                    f"this node does not let a server wait for the address {host}; allow it on every node: "
                    f"sysctl -w net.{version}.ip_nonlocal_bind=1, and the same in /etc/sysctl.d"
                )
            case code:
                raise CannotComeOnlineHere(f"the server cannot use {host} port {port}: {os.strerror(code)}")

    def _has_address(self) -> bool:
        host, port = self._endpoint
        with socket.socket(_family(host), socket.SOCK_DGRAM) as sock:
            try:
                sock.connect((host, port))  # sends nothing
            except OSError:
                return False
            return str(sock.getsockname()[0]) == host

    # ---------------------------------------------------------------- files

    @property
    def _run_directory(self) -> Path:
        return RUN_DIRECTORY / self.context.resource_id

    async def _write_configuration(self) -> str:
        directory = str(self.context.properties["directory"])
        try:
            return await DiskExecutor(f"the disk of {directory}", DISK_IO_TIMEOUT_S).run(
                lambda: self._write_configuration_blocking(Path(directory))
            )
        except (OSError, DiskNotResponding) as problem:
            raise ResourceFailed(f"the configuration of the server cannot be written: {problem}") from problem

    def _write_configuration_blocking(self, directory: Path) -> str:
        # Only on a new disk: if data are missing, clients must not see an empty directory instead.
        if _is_empty_disk(directory.parent):
            directory.mkdir(exist_ok=True)
        if not file_status.is_dir(directory):
            raise CannotComeOnlineHere(
                f"there is no directory {directory}; create it on a File System that this resource depends on"
            )
        if directory.resolve() != directory:
            raise CannotComeOnlineHere(f"{directory} is a link; set directory={directory.resolve()}")
        top = find_containing_mount(directory).point
        if top == Path("/"):
            raise CannotComeOnlineHere(
                f"{directory} is on the machine's own disk, which other nodes do not have; share a directory of a File "
                "System in this group, and let this resource depend on it"
            )
        if top == directory:
            raise CannotComeOnlineHere(
                f"{directory} is the mount point of the disk, where the server keeps its own data; share a directory "
                "below it"
            )
        state = top / STATE_DIRECTORY / self.context.resource_id
        with locate_file(str(state / CONFIG_FILE), follow=False, create_parents=True) as location:
            if not location.guarded:
                raise CannotComeOnlineHere(f"other users can change the files in {top}; run: chmod go-w {top}")
        RUN_DIRECTORY.parent.mkdir(exist_ok=True)
        RUN_DIRECTORY.mkdir(0o700, exist_ok=True)
        with locate_file(str(self._run_directory / CONFIG_FILE), create_parents=True) as location:
            write_file(location.directory, location.name, self._configuration(str(state)).encode(), durable=False)
        return str(self._run_directory / CONFIG_FILE)


def _family(host: str) -> socket.AddressFamily:
    return socket.AF_INET6 if ipaddress.ip_address(host).version == 6 else socket.AF_INET


def _is_empty_disk(directory: Path) -> bool:
    return directory.is_mount() and {one.name for one in directory.iterdir()} <= {"lost+found"}
