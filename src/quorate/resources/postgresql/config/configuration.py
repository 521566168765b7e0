"""Generates PostgreSQL's configuration files. They are kept outside the data directory, to survive a resync.

Only `replication.conf`, which names the primary and the synchronous standbys, differs between nodes.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Mapping
from typing import Final

from quorate.model.base import LocalValue
from quorate.resources.postgresql.config.backup_properties import archive_settings
from quorate.resources.postgresql.config.managed_settings import (
    FIXED_SETTINGS,
    LOCAL_SESSION_SETTINGS,
    SESSION_SETTINGS,
    WAL_RECEIVER_SETTINGS,
)
from quorate.resources.postgresql.config.manifest import Settings
from quorate.resources.postgresql.config.tls import (
    CERTIFICATE_FILE,
    HBA_METHODS,
    RECEIVER_CERTIFICATE_FILE,
    AuthMethod,
    ReplicationLogin,
    client_tls_parameters,
)
from quorate.sdk.replicated_type import Replica

REPLICATION_ROLE: Final = "quorate_replication"
"""The database role with which replicas connect to the primary."""
REBUILD_APPLICATION_NAME: Final = "quorate-copy"
"""The `application_name` with which a replica queries the primary or copies its data. No node can have this name."""
STANDBY_NAME_PREFIX: Final = "quorate:"
"""The prefix of a standby's `application_name`. No node name can start with it.

PostgreSQL identifies a synchronous standby by this name alone, and backup tools are often named after a node."""
_MAX_APPLICATION_NAME_BYTES: Final = 63
SLOT_PREFIX: Final = "quorate_"
"""The name prefix of a standby's replication slot on the primary."""

SOCKET_DIRECTORY: Final = "socket"
"""The subdirectory for the server's Unix socket. Elsewhere in the run directory, the server's user cannot create
files."""
MAIN_CONF: Final = "postgresql.conf"
REPLICATION_CONF: Final = "replication.conf"
HBA_CONF: Final = "access.conf"
IDENT_CONF: Final = "user_names.conf"
IDENT_MAP: Final = "quorate"
PASSFILE: Final = "password"

REPLICATION_PARAMETERS: Final = ("quorate.setting", "synchronous_standby_names", "primary_conninfo")
"""The parameters in the file `REPLICATION_CONF`."""
NONEXISTENT_STANDBY_NAME: Final = '"no standby"'
"""A value of `synchronous_standby_names` that blocks all commits, because no node can have this name."""

_OWN_LIBRARIES: Final = ("plpgsql", "libpqwalreceiver")
"""The libraries that a failover needs. After a minor upgrade of the package, a running server may be unable to load
their new files, so it loads them when it starts."""
_DEFAULTS: Final = {
    "password_encryption": "scram-sha-256",
    "recovery_init_sync_method": "syncfs",  # after a crash, much faster than one fsync per file
    "wal_keep_size": "1GB",
}
_STANDBY_TIMINGS: Final = {
    "wal_receiver_status_interval": "1s",
    "wal_receiver_timeout": "5s",
    "wal_retrieve_retry_interval": "100ms",
}
"""A primary does not get these, because there they would govern the subscriptions of its users."""
_KEEPALIVE: Final = {"keepalives_idle": "30", "keepalives_interval": "10", "keepalives_count": "9"}
"""Aborts a copy whose source is unreachable for two minutes. By default, TCP waits two hours."""


class ReplicationConfig(LocalValue, kw_only=True):
    """The replication settings of a PostgreSQL server that change at run time.

    `number` is a version counter that SQL can read, so Quorate can tell when the server has loaded a change.
    """

    number: int = 0
    sync_standby_names: str = NONEXISTENT_STANDBY_NAME
    """The value of `synchronous_standby_names`."""
    primary: Replica | None = None
    login: ReplicationLogin | None = None
    """The credentials with which the replica connects to `primary`."""
    admits_clients: bool = False
    is_primary: bool = False
    syncs_slots: bool = False
    """True if the replica has a slot on `primary`, and synchronizes its logical slots."""
    standby_slots: tuple[str, ...] = ()
    """The value of `synchronized_standby_slots`: the slots that must have a change before a subscriber gets it."""


def standby_name(node: str) -> str:
    """Return the `application_name` with which a node's standby streams WAL."""
    return name if len(name := STANDBY_NAME_PREFIX + node) <= _MAX_APPLICATION_NAME_BYTES else node


def sync_standby_names(standbys: tuple[str, ...], num_sync: int) -> str:
    """Return the value of `synchronous_standby_names` that makes each commit wait for `num_sync` of these standbys."""
    if num_sync == 0:
        return ""
    names = ", ".join('"{}"'.format(name.replace('"', '""')) for name in standbys)
    return f"ANY {num_sync} ({names})"


def slot_name(node: str) -> str:
    """Return the name of a node's replication slot on the primary. Slot names allow only a-z, 0-9 and _."""
    plain = re.sub(r"[^a-z0-9]", "_", node)[:40]
    return SLOT_PREFIX + plain + (f"_{hashlib.sha256(node.encode()).hexdigest()[:8]}" if plain != node else "")


def command_line_settings(settings: Settings, *, syncs_slots: bool) -> dict[str, str]:
    """Return the settings for the server's command line, where ALTER SYSTEM cannot override them."""
    level = {"wal_level": "logical" if settings.logical_replication else "replica"}
    language = {"lc_messages": "C"}  # Quorate reads the messages; by default, they follow the node's LANG
    return FIXED_SETTINGS | level | language | ({"hot_standby_feedback": "on"} if syncs_slots else {})


def render_postgresql_conf(settings: Settings, directory: str, wal_disk_bytes: int, version: str) -> str:
    """Return the contents of `postgresql.conf`. `directory` is the configuration directory."""
    values = {
        **_DEFAULTS,
        **({} if "logging_collector" in settings.parameters else {"log_line_prefix": ""}),  # the cluster log has times
        "max_slot_wal_keep_size": f"{min(wal_disk_bytes // 4 >> 20, 1 << 30)}MB",  # a stale slot must not fill the disk
        **({"allow_alter_system": "off"} if version >= "17" else {}),  # it could empty synchronous_standby_names
        **archive_settings(settings.backup_options, settings.parameters, directory),
        **settings.parameters,
        **command_line_settings(settings, syncs_slots=False),
        # Without this, standbys of versions 1.0 and 1.1 use their bare node names.
        "quorate.name_prefix": STANDBY_NAME_PREFIX,
        "hba_file": f"{directory}/{HBA_CONF}",
        "ident_file": f"{directory}/{IDENT_CONF}",
        "unix_socket_directories": f"{directory}/{SOCKET_DIRECTORY}",
        "listen_addresses": ", ".join(settings.listen_addresses),
        "port": str(settings.port),
        "shared_preload_libraries": ", ".join((*_OWN_LIBRARIES, *settings.preload)),
    }
    return f"{render_settings(values)}include '{REPLICATION_CONF}'\n"


def render_settings(values: Mapping[str, str]) -> str:
    """Return settings as lines of a configuration file."""
    return "".join(f"{name} = {_quoted(value)}\n" for name, value in values.items())


def render_replication_conf(setting: ReplicationConfig, settings: Settings, directory: str, node: str) -> str:
    """Return the contents of `replication.conf`, which names the primary and the synchronous standbys."""
    values = dict(
        zip(REPLICATION_PARAMETERS, replication_parameter_values(setting, settings, directory, node), strict=True)
    )
    if not setting.is_primary:
        values |= _STANDBY_TIMINGS
    if setting.syncs_slots and setting.primary is not None:
        values |= {"primary_slot_name": slot_name(node), "sync_replication_slots": "on"}
    if setting.standby_slots:
        values["synchronized_standby_slots"] = ", ".join(setting.standby_slots)
    return render_settings(values)


def replication_parameter_values(
    setting: ReplicationConfig, settings: Settings, directory: str, node: str
) -> tuple[str, ...]:
    """Return the value of each parameter in `REPLICATION_PARAMETERS`."""
    primary, login = setting.primary, setting.login
    name = standby_name(node)
    source = _receiver_conninfo(primary, login, settings, directory, name) if primary and login else ""
    return str(setting.number), setting.sync_standby_names, source


def render_hba_conf(settings: Settings, auth_method: AuthMethod, *, admits_clients: bool) -> str:
    """Return the contents of `pg_hba.conf`. If `admits_clients` is False, only Quorate and replicas can log in."""
    kind, method = HBA_METHODS[auth_method]
    lines = [
        f"local all {settings.user} peer map={IDENT_MAP}",
        f"{kind} replication,postgres {REPLICATION_ROLE} all {method}",
        f"host replication,all {REPLICATION_ROLE} all reject",  # `all` alone does not include replication
    ]
    if admits_clients:
        lines += [*settings.access, "local all all peer", "local replication all peer"]  # the first match decides
    return "\n".join((*lines, ""))


def render_ident_conf(settings: Settings) -> str:
    """Return the contents of `pg_ident.conf`, which lets Quorate, running as root, log in as the superuser."""
    own = (f"{IDENT_MAP} {user} {settings.user}" for user in sorted({"root", settings.user}))
    return "".join(f"{line}\n" for line in (*own, *settings.ident))


def render_passfile(password: str) -> str:
    """Return the contents of the `passfile` with the replication password."""
    return f"*:*:*:{REPLICATION_ROLE}:{password}\n"


def remote_conninfo(
    primary: Replica, login: ReplicationLogin, settings: Settings, directory: str, *, password: str = ""
) -> str:
    """Return the conninfo string for querying another replica or copying its data.

    Omit `password` if the string goes on a command line, where every user can see it. Use PGPASSWORD instead.
    """
    own = {"application_name": REBUILD_APPLICATION_NAME, **_KEEPALIVE, **({"password": password} if password else {})}
    return _conninfo(
        _primary_parameters(primary, settings, directory)
        | client_tls_parameters(login, directory, CERTIFICATE_FILE)
        | own,
        SESSION_SETTINGS,
    )


def _receiver_conninfo(primary: Replica, login: ReplicationLogin, settings: Settings, directory: str, name: str) -> str:
    # The issuer is included only to change this string. That makes the WAL receiver reconnect before its previous
    # certificate is rejected.
    own = {"application_name": name, "fallback_application_name": login.issuer}
    values = (
        _primary_parameters(primary, settings, directory)
        | client_tls_parameters(login, directory, RECEIVER_CERTIFICATE_FILE)
        | own
    )
    return _conninfo(values, WAL_RECEIVER_SETTINGS)


def _primary_parameters(primary: Replica, settings: Settings, directory: str) -> dict[str, str]:
    return {
        "host": primary.address,
        "port": str(settings.port),
        "user": REPLICATION_ROLE,
        "dbname": "postgres",
        "passfile": f"{directory}/{PASSFILE}",
        "connect_timeout": "5",
    }


def local_conninfo(
    settings: Settings, directory: str, database: str = "postgres", session: Mapping[str, str] = LOCAL_SESSION_SETTINGS
) -> str:
    """Return the conninfo string for a superuser connection to the local server, over its Unix socket."""
    values = {
        "host": f"{directory}/{SOCKET_DIRECTORY}",
        "port": str(settings.port),
        "user": settings.user,
        "dbname": database,
        "requirepeer": settings.user,  # this user could symlink the socket to a server that trusts root
        "password": "none",  # otherwise libpq sends a password from root's .pgpass to any server that requests one
    }
    return _conninfo(values, session)


def _conninfo(values: Mapping[str, str], session: Mapping[str, str]) -> str:
    options = " ".join("--{}={}".format(name, value.replace(" ", "\\ ")) for name, value in session.items())
    return " ".join(
        "{}='{}'".format(key, value.replace("\\", "\\\\").replace("'", "\\'"))
        for key, value in {**values, "options": options}.items()
    )


def _quoted(value: str) -> str:
    return "'{}'".format(value.replace("\\", "\\\\").replace("'", "''"))
