"""The built-in properties of groups and group sets.

`GroupSpec` and `GroupSetSpec` define the types and defaults of these properties.
"""

from __future__ import annotations

from functools import partial
from typing import Final

from quorate.model.common_properties.builders import (
    DESCRIPTION_PROPERTY,
    ID_PROPERTY,
    NAME_PROPERTY,
    STATE_PROPERTY,
    PropertySchema,
    read_only_property,
    settable_property,
)
from quorate.model.resources.properties import PropertyForm
from quorate.model.resources.resource_type import UINT32_MAX
from quorate.model.resources.workload import INSTANCES_ON_ALL_NODES, GroupSetSpec, GroupSpec

group_property: Final = partial(settable_property, GroupSpec)
group_set_property: Final = partial(settable_property, GroupSetSpec)

# fmt: off
GROUP_PROPERTIES: Final = (
    DESCRIPTION_PROPERTY,
    group_property("managed_by", "", "mark of the configuration file that has the group; empty: no file",
        form=PropertyForm.WORD),
    group_property("auto_failback_type", "AutoFailbackType",
        "failback to a better preferred owner", 0, 1, named={0: "never", 1: "automatic"}),
    group_property("failover_threshold", "FailoverThreshold",
        "failovers without a pause within failover_period_h; 0: none at all; automatic: nodes minus 1", 0, UINT32_MAX,
        named={UINT32_MAX: "automatic"}),
    group_property("failover_period_h", "FailoverPeriod", "period in which failovers are counted", 0, 1193, "h"),
    group_property("priority", "Priority",
        "groups with a higher priority are placed and started first; 0: start only on request", 0, 4999),
    group_property("required_proof", "",
        "proof that a lost owner runs nothing any more, before the group starts on another node"),
    group_property("suspend_timeout_s", "",
        "how long the group may stay frozen on a node without a lease, before it is killed; 0: kill it immediately",
        0, 3600, "s"),
    group_property("anti_affinity_class_names", "AntiAffinityClassNames",
        "anti-affinity classes: groups of the same class run on different nodes if possible", form=PropertyForm.WORD),
    group_property("anti_affinity_enforced", "",
        "the group stays offline if it would share a node with a group of its anti-affinity class"),
    group_property("affinity_class_names", "",
        "affinity classes: groups of the same class run on the same node if possible", form=PropertyForm.WORD),
    group_property("affinity_enforced", "", "the group runs only on a node with other groups of its affinity class"),
    group_property("spread_class_names", "",
        "spread classes: groups of the same class are distributed evenly", form=PropertyForm.WORD),
    group_property("separation_level", "", "level on which groups are kept apart or distributed"),
    group_property("preferred_site", "PreferredSite",
        "site whose nodes are preferred; empty: preferred site of the cluster", form=PropertyForm.WORD),
    group_property("reads_from", "",
        "name of a group with replicas, from which the clients of this group read: this group runs only on nodes with "
        "an in-sync replica, and beside the primary only if no other node has one", form=PropertyForm.WORD),
    group_property("needs_checks", "",
        "checks that the owner should pass: the group leaves a node on which one fails, if another node passes all",
        form=PropertyForm.WORD),
    group_property("needs_labels", "", "the group runs only on nodes with all these labels", form=PropertyForm.WORD),
    group_property("instances", "", "on how many nodes the group runs at once", 1, INSTANCES_ON_ALL_NODES,
        named={INSTANCES_ON_ALL_NODES: "all"}),
    group_property("needs_instance_of", "",
        "names of cloned groups: this group runs on a node where their instances work", form=PropertyForm.WORD),
    group_property("sticky", "", "the group prefers its last node, unless a stronger rule prefers another node"),
    group_property("demand", "", "capacity of a node that the group needs, as NAME=NUMBER"),
    group_property("locked_from_moving", "LockedFromMoving", "the group is not moved, drained or failed back"),
    group_property("cold_start_setting", "ColdStartSetting",
        "when the cluster forms: 0 start the group, 1 keep it offline until somebody starts it", 0, 1),
    group_property("group_start_delay_ms", "GroupStartDelay",
        "delay before the cluster starts the group by itself", 0, 1_800_000, "ms"),
    group_property("failback_window_start", "FailbackWindowStart",
        "first hour in which the group may fail back", -1, 23, "h", named={-1: "any"}),
    group_property("failback_window_end", "FailbackWindowEnd",
        "hour at which the time for failback ends (may be on the next day)", -1, 23, "h", named={-1: "any"}),
    group_property("failback_stable_s", "", "how long a node must be up before the group returns to it", 0, 604_800,
        "s"),
)
# fmt: on

PREFERRED_OWNERS_PROPERTY: Final = group_property(
    "preferred_owners", "PreferredOwnerNodes", "names of the nodes on which the group should run, best first"
)

GROUP_SCHEMA: Final = PropertySchema(
    "group",
    (*GROUP_PROPERTIES, PREFERRED_OWNERS_PROPERTY),
    (
        ID_PROPERTY,
        NAME_PROPERTY,
        STATE_PROPERTY,
        read_only_property("owner", "OwnerNode", "node that owns the group"),
        read_only_property(
            "persistent_state", "PersistentState", "desired state; to change it, use the commands start and stop"
        ),
        read_only_property("default_owner", "DefaultOwner", "node that owned the group last"),
        read_only_property("failovers", "", "failovers because of failed resources that count for failover_threshold"),
        read_only_property("status_information", "StatusInformation", "additional information about the state"),
        read_only_property("is_core", "IsCore", "whether the group has the cluster's own address"),
    ),
)

# fmt: off
GROUP_SET_PROPERTIES: Final = (
    DESCRIPTION_PROPERTY,
    group_set_property("managed_by", "", "mark of the configuration file that has the set; empty: no file",
        form=PropertyForm.WORD),
    group_set_property("is_global", "IsGlobal", "groups outside global sets start only when this set is ready"),
    group_set_property("startup_setting", "StartupSetting",
        "when the set is ready: 1 after a delay, 2 to 4 when its groups are online", 1, 4),
    group_set_property("startup_count", "StartupCount",
        "how many of its groups must be ready", 0, UINT32_MAX, named={0: "majority", UINT32_MAX: "all"}),
    group_set_property("startup_delay_s", "StartupDelay", "delay until the set is ready", 0, 86_400, "s"),
)
# fmt: on

GROUP_SET_SCHEMA: Final = PropertySchema(
    "set",
    GROUP_SET_PROPERTIES,
    (
        ID_PROPERTY,
        NAME_PROPERTY,
        read_only_property("status_information", "StatusInformation", "whether the set is ready"),
        read_only_property("groups", "GroupNames", "groups of the set"),
        read_only_property(
            "depends_on", "ProviderNames", "sets that must be ready before the groups of this set start"
        ),
    ),
)
