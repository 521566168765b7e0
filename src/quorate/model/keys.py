"""All keys of the cluster database, relative to the prefix `/quorate/<cluster id>/` (design §8)."""

from __future__ import annotations

from typing import Literal

SCHEMA = "schema"
COORDINATOR = "coordinator"
MEMBER = "member/"
JOIN_REQUEST = "join/"
SPEC = "spec/"
LAST_SPEC_WRITE = "last-specified"
"""An empty record that every configuration change rewrites, for compare-and-swap on its revision."""
SPEC_NODE = "spec/node/"
SPEC_GROUP = "spec/group/"
SPEC_RESOURCE = "spec/resource/"
SPEC_NETWORK = "spec/network/"
SPEC_GROUP_SET = "spec/set/"
SPEC_FENCE_DEVICE = "spec/fence/"
SPEC_CHECK = "spec/check/"
"""Checks, by name in lower case."""
SPEC_ALERT_RECEIVER = "spec/alert/"
"""Receivers of alerts, by name in lower case."""
SPEC_RESOURCE_TYPE = "spec/type/"
"""Registered resource types, by name."""
SPEC_CLUSTER = "spec/cluster"
SPEC_QUORUM = "spec/quorum"
SPEC_FAULT_DOMAINS = "spec/fault-domains"
INTENT_CLUSTER = "intent/cluster"
ROLLING_UPDATE = "intent/rolling-update"
INTENT_NODE = "intent/node/"
INTENT_GROUP = "intent/group/"
ASSIGNMENT = "assignment/"
ASSIGNMENT_WRITE_GUARD = "last-assigned"
"""An empty record that every assignment, and every start that needs capacity, rewrites for compare-and-swap."""
STATUS = "fact/"
KindName = Literal[
    "cluster", "quorum", "fault_domains", "node", "network", "resource_type", "check", "group", "resource", "set",
    "fence_device", "alert_receiver",
]  # fmt: skip
"""The kinds of objects that an administrator configures. `model.kinds` describes them."""

StatusKind = Literal[
    "adapters", "emergency", "keys", "lapses", "metrics", "paths", "probes", "quorum", "readiness", "servers",
    "software", "store", "types", "units", "watchdog",
]  # fmt: skip
"""The kinds of status that a node reports: network interfaces (`adapters`), key rotation progress, lease expiries
and stalls (`lapses`), its metrics endpoint, reachable nodes per network (`paths`), probes of virtual IPs, quorum
storage, readiness, software, its etcd member (`store`), unusable resource types, systemd units of resources, servers
that run outside the cluster, its watchdog, and its checks of fence devices and alert receivers (`emergency`)."""
HEARTBEAT_PATHS_SUFFIX = "/paths"
"""Suffix of the status key under which a node reports whose heartbeats it receives."""
NAME_INDEX = "name/"
TOKEN = "token/"  # noqa: S105 - a place, not a secret
USER = "user/"
"""User certificates, by public key hash. They are not specs, so that no restore brings back a revoked one."""
WITNESS = "witness/"
"""Records of witness hosts, by the hash of their public keys."""
AUDIT = "audit/"
CHANGE_VALUES = "past/"
"""The values that a change replaced, by the id of its audit record. `past/` and `audit/` are pruned together."""
HISTORY_PRUNE_POINT = "history-floor"
"""The record that says up to which revision the history was deleted."""
EVICTED_NODE = "evicted/"
"""Records of evicted nodes, by node number. Node numbers are never used again."""
FORCED_QUORUM = "forced"
"""The record of the last start with forced quorum."""

KEY_ROTATION = "key-change"
"""The progress of the latest rotation of the shared keys."""

BACKUP_STATUS = "backup"
"""The state of the scheduled backups."""

PASSWORD = "password/"  # noqa: S105 - a place, not a secret
"""User passwords, by lowercase name."""
SESSION = "session/"
"""Console sessions, by the hash of the session key."""
SIGN_IN_LINK = "sign-in-link/"
"""One-time sign-in links, by the hash of their code."""

CLUSTER_CERTIFICATE = "cluster-certificate"
"""The certificate of the cluster's own address."""

CHECKPOINT = "checkpoint/"
"""The states of stored checkpoints, by resource and checkpoint."""

CHECKPOINT_DATA = "checkpoint-data/"
"""The content of checkpoints, in chunks. This content is read only to restore a checkpoint."""

REPLICATION = "replication/"
"""The authoritative replication state of each replicated resource, by resource."""

LOCAL_STATE = "local-state/"
"""The data that a resource keeps on the own disk of one node, by resource. Unlike a status, it outlives an eviction."""

GROUP_DATA = "group-data/"
"""Keys that a group's programs have stored, by group. Not cached."""

RESOURCE_DATA = "stored-values/"
"""Values that a resource's type has stored, by resource. Not cached."""

DISK_CLAIMS = "disk-claims"
"""The record of which resource uses which disk. Not cached."""

FENCING = "fencing/"
"""Fencing results, by the number of the target node."""

CLUSTER_FORMATION = "formed"
"""The record of the last time that the cluster was formed."""

INCIDENT = "incident/"
"""Incidents, by the revision with which they began. Only the newest ones are kept."""

PLANNED_MOVES = "planned-moves/"
"""Outcomes of requested moves, by the revision of their request. Only the newest ones are kept."""

ALERT = "alert/"
"""Alerts, by their ids. Only the newest ones are kept."""

MONITOR_HEARTBEAT = "alive"
"""An empty record that the coordinator writes before each heartbeat to an external monitor. Not cached."""

DRILL = "drill/"
"""Drills and their results, by the ID of the change that requested them. Only the newest ones are kept."""

PROCEDURE = "procedure/"
"""The latest change of several steps of each group, by group. Releases before 2.1 do not read it."""

NODE_FAILURES = "node-failures/"
"""The failures of each node that count for its quarantine, by node number."""


AVAILABILITY = "availability/"
"""The interruptions of each group. Only the coordinator caches them."""
COORDINATOR_ACTIVITY = "last-coordinator"
"""When a coordinator was last active."""


CACHED_PREFIXES = (
    SCHEMA,
    COORDINATOR,
    MEMBER,
    JOIN_REQUEST,
    SPEC,
    LAST_SPEC_WRITE,
    "intent/",
    ASSIGNMENT,
    ASSIGNMENT_WRITE_GUARD,
    STATUS,
    NAME_INDEX,
    USER,
    WITNESS,
    EVICTED_NODE,
    NODE_FAILURES,
    ALERT,
    INCIDENT,
    PLANNED_MOVES,
    DRILL,
    PROCEDURE,
    FENCING,
    FORCED_QUORUM,
    CLUSTER_FORMATION,
    KEY_ROTATION,
    CLUSTER_CERTIFICATE,
    PASSWORD,
    SESSION,
    SIGN_IN_LINK,
    BACKUP_STATUS,
    CHECKPOINT,
    REPLICATION,
    LOCAL_STATE,
)
"""Prefixes of the keys that every node caches. Tokens and the change history are read from the store on demand."""


def member_key(node: int) -> str:
    """Return the key of the member record of a node."""
    return f"{MEMBER}{node}"


def join_request_key(node: int) -> str:
    """Return the key of a node's request to be admitted."""
    return f"{JOIN_REQUEST}{node}"


def node_status_key(node: int, kind: StatusKind) -> str:
    """Return the key of a node's status record of this kind."""
    return f"{STATUS}{node}/{kind}"


def group_status_key(node: int, group: str) -> str:
    """Return the key of a node's status record for a group that it owns."""
    return f"{STATUS}{node}/group/{group}"


def replica_status_key(node: int, resource: str) -> str:
    """Return the key of a node's status record for its replica of a resource."""
    return f"{STATUS}{node}/replica/{resource}"


def check_status_key(node: int, check: str) -> str:
    """Return the key of a node's result for one node health check."""
    return f"{STATUS}{node}/check/{check.casefold()}"


def name_index_key(kind: str, text: str) -> str:
    """Return the etcd key that reserves the name `text` for one object of this kind, ignoring case."""
    return f"{NAME_INDEX}{kind}/{text.casefold()}"


def fencing_history_key(node: int) -> str:
    """Return the key of the fencing history of a node."""
    return f"{FENCING}{node}"


def checkpoint_key(resource: str, checkpoint_id: str) -> str:
    """Return the key of a checkpoint's metadata. A checkpoint is a copy in etcd of a resource's files."""
    return f"{CHECKPOINT}{resource}/{checkpoint_id}"


def checkpoint_chunk_key(resource: str, checkpoint_id: str, slot: str, number: int) -> str:
    """Return the key of one data chunk of a checkpoint (a copy in etcd of a resource's files)."""
    return f"{CHECKPOINT_DATA}{resource}/{checkpoint_id}/{slot}/{number:03}"
