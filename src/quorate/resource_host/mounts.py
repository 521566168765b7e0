"""Mount and release the file systems of a resource. A resource type uses this module as `context.mounts`.

Before the resource host mounts a device, it checks the lease and registers the device with the sentinel. The device is
released only when this node can open it exclusively. `umount --lazy` is never used: it only hides a file system, to
which programs go on writing.
"""

# ruff: noqa: D102 - methods that override another one are documented at the original method

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.adapters import file_systems
from quorate.adapters.device_names import find_device
from quorate.files.mounts import Mount, is_network_source
from quorate.resource_host.holdings import HoldingsClient
from quorate.sdk.facilities import HoldRefused
from quorate.sdk.mounts import DeviceMissing, MountFailed, Mounts
from quorate.sdk.overriding import override
from quorate.wire.holdings import FileSystemHolding, NetworkFileSystemHolding

ANSWER_LIMIT_S: Final = 5.0
"""Seconds in which the server of a network file system must answer."""
CHECK_INTERVAL_S: Final = 0.02
KILL_LIMIT_S: Final = 2.0
"""Seconds in which killed processes must have ended, before the file system is shut down although they use it."""
RELEASE_LIMIT_S: Final = 5.0
"""Seconds in which the device must be free after the last unmount."""


class HostedMounts(Mounts):
    """Mounts the file systems of one resource."""

    def __init__(
        self,
        resource_id: str,
        holdings: HoldingsClient,
        lease_is_valid: Callable[[], bool],
        log: Callable[[str], None],
    ) -> None:
        self._resource_id = resource_id
        self._holdings = holdings
        self._lease_is_valid = lease_is_valid
        self._log = log
        self._held: dict[str, FileSystemHolding | NetworkFileSystemHolding] = {}

    @override
    async def find(self, name: str) -> str:
        return await find_source(name)

    @override
    def fault(self, device: str, point: str) -> str:
        try:
            mounts = file_systems.mounts_of(file_systems.real_path(device))
        except OSError as problem:
            return str(problem)
        here = next((mount for mount in mounts if mount.point == Path(point)), None)
        if here is None:
            return f"{device} is not mounted on {point}"
        if here.options >= {"rw", "ro"}:  # the mount should be written, but the file system cannot be written any more
            return f"the kernel has made {point} read-only, because {device} has reported errors"
        return ""

    @override
    async def answers(self, device: str, point: str) -> bool:
        if not is_network_source(device):
            return True
        # The kernel can wait for the server without end, so another process asks.
        process = await asyncio.create_subprocess_exec(
            "stat", "--file-system", point, stdout=asyncio.subprocess.DEVNULL, stderr=asyncio.subprocess.DEVNULL
        )
        try:
            async with asyncio.timeout(ANSWER_LIMIT_S):
                return await process.wait() == 0
        except TimeoutError:
            return False
        finally:
            if process.returncode is None:
                process.kill()

    @override
    async def mount(self, device: str, point: str, file_system: str, options: str) -> None:
        path = file_systems.real_path(device)
        try:
            holding = _holding(path)
            mounts = file_systems.mounts_of(path)
        except OSError as problem:
            raise DeviceMissing(f"this node cannot use {device}: {problem}") from problem
        if others := [mount for mount in mounts if mount.point != Path(point)]:
            raise MountFailed(f"{device} is already mounted on {others[0].point}, and not by this resource")
        self._require_lease()  # an unmount writes too
        if mounts:
            await self.release(device, 0)
            self._require_lease()
        await self._holdings.register(self._resource_id, holding)
        self._held[path] = holding
        more = ("-o", options) if options else ()
        if refusal := await _run("mount", "--mkdir", "-t", file_system, *more, path, point):
            await self._forget(path)
            raise MountFailed(f"{device} cannot be mounted: {refusal}")
        if not _mounts(path):  # the sentinel would not find it
            await _run("umount", point)
            await self._forget(path)
            raise MountFailed(f"{device} has another name in /proc/self/mountinfo; use that name")

    @override
    async def release(self, device: str, grace_ms: int) -> None:
        path = file_systems.real_path(device)
        for signal_number, limit_s in ((signal.SIGTERM, grace_ms / 1000), (signal.SIGKILL, KILL_LIMIT_S)):
            if await self._unmount(path):
                break
            await self._end_holders(path, signal_number, limit_s)
        else:
            if not await self._unmount(path):
                await self._shut_down(path, write_everything=True)
                await self._unmount(path)
        await self._wait_until_released(path)

    @override
    async def cut(self, device: str) -> None:
        path = file_systems.real_path(device)
        if _mounts(path):
            # A program that writes during the shutdown could hear from the kernel that lost data are on the disk.
            await self._end_holders(path, signal.SIGKILL, 0.0)
            await self._shut_down(path, write_everything=False)
            await self._end_holders(path, signal.SIGKILL, KILL_LIMIT_S)
            if not is_network_source(path):  # otherwise, the kernel could wait for the server without end
                await self._unmount(path)
        await self._wait_until_released(path, by_force=is_network_source(path))

    async def end_all(self) -> None:
        """Cut all file systems of the resource. Raises OSError."""
        for path in list(self._held):
            try:
                await self.cut(path)
            except MountFailed as problem:
                raise OSError(str(problem)) from problem

    def _require_lease(self) -> None:
        if not self._lease_is_valid():
            raise HoldRefused("this node's lease has expired")

    async def _unmount(self, path: str, *options: str) -> bool:
        """Unmount the file system. Return False if a mount is left."""
        for mount in reversed(_mounts(path)):
            if problem := await _run("umount", *options, str(mount.point)):
                self._log(f"{mount.point} cannot be unmounted yet: {problem}")
        return not _mounts(path)

    async def _end_holders(self, path: str, signal_number: signal.Signals, limit_s: float) -> None:
        """Send a signal to the processes that use the file system, and wait until they have ended, or for `limit_s`."""
        deadline_s = asyncio.get_running_loop().time() + limit_s
        named = False
        while found := [one for mount in _mounts(path) for one in await asyncio.to_thread(file_systems.holders, mount)]:
            if not named:
                words = ", ".join(f"{holder.program} ({holder.pid})" for holder in found)
                self._log(f"{signal_number.name} is sent to the processes that use the file system: {words}")
            for holder in found if not named or signal_number == signal.SIGKILL else ():
                with contextlib.suppress(ProcessLookupError):
                    os.kill(holder.pid, signal_number)
            named = True
            if asyncio.get_running_loop().time() >= deadline_s:
                return
            await asyncio.sleep(CHECK_INTERVAL_S)

    async def _shut_down(self, path: str, *, write_everything: bool) -> None:
        for mount in _mounts(path):
            try:
                await asyncio.to_thread(file_systems.shut_down, mount, write_everything=write_everything)
            except OSError as problem:
                if mount.type in file_systems.CAN_BE_SHUT_DOWN:
                    raise MountFailed(f"{mount.point} cannot be shut down: {problem}") from problem

    async def _wait_until_released(self, path: str, *, by_force: bool = False) -> None:
        """Wait until nothing uses the device. With `by_force`, do not wait for the server of a network file system."""
        deadline_s = asyncio.get_running_loop().time() + RELEASE_LIMIT_S
        try:
            while not await asyncio.to_thread(file_systems.is_released, path):
                if (
                    by_force
                ):  # a process that waits for the server keeps the mount until the first attempt ends the wait
                    await self._unmount(path, "--force")
                if asyncio.get_running_loop().time() >= deadline_s:
                    places = ", ".join(str(mount.point) for mount in _mounts(path)) or "another mount namespace"
                    raise MountFailed(f"{path} is still in use: {places}")
                await asyncio.sleep(CHECK_INTERVAL_S)
        except OSError as problem:
            raise MountFailed(f"{path} cannot be opened: {problem}") from problem
        await self._forget(path)

    async def _forget(self, path: str) -> None:
        holding = self._held.pop(path, None)
        if holding is not None:
            await self._holdings.release(self._resource_id, holding)


async def find_source(name: str) -> str:
    """Return the kernel's path of a disk, or the source of a network file system. Raises DeviceMissing."""
    try:
        return name if is_network_source(name) else await find_device(name)
    except OSError as problem:
        raise DeviceMissing(f"this node cannot use {name}: {problem.strerror or problem}") from problem


def _holding(path: str) -> FileSystemHolding | NetworkFileSystemHolding:
    if is_network_source(path):
        return NetworkFileSystemHolding(path)
    return FileSystemHolding(path, file_systems.device_number(path))


def _mounts(path: str) -> list[Mount]:
    try:
        return file_systems.mounts_of(path)
    except OSError:
        return []  # the device has disappeared


async def _run(*words: str) -> str:
    """Run a program. Return "" if it has succeeded, or what it has printed."""
    process = await asyncio.create_subprocess_exec(
        *words, stdin=asyncio.subprocess.DEVNULL, stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.STDOUT
    )
    output, _ = await process.communicate()
    return (
        " ".join(output.decode(errors="replace").split()) or f"status {process.returncode}"
        if process.returncode
        else ""
    )
