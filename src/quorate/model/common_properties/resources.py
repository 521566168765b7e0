"""The built-in properties of resources and resource types.

`ResourceSpec` defines the data types and defaults of the resource properties. The properties of a resource type come
from its manifest, and administrators can override its timeouts (`model.common_properties.type_defaults`).
"""

from __future__ import annotations

from functools import partial
from typing import Final

from quorate.model.base import replace
from quorate.model.common_properties.builders import (
    DESCRIPTION_PROPERTY,
    ID_PROPERTY,
    NAME_PROPERTY,
    STATE_PROPERTY,
    PropertySchema,
    read_only_property,
    settable_property,
)
from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyForm
from quorate.model.resources.resource_type import UINT32_MAX, Timeouts
from quorate.model.resources.workload import MAX_STANDBYS, ResourceSpec

resource_property: Final = partial(settable_property, ResourceSpec)

# fmt: off
RESOURCE_PROPERTIES: Final = (
    DESCRIPTION_PROPERTY,
    resource_property("managed_by", "", "mark of the configuration file that has the resource; empty: no file",
        form=PropertyForm.WORD),
    resource_property("restart_action", "RestartAction",
        "what the cluster does after a failure", 0, 2,
        named={0: "nothing", 1: "restart", 2: "restart, then fail over"}),
    resource_property("restart_threshold", "RestartThreshold",
        "restarts allowed on one node within restart_period_ms", 0, UINT32_MAX, named={UINT32_MAX: "unlimited"}),
    resource_property("restart_period_ms", "RestartPeriod", "period in which restarts are counted", 0, UINT32_MAX,
        "ms"),
    resource_property("restart_delay_ms", "RestartDelay",
        "delay before the first restart; if it is 0, the second one waits 500 ms", 0, UINT32_MAX, "ms"),
    resource_property("restart_backoff_factor", "",
        "factor by which the delay grows with each restart within the period; 1: constant delay", 1, 100),
    resource_property("restart_delay_limit_ms", "", "longest delay before a restart", 0, UINT32_MAX, "ms"),
    resource_property("retry_period_on_failure_ms", "RetryPeriodOnFailure",
        "if no restarts are left, the cluster tries again after 30 s, doubling up to this pause",
        1000, UINT32_MAX, "ms", named={UINT32_MAX: "never"}),
    resource_property("embedded_failure_action", "EmbeddedFailureAction",
        "if something inside the resource fails: none, log, or recover as after its own failure"),
    resource_property("already_running_action", "",
        "if the resource already runs before its start: adopt it, restart it, or fail"),
    resource_property("critical", "",
        "if false, the group neither moves nor counts as failed when the resource has failed permanently"),
    resource_property("pending_timeout_ms", "PendingTimeout",
        "longest time without progress during a start or stop", 10, UINT32_MAX, "ms"),
    resource_property("deadlock_timeout_ms", "DeadlockTimeout",
        "longest duration of one call of the resource type", 1000, UINT32_MAX, "ms"),
    resource_property("looks_alive_poll_interval_ms", "LooksAlivePollInterval",
        "time between quick health checks", 10, UINT32_MAX, "ms", set_by_type=True),
    resource_property("is_alive_poll_interval_ms", "IsAlivePollInterval",
        "time between thorough health checks", 10, UINT32_MAX, "ms", set_by_type=True),
    resource_property("health_check", "",
        "additional health check: http://ADDRESS:PORT/PATH, https://…, tcp://ADDRESS:PORT or command:/PATH ARGUMENTS",
        form=PropertyForm.HEALTH_CHECK, path_use=PathUse.PROGRAM),
    resource_property("health_check_user", "", "user that runs the command of health_check"),
    resource_property("health_check_interval_ms", "", "time between two health checks", 100, UINT32_MAX, "ms"),
    resource_property("health_check_timeout_ms", "", "longest duration of a health check", 10, UINT32_MAX, "ms"),
    resource_property("health_check_failures", "",
        "failed health checks in a row after which the resource has failed", 1, 1000),
    resource_property("health_check_start_ms", "",
        "time after a start in which failed health checks do not count, until one has passed", 0, UINT32_MAX, "ms"),
    resource_property("ignored_ports", "",
        "TCP ports that other nodes do not probe, and that may be missing after a move", form=PropertyForm.PORT_RANGE),
    resource_property("config_test", "",
        "command that tests the configuration on every possible owner; empty: built in for nginx, HAProxy and Apache",
        form=PropertyForm.COMMAND_LINE, path_use=PathUse.PROGRAM),
    resource_property("config_paths", "", "more files and directories that must be equal on all possible owners",
        form=PropertyForm.ABSOLUTE_PATH, path_use=PathUse.ROOT_OPENS),
    resource_property("config_paths_excluded", "", "paths that may differ between nodes; * stands for any text",
        form=PropertyForm.ABSOLUTE_PATH, path_use=PathUse.ROOT_OPENS),
    resource_property("drift_delay_s", "", "how long files or packages may differ between nodes without a warning",
        0, UINT32_MAX, "s"),
    resource_property("disposable_paths", "",
        "files and directories on the node's own disk whose data the service may lose when it moves; /: all",
        form=PropertyForm.ABSOLUTE_PATH, path_use=PathUse.ROOT_OPENS),
    resource_property("separate_monitor", "SeparateMonitor", "run the resource in its own resource host",
        set_by_type=True),
    resource_property("stop_failure_action", "",
        "if the resource does not stop: hold the group, kill it, or fence the node; default: as its type",
        set_by_type=True),
    resource_property("standbys", "",
        "replicas beside the primary, the preferred owners first; all: one on each possible owner",
        0, MAX_STANDBYS, named={MAX_STANDBYS: "all"}),
    resource_property("acceptable_loss", "",
        "if replicas are missing: wait, so that no change is lost (none), or continue with the newest replica (any); "
        "not for Redis and agents"),
    resource_property("disposable_data", "",
        "true if the replicated data are only a cache: never wait for missing replicas, and overwrite them later"),
    resource_property("synchronous_standbys", "",
        "replicas that must have a commit before it is acknowledged, as long as so many follow", 1, MAX_STANDBYS),
    resource_property("required_standbys", "",
        "strict mode: commits wait while fewer replicas follow; 0: the primary continues alone", 0, MAX_STANDBYS),
    resource_property("asynchronous_nodes", "", "nodes for whose replicas no commit waits"),
    resource_property("never_primary_nodes", "",
        "nodes whose replicas never become the primary; no commit waits for them"),
)
# fmt: on

RESOURCE_SCHEMA: Final = PropertySchema(
    "resource",
    RESOURCE_PROPERTIES,
    (
        ID_PROPERTY,
        NAME_PROPERTY,
        read_only_property("type", "Type", "chosen when the resource is created"),
        STATE_PROPERTY,
        read_only_property("owner_group", "OwnerGroup", "to change it, use the command move-to-group"),
        read_only_property("owner", "OwnerNode", "node that owns the group"),
        read_only_property(
            "persistent_state", "PersistentState", "desired state; to change it, use the commands start and stop"
        ),
        read_only_property("depends_on", "", "to change it, use --depends-on"),
        read_only_property(
            "possible_owners",
            "",
            "nodes on which the resource can run; none: every node; to change it, use --possible-owner",
        ),
        read_only_property(
            "core_resource", "CoreResource", "if the resource is in the core group, which has the cluster's address"
        ),
        read_only_property("resource_class", "ResourceClass", "class of the resource type"),
        read_only_property("characteristics", "Characteristics", "characteristics of the resource type"),
        read_only_property(
            "required_dependency_types", "RequiredDependencyTypes", "resource types on which the resource must depend"
        ),
        read_only_property(
            "required_dependency_classes",
            "RequiredDependencyClasses",
            "resource classes on which the resource must depend",
        ),
        read_only_property(
            "resource_specific_status", "ResourceSpecificStatus", "additional information from the resource type"
        ),
        read_only_property("status_information", "StatusInformation", "additional information about the state"),
        read_only_property(
            "required_proof", "", "proof that the resource type requires before a start on another node"
        ),
    ),
)

RESOURCE_TYPE_SCHEMA: Final = PropertySchema(
    "type",
    tuple(
        replace(one, default=None, words=f"default of its resources: {one.words}")
        for one in RESOURCE_PROPERTIES
        if one.name in Timeouts.__struct_fields__
    ),
    (
        read_only_property("registered_name", "", "identifier of the resource type"),
        read_only_property("display_name", "Name", "name for people"),
        read_only_property("description", "Description", "what the resource type does"),
        read_only_property("resource_class", "ResourceClass", "what the resource type provides"),
        read_only_property("characteristics", "Characteristics", "what the resource type declares"),
        read_only_property(
            "required_dependency_types", "RequiredDependencyTypes", "resource types on which the resources must depend"
        ),
        read_only_property(
            "required_dependency_classes",
            "RequiredDependencyClasses",
            "resource classes on which the resources must depend",
        ),
        read_only_property("required_proof", "", "proof that is required before a resource starts on another node"),
    ),
)
