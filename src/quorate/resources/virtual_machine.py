"""The resource type Virtual Machine, which runs a VM with libvirt and QEMU.

The node's supervisor process must be able to kill the VM when the node's lease expires. So the VM is created paused,
and resumes only after its process is registered with the supervisor.

For a live migration, `offline` sends the VM to the next node, where the VM stays paused until `online`. So a VM never
runs on two nodes. If the group had another owner in between, the paused VM's memory is older than its disks. `online`
detects this from the fencing token, and reboots the VM instead.
"""

from __future__ import annotations

import asyncio
import contextlib
import tempfile
from typing import ClassVar, Final, override

import msgspec

from quorate.model.resources.node_check import NOT_YET_RUNNING_CHECK_CODE, NodeCheck
from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyApplyMode, PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.readiness import CONFIG_TEST_TIMEOUT_S, ReadinessRequest
from quorate.model.resources.resource_type import Manifest
from quorate.model.text.error_lines import error_lines
from quorate.resources.domain_definition import read_definition, required_disks, with_lasting_tpm
from quorate.resources.live_migration import migration_options, unencrypted_migration_error
from quorate.resources.one_shot import run_one_shot
from quorate.resources.packages import install_hint
from quorate.resources.program_checks import check_file, check_tool
from quorate.resources.progress import await_with_timeout, wait_with_progress
from quorate.resources.readiness import unknown_before_dependencies
from quorate.resources.server_processes import MIGRATION_MARKER_URI, qemu_process, virsh_argument
from quorate.resources.shared_properties import number_property
from quorate.runtime.threads import in_thread
from quorate.sdk.facilities import CallEnd, CannotStart, HeldProcess, HoldRefused, Program
from quorate.sdk.resource_type import CannotComeOnlineHere, MissingForNow, ResourceFailed, ResourceType

VIRSH_TIMEOUT_MS: Final = 60_000
MIGRATION_TIMEOUT_MS: Final = 3_600_000
VM_STATE_POLL_INTERVAL_S: Final = 0.1
VIRSH_METADATA_OPTIONS: Final = ("--uri", MIGRATION_MARKER_URI)
HEALTHY_STATES: Final = (
    *("running", "idle", "pmsuspended"),
    *("paused (saving)", "paused (creating snapshot)", "paused (dumping)", "paused (migrating)"),
)
"""How `virsh domstate --reason` begins for a guest that runs, that sleeps, or that libvirt will resume by itself."""

MANIFEST: Final = Manifest(
    name="virtual_machine",
    display_name="Virtual Machine",
    description="A virtual machine that libvirt runs with QEMU.",
    handle_kinds=("process", "file_system"),
    separate_monitor=False,
    can_adopt=True,
    stop_failure_endangers_data=True,
    properties=(
        PropertyDefinition(
            name="domain",
            kind=PropertyKind.STRING,
            form=PropertyForm.WORD,
            required=True,
            example="domain=mail",
            exclusive=True,
            words="name of the virtual machine in libvirt",
        ),
        PropertyDefinition(
            name="definition",
            kind=PropertyKind.STRING,
            form=PropertyForm.ABSOLUTE_PATH,
            path_use=PathUse.ROOT_OBEYS,
            required=True,
            example="definition=/etc/quorate/machines/mail.xml",
            words="file on every node that describes the virtual machine, created with `virsh dumpxml`",
        ),
        PropertyDefinition(
            name="migrate_to",
            kind=PropertyKind.STRING,
            default="",
            example="migrate_to=qemu+ssh://{node}/system",
            words="address of libvirt on the next node for live migration, where {node} stands for its name; empty: "
            "the machine is shut down and started again",
            takes_effect=PropertyApplyMode.AT_ONCE,
        ),
        PropertyDefinition(
            name="migration_options",
            kind=PropertyKind.STRING,
            default="",
            words="more options for `virsh migrate`, quoted as in a shell",
            takes_effect=PropertyApplyMode.AT_ONCE,
        ),
        number_property(
            "stop_grace_s",
            "longest time to shut down; after it, the virtual machine is powered off",
            unit="s",
            default=120,
            maximum=3600,
        ),
    ),
)


class Settings(msgspec.Struct, frozen=True):
    """The type-specific properties of a Virtual Machine, as typed values."""

    domain: str
    definition: str
    migrate_to: str
    migration_options: str
    stop_grace_s: int


class VirtualMachine(ResourceType):
    """A resource that consists of one virtual machine."""

    manifest: ClassVar[Manifest] = MANIFEST
    _process: HeldProcess | None = None
    _created = ""
    """The name of the domain that this instance has created, or has started to create."""
    _stopping = False

    @override
    async def check_node(self) -> tuple[NodeCheck, ...]:
        """Check that the virtual machine is not already running on this node, and that it would migrate encrypted."""
        domain = self.read_settings(Settings).domain
        runs = await in_thread(qemu_process, domain) is not None
        words, reason = f"virtual machine {domain} is off", "a start on another node would run it twice"
        return (
            NodeCheck(
                code=NOT_YET_RUNNING_CHECK_CODE, words=words, passed=not runs, reason=reason * runs, property="domain"
            ),
            *self._check_migration(),
        )

    def _check_migration(self) -> list[NodeCheck]:
        settings = self.read_settings(Settings)
        if not settings.migrate_to:
            return []
        words = "the memory of the virtual machine can be encrypted in a live migration"
        reason = unencrypted_migration_error(settings.migrate_to, settings.migration_options)
        return [
            NodeCheck(code="migration_encrypted", words=words, passed=not reason, reason=reason, property="migrate_to")
        ]

    @override
    async def check_readiness(self, request: ReadinessRequest) -> tuple[NodeCheck, ...]:
        """Check that libvirt responds, and that this node has the definition and the disks that it names."""
        path, virsh = self.read_settings(Settings).definition, check_tool("virsh", "libvirt-clients")
        checks = [virsh, check_file("definition", path, is_compared=True), *self._check_migration()]
        if request.is_running or not virsh.passed:
            return tuple(checks)
        disks = (check_file("definition", disk) for disk in required_disks(await in_thread(read_definition, path)))
        checks += (unknown_before_dependencies(one, request) for one in disks)
        result = await self._virsh("version", "--daemon", timeout_ms=int(CONFIG_TEST_TIMEOUT_S * 1000))
        words, output = "libvirt can be reached", error_lines(result.output)
        return *checks, NodeCheck(code="libvirt_runs", words=words, passed=result.exit_code == 0, output=output)

    @override
    async def probe(self) -> str:
        """Return a description of the VM if it is already running or paused on this node, or else "".

        A paused VM that the cluster has live-migrated here is not reported, because `online` resumes it.
        """
        domain = self.read_settings(Settings).domain
        state = await self._state(domain)
        if not state or (state.startswith("paused") and await self._read_marker(domain)):
            return ""
        return f"virtual machine {domain} ({state})"

    @override
    async def adopt(self) -> None:
        """Take over the running virtual machine without a restart."""
        await self._register_process(self.read_settings(Settings).domain)

    @override
    async def end_found(self) -> None:
        """Shut down a running VM that the cluster did not start."""
        await self.adopt()
        await self._shut_down(self.read_settings(Settings))

    @override
    async def online(self) -> None:
        """Boot the VM, or resume the one that was migrated here."""
        await self.terminate()
        settings = self.read_settings(Settings)
        domain = settings.domain
        if await self._state(domain):
            mark = await self._read_marker(domain)
            with contextlib.suppress(ResourceFailed, HoldRefused):  # libvirt briefly lists a killed VM
                await self._register_process(domain)
            if self._process is not None and _marker(self.context.token - 1) in mark:
                await self._virsh_checked("resume", domain)
                return
            await self.terminate()  # its memory is older than its disks
        definition = await in_thread(read_definition, settings.definition)
        if (defined := definition.findtext("name", "")) not in ("", domain):
            # libvirt would create this other VM, and nothing would stop it.
            raise CannotComeOnlineHere(
                f"{settings.definition} describes the machine {defined}; set domain={defined}, or another definition"
            )
        await self._wait_until_gone(domain)
        self._created = domain
        await self._create(settings.definition, with_lasting_tpm(definition, self.context.resource_id))
        await self._register_process(domain)
        await self._virsh_checked("resume", domain)

    async def _create(self, path: str, changed_definition: str) -> None:
        with contextlib.ExitStack() as files:
            if changed_definition:
                file = files.enter_context(tempfile.NamedTemporaryFile(suffix=".xml", dir="/run", buffering=0))
                file.write(changed_definition.encode())
                path = file.name
            await self._virsh_checked("create", path, "--paused")

    async def _wait_until_gone(self, domain: str) -> None:
        try:
            async with asyncio.timeout(VIRSH_TIMEOUT_MS / 1000):
                while await self._state(domain):  # this process gets no libvirt events
                    with contextlib.suppress(ResourceFailed, HoldRefused):  # it may have just been started by hand
                        await self._register_process(domain)
                        await self.terminate()
                    await asyncio.sleep(VM_STATE_POLL_INTERVAL_S)
        except TimeoutError as problem:
            raise ResourceFailed(
                f"libvirt still lists the virtual machine {domain}, which was killed; restart libvirt on this node"
            ) from problem

    async def _register_process(self, domain: str) -> None:
        """Arrange for the VM's process to be killed if the lease expires. May raise ResourceFailed or HoldRefused."""
        if (process := await in_thread(qemu_process, domain)) is None:
            raise ResourceFailed(f"the process of the virtual machine {domain} is unknown")
        self._stopping = False
        self._process = await self.context.processes.hold(process.pid, self._on_exit)

    def _on_exit(self) -> None:
        if not self._stopping:
            self.context.report_failure("general", "the virtual machine has stopped")

    @override
    async def offline(self) -> None:
        """Live-migrate the running VM to the group's next node, or shut it down."""
        settings = self.read_settings(Settings)
        if self._process is not None and not await self._migrate(settings):
            await self._shut_down(settings)
        await self.terminate()

    async def _migrate(self, settings: Settings) -> bool:
        """Live-migrate the VM. Return False if migration is not configured or fails."""
        node, domain = self.context.moves_to, settings.domain
        if not node or not settings.migrate_to:
            return False
        if refusal := unencrypted_migration_error(settings.migrate_to, settings.migration_options):
            self.context.log(f"live migration is refused, so the machine restarts: {refusal}", level="warning")
            return False
        self._stopping = True
        mark = ("--live", "--key", "quorate", "--set", _marker(self.context.token))
        target, options = settings.migrate_to.replace("{node}", node), migration_options(settings.migration_options)
        try:
            await self._virsh_checked("metadata", domain, *VIRSH_METADATA_OPTIONS, *mark)
            step = self._virsh_checked("migrate", domain, target, *options, timeout_ms=MIGRATION_TIMEOUT_MS)
            await wait_with_progress(self.context, f"the virtual machine moves to {node}", step)
        except ResourceFailed as problem:
            self.context.log(f"live migration is not possible, so the machine restarts: {problem}", level="warning")
            return False
        return True

    async def _shut_down(self, settings: Settings) -> None:
        self._stopping = True
        assert self._process is not None
        try:
            await self._virsh_checked("shutdown", settings.domain)
            end = await_with_timeout(settings.stop_grace_s, self._process.wait())
            await wait_with_progress(self.context, "waiting for the virtual machine to shut down", end)
        except ResourceFailed as problem:
            self.context.log(f"the virtual machine is powered off without a shutdown: {problem}", level="warning")
        except TimeoutError:
            self.context.log("the virtual machine did not shut down in time, and is powered off", level="warning")
        await self.terminate()

    @override
    async def terminate(self) -> None:
        """Power the VM off."""
        self._stopping = True
        if self._process is not None:
            await self._process.kill()
        elif self._created:
            with contextlib.suppress(HoldRefused):  # without a lease, it stays paused until the next `online`
                await self._virsh("destroy", self._created)
        self._process, self._created = None, ""

    @override
    async def looks_alive(self) -> bool:
        """Return True if the VM's process is running."""
        return self._process is not None and self._process.running

    @override
    async def is_alive(self) -> bool:
        """Return True if the VM is running. Raise ResourceFailed if it stays paused, as after a full disk."""
        if not await self.looks_alive():
            return False
        try:
            state = await self._state(self.read_settings(Settings).domain)
        except MissingForNow as problem:  # a restart of libvirt does not affect the VM
            self.context.log(str(problem), level="warning")
            return True
        if state and not state.startswith(HEALTHY_STATES):  # there is no state if libvirt hangs, or exits meanwhile
            raise ResourceFailed(f"libvirt reports the virtual machine as {state}")
        return True

    async def _state(self, domain: str) -> str:
        end = await self._virsh("domstate", domain, "--reason")
        if end.exit_code == 0:
            return "" if end.output.startswith("shut off") else " ".join(end.output.split())
        if "failed to connect" in end.output:
            raise MissingForNow(f"libvirt does not respond on this node: {end.error}")
        return ""

    async def _read_marker(self, domain: str) -> str:
        end = await self._virsh("metadata", domain, *VIRSH_METADATA_OPTIONS)
        return end.output if end.exit_code == 0 else ""

    async def _virsh_checked(self, *args: str, timeout_ms: int = VIRSH_TIMEOUT_MS) -> None:
        end = await self._virsh(*args, timeout_ms=timeout_ms)
        if end.exit_code != 0:
            raise ResourceFailed(f"virsh {args[0]}: {end.error}")

    async def _virsh(self, command: str, subject: str, *options: str, timeout_ms: int = VIRSH_TIMEOUT_MS) -> CallEnd:
        """Run virsh. If the command is about a domain, `subject` must be its name."""
        subject = await in_thread(virsh_argument, subject)
        arguments = ("virsh", "--connect", "qemu:///system", command, subject, *options)
        program = Program(arguments=arguments, environment={"LC_ALL": "C"}, user="", uses_cluster=False)
        try:
            return await run_one_shot(self.context, program, timeout_ms)
        except CannotStart as problem:
            raise CannotComeOnlineHere(f"{problem}. Install it: {install_hint('libvirt-clients')}") from problem


def _marker(assignment: int) -> str:
    return f'<moved assignment="{assignment}"/>'
