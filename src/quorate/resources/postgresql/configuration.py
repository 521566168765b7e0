"""The configuration files of PostgreSQL. They lie outside of the data folder, because copies replace everything there.

All nodes have the same files, except the one that says whom the replica follows and who must have each change.
"""

from __future__ import annotations

import base64
import functools
import hashlib
import hmac
import unicodedata
from collections.abc import Mapping
from typing import Final

from quorate.model.base import LocalValue
from quorate.resources.postgresql.manifest import Settings
from quorate.resources.postgresql.own_settings import FIXED, LOCAL_SESSION, SESSION
from quorate.sdk.replicated_type import Replica

ROLE: Final = "quorate_replication"
"""The user of the database with whose rights the replicas log in to the primary."""

SOCKET_FOLDER: Final = "socket"
"""The only folder beside these files in which the user of the server can create files."""
MAIN: Final = "postgresql.conf"
REPLICATION: Final = "replication.conf"
ACCESS: Final = "access.conf"
USER_NAMES: Final = "user_names.conf"
OWN_NAMES: Final = "quorate"
"""The list in USER_NAMES with the users of the node that may log in as administrator of the database."""
PASSWORD: Final = "password"  # noqa: S105 - the name of a file

CHANGING: Final = ("quorate.setting", "synchronous_standby_names", "primary_conninfo")
"""The settings in the file REPLICATION."""
NOBODY: Final = '"no standby"'
"""A setting under which no change is acknowledged, because no node can have this name."""

_DEFAULTS: Final = {
    "log_line_prefix": "",  # the cluster log has the time of each line
    "password_encryption": "scram-sha-256",
    "recovery_init_sync_method": "syncfs",  # much faster after a crash than one call for each file
    "wal_keep_size": "1GB",
    "wal_receiver_status_interval": "1s",
    "wal_receiver_timeout": "5s",
    "wal_retrieve_retry_interval": "100ms",
    "wal_sender_timeout": "5s",
}
"""Settings that the administrator can replace."""


class ReplicationSetting(LocalValue, kw_only=True):
    """What changes while PostgreSQL runs. Each setting has a new `number`, so that a session can recognise it."""

    number: int = 0
    acknowledged_by: str = NOBODY
    """The value of `synchronous_standby_names`."""
    primary: Replica | None = None
    admits_clients: bool = False


def acknowledged_by(members: tuple[str, ...], copies: int) -> str:
    """Return the value of `synchronous_standby_names` for this setting."""
    if copies == 0:
        return ""
    names = ", ".join('"{}"'.format(name.replace('"', '""')) for name in members)
    return f"ANY {copies} ({names})"


def fingerprint(settings: Settings) -> str:
    """Return a short text that differs if a server with these properties has another configuration."""
    values = (settings.port, settings.listen_addresses, settings.access, settings.settings, settings.preload)
    return hashlib.sha256(repr(values).encode()).hexdigest()[:16]


def main_file(settings: Settings, folder: str) -> str:
    """Return the text of the main configuration file. `folder` is the folder of all these files."""
    given = (entry.partition("=") for entry in settings.settings)
    values = {
        **_DEFAULTS,
        **{name.strip(): value.strip() for name, _, value in given},
        **FIXED,
        "quorate.properties": fingerprint(settings),
        "hba_file": f"{folder}/{ACCESS}",
        "ident_file": f"{folder}/{USER_NAMES}",
        "unix_socket_directories": f"{folder}/{SOCKET_FOLDER}",
        "listen_addresses": ", ".join(settings.listen_addresses),
        "port": str(settings.port),
        "shared_preload_libraries": ", ".join(settings.preload),
    }
    return "".join(f"{name} = {_quoted(value)}\n" for name, value in values.items()) + f"include '{REPLICATION}'\n"


def replication_file(setting: ReplicationSetting, settings: Settings, folder: str, node: str) -> str:
    """Return the text of the file with the settings that change while PostgreSQL runs."""
    values = replication_values(setting, settings, folder, node)
    return "".join(f"{name} = {_quoted(value)}\n" for name, value in zip(CHANGING, values, strict=True))


def replication_values(setting: ReplicationSetting, settings: Settings, folder: str, node: str) -> tuple[str, ...]:
    """Return the value of each setting in CHANGING."""
    source = connection(setting.primary, settings, folder, node) if setting.primary else ""
    return str(setting.number), setting.acknowledged_by, source


def access_file(settings: Settings, *, admits_clients: bool) -> str:
    """Return the text of `pg_hba.conf`. Without clients, only the resource itself and the replicas can log in."""
    lines = [
        f"local all {settings.user} peer map={OWN_NAMES}",
        f"host replication,postgres {ROLE} all scram-sha-256",
        f"host all {ROLE} all reject",
    ]
    if admits_clients:
        lines += ["local all all peer", *settings.access]
    return "\n".join((*lines, ""))


def user_names_file(settings: Settings) -> str:
    """Return the text of `pg_ident.conf`. The resource host runs as root, and logs in as administrator."""
    return "".join(f"{OWN_NAMES} {user} {settings.user}\n" for user in sorted({"root", settings.user}))


def password_file(password: str) -> str:
    """Return the text of the file from which programs of PostgreSQL read the password of the replicas."""
    return f"*:*:*:{ROLE}:{password}\n"


def connection(primary: Replica, settings: Settings, folder: str, name: str, password: str = "") -> str:
    """Return how a program reaches another replica. `name` is the name of the program there.

    Without `password`, the program reads it from a file.
    """
    values = {
        "host": primary.address,
        "port": str(settings.port),
        "user": ROLE,
        "dbname": "postgres",
        "passfile": f"{folder}/{PASSWORD}",
        "application_name": name,
        "connect_timeout": "5",
        **({"password": password} if password else {}),
    }
    return _connection(values, SESSION)


def local_connection(settings: Settings, folder: str) -> str:
    """Return how the resource reaches its own server, as administrator."""
    values = {
        "host": f"{folder}/{SOCKET_FOLDER}",
        "port": str(settings.port),
        "user": settings.user,
        "dbname": "postgres",
        "requirepeer": settings.user,  # this user can replace the socket by a link to a server that trusts root
        "password": "none",  # otherwise libpq gives a password of root's .pgpass to a server that asks for one
    }
    return _connection(values, LOCAL_SESSION)


def _connection(values: Mapping[str, str], session: Mapping[str, str]) -> str:
    options = " ".join("--{}={}".format(name, value.replace(" ", "\\ ")) for name, value in session.items())
    return " ".join(
        "{}='{}'".format(key, value.replace("\\", "\\\\").replace("'", "\\'"))
        for key, value in {**values, "options": options}.items()
    )


@functools.cache
def stretched(password: str) -> str:
    """Return the text with which replicas log in instead of the password.

    PostgreSQL usually repeats a calculation 4096 times at each login, which takes 25 ms. So nobody can guess a password
    if its check was stolen. Here the calculation is done once for all logins.
    """
    normal = unicodedata.normalize("NFKC", password).encode()
    return hashlib.pbkdf2_hmac("sha256", normal, b"quorate replication", 20_000).hex()


def password_check(password: str, salt: bytes) -> str:
    """Return the text with which PostgreSQL can check a stretched password without knowing it (SCRAM, RFC 5803).

    So the password itself appears neither in the log of the database nor in its statistics.
    """
    rounds = 1
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, rounds)
    client_key, server_key = (hmac.digest(salted, word, "sha256") for word in (b"Client Key", b"Server Key"))
    encoded = [base64.b64encode(value).decode() for value in (salt, hashlib.sha256(client_key).digest(), server_key)]
    return f"SCRAM-SHA-256${rounds}:{encoded[0]}${encoded[1]}:{encoded[2]}"


def _quoted(value: str) -> str:
    return "'{}'".format(value.replace("\\", "\\\\").replace("'", "''"))
