"""Derive the paths of all files of one node from one root folder (design §8).

The root folder is `/`, or the value of `QUORATE_ROOT`, so that many nodes can run on one machine. The sentinel loads
this module, so this module uses only Python's standard library.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

ROOT_ENVIRONMENT: Final = "QUORATE_ROOT"


class FilePaths:
    """The paths of all files and folders of one node."""

    @staticmethod
    def from_environment() -> FilePaths:
        """Return the paths below the folder in `QUORATE_ROOT`, or below `/` if this variable is not set."""
        return FilePaths(Path(os.environ.get(ROOT_ENVIRONMENT, "/")))

    def __init__(self, root: Path) -> None:
        self.root: Final = root
        self.is_machine: Final = root == Path("/")
        """True if the node is the only one on its machine, so that it may change settings of the machine."""
        self.settings: Final = root / "etc/quorate/node.toml"
        """node.toml, the settings of this machine.

        People can change this file; `cluster create` and `node join` make it.
        """
        self.light_witness: Final = root / "etc/quorate/light-witness.toml"
        """light-witness.toml, which people write. This file contains this node's credentials for a light witness."""
        self.state: Final = root / "var/lib/quorate"
        """The folder for everything that must survive a reboot."""
        self.run: Final = root / "run/quorate"
        """The folder for sockets, and for files that are not needed after a reboot."""
        self.identity: Final = self.state / "identity.json"
        """The file that says which node of which cluster this machine is."""
        self.cluster_formed: Final = self.state / "formed"
        """A file that exists if the database has had content.

        If this file exists, a missing data folder means that data are lost.
        """
        self.replica: Final = self.state / "replica.json"
        """The cluster's nodes and settings, as this node last read them.

        A starting node needs them until the database answers.
        """
        self.database_copy: Final = self.state / "copy.tar"
        """A copy of the database, as this node last read it. People can read this file while the node is down."""
        self.pki: Final = self.state / "pki"
        """The folder for keys and certificates."""
        self.cluster_certificate: Final = self.pki / "cluster.pem"
        """The certificate that all nodes show at the cluster's own address."""
        self.cluster_key: Final = self.pki / "cluster.key"
        """The private key of this certificate."""
        self.heartbeat_key: Final = self.pki / "heartbeat.key"
        """The key that authenticates heartbeats."""
        self.secret_keys: Final = self.pki / "secrets.key"
        """The keys that encrypt secret properties. The newest key is the last one."""
        self.replicas: Final = self.state / "replicas"
        """The folder with what this node must know about its replicas of resources after a restart."""
        self.registered_types: Final = self.state / "types"
        """The folder with this node's copies of the registered resource types."""
        self.start_notes: Final = self.state / "started"
        """The folder with a note for each resource of an OCF agent that was started here, and not stopped again."""
        self.watched_servers: Final = self.state / "servers.json"
        """The servers that must not run outside the cluster, for a node that boots without a majority."""
        self.quorum_seen: Final = self.state / "quorum.json"
        """The position in the log of the quorum resource's member, as this node last saw it."""
        self.light_note: Final = self.state / "light-witness.json"
        """A file with what this node must remember about its light witness after a restart."""
        self.seen_logs: Final = self.state / "seen-members.json"
        """The log positions of all nodes' database members, as this node last knew them."""
        self.seen_witness_log: Final = self.state / "seen-witness.json"
        """The log position of the witness host's database member, as the witness host last reported it."""
        self.etcd_versions: Final = self.state / "etcd-versions.json"
        """The versions of etcd in the cluster, as this node last knew them."""
        self.read_position: Final = self.state / "read.json"
        """The position up to which this node has read the database."""
        self.store: Final = self.state / "store"
        """The folder for the data of database members, with one folder for each member."""
        self.replica_keys: Final = (self.run / "postgresql", self.run / "redis")
        """The folders in which databases get their keys. Each start of a server writes them again."""
        self.holdings: Final = self.run / "holdings"
        """The list of the processes and addresses that resource hosts use. The sentinel needs this list to end them.

        The file is in memory, not on a disk, because a reboot ends everything on the list. If a disk did not respond,
        the sentinel would wait for it and could not renew the lease.
        """
        self.lease_page: Final = self.run / "lease"
        """The page with the end of the lease. Every resource host maps it into its memory (design §2 a)."""
        self.local_alerts: Final = self.run / "local-alerts.json"
        """The alerts that this node sends without the cluster database, and who got them."""
        self.local_alerts_on_disk: Final = self.state / "local-alerts.json"
        """The same for the time after a reboot."""
        self.boot_id: Final = self.run / "boot_id"
        """A file that a reboot removes. The content of the file differs from boot to boot."""
        self.watchdog_note: Final = self.state / "watchdog-armed"
        """A file that exists while a watchdog is armed.

        This file survives a reset of the machine, so that the next start can report the reset.
        """
        self.sentinel_lock: Final = self.run / "sentinel.lock"
        """The lock file that ensures that a node has only one sentinel."""
        self.hand_over: Final = self.run / "hand-over.json"
        """The state that the sentinel hands over to its next program."""
        self.sentinel_socket: Final = self.run / "sentinel.sock"
        """The socket at which the service connects to the sentinel."""
        self.service_socket: Final = self.run / "service.sock"
        """The socket at which local administrators connect to the service."""
        self.console: Final = root / "run/quorate-console"
        """The folder with the sockets of the web console. The user that runs the console owns it."""
        self.console_socket: Final = self.console / "console.sock"
        """The socket at which the service passes on browsers to the web console."""
        self.console_service_socket: Final = self.console / "service.sock"
        """The socket at which the web console connects to the service."""
        self.quorum_socket: Final = self.run / "quorum.sock"
        """The socket at which the service connects to the process that controls the quorum storage."""
        self.holdings_socket: Final = self.run / "holdings.sock"
        """The socket at which resource hosts connect to the sentinel."""
        self.hosts: Final = self.run / "hosts"
        """The folder with the sockets of resource hosts, one for each host."""
        self.log: Final = root / "var/log/quorate"
        """The folder with the log files of this node's processes."""
