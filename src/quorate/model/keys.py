"""Names all keys of the cluster database below `/quorate/<cluster id>/` (design §8).

The keys in this module are relative to this prefix.
"""

from __future__ import annotations

from typing import Literal

SCHEMA = "schema"
COORDINATOR = "coordinator"
MEMBER = "member/"
JOIN = "join/"
SPEC = "spec/"
LAST_SPECIFIED = "last-specified"
"""An empty record that each command writes again if it changes a specification. Its revision guards the next one."""
SPEC_NODE = "spec/node/"
SPEC_GROUP = "spec/group/"
SPEC_RESOURCE = "spec/resource/"
SPEC_NETWORK = "spec/network/"
SPEC_SET = "spec/set/"
SPEC_FENCE = "spec/fence/"
SPEC_CHECK = "spec/check/"
"""Checks, by name in lower case."""
SPEC_ALERT = "spec/alert/"
"""Receivers of alerts, by name in lower case."""
SPEC_TYPE = "spec/type/"
"""Registered resource types, by name."""
SPEC_CLUSTER = "spec/cluster"
SPEC_QUORUM = "spec/quorum"
SPEC_FAULT_DOMAINS = "spec/fault-domains"
INTENT_CLUSTER = "intent/cluster"
INTENT_NODE = "intent/node/"
INTENT_GROUP = "intent/group/"
ASSIGNMENT = "assignment/"
LAST_ASSIGNED = "last-assigned"
"""An empty record that each transaction with assignments writes again. Its revision guards the next one."""
FACT = "fact/"
FactKind = Literal[
    "adapters", "keys", "lapses", "paths", "quorum", "servers", "software", "store", "types", "units", "watchdog"
]
"""What a node reports under its own key: its network interfaces (`adapters`), its progress in the replacement of the
shared keys, its suspensions and stalls (`lapses`), the nodes that it hears on each network (`paths`), the quorum
storage, its software, its member of the cluster database (`store`), the resource types that it cannot use, the systemd
units of resources, the servers that run outside the cluster, or its watchdog."""
PATHS = "/paths"
"""The last part of the key below FACT under which a node reports whose heartbeats it receives."""
NAME = "name/"
TOKEN = "token/"  # noqa: S105 - a place, not a secret
USER = "user/"
"""Certificates of people, by the hash of their public keys. These records are not part of a specification, so that no
restore brings back a revoked certificate."""
WITNESS = "witness/"
"""Records of witness hosts, by the hash of their public keys."""
AUDIT = "audit/"
PAST = "past/"
"""The values that a change replaced, by the id of its audit record. `past/` and `audit/` are pruned together."""
HISTORY_FLOOR = "history-floor"
"""The record that says up to which revision the history was deleted."""
EVICTED = "evicted/"
"""Records of evicted nodes, by node number. Node numbers are never used again."""
FORCED = "forced"
"""The record of the last start with forced quorum."""

KEY_CHANGE = "key-change"
"""The progress of the newest replacement of the keys that all nodes share."""

BACKUP = "backup"
"""The state of the scheduled backups."""

PASSWORD = "password/"  # noqa: S105 - a place, not a secret
"""The passwords of people, by name in lower case."""
SESSION = "session/"
"""The sessions of people who use the console, by the hash of the session's text."""
SIGN_IN_LINK = "sign-in-link/"
"""Links that sign in once, by the hash of their code."""

CLUSTER_CERTIFICATE = "cluster-certificate"
"""The certificate of the cluster's own address."""

CHECKPOINT = "checkpoint/"
"""The states of stored checkpoints, by resource and checkpoint."""

CHECKPOINT_DATA = "checkpoint-data/"
"""The content of checkpoints, in chunks. This content is read only to restore a checkpoint."""

REPLICATION = "replication/"
"""What is certain about the copies of each replicated resource, by resource."""

GROUP_DATA = "group-data/"
"""The keys that the programs of a group have stored, by group. Nodes keep no copy of them."""

STORED_VALUES = "stored-values/"
"""The values that the type of a resource has stored, by resource. Nodes keep no copy of them."""

DISK_CLAIMS = "disk-claims"
"""The record of which resource uses which disk. Nodes keep no copy of it."""

FENCING = "fencing/"
"""The results of fencing, by the number of the node that was to be switched off."""

FORMED = "formed"
"""The record of the last time that the cluster was formed."""

INCIDENT = "incident/"
"""Incidents, by the revision with which they began. Only the newest ones are kept."""

PLANNED_MOVES = "planned-moves/"
"""What became of the moves that people asked for, by the revision of their request. Only the newest ones are kept."""

ALERT = "alert/"
"""Alerts, by their ids. Only the newest ones are kept."""

ALIVE = "alive"
"""An empty record that the coordinator writes before each heartbeat to an outside monitor. Nodes keep no copy of it."""

DRILL = "drill/"
"""Drills and their results, by the id of the change that asked for them. Only the newest ones are kept."""

NODE_FAILURES = "node-failures/"
"""The failures of each node that count for its quarantine, by node number."""


AVAILABILITY = "availability/"
"""The interruptions of each group. Only the coordinator keeps a copy of these records."""
LAST_COORDINATOR = "last-coordinator"
"""The time when a coordinator last worked."""


REPLICA = (
    SCHEMA,
    COORDINATOR,
    MEMBER,
    JOIN,
    SPEC,
    LAST_SPECIFIED,
    "intent/",
    ASSIGNMENT,
    LAST_ASSIGNED,
    FACT,
    NAME,
    USER,
    WITNESS,
    EVICTED,
    NODE_FAILURES,
    ALERT,
    INCIDENT,
    PLANNED_MOVES,
    DRILL,
    FENCING,
    FORCED,
    FORMED,
    KEY_CHANGE,
    CLUSTER_CERTIFICATE,
    PASSWORD,
    SESSION,
    SIGN_IN_LINK,
    BACKUP,
    CHECKPOINT,
    REPLICATION,
)
"""The prefixes of all keys of which every node keeps a copy. Nodes keep no copy of tokens and of the history of
changes. These records are read from the database when they are needed."""


def member(node: int) -> str:
    """Return the key of the member record of a node."""
    return f"{MEMBER}{node}"


def join(node: int) -> str:
    """Return the key of a node's request to be admitted."""
    return f"{JOIN}{node}"


def fact(node: int, kind: FactKind) -> str:
    """Return the key of a node's report about its adapters, its keys, and so on."""
    return f"{FACT}{node}/{kind}"


def fact_group(node: int, group: str) -> str:
    """Return the key of a node's report about a group that it owns."""
    return f"{FACT}{node}/group/{group}"


def fact_replica(node: int, resource: str) -> str:
    """Return the key of a node's report about its replica of a resource."""
    return f"{FACT}{node}/replica/{resource}"


def fact_check(node: int, check: str) -> str:
    """Return the key of a node's result about a check."""
    return f"{FACT}{node}/check/{check.casefold()}"


def name(kind: str, text: str) -> str:
    """Return the key that keeps a name unique in its class. Names that differ only in case have the same key (I-13)."""
    return f"{NAME}{kind}/{text.casefold()}"


def fencing(node: int) -> str:
    """Return the key of the fencing history of a node."""
    return f"{FENCING}{node}"


def checkpoint(resource: str, own: str) -> str:
    """Return the key of the state of one checkpoint of a resource."""
    return f"{CHECKPOINT}{resource}/{own}"


def checkpoint_chunk(resource: str, own: str, slot: str, number: int) -> str:
    """Return the key of one chunk of the content of a checkpoint."""
    return f"{CHECKPOINT_DATA}{resource}/{own}/{slot}/{number:03}"
