"""The built-in properties of the cluster (behaviours 05 §1). `ClusterSpec` has their types and defaults."""

from __future__ import annotations

from functools import partial
from typing import Final

from quorate.model.backup.checkpoint import MAX_CHECKPOINT_KIB
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.common_properties.builders import (
    DESCRIPTION,
    ID,
    NAME,
    PropertyClass,
    read_only_property,
    settable_property,
)
from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.resource_type import NEVER_MS

settable: Final = partial(settable_property, ClusterSpec)

# fmt: off
CLUSTER_PROPERTIES: Final = (
    DESCRIPTION,
    settable("profile", "", "set of timings for heartbeats, leases and the cluster database"),
    settable("lease_ms", "", "how long a node may run resources without news from the others; 0: value of the profile",
        0, 120_000, "ms"),
    settable("add_evict_delay_s", "AddEvictDelay", "time after an eviction in which no machine can join", 0, 600, "s"),
    settable("quarantine_threshold", "QuarantineThreshold",
        "failures within an hour after which a node is in quarantine; 0: never", 0, NEVER_MS),
    settable("quarantine_duration_s", "QuarantineDuration", "how long a node stays in quarantine", 0, NEVER_MS, "s"),
    settable("expulsion_limit", "", "nodes that may be declared down within expulsion_period_s; 0: no limit", 0, 64),
    settable("expulsion_period_s", "", "period in which nodes that were declared down are counted", 10, 86_400, "s"),
    settable("default_network_role", "DefaultNetworkRole",
        "role of networks that the cluster finds later: none (0), cluster (1), client (2), both (3)"),
    settable("same_subnet_delay_ms", "SameSubnetDelay",
        "time between heartbeats within a subnet; 0: value of the profile", 0, 2000, "ms"),
    settable("same_subnet_threshold", "SameSubnetThreshold",
        "missed heartbeats within a subnet until a node is suspected; 0: value of the profile", 0, 120),
    settable("cross_subnet_delay_ms", "CrossSubnetDelay",
        "time between heartbeats across subnets; 0: as within a subnet", 0, 4000, "ms"),
    settable("cross_subnet_threshold", "CrossSubnetThreshold",
        "missed heartbeats across subnets until a node is suspected; 0: as within a subnet", 0, 120),
    settable("cross_site_delay_ms", "CrossSiteDelay",
        "time between heartbeats across sites; 0: as within a subnet", 0, 4000, "ms"),
    settable("cross_site_threshold", "CrossSiteThreshold",
        "missed heartbeats across sites until a node is suspected; 0: as within a subnet", 0, 120),
    settable("route_history_length", "RouteHistoryLength", "last heartbeats that are recorded for a lost path", 0, 40),
    settable("history_keep_days", "HistoryKeepDays", "how long the history keeps changes", 1, 36_500, "d"),
    settable("history_keep_number", "HistoryKeepNumber", "how many changes the history keeps", 100, 100_000),
    settable("token_keep_days", "TokenKeepDays", "how long expired tokens are kept", 0, 3650, "d"),
    settable("token_keep_number", "TokenKeepNumber", "how many expired tokens are kept", 0, 10_000),
    settable("drill_interval_days", "", "days between scheduled drills; 0: no scheduled drills", 0, 365, "d"),
    settable("drill_hour", "", "hour in which scheduled drills begin", 0, 23),
    settable("drill_kind", "", "what scheduled drills do with a node"),
    settable("backup_interval_min", "BackupInterval",
        "time between scheduled backups; 0: no scheduled backups", 0, 525_600, "min"),
    settable("backup_folder", "BackupFolder",
        "directory for scheduled backups, which must exist on every node", form=PropertyForm.ABSOLUTE_PATH,
        path_use=PathUse.ROOT_OPENS),
    settable("checkpoint_limit_kib", "CheckpointLimit", "largest size of one checkpoint", 1, MAX_CHECKPOINT_KIB, "KiB"),
    settable("backup_keep", "BackupKeep", "how many scheduled backups the directory keeps", 1, 10_000),
    settable("cluster_enforced_anti_affinity", "ClusterEnforcedAntiAffinity",
        "a group stays offline if it would share a node with a group of its anti-affinity class"),
    settable("preferred_site", "PreferredSite",
        "preferred site of groups that have no preferred site of their own", form=PropertyForm.WORD),
    settable("cluster_group_wait_delay_s", "ClusterGroupWaitDelay",
        "how long groups wait for their preferred nodes when the cluster forms", 0, 3600, "s"),
    settable("group_dependency_timeout_s", "GroupDependencyTimeout",
        "how long a group waits for the groups that it depends on; after that it starts without them",
        0, NEVER_MS, "s", named={NEVER_MS: "never"}),
    settable("priority_stagger_s", "", "how long groups wait for groups with a higher priority", 0, 3600, "s"),
    settable("start_limit", "", "groups that may start on one node at the same time; 0: no limit", 0, 10_000),
    settable("drain_limit", "", "groups that may leave one node at the same time; 0: no limit", 0, 10_000),
    settable("minimum_preemptor_priority", "MinimumPreemptorPriority",
        "lowest priority with which a group may preempt other groups", 0, 4999),
    settable("minimum_never_preempt_priority", "MinimumNeverPreemptPriority",
        "groups with this priority or a higher one are never preempted", 0, 4999),
    settable("ignore_persistent_state_on_startup", "IgnorePersistentStateOnStartup",
        "all groups stay offline when the cluster forms"),
    settable("log_level", "ClusterLogLevel",
        "what the daemons log: nothing (0), errors (1), warnings (2), events (3), details (4), requests (5)", 0, 5),
    settable("time_zone", "",
        "time zone of failback windows, such as Europe/Berlin; empty: time zone of the coordinator"),
)
# fmt: on

ADDRESS: Final = PropertyDefinition(
    name="address",
    kind=PropertyKind.STRING,
    form=PropertyForm.IP_ADDRESS,
    default="",
    words="address at which clients reach the cluster; it moves between the nodes",
)
"""The cluster's virtual IP. It is stored in a resource of the core group, not in the cluster's record."""

CLUSTER: Final = PropertyClass(
    "cluster",
    (*CLUSTER_PROPERTIES, ADDRESS),
    (
        ID,
        NAME,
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
