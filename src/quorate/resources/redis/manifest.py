"""The properties of the resource type Redis."""

from __future__ import annotations

from typing import Final

import msgspec

from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyApplyMode, PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.redis_servers import REDIS_PORT, redis_tls_port
from quorate.model.resources.resource_type import Manifest
from quorate.resources.existing_data import TAKE_OVER_PROPERTY
from quorate.resources.shared_properties import LISTEN_ADDRESSES_PROPERTY, number_property, port_property

MANAGED_SETTINGS: Final = (
    *("aclfile", "masterauth", "masteruser", "rename_command", "requirepass"),
    *("appenddirname", "appendonly", "dir", "save"),
    *("bind", "cluster_enabled", "daemonize", "include", "port", "unixsocket"),
    *("replica_announce_ip", "replica_read_only", "replicaof", "slave_announce_ip", "slave_read_only", "slaveof"),
    *("tls_auth_clients", "tls_port", "tls_protocols", "tls_replication", "tls_ca_cert_dir", "tls_ca_cert_file"),
    *("tls_cert_file", "tls_key_file", "tls_client_cert_file", "tls_client_key_file"),
)
"""The Redis settings that the cluster manages."""

MANIFEST: Final = Manifest(
    name="redis",
    display_name="Redis",
    description="A Redis 7 database with replicas on the other nodes. A failover loses at most the last 3 s.",
    handle_kinds=("process",),
    can_be_suspended=True,
    watches_itself=True,
    is_replicated=True,
    keeps_acknowledged_changes=False,
    properties=(
        PropertyDefinition(
            name="data_directory",
            holds_data=True,
            kind=PropertyKind.STRING,
            form=PropertyForm.PLAIN_PATH,
            path_use=PathUse.USER_ONLY,
            default="/var/lib/redis/quorate",
            words="directory with the data, on a disk of each node; the user must be able to create it; "
            "a change moves no data, so take the group offline and move them on every node",
        ),
        PropertyDefinition(
            name="password",
            kind=PropertyKind.STRING,
            secret=True,
            required=True,
            words="password with which clients log in",
        ),
        PropertyDefinition(
            name="tls_certificate",
            kind=PropertyKind.STRINGS,
            form=PropertyForm.KEY_AND_CERTIFICATES,
            secret=True,
            words="key, certificate and chain up to the root, in PEM; clients then use TLS at replication_port, "
            "and port is closed",
        ),
        PropertyDefinition(
            name="allow_plaintext",
            kind=PropertyKind.BOOLEAN,
            default=False,
            takes_effect=PropertyApplyMode.AT_ONCE,
            words="true if port stays open for clients without TLS, although tls_certificate is set",
        ),
        TAKE_OVER_PROPERTY,
        port_property(REDIS_PORT, "TCP port for clients, the same on all nodes"),
        number_property(
            "replication_port",
            "TCP port for TLS, which replicas use, and clients with tls_certificate; "
            "0: port + 10000, or port - 10000 if that is too high",
            default=0,
            maximum=65_535,
        ),
        LISTEN_ADDRESSES_PROPERTY,
        PropertyDefinition(
            name="settings",
            kind=PropertyKind.STRINGS,
            form=PropertyForm.SETTING,
            default=[],
            words="additional settings of Redis, each NAME=value, with _ instead of - in the name",
            reserved_names=MANAGED_SETTINGS,
        ),
        PropertyDefinition(
            name="client_functions",
            kind=PropertyKind.BOOLEAN,
            default=False,
            words="true if clients may change functions; then a client can disturb a failover",
        ),
        PropertyDefinition(
            name="user", kind=PropertyKind.STRING, form=PropertyForm.WORD, default="redis", words="user that runs Redis"
        ),
    ),
)


class Settings(msgspec.Struct, frozen=True):
    """The type-specific properties of a Redis resource, as typed values."""

    data_directory: str
    allow_plaintext: bool
    take_over: bool
    port: int
    replication_port: int
    listen_addresses: list[str]
    settings: list[str]
    client_functions: bool
    user: str

    @property
    def tls_port(self) -> int:
        """Return the port on which replicas connect to their primary."""
        return redis_tls_port(self.port, self.replication_port)
