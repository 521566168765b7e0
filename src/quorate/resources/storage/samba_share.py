"""The resource type Samba Share: a directory that is shared over SMB.

The SMB user names and passwords are stored in a secret property of the resource, so every node has them. Each SMB user
also needs a Unix account on the node, to own files on the disk.
"""

from __future__ import annotations

import ipaddress
import re
import shutil
import struct
from pathlib import Path
from typing import ClassVar, Final, override

import msgspec

from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.resource_type import Manifest, Timeouts
from quorate.resources.packages import install_hint
from quorate.resources.shared_properties import port_property
from quorate.resources.storage.file_share import ADDRESS_PROPERTY, DIRECTORY_PROPERTY, READ_ONLY_PROPERTY, FileShare
from quorate.runtime import file_status
from quorate.runtime.shell_scripts import ShellScript, read_script
from quorate.sdk.resource_type import CannotComeOnlineAnywhere

_USER: Final = re.compile(r"([A-Za-z_][A-Za-z0-9_.-]*)=([^\r\n]+)")
ADD_USERS_SCRIPT: Final = read_script(__file__, "add-samba-users")
SYNC_DIRECTORY_SETTINGS: Final = ("vfs objects = syncops", "syncops:onclose = no")
"""Syncs a directory after a file in it was created, renamed or deleted. `sync always` covers only the content."""
_MODULE_DIRECTORIES: Final = ("lib*/samba/vfs", "lib/*/samba/vfs", "lib*/vfs")

_HEADER: Final = struct.pack("<4sHHIHHIIQIIQ16s", b"\xfeSMB", 64, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, bytes(16))
_NEGOTIATION: Final = _HEADER + struct.pack("<HHHHI16sQHH", 36, 2, 1, 0, 0, bytes(16), 0, 0x0202, 0x0210)
"""An SMB2 NEGOTIATE request (MS-SMB2 §2.2.3)."""

MANIFEST: Final = Manifest(
    name="samba_share",
    display_name="Samba Share",
    description="A directory on a shared disk that clients use by SMB, as Windows does.",
    handle_kinds=("process",),
    separate_monitor=False,
    watches_itself=True,
    timeouts=Timeouts(is_alive_poll_interval_ms=10_000),
    one_of=(("users", "guests"),),
    properties=(
        DIRECTORY_PROPERTY,
        PropertyDefinition(
            name="share_name",
            reference_alias="ShareName",
            kind=PropertyKind.STRING,
            form=PropertyForm.SHARE_NAME,
            required=True,
            example="share_name=files; clients then use \\\\ADDRESS\\files",
            words="name of the share for clients",
        ),
        PropertyDefinition(
            name="users",
            kind=PropertyKind.STRINGS,
            form=PropertyForm.ENVIRONMENT,
            secret=True,
            words="users that may connect, each NAME=password; every node must have these users",
        ),
        PropertyDefinition(
            name="guests",
            kind=PropertyKind.BOOLEAN,
            default=False,
            words="true if everybody may connect without a password",
        ),
        PropertyDefinition(
            name="clients",
            kind=PropertyKind.STRINGS,
            form=PropertyForm.NETWORK,
            default=[],
            words="addresses and networks of the clients; empty: all",
        ),
        READ_ONLY_PROPERTY,
        PropertyDefinition(
            name="owner",
            kind=PropertyKind.STRING,
            form=PropertyForm.WORD,
            default="",
            words="user with whose rights all clients use the files; empty: the user that has connected",
        ),
        ADDRESS_PROPERTY,
        port_property(445),
    ),
)


class Settings(msgspec.Struct, frozen=True):
    """The type-specific properties of a Samba Share, as typed values."""

    directory: str
    share_name: str
    guests: bool
    clients: list[str]
    read_only: bool
    owner: str
    address: str
    port: int


class SambaShare(FileShare):
    """A resource that consists of one SMB server with one share."""

    manifest: ClassVar[Manifest] = MANIFEST
    packages: ClassVar[tuple[str, ...]] = ("samba",)
    log_filter = "/^Copyright|^smbd version/d; p"
    preparation: ClassVar[ShellScript | None] = ADD_USERS_SCRIPT
    health_request = struct.pack(">I", len(_NEGOTIATION)) + _NEGOTIATION

    @override
    async def online(self) -> None:
        """Start the server, and warn if it cannot sync directories. Debian 12 has that module in another package."""
        await super().online()
        if not (_has_sync_module() or self.read_settings(Settings).read_only):
            hint = install_hint("samba-vfs-modules")
            self.context.log(
                f"a power loss can undo the last renames and deletions; to prevent that: {hint}", level="warning"
            )

    @override
    async def _environment(self) -> dict[str, str]:
        secret = await self.context.secret("users")
        users = secret if isinstance(secret, list) else []
        environment = {"USERS": str(len(users))}
        for number, user in enumerate(users, 1):
            parts = _USER.fullmatch(str(user))
            if parts is None:
                raise CannotComeOnlineAnywhere(f"entry {number} of users is not NAME=password; set users again")
            environment[f"USER_{number}"], environment[f"PASSWORD_{number}"] = parts.groups()
        return environment

    @override
    def _configuration(self, state: str) -> str:
        settings = self.read_settings(Settings)
        lines = [
            "[global]",
            "server role = standalone server",
            f"smb ports = {settings.port}",
            "disable netbios = yes",
            # A guest has no key. `required` would refuse clients without SMB 3.
            f"server smb encrypt = {'if_required' if settings.guests else 'desired'}",
            "load printers = no",
            "printcap name = /dev/null",
            "disable spoolss = yes",
            "usershare max shares = 0",  # on Debian, members of the group sambashare could add shares
            # Without this, anyone could enumerate the user names.
            "map to guest = bad user" if settings.guests else "restrict anonymous = 2",
            f"private dir = {state}",
            f"state directory = {state}",
            f"passdb backend = tdbsam:{self._run_directory}/users.tdb",
            *(f"{kind} = {self._run_directory}" for kind in ("lock directory", "cache directory", "pid directory")),
            f"ncalrpc dir = {self._run_directory}/rpc",
        ]
        if settings.address:
            # With a prefix length, Samba also accepts an address that the node does not have yet.
            length = 8 if ipaddress.ip_address(settings.address).version == 4 else 16
            lines += ["bind interfaces only = yes", f"interfaces = {settings.address}/{length}"]
        if settings.clients:
            # The share's own list applies only after login. The health check comes from the server's own address.
            lines.append(f"hosts allow = {' '.join(settings.clients)} {settings.address}")
        lines += [
            f"[{settings.share_name}]",
            f"path = {settings.directory}",
            "sync always = yes",  # SMB clients do not flush a file that they close, nor repeat a lost write
            *(
                SYNC_DIRECTORY_SETTINGS if _has_sync_module() else ()
            ),  # Samba refuses all clients if a module is missing
            f"read only = {'yes' if settings.read_only else 'no'}",
            f"guest ok = {'yes' if settings.guests else 'no'}",
        ]
        if settings.clients:
            lines.append(f"hosts allow = {' '.join(settings.clients)}")
        if settings.owner:
            lines.append(f"force user = {settings.owner}")
        return "\n".join((*lines, ""))

    @override
    def _command(self, configuration: str) -> tuple[str, ...]:
        return ("smbd", "-F", "--no-process-group", "--debug-stdout", "-d", "0", "-s", configuration)


def _has_sync_module() -> bool:
    prefix = Path(shutil.which("smbd") or "/usr/sbin/smbd").resolve().parent.parent
    return any(any(file_status.glob(prefix, f"{directory}/syncops.so")) for directory in _MODULE_DIRECTORIES)
