"""Derive the paths of a node's files from one root directory (design §8).

The root is `/`, unless `QUORATE_ROOT` is set, which lets many nodes run on one machine.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

ROOT_ENV_VAR: Final = "QUORATE_ROOT"


class FilePaths:
    """The paths of a node's files and directories."""

    @staticmethod
    def from_environment() -> FilePaths:
        """Return the paths below `QUORATE_ROOT`, or below `/` if it is unset."""
        return FilePaths(Path(os.environ.get(ROOT_ENV_VAR, "/")))

    def __init__(self, root: Path) -> None:
        self.root: Final = root
        self.owns_machine: Final = root == Path("/")
        """True if the node has the machine to itself, and so may change system-wide settings."""
        self.settings: Final = root / "etc/quorate/node.toml"
        """node.toml, this machine's settings. `cluster create` and `node join` create it; the administrator may edit
        it."""
        self.light_witness: Final = root / "etc/quorate/light-witness.toml"
        """light-witness.toml, written by the administrator: this node's credentials for a light witness."""
        self.state: Final = root / "var/lib/quorate"
        """The directory for everything that must survive a reboot."""
        self.run: Final = root / "run/quorate"
        """The directory for sockets and for files that need not survive a reboot."""
        self.identity: Final = self.state / "identity.json"
        """The file that says which node of which cluster this machine is."""
        self.cluster_formed: Final = self.state / "formed"
        """A marker that the store has had content. If it exists, a missing data directory means data loss."""
        self.saved_cluster: Final = self.state / "replica.json"
        """The cluster's nodes and settings as last read. A starting node uses them until the store responds."""
        self.store_snapshot: Final = self.state / "copy.tar"
        """A snapshot of the store as last read. The administrator can read it while the node is down."""
        self.pki: Final = self.state / "pki"
        """The directory for keys and certificates."""
        self.cluster_certificate: Final = self.pki / "cluster.pem"
        """The certificate that all nodes present at the cluster's virtual IP."""
        self.cluster_key: Final = self.pki / "cluster.key"
        """The private key of the cluster certificate."""
        self.self_signed_certificate: Final = self.pki / "self-signed.pem"
        """The certificate that this node presents at its metrics port."""
        self.heartbeat_key: Final = self.pki / "heartbeat.key"
        """The key that authenticates heartbeats."""
        self.secret_keys: Final = self.pki / "secrets.key"
        """The keys that encrypt secret properties. The newest key is the last one."""
        self.replicas: Final = self.state / "replicas"
        """The directory with the persistent state of this node's replicas of resources."""
        self.checkpoints: Final = self.state / "checkpoints"
        """The directory with a record for each checkpoint of what this node last saved or restored."""
        self.registered_types: Final = self.state / "types"
        """The directory with this node's copies of the registered resource types."""
        self.start_markers: Final = self.state / "started"
        """The directory with a marker for each OCF resource that was started here and not yet stopped."""
        self.watched_servers: Final = self.state / "servers.json"
        """The servers that must not run outside the cluster, for a node that boots without a majority."""
        self.quorum_seen: Final = self.state / "quorum.json"
        """The last seen log position of the quorum resource's etcd member."""
        self.light_state: Final = self.state / "light-witness.json"
        """This node's persistent state for its light witness."""
        self.pair_ticket: Final = self.run / "pair-ticket.json"
        self.pair_survivor: Final = self.state / "pair-survivor.json"
        self.pair_member: Final = self.state / "pair-member.json"
        """In a fenced pair: this node's ticket, its right to continue alone, and the id of its etcd member."""
        self.seen_logs: Final = self.state / "seen-members.json"
        """The last known log positions of all nodes' etcd members."""
        self.seen_witness_log: Final = self.state / "seen-witness.json"
        """The last reported log position of the witness host's etcd member."""
        self.etcd_versions: Final = self.state / "etcd-versions.json"
        """The last known etcd versions in the cluster."""
        self.read_position: Final = self.state / "read.json"
        """The position up to which this node has read the store."""
        self.store: Final = self.state / "store"
        """The parent of the etcd members' data directories."""
        self.replica_keys: Final = (self.run / "postgresql", self.run / "redis")
        """The directories with the keys of PostgreSQL and Redis servers. Each server start rewrites them."""
        self.handles: Final = self.run / "holdings"
        """The list of the resource hosts' processes and addresses, which the sentinel needs to kill or remove them.

        The file is in memory because a reboot clears everything on the list. A hung disk would also block the
        sentinel and keep it from renewing the lease."""
        self.lease_page: Final = self.run / "lease"
        """The shared-memory page with the lease expiry. Every resource host maps it (design §2 a)."""
        self.local_alerts: Final = self.run / "local-alerts.json"
        """The alerts that this node sends without the cluster database, and who received them."""
        self.local_alerts_on_disk: Final = self.state / "local-alerts.json"
        """A copy of `local_alerts` that survives a reboot."""
        self.interruptions: Final = self.run / "interruptions.json"
        """The current and recent interruptions of groups, for the next daemon."""
        self.incidents: Final = self.run / "incidents.json"
        """The incidents that are not stored yet, for the next daemon."""
        self.without_other_sites: Final = self.run / "without-other-sites"
        """A marker that a person has let this node form the cluster although another site is silent."""
        self.boot_id: Final = self.run / "boot_id"
        """A file whose content is unique to this boot. A reboot removes it."""
        self.volatile_watchdog_marker: Final = self.run / "watchdog-armed"
        """A marker that exists while a watchdog is armed that node.toml does not name."""
        self.watchdog_marker: Final = self.state / "watchdog-armed"
        """The same for a named one. It survives a reset, so the next start can report the
        reset."""
        self.sentinel_lock: Final = self.run / "sentinel.lock"
        """The lock file that ensures that a node has only one sentinel."""
        self.hand_over: Final = self.run / "hand-over.json"
        """The state that the sentinel hands over when it re-executes itself."""
        self.sentinel_socket: Final = self.run / "sentinel.sock"
        """The socket on which the sentinel listens for the daemon."""
        self.daemon_socket: Final = self.run / "service.sock"
        """The socket on which the daemon listens for local administrators."""
        self.console: Final = root / "run/quorate-console"
        """The directory with the web console's sockets, owned by the console's user."""
        self.console_socket: Final = self.console / "console.sock"
        """The socket to which the daemon forwards browser connections."""
        self.console_daemon_socket: Final = self.console / "service.sock"
        """The socket on which the daemon listens for the web console."""
        self.quorum_socket: Final = self.run / "quorum.sock"
        """The socket on which the quorum storage process listens for the daemon."""
        self.handles_socket: Final = self.run / "holdings.sock"
        """The socket on which the sentinel listens for resource hosts."""
        self.hosts: Final = self.run / "hosts"
        """The directory with one socket for each resource host."""
        self.log: Final = root / "var/log/quorate"
        """The directory with the log files of this node's processes."""
