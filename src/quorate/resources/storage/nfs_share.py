"""The resource type NFS Share: a directory that is exported over NFSv4.

The server is nfs-ganesha, which runs in user space. Unlike the kernel's NFS server, it can be killed, so that the disk
can be unmounted immediately.

The server records on the shared disk which clients have open files. After a failover, these clients reclaim their files
and locks during the NFSv4 grace period. No other files can be opened during that period.
"""

from __future__ import annotations

import shutil
import socket
import struct
from pathlib import Path
from typing import ClassVar, Final, override

import msgspec

from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.resource_type import Manifest, Timeouts
from quorate.resources.shared_properties import number_property, port_property
from quorate.resources.storage.file_share import ADDRESS_PROPERTY, DIRECTORY_PROPERTY, READ_ONLY_PROPERTY, FileShare
from quorate.runtime import file_status
from quorate.sdk.resource_type import CannotComeOnlineHere

_NULL_CALL: Final = struct.pack(">10I", 1, 0, 2, 100_003, 4, 0, 0, 0, 0, 0)
"""The NULL RPC: procedure 0 of program 100003 (NFS), version 4 (RFC 5531, RFC 7530)."""
_LAST_FRAGMENT: Final = 0x8000_0000

SQUASH_OPTIONS: Final = {"root": "root_squash", "all": "all_squash", "none": "no_root_squash"}

MANIFEST: Final = Manifest(
    name="nfs_share",
    display_name="NFS Share",
    description="A directory on a shared disk that clients mount by NFS 4.",
    handle_kinds=("process",),
    separate_monitor=False,
    watches_itself=True,
    timeouts=Timeouts(is_alive_poll_interval_ms=10_000),
    properties=(
        DIRECTORY_PROPERTY,
        PropertyDefinition(
            name="clients",
            kind=PropertyKind.STRINGS,
            form=PropertyForm.NETWORK,
            required=True,
            example="clients=192.0.2.0/24",
            words="addresses and networks of the clients",
        ),
        READ_ONLY_PROPERTY,
        PropertyDefinition(
            name="squash",
            kind=PropertyKind.STRING,
            choices=tuple(SQUASH_OPTIONS),
            default="root",
            words="users of the clients that have only the rights of `nobody`: root, all or none",
        ),
        PropertyDefinition(
            name="privileged_ports",
            kind=PropertyKind.BOOLEAN,
            default=True,
            words="true if clients must connect from a port below 1024; otherwise every user of a client can claim to "
            "be any other user",
        ),
        number_property(
            "grace_s",
            "longest time in which clients can claim their open files again after a failover",
            unit="s",
            default=30,
            minimum=3,
            maximum=180,
        ),
        ADDRESS_PROPERTY,
        port_property(2049),
    ),
)


class Settings(msgspec.Struct, frozen=True):
    """The type-specific properties of an NFS Share, as typed values."""

    directory: str
    clients: list[str]
    read_only: bool
    squash: str
    privileged_ports: bool
    grace_s: int
    address: str
    port: int


class NfsShare(FileShare):
    """A resource that consists of one NFS server with one export."""

    manifest: ClassVar[Manifest] = MANIFEST
    packages: ClassVar[tuple[str, ...]] = ("nfs-ganesha", "nfs-ganesha-vfs")
    log_filter = (
        "/DBUS|rados|krb5|realm|hostname|register NFS/d; "
        "s/^.* :(WARN|MAJ|CRIT|FATAL) ://p; s/^.*:(NFS Server Now)/\\1/p"
    )
    is_dual_stack = True
    health_request = struct.pack(">I", _LAST_FRAGMENT | len(_NULL_CALL)) + _NULL_CALL

    @override
    def _configuration(self, state: str) -> str:
        settings = self.read_settings(Settings)
        access = "RO" if settings.read_only else "RW"
        # Clients identify their server by this name, so it is the same on every node.
        name = self.context.resource_id
        # With an NFS lease of two thirds of the grace period, clients renew it in time.
        return f"""NFS_CORE_PARAM {{
  Protocols = 4; NFS_Port = {settings.port}; {_bind_setting(settings.address)}
  Enable_NLM = false; Enable_RQUOTA = false; Enable_UDP = false; {_flusher_setting()}
}}
NFS_KRB5 {{ Active_krb5 = false; }}
NFSv4 {{
  Grace_Period = {settings.grace_s}; Lease_Lifetime = {settings.grace_s * 2 // 3};
  RecoveryBackend = fs; RecoveryRoot = "{state}"; Server_Scope = "{name}"; Server_Owner = "{name}";
  Only_Numeric_Owners = true;
}}
EXPORT {{
  Export_Id = 1; Path = "{settings.directory}"; Pseudo = "{settings.directory}";
  SecType = sys; Protocols = 4; Access_Type = None; PrivilegedPort = {str(settings.privileged_ports).lower()};
  CLIENT {{
    Protocols = 4; Clients = {", ".join(settings.clients)}; Access_Type = {access};
    Squash = {SQUASH_OPTIONS[settings.squash]};
  }}
  FSAL {{ Name = VFS; }}
}}
"""

    @override
    def _command(self, configuration: str) -> tuple[str, ...]:
        return ("ganesha.nfsd", "-F", "-f", configuration, "-L", "/dev/stdout", "-p", f"{configuration}.pid")


def _flusher_setting() -> str:
    """Return the `allow_set_io_flusher_fail` config line, or "" if nfs-ganesha lacks that option."""
    name, program = "allow_set_io_flusher_fail", shutil.which("ganesha.nfsd")
    return f"{name} = true;" if program and name.encode() in Path(program).read_bytes() else ""


def _bind_setting(address: str) -> str:
    """Return the nfs-ganesha config line that binds the server to `address`, or "" if `address` is empty.

    If the kernel supports IPv6, nfs-ganesha needs IPv4 addresses written as `::ffff:a.b.c.d`. Raise
    CannotComeOnlineHere if that notation cannot be used because the node has no IPv6 address.
    """
    if not address:
        return ""
    if ":" not in address and file_status.exists(Path("/proc/sys/net/ipv6")):
        address = f"::ffff:{address}"
        try:
            socket.getaddrinfo(address, None, flags=socket.AI_ADDRCONFIG)
        except socket.gaierror:
            raise CannotComeOnlineHere(
                "for a share with an `address`, the node needs any IPv6 address, even if clients do not use IPv6; run: "
                "sysctl -w net.ipv6.conf.all.disable_ipv6=0"
            ) from None
    return f"Bind_addr = {address};"
