"""The ACL users of a Redis server, and the TLS files with which replicas authenticate.

There are three users. Clients log in as `default`, with the resource's password. Replicas log in as `quorate_replica`,
only over TLS. Quorate itself logs in as `quorate`, only over the Unix socket, with a password that is regenerated at
each start.
"""

from __future__ import annotations

import hashlib
import os
import pwd
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Final

from quorate.files.paths import locate_file, write_file
from quorate.resources.redis.server_certificate import ServerCertificate
from quorate.runtime.disk_executor import DiskExecutor, DiskNotResponding
from quorate.sdk.authority import Credentials
from quorate.sdk.resource_type import CannotComeOnlineHere, ResourceFailed

RUN_DIRECTORY: Final = Path("/run/quorate/redis")
"""The parent of one directory per resource. Root owns it, so the server's user cannot plant a symlink there."""
DISK_TIMEOUT_S: Final = 5.0

QUORATE_ACL_USER: Final = "quorate"
REPLICA_ACL_USER: Final = "quorate_replica"
REPLICATION_COMMANDS: Final = ("psync", "replconf")
"""The commands that a replica needs to replicate from its primary."""
ALLOWED_ADMIN_COMMANDS: Final = (
    *("role", "lastsave", "save", "bgsave", "bgrewriteaof", "slowlog", "latency", "monitor", "config|resetstat"),
    *("client|list", "client|no-evict"),
)
"""The admin commands that clients may use. `CONFIG GET` would reveal the replicas' password."""
DENIED_COMMANDS: Final = ("migrate", "script|debug")
"""Other commands that clients may not use. They block the whole server while it waits for another machine."""
FUNCTION_WRITE_COMMANDS: Final = ("function|load", "function|delete", "function|flush", "function|restore")
"""The commands that can modify the cluster's Redis function (`redis.state`). An ACL cannot protect a single
function."""


def password_rules(*passwords: str) -> tuple[str, ...]:
    """Return the ACL rules that give a user exactly these passwords. The rules contain only password hashes."""
    return ("resetpass", *(f"#{hashlib.sha256(password.encode()).hexdigest()}" for password in passwords))


def acl_lines(clients: str, cluster: str, replicas: tuple[str, ...], *, client_functions: bool) -> list[str]:
    """Return the redis.conf lines that define the ACL users. The positional arguments are passwords."""
    denied = (*DENIED_COMMANDS, *(() if client_functions else FUNCTION_WRITE_COMMANDS))
    exceptions = (*(f"+{command}" for command in ALLOWED_ADMIN_COMMANDS), *(f"-{command}" for command in denied))
    users = {
        "default": (*password_rules(clients), "~* &* +@all -@admin", *exceptions),
        QUORATE_ACL_USER: (*password_rules(cluster), "~* &* +@all"),
        REPLICA_ACL_USER: (
            *password_rules(*replicas),
            "+ping +info +fcall_ro",
            *(f"+{one}" for one in REPLICATION_COMMANDS),
        ),
    }
    return [f"user {name} on {' '.join(rules)}" for name, rules in users.items()]


class CredentialFiles:
    """Manages the certificate, key and password files of one Redis server, readable only by the server's OS user."""

    def __init__(self, resource_id: str) -> None:
        self._directory = RUN_DIRECTORY / resource_id
        self._disk = DiskExecutor(f"the disk of {RUN_DIRECTORY}", DISK_TIMEOUT_S)
        self._may_exist = True
        self.ca_file: Final = f"{self._directory}/authorities.pem"
        self.certificate_file: Final = f"{self._directory}/replica.pem"
        """The certificate and its key. They share one file, so that they always match."""
        self.server_file: Final = f"{self._directory}/server.pem"
        """The certificate and key that the TLS port shows: the property `tls_certificate`, or else the replica's."""
        self.password_file: Final = f"{self._directory}/password"
        """The password of the cluster's user, for an administrator of the node."""

    async def write(
        self, user: str, credentials: Credentials, password_file: str, own: ServerCertificate | None
    ) -> None:
        """Write the CA, certificate and password files. May raise CannotComeOnlineHere or ResourceFailed."""
        texts = {
            self.ca_file: credentials.authorities + (own.root if own else ""),
            self.server_file: own.pem if own else credentials.certificate + credentials.key,
            self.certificate_file: credentials.certificate + credentials.key,
            self.password_file: password_file,
        }

        def work() -> None:
            owner = pwd.getpwnam(user)
            for path, text in texts.items():
                with locate_file(path, create_parents=True) as location:
                    write_file(location.directory, location.name, text.encode(), durable=False)
                    os.chown(
                        location.name, owner.pw_uid, owner.pw_gid, dir_fd=location.directory, follow_symlinks=False
                    )

        self._may_exist = True
        await self._run(work)

    async def remove(self) -> None:
        """Remove the CA, certificate and password files. May raise ResourceFailed."""
        if self._may_exist:
            await self._run(lambda: shutil.rmtree(self._directory, ignore_errors=True))
            self._may_exist = False

    async def _run(self, work: Callable[[], None]) -> None:
        try:
            await self._disk.run(work)
        except KeyError as problem:
            raise CannotComeOnlineHere(f"this node has no such user: {problem}") from problem
        except (OSError, DiskNotResponding) as problem:
            raise ResourceFailed(f"the certificates of Redis cannot be written: {problem}") from problem
