"""The resource type Container, which runs a container with Podman.

Podman, `conmon` and the container all run in the resource's sandbox, a set of processes that are killed together. So
the container cannot outlive the resource or the node's lease. Podman's state is never trusted, because Podman still
reports a container as running after its sandbox was killed. Each start replaces the container, and the resource counts
as alive while any process runs in the sandbox.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
import resource
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import ClassVar, Final, override

import msgspec

from quorate.model.base import CorruptData, decode, encode, replace
from quorate.model.resources.local_state import is_transient, is_within
from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.readiness import CONFIG_TEST_TIMEOUT_S, ReadinessRequest
from quorate.model.resources.resource_type import Manifest
from quorate.model.text.shell_words import split_words
from quorate.resources.container_image import DESCRIBE_IMAGE, Image, LastRun, can_move, next_run
from quorate.resources.container_volumes import (
    LIST_IMAGE_VOLUMES,
    kept_volume_name,
    mapped_volumes,
    unmapped_image_volumes,
)
from quorate.resources.one_shot import run_one_shot
from quorate.resources.packages import install_hint
from quorate.resources.program_checks import check_file, check_tool
from quorate.resources.progress import wait_with_progress
from quorate.resources.sandboxed_service import SandboxedService
from quorate.resources.server_processes import container_name
from quorate.resources.shared_properties import (
    ENVIRONMENT_PROPERTY,
    SECRET_ENVIRONMENT_PROPERTY,
    number_property,
    process_limit_properties,
)
from quorate.runtime.proxy import Proxy
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.sdk.facilities import CallEnd, CannotLimit, CannotStart, FacilityError, Program
from quorate.sdk.resource_type import CannotComeOnlineAnywhere, CannotComeOnlineHere, ResourceFailed
from quorate.sdk.stored_values import NotStored

PODMAN_TIMEOUT_MS: Final = 60_000
IMAGE_PULL_TIMEOUT_MS: Final = 600_000
STORED_VALUE_TIMEOUT_S: Final = 2.0
LAST_RUN_KEY: Final = "image"
RESERVED_PODMAN_OPTIONS: Final = frozenset(
    ("--name", "--restart", "--replace", "--rm", "--detach", "-d", "--pull", "--cgroups", "--log-driver", "--pod")
)
"""Options of `podman run` that this type sets itself, or that would restart the container or run it elsewhere."""
AUTH_FILE: Final = "~root/.config/containers/auth.json"
"""Podman also reads this file. Its default file is in /run, so a plain `podman login` lasts only until a reboot."""
_NEEDS_LOGIN: Final = re.compile(r"unauthorized|authentication required|access to the resource is denied")
_REGISTRY: Final = re.compile(r"([^/]*[.:][^/]*|localhost)/")
"""The registry in the name of an image. A short name, such as nginx:1.27, has none."""
_KEEP_MOUNTS_INSIDE: Final = read_script(__file__, "keep-mounts-inside")
_REMOVE: Final = ("rm", "--force", "--ignore", "--volumes", "--time")
"""Removes a container with its anonymous volumes. Named ones stay."""
_CONTAINER_ID: Final = re.compile(r"[0-9a-f]{64}")

MANIFEST: Final = Manifest(
    name="container",
    display_name="Container",
    description="A container that Podman runs. The resource is online while the container runs.",
    handle_kinds=("process",),
    can_have_copies=True,
    can_be_suspended=True,
    separate_monitor=False,
    properties=(
        PropertyDefinition(
            name="image",
            kind=PropertyKind.STRING,
            required=True,
            example="image=docker.io/library/nginx:1.27",
            words="name of the image, with its version",
        ),
        PropertyDefinition(
            name="archive",
            kind=PropertyKind.STRING,
            form=PropertyForm.ABSOLUTE_PATH,
            path_use=PathUse.ROOT_OBEYS,
            default="",
            words="file from which a node imports the image if it does not have it, created with `podman save`; empty: "
            "the node downloads the image",
        ),
        PropertyDefinition(
            name="command",
            kind=PropertyKind.STRING,
            form=PropertyForm.COMMAND_LINE,
            path_use=PathUse.NOT_ON_NODE,
            default="",
            words="command with its arguments, quoted as in a shell; empty: the command of the image",
        ),
        ENVIRONMENT_PROPERTY,
        SECRET_ENVIRONMENT_PROPERTY,
        PropertyDefinition(
            name="volumes",
            kind=PropertyKind.STRINGS,
            form=PropertyForm.VOLUME,
            path_use=PathUse.ROOT_PASSES_ON,
            default=[],
            words="directories of the node that the container can use, each DIRECTORY:DIRECTORY_IN_CONTAINER; with :ro "
            "at the end, the container can only read",
        ),
        PropertyDefinition(
            name="user",
            kind=PropertyKind.STRING,
            default="",
            words="user in the container; empty: the user of the image",
        ),
        PropertyDefinition(
            name="network",
            kind=PropertyKind.STRING,
            default="host",
            words="network of the container, as for `podman run`; host: the addresses of the node and of the group",
        ),
        PropertyDefinition(
            name="options",
            kind=PropertyKind.STRING,
            default="",
            words="more options for `podman run`, quoted as in a shell",
        ),
        number_property(
            "stop_grace_s",
            "longest time for a normal stop; after it, the container is killed",
            unit="s",
            default=10,
            maximum=3600,
        ),
        *process_limit_properties("container"),
    ),
)


class Settings(msgspec.Struct, frozen=True):
    """The type-specific properties of a Container resource, as typed values."""

    image: str
    archive: str
    command: str
    environment: list[str]
    volumes: list[str]
    user: str
    network: str
    options: str
    stop_grace_s: int
    allow_new_privileges: bool
    max_processes: int
    max_memory_mib: int


class Container(SandboxedService):
    """A resource that consists of one container."""

    manifest: ClassVar[Manifest] = MANIFEST
    _last_run: LastRun | None = None

    @property
    def _name(self) -> str:
        return container_name(self.context.resource_id)

    @override
    async def check_readiness(self, request: ReadinessRequest) -> tuple[NodeCheck, ...]:
        """Check that this node has Podman, the image or its archive, and the directories of the volumes."""
        settings, podman = self.read_settings(Settings), check_tool("podman", "podman", "crun")
        sources = (volume.partition(":")[0] for volume in settings.volumes)
        checks = (podman, *(check_file("volumes", source) for source in sources if source.startswith("/")))
        is_compared = can_move(settings.image, settings.archive)
        if (request.is_running and not is_compared) or not podman.passed:
            return checks
        program = Program(arguments=("podman", *DESCRIBE_IMAGE, settings.image), user="", uses_cluster=False)
        result = await run_one_shot(self.context, program, int(CONFIG_TEST_TIMEOUT_S * 1000))
        words = f"the image {settings.image} is installed"
        installed = NodeCheck(code="image_exists", words=words, passed=result.exit_code == 0, property="image")
        if installed.passed and is_compared and (image := Image.parse(result.output)).digests:
            name = f"the image {settings.image}"
            return *checks, replace(installed, file=name, version=image.id, version_s=image.created_s)
        if installed.passed or request.is_running:
            return checks
        if settings.archive:
            return *checks, check_file("archive", settings.archive)
        reason = f"a takeover would depend on its download; run there: podman pull {settings.image}"
        return *checks, replace(installed, reason=reason)

    @override
    async def prepare(self) -> None:
        """Load or pull the image in advance, so that a failover does not wait for it."""
        if self._sandbox is None:
            try:
                await self._open_sandbox()
                await self._choose_image(self.read_settings(Settings))
            finally:
                await self.terminate()

    @override
    async def online(self) -> None:
        """Start the container. Return when its command runs."""
        await self.terminate()
        settings = self.read_settings(Settings)
        if own := [word for word in split_words(settings.options) if word.partition("=")[0] in RESERVED_PODMAN_OPTIONS]:
            raise CannotComeOnlineAnywhere(f"the cluster decides about {', '.join(own)}; leave that out of options")
        await self._open_sandbox()
        try:
            if settings.network == "host":  # otherwise Podman needs its mounts to remove firewall rules after a kill
                await self._keep_mounts_inside()
            settings, image_volumes, run = await self._choose_image(settings)
            await self._run(settings, await self._prepare_volumes(settings, image_volumes))
        except CannotStart as problem:
            raise CannotComeOnlineHere(f"{problem}. Install it: {install_hint('podman', 'crun')}") from problem
        except CannotLimit as problem:
            raise CannotComeOnlineHere(str(problem)) from problem
        self._left_processes = True
        await self.is_alive()  # the command may have exited immediately
        if run is not None and run != self._last_run:
            self._last_run = run
            with self._without_cluster_database():
                async with asyncio.timeout(STORED_VALUE_TIMEOUT_S):
                    await self.context.stored_values.write(LAST_RUN_KEY, encode(run))

    async def _keep_mounts_inside(self) -> None:
        """Let Podman's mounts end with the sandbox. A killed container would leave its /dev/shm on the node."""
        assert self._sandbox is not None
        argv = shell_command(_KEEP_MOUNTS_INSIDE, _own_mount_namespace())
        result = await self._sandbox.call(
            Program(arguments=argv, user="", uses_cluster=False), limit_ms=PODMAN_TIMEOUT_MS
        )
        if result.exit_code != 0:
            self.context.log(f"Podman's mounts will stay if the container is killed: {result.error}", level="warning")

    async def _choose_image(self, settings: Settings) -> tuple[Settings, str, LastRun | None]:
        """Get the image that the previous owner ran. Return the settings with its name, its volumes, and the record."""
        volumes = await self._ensure_image(settings)
        if not can_move(settings.image, settings.archive):
            return settings, volumes, None
        described = await self._podman(*DESCRIBE_IMAGE, settings.image)
        if described.exit_code != 0 or not (tagged := Image.parse(described.output)).digests:
            return settings, volumes, None  # it was built on this node
        with self._without_cluster_database():
            async with asyncio.timeout(STORED_VALUE_TIMEOUT_S):
                stored = await self.context.stored_values.read(LAST_RUN_KEY)
                self._last_run = decode(stored, LastRun, LAST_RUN_KEY) if stored is not None else None
        run = next_run(self._last_run, settings.image, self.context.node, tagged)
        if run.image != tagged:
            self.context.log(f"{settings.image} is another image here; using {run.image.digests[0]}", level="warning")
            settings = replace(settings, image=run.image.digests[0])
            volumes = await self._ensure_image(settings)
        return settings, volumes, run

    @contextlib.contextmanager
    def _without_cluster_database(self) -> Iterator[None]:
        """A restart must work without it. The group cannot have moved meanwhile, so the last known image is right."""
        try:
            yield
        except (NotStored, TimeoutError, CorruptData) as problem:
            self.context.log(f"the record of the container's image is not available: {problem!r}", level="warning")

    async def _ensure_image(self, settings: Settings) -> str:
        """Get the image if this node lacks it. Return Podman's list of the volumes that the image declares."""
        if (image := await self._podman(*LIST_IMAGE_VOLUMES, settings.image)).exit_code == 0:
            return image.output
        source = ("load", "--quiet", "--input", settings.archive) if settings.archive else ("pull", settings.image)
        step = self._podman(*source, timeout_ms=IMAGE_PULL_TIMEOUT_MS)
        result = await wait_with_progress(self.context, "the node gets the image", step)
        if result.exit_code != 0:
            registry = found[1] if (found := _REGISTRY.match(settings.image)) else "REGISTRY"
            login = f"podman login --authfile {AUTH_FILE} {registry}"
            hint = f"; if it needs a login, run there: {login}" if _NEEDS_LOGIN.search(result.error) else ""
            raise CannotComeOnlineHere(
                f"this node has no image {settings.image}, and cannot get it: {result.error}{hint}"
            )
        if (image := await self._podman(*LIST_IMAGE_VOLUMES, settings.image)).exit_code != 0:
            raise CannotComeOnlineHere(
                f"{settings.archive} does not contain the image {settings.image}: {result.error}"
            )
        return image.output

    async def _prepare_volumes(self, settings: Settings, image_volumes: str) -> list[str]:
        """Return the volumes of the container. Podman would give it an empty one for each `VOLUME` at each start."""
        unmapped = unmapped_image_volumes(image_volumes, settings.volumes, settings.options)
        kept = [one for one in unmapped if not is_transient(one) and not is_within(one, self.context.disposable_paths)]
        if kept != unmapped or any(
            not (one.source or one.is_in_memory) for one in mapped_volumes((), settings.options)
        ):
            # `--replace` would leave the anonymous volumes of a killed container behind.
            await self._podman(*_REMOVE, "0", self._name)
        return [*settings.volumes, *(f"{kept_volume_name(self._name, one)}:{one}" for one in kept)]

    async def _run(self, settings: Settings, volumes: list[str]) -> None:
        secret = await self.context.secret("secret_environment")
        # Pass secrets through Podman's environment, because every user can see its arguments.
        secrets = dict(str(entry).split("=", 1) for entry in secret) if isinstance(secret, list) else {}
        argv = (
            *("podman", "run", "--detach", "--replace", "--name", self._name, "--pull", "never"),
            # With these, the container inherits the resource's limits and writes to the cluster log.
            *("--cgroups", "disabled", "--log-driver", "passthrough", *_ulimit_options()),
            *("--network", settings.network, "--env", "QUORATE_*"),
            *(word for variable in (*settings.environment, *secrets) for word in ("--env", variable)),
            *(word for volume in volumes for word in ("--volume", volume)),
            *(("--user", settings.user) if settings.user else ()),
            *split_words(settings.options),
            settings.image,
            *shlex.split(settings.command),
        )
        program = Program(
            arguments=argv,
            environment=secrets,
            user="",
            allow_new_privileges=settings.allow_new_privileges,
            max_processes=settings.max_processes,
            max_memory_mib=settings.max_memory_mib,
            uses_cluster=False,
        )
        assert self._sandbox is not None
        result = await self._sandbox.call(program, limit_ms=PODMAN_TIMEOUT_MS)
        if result.exit_code != 0 and "conmon exited prematurely" in result.text:
            # Podman 5 fails once when it notices that the previous container was killed.
            result = await self._sandbox.call(program, limit_ms=PODMAN_TIMEOUT_MS)
        if result.exit_code != 0:
            raise ResourceFailed(f"the container did not start: {result.error}")
        for line in result.output.splitlines():
            if not _CONTAINER_ID.fullmatch(line):  # early output of the container
                self.context.log(line)

    @override
    async def offline(self) -> None:
        """Send the image's stop signal to the container, and kill the container after the grace period."""
        if self._sandbox is not None:
            self._left_processes = False
            grace_s = self.read_settings(Settings).stop_grace_s
            argv = (*_REMOVE, str(grace_s), self._name)
            step = self._podman(*argv, timeout_ms=grace_s * 1000 + PODMAN_TIMEOUT_MS)
            try:
                result = await wait_with_progress(self.context, "waiting for the container to stop", step)
                problem = result.text if result.exit_code != 0 else ""
            except FacilityError as refusal:
                problem = str(refusal)
            if problem:
                self.context.log(f"the container is killed, because Podman did not stop it: {problem}", level="warning")
        await self.terminate()

    @override
    async def is_alive(self) -> bool:
        """Return True while a process runs in the sandbox. Raise ResourceFailed if the container has exited."""
        if self._sandbox is None:
            return False
        if self._sandbox.running:
            return True
        try:
            result = await self._podman("inspect", "--format", "{{.State.ExitCode}}", self._name)
        except CannotStart:  # the whole sandbox was killed
            return False
        raise ResourceFailed(f"the container has stopped with exit code {result.output.strip()}")

    async def _podman(self, *argv: str, timeout_ms: int = PODMAN_TIMEOUT_MS) -> CallEnd:
        assert self._sandbox is not None
        proxy = Proxy.from_environment().standard_variables() if argv[0] == "pull" else {}
        program = Program(arguments=("podman", *argv), environment=proxy, user="", uses_cluster=False)
        return await self._sandbox.call(program, limit_ms=timeout_ms)


def _ulimit_options() -> Iterator[str]:
    """Return `--ulimit` options that give the container the rlimits of this process.

    By default Podman raises these limits, which not every machine permits.
    """
    for name, number in (("nofile", resource.RLIMIT_NOFILE), ("nproc", resource.RLIMIT_NPROC)):
        yield from ("--ulimit", format_ulimit(name, *resource.getrlimit(number)))


def format_ulimit(name: str, soft: int, hard: int) -> str:
    """Return an rlimit as the value of Podman's `--ulimit`, which takes -1 for `RLIM_INFINITY`."""
    return f"{name}=" + ":".join("-1" if limit == resource.RLIM_INFINITY else str(limit) for limit in (soft, hard))


def _own_mount_namespace() -> str:
    return str(Path("/proc/self/ns/mnt").readlink())
