"""The built-in properties of the cluster. `ClusterSpec` has their types and defaults."""

from __future__ import annotations

from functools import partial
from typing import Final

from quorate.model.backup.checkpoint import MAX_CHECKPOINT_KIB
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.common_properties.builders import (
    DESCRIPTION_PROPERTY,
    ID_PROPERTY,
    NAME_PROPERTY,
    PropertySchema,
    read_only_property,
    settable_property,
)
from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.resource_type import UINT32_MAX

cluster_property: Final = partial(settable_property, ClusterSpec)

# fmt: off
CLUSTER_PROPERTIES: Final = (
    DESCRIPTION_PROPERTY,
    cluster_property("profile", "", "set of timings for heartbeats, leases and the cluster database"),
    cluster_property("lease_ms", "",
        "how long a node may run resources without news from the others; 0: value of the profile",
        0, 120_000, "ms"),
    cluster_property("add_evict_delay_s", "AddEvictDelay", "time after an eviction in which no machine can join", 0,
        600, "s"),
    cluster_property("quarantine_threshold", "QuarantineThreshold",
        "failures within an hour after which a node is in quarantine; 0: never", 0, UINT32_MAX),
    cluster_property("quarantine_duration_s", "QuarantineDuration", "how long a node stays in quarantine", 0,
        UINT32_MAX,
        "s"),
    cluster_property("without_majority", "",
        "what a node does with its groups when it loses the majority; keep_running needs tested fence devices, and "
        "a fenced pair always keeps running"),
    cluster_property("expulsion_limit", "", "nodes that may be declared down within expulsion_period_s; 0: no limit",
        0, 64),
    cluster_property("expulsion_period_s", "", "period in which nodes that were declared down are counted", 10, 86_400,
        "s"),
    cluster_property("default_network_role", "DefaultNetworkRole",
        "role of networks that the cluster finds later: none (0), cluster (1), client (2), both (3)"),
    cluster_property("same_subnet_delay_ms", "SameSubnetDelay",
        "time between heartbeats within a subnet; 0: value of the profile", 0, 2000, "ms"),
    cluster_property("same_subnet_threshold", "SameSubnetThreshold",
        "missed heartbeats within a subnet until a node is suspected; 0: value of the profile", 0, 120),
    cluster_property("cross_subnet_delay_ms", "CrossSubnetDelay",
        "time between heartbeats across subnets; 0: as within a subnet", 0, 4000, "ms"),
    cluster_property("cross_subnet_threshold", "CrossSubnetThreshold",
        "missed heartbeats across subnets until a node is suspected; 0: as within a subnet", 0, 120),
    cluster_property("cross_site_delay_ms", "CrossSiteDelay",
        "time between heartbeats across sites; 0: as within a subnet", 0, 4000, "ms"),
    cluster_property("cross_site_threshold", "CrossSiteThreshold",
        "missed heartbeats across sites until a node is suspected; 0: as within a subnet", 0, 120),
    cluster_property("route_history_length", "RouteHistoryLength", "last heartbeats that are recorded for a lost path",
        0, 40),
    cluster_property("history_keep_days", "HistoryKeepDays", "how long the history keeps changes", 1, 36_500, "d"),
    cluster_property("history_keep_number", "HistoryKeepNumber",
        "how many changes the history keeps; it also keeps all of the last ten minutes", 100, 100_000),
    cluster_property("token_keep_days", "TokenKeepDays", "how long expired tokens are kept", 0, 3650, "d"),
    cluster_property("token_keep_number", "TokenKeepNumber", "how many expired tokens are kept", 0, 10_000),
    cluster_property("drill_interval_days", "", "days between scheduled drills; 0: no scheduled drills", 0, 365, "d"),
    cluster_property("drill_hour", "", "hour in which scheduled drills begin", 0, 23),
    cluster_property("drill_kind", "", "what scheduled drills do with a node"),
    cluster_property("backup_interval_min", "BackupInterval",
        "time between scheduled backups; 0: no scheduled backups", 0, 525_600, "min"),
    cluster_property("backup_directory", "BackupFolder",
        "directory for scheduled backups, which must exist on every node", form=PropertyForm.ABSOLUTE_PATH,
        path_use=PathUse.ROOT_OPENS),
    cluster_property("checkpoint_limit_kib", "CheckpointLimit", "largest size of one checkpoint", 1,
        MAX_CHECKPOINT_KIB, "KiB"),
    cluster_property("backup_keep", "BackupKeep", "how many scheduled backups the directory keeps", 1, 10_000),
    cluster_property("cluster_enforced_anti_affinity", "ClusterEnforcedAntiAffinity",
        "a group stays offline if it would share a node with a group of its anti-affinity class"),
    cluster_property("preferred_site", "PreferredSite",
        "preferred site of groups that have no preferred site of their own", form=PropertyForm.WORD),
    cluster_property("cluster_group_wait_delay_s", "ClusterGroupWaitDelay",
        "how long groups wait for their preferred nodes when the cluster forms", 0, 3600, "s"),
    cluster_property("group_dependency_timeout_s", "GroupDependencyTimeout",
        "how long a group waits for the groups that it depends on, unless they mount a file system",
        0, UINT32_MAX, "s", named={UINT32_MAX: "never"}),
    cluster_property("priority_stagger_s", "", "how long groups wait for groups with a higher priority", 0, 3600, "s"),
    cluster_property("start_limit", "", "groups that may start on one node at the same time; 0: no limit", 0, 10_000),
    cluster_property("drain_limit", "", "groups that may leave one node at the same time; 0: no limit", 0, 10_000),
    cluster_property("minimum_preemptor_priority", "MinimumPreemptorPriority",
        "lowest priority with which a group may preempt other groups", 0, 4999),
    cluster_property("minimum_never_preempt_priority", "MinimumNeverPreemptPriority",
        "groups with this priority or a higher one are never preempted", 0, 4999),
    cluster_property("ignore_persistent_state_on_startup", "IgnorePersistentStateOnStartup",
        "all groups stay offline when the cluster forms"),
    cluster_property("log_level", "ClusterLogLevel",
        "what the daemons log: nothing (0), errors (1), warnings (2), events (3), details (4), requests (5)", 0, 5),
    cluster_property("time_zone", "",
        "time zone of failback windows, such as Europe/Berlin; empty: time zone of the coordinator"),
    cluster_property("type_defaults", "",
        "timeouts and check intervals of resource types, which quorate resource type set writes"),
)
# fmt: on

CLUSTER_ADDRESS_PROPERTY: Final = PropertyDefinition(
    name="address",
    kind=PropertyKind.STRING,
    form=PropertyForm.IP_ADDRESS,
    default="",
    words="address at which clients reach the cluster; it moves between the nodes",
)
"""The cluster's virtual IP. It is stored in a resource of the core group, not in the cluster's record."""

CLUSTER_SCHEMA: Final = PropertySchema(
    "cluster",
    (*CLUSTER_PROPERTIES, CLUSTER_ADDRESS_PROPERTY),
    (
        ID_PROPERTY,
        NAME_PROPERTY,
        read_only_property(
            "functional_level", "ClusterFunctionalLevel", "to raise it, use quorate cluster upgrade-level"
        ),
        read_only_property("max_number_of_nodes", "MaxNumberOfNodes", "largest number of nodes in the cluster"),
        read_only_property("quorum_type", "QuorumType", "to change it, use quorate quorum set"),
        read_only_property("fix_quorum", "FixQuorum", "whether the cluster runs with forced quorum"),
        read_only_property("coordinator", "", "node that coordinates the cluster"),
        read_only_property("networks", "", "subnets between the nodes"),
    ),
)
