"""The operations of the REST API. The daemon, the command line, the console and the Python client share them.

Call an operation to build a request, which a client then sends:

    cluster.change(api.MOVE_GROUP("web", body=MoveRequest(to="n2"), ignore_locked=True))

`api.routes` gives each operation its handler. `schema.internal_api` has the operations that only Quorate itself sends.
"""

from __future__ import annotations

from typing import Final

from quorate.model.backup.archive import BackupArchive, BackupRequest
from quorate.model.backup.restore import RestoreRequest, RestoreResult
from quorate.model.history.changes import ConfigurationDiff, PastChangeView, RevertRequest
from quorate.model.resources.database_jobs import DatabaseJobRequest, DatabaseJobStatus
from quorate.model.security.users import Role
from quorate.schema.alerts import (
    AlertList,
    AlertReceiverChange,
    AlertReceiverList,
    AlertReceiverView,
    AlertTestResult,
    NewAlertReceiver,
)
from quorate.schema.api_operation import PAGINATION_PARAMETERS, NoInput, change, post, read
from quorate.schema.availability import AvailabilityList
from quorate.schema.changes import BatchRequest, OperationList, PropertyChange, RenameRequest
from quorate.schema.checks import CheckList, CheckView, NewCheck
from quorate.schema.cluster import ClusterCertificateView, CustomCertificate, DestroyRequest
from quorate.schema.configuration import ConfigurationDifference, ConfigurationRequest, ConfigurationText
from quorate.schema.dependencies import (
    DependencyRequest,
    DependencyResponse,
    DependencyView,
    GroupDependencies,
    OfflineImpactView,
)
from quorate.schema.drills import DrillList, NewDrill
from quorate.schema.events import Event
from quorate.schema.explanations import GroupExplanation, NodeExplanation, ResourceExplanation
from quorate.schema.fault_domains import FaultDomainChange, FaultDomainList, NewFaultDomain
from quorate.schema.fencing import (
    FenceDeviceChange,
    FenceDeviceList,
    FenceDeviceView,
    FenceTestResult,
    NewFenceDevice,
    PowerOffTestRequest,
)
from quorate.schema.group_sets import GroupDependencyRequest, GroupSetList, GroupSetRequest, GroupSetView
from quorate.schema.groups import (
    AdoptionRequest,
    ClusterMaintenanceRequest,
    MaintenanceRequest,
    MoveRequest,
    NewGroup,
    ReplicaActionRequest,
)
from quorate.schema.history import PastChanges
from quorate.schema.incidents import IncidentList, IncidentView, NewIncidentNote
from quorate.schema.networks import HeartbeatPathMatrix
from quorate.schema.nodes import (
    ConfirmPowerOffRequest,
    DrainRequest,
    EvictRequest,
    NodeLoad,
    RebuildMemberRequest,
    ReplaceRequest,
    ResumeRequest,
)
from quorate.schema.objects import (
    ClusterStatus,
    GroupList,
    GroupView,
    InterfaceList,
    InterfaceView,
    NetworkList,
    NetworkView,
    NodeList,
    NodeView,
    PlacementOptionsList,
    ResourceList,
    ResourceView,
    WhoAmI,
)
from quorate.schema.preflight import ResourcePreflightRequest, ResourcePreflightResponse
from quorate.schema.previews import Forecast, Preview
from quorate.schema.properties import PropertyList, SetPropertiesRequest
from quorate.schema.quorum import QuorumRequest, QuorumView, QuorumWhatIfResponse
from quorate.schema.readiness import GroupReadiness
from quorate.schema.resource_types import RegisterTypeRequest, TypeList, TypeView
from quorate.schema.resources import (
    CheckpointList,
    ControlVerbRequest,
    ControlVerbResult,
    CopyRequest,
    JobRunList,
    MoveResourceRequest,
    NewCheckpoint,
    NewResource,
    ResourceChange,
)
from quorate.schema.rolling_update import UpdateProgressRequest
from quorate.schema.support import LogChunk, LogRequest, MachineDescription, ResourceLog
from quorate.schema.tokens import NewTokenResponse, TokenList, TokenRequest
from quorate.schema.users import (
    CertificateRenewalRequest,
    IssuedCertificate,
    PasswordRequest,
    SessionList,
    SignInLinkResponse,
    UserCertificateRequest,
    UserList,
)
from quorate.schema.validation import ValidationReport

FORECAST_TIMEOUT_S: Final = 180.0
"""A forecast simulates every loss, which takes half a minute for 64 nodes with 10,000 groups."""
COMPARE_TIMEOUT_S: Final = 120.0
"""Agents validate the new resources of a configuration file one at a time."""
CHECK_TIMEOUT_S: Final = 70.0
"""A readiness check waits for the slowest test on the slowest node."""
RESTORE_TIMEOUT_S: Final = 600.0
"""A restore stops groups one at a time."""

# The cluster
SHOW_CLUSTER: Final = read("/v1/cluster", ClusterStatus)
CHANGE_CLUSTER: Final = change("PATCH", "/v1/cluster", Role.ADMINISTRATOR, PropertyChange)
RESUME_FAILOVER: Final = change("POST", "/v1/cluster/resume-failover", Role.OPERATOR, NoInput)
RECORD_UPDATE_PROGRESS: Final = change("POST", "/v1/cluster/rolling-update", Role.OPERATOR, UpdateProgressRequest)
SET_CLUSTER_MAINTENANCE: Final = change("POST", "/v1/cluster/maintenance", Role.OPERATOR, ClusterMaintenanceRequest)
RENAME_CLUSTER: Final = change("POST", "/v1/cluster/rename", Role.ADMINISTRATOR, RenameRequest)
SHOW_CERTIFICATE: Final = read("/v1/cluster/certificate", ClusterCertificateView)
SET_CERTIFICATE: Final = change("PUT", "/v1/cluster/certificate", Role.ADMINISTRATOR, CustomCertificate)
RESET_CERTIFICATE: Final = change("DELETE", "/v1/cluster/certificate", Role.ADMINISTRATOR, NoInput)
UPGRADE_LEVEL: Final = change("POST", "/v1/cluster/upgrade-level", Role.ADMINISTRATOR, NoInput)
REPLACE_KEYS: Final = change("POST", "/v1/cluster/replace-keys", Role.ADMINISTRATOR, NoInput)
TAKE_BACKUP: Final = post("/v1/cluster/backup", Role.ADMINISTRATOR, BackupRequest, BackupArchive, "reason")
RESTORE_BACKUP: Final = post(
    "/v1/cluster/restore", Role.ADMINISTRATOR, RestoreRequest, RestoreResult, "reason", timeout_s=RESTORE_TIMEOUT_S
)
CONFIRM_OLD_CLUSTER_OFF: Final = change("POST", "/v1/cluster/confirm-off", Role.ADMINISTRATOR, NoInput)
STOP_CLUSTER: Final = change("POST", "/v1/cluster/stop", Role.ADMINISTRATOR, NoInput)
DESTROY_CLUSTER: Final = change("POST", "/v1/cluster/destroy", Role.ADMINISTRATOR, DestroyRequest)
VALIDATE_CLUSTER: Final = read("/v1/validation", ValidationReport)
LIST_OPERATIONS: Final = read("/v1/operations", OperationList)
CANCEL_OPERATION: Final = change("POST", "/v1/operations/{name}/cancel", Role.OPERATOR, NoInput)
APPLY_BATCH: Final = change("POST", "/v1/changes", Role.OPERATOR, BatchRequest, "ignore_agent")

# Configuration and history
EXPORT_CONFIGURATION: Final = read("/v1/configuration", ConfigurationText, "managed_by", "states")
APPLY_CONFIGURATION: Final = change(
    "POST", "/v1/configuration/apply", Role.ADMINISTRATOR, ConfigurationRequest, "ignore_agent"
)
COMPARE_CONFIGURATION: Final = post(
    "/v1/configuration/compare", Role.VIEWER, ConfigurationRequest, ConfigurationDifference, timeout_s=COMPARE_TIMEOUT_S
)
LIST_PROPERTIES: Final = read("/v1/properties", PropertyList, "kind", "object")
SET_PROPERTIES: Final = change("PATCH", "/v1/properties", Role.ADMINISTRATOR, SetPropertiesRequest, "ignore_agent")
LIST_HISTORY: Final = read("/v1/history", PastChanges, "object", "text", "after", "limit")
DIFF_HISTORY: Final = read("/v1/history/diff", ConfigurationDiff, "since", "until", "object")
SHOW_CHANGE: Final = read("/v1/history/{name}", PastChangeView)
REVERT_CHANGE: Final = change("POST", "/v1/history/{name}/revert", Role.ADMINISTRATOR, RevertRequest)

# Nodes
LIST_NODES: Final = read("/v1/nodes", NodeList)
SHOW_NODE: Final = read("/v1/nodes/{name}", NodeView, "all")
EXPLAIN_NODE: Final = read("/v1/nodes/{name}/explanation", NodeExplanation)
SHOW_NODE_LOAD: Final = read("/v1/nodes/{name}/load", NodeLoad, runs_on_named_node=True)
CHANGE_NODE: Final = change("PATCH", "/v1/nodes/{name}", Role.ADMINISTRATOR, PropertyChange)
PAUSE_NODE: Final = change("POST", "/v1/nodes/{name}/pause", Role.OPERATOR, NoInput)
RESUME_NODE: Final = change("POST", "/v1/nodes/{name}/resume", Role.OPERATOR, ResumeRequest)
SET_NODE_MAINTENANCE: Final = change("POST", "/v1/nodes/{name}/maintenance", Role.OPERATOR, MaintenanceRequest)
DRAIN_NODE: Final = change("POST", "/v1/nodes/{name}/drain", Role.OPERATOR, DrainRequest)
STOP_NODE: Final = change("POST", "/v1/nodes/{name}/stop", Role.OPERATOR, NoInput, runs_on_named_node=True)
RESTART_NODE: Final = change("POST", "/v1/nodes/{name}/restart", Role.OPERATOR, NoInput, runs_on_named_node=True)
UPGRADE_NODE: Final = change("POST", "/v1/nodes/{name}/upgrade", Role.OPERATOR, NoInput)
CLEAR_QUARANTINE: Final = change("POST", "/v1/nodes/{name}/clear-quarantine", Role.OPERATOR, NoInput)
CONFIRM_OFF: Final = change("POST", "/v1/nodes/{name}/confirm-off", Role.OPERATOR, ConfirmPowerOffRequest)
FENCE_NODE: Final = change("POST", "/v1/nodes/{name}/fence", Role.ADMINISTRATOR, NoInput)
RENAME_NODE: Final = change("POST", "/v1/nodes/{name}/rename", Role.ADMINISTRATOR, RenameRequest)
REBUILD_MEMBER: Final = change("POST", "/v1/nodes/{name}/rebuild-member", Role.ADMINISTRATOR, RebuildMemberRequest)
EVICT_NODE: Final = change("POST", "/v1/nodes/{name}/evict", Role.ADMINISTRATOR, EvictRequest)
REPLACE_NODE: Final = change("POST", "/v1/nodes/{name}/replace", Role.ADMINISTRATOR, ReplaceRequest)
DESCRIBE_MACHINE: Final = read(
    "/v1/nodes/{name}/machine", MachineDescription, role=Role.ADMINISTRATOR, runs_on_named_node=True
)
READ_NODE_LOG: Final = post("/v1/nodes/{name}/log", Role.ADMINISTRATOR, LogRequest, LogChunk, runs_on_named_node=True)
RUN_DATABASE_JOB: Final = post(
    "/v1/nodes/{name}/database-job", Role.ADMINISTRATOR, DatabaseJobRequest, DatabaseJobStatus, runs_on_named_node=True
)
LIST_CHECKS: Final = read("/v1/checks", CheckList)
CREATE_CHECK: Final = change("POST", "/v1/checks", Role.ADMINISTRATOR, NewCheck)
SHOW_CHECK: Final = read("/v1/checks/{name}", CheckView)
CHANGE_CHECK: Final = change("PATCH", "/v1/checks/{name}", Role.ADMINISTRATOR, PropertyChange)
DELETE_CHECK: Final = change("DELETE", "/v1/checks/{name}", Role.ADMINISTRATOR, NoInput)
LIST_FAULT_DOMAINS: Final = read("/v1/fault-domains", FaultDomainList)
CREATE_FAULT_DOMAIN: Final = change("POST", "/v1/fault-domains", Role.ADMINISTRATOR, NewFaultDomain)
IMPORT_FAULT_DOMAINS: Final = change("PUT", "/v1/fault-domains", Role.ADMINISTRATOR, FaultDomainList)
CHANGE_FAULT_DOMAIN: Final = change("PATCH", "/v1/fault-domains/{name}", Role.ADMINISTRATOR, FaultDomainChange)
DELETE_FAULT_DOMAIN: Final = change("DELETE", "/v1/fault-domains/{name}", Role.ADMINISTRATOR, NoInput)

# Groups
LIST_GROUPS: Final = read("/v1/groups", GroupList, *PAGINATION_PARAMETERS)
CREATE_GROUP: Final = change("POST", "/v1/groups", Role.ADMINISTRATOR, NewGroup)
SHOW_GROUP: Final = read("/v1/groups/{name}", GroupView, "all")
CHANGE_GROUP: Final = change("PATCH", "/v1/groups/{name}", Role.ADMINISTRATOR, PropertyChange)
DELETE_GROUP: Final = change("DELETE", "/v1/groups/{name}", Role.ADMINISTRATOR, NoInput, "with_resources")
RENAME_GROUP: Final = change("POST", "/v1/groups/{name}/rename", Role.ADMINISTRATOR, RenameRequest)
DESTROY_GROUP: Final = change("POST", "/v1/groups/{name}/destroy", Role.ADMINISTRATOR, NoInput, "ignore_locked")
EXPLAIN_GROUP: Final = read("/v1/groups/{name}/explanation", GroupExplanation)
SHOW_READINESS: Final = read("/v1/groups/{name}/readiness", GroupReadiness)
CHECK_READINESS: Final = post(
    "/v1/groups/{name}/check", Role.OPERATOR, NoInput, GroupReadiness, timeout_s=CHECK_TIMEOUT_S
)
ACCEPT_DRIFT: Final = change("POST", "/v1/groups/{name}/accept-drift", Role.OPERATOR, NoInput)
START_GROUP: Final = change(
    "POST", "/v1/groups/{name}/start", Role.OPERATOR, NoInput, "ignore_locked", "now", "to", "accept_loss"
)
STOP_GROUP: Final = change("POST", "/v1/groups/{name}/stop", Role.OPERATOR, NoInput, "ignore_locked", "force")
RESTART_GROUP: Final = change("POST", "/v1/groups/{name}/restart", Role.OPERATOR, NoInput, "ignore_locked")
RESTART_REPLICA: Final = change("POST", "/v1/groups/{name}/restart-replica", Role.OPERATOR, ReplicaActionRequest)
RESTART_REPLICAS: Final = change("POST", "/v1/groups/{name}/restart-replicas", Role.OPERATOR, NoInput)
REBUILD_REPLICA: Final = change("POST", "/v1/groups/{name}/rebuild-replica", Role.ADMINISTRATOR, ReplicaActionRequest)
MOVE_GROUP: Final = change("POST", "/v1/groups/{name}/move", Role.OPERATOR, MoveRequest, "ignore_locked")
CANCEL_MOVE: Final = change("POST", "/v1/groups/{name}/cancel-move", Role.OPERATOR, NoInput)
SET_GROUP_MAINTENANCE: Final = change("POST", "/v1/groups/{name}/maintenance", Role.OPERATOR, MaintenanceRequest)
SET_GROUP_DEPENDENCY: Final = change("PUT", "/v1/groups/{name}/dependency", Role.ADMINISTRATOR, GroupDependencyRequest)
ADOPT_DATA: Final = change("POST", "/v1/groups/{name}/adopt", Role.ADMINISTRATOR, AdoptionRequest)
SHOW_GROUP_DEPENDENCIES: Final = read("/v1/groups/{name}/dependencies", GroupDependencies)
LIST_CANDIDATE_NODES: Final = read("/v1/places", PlacementOptionsList)
LIST_GROUP_SETS: Final = read("/v1/sets", GroupSetList)
CREATE_GROUP_SET: Final = change("POST", "/v1/sets", Role.ADMINISTRATOR, GroupSetRequest)
SHOW_GROUP_SET: Final = read("/v1/sets/{name}", GroupSetView)
CHANGE_GROUP_SET: Final = change("PATCH", "/v1/sets/{name}", Role.ADMINISTRATOR, GroupSetRequest)
DELETE_GROUP_SET: Final = change("DELETE", "/v1/sets/{name}", Role.ADMINISTRATOR, NoInput)

# Resources and their types
LIST_RESOURCES: Final = read("/v1/resources", ResourceList, *PAGINATION_PARAMETERS)
CREATE_RESOURCE: Final = change("POST", "/v1/resources", Role.ADMINISTRATOR, NewResource, "ignore_agent")
READ_RESOURCE_LOG: Final = read("/v1/resources/{name}/log", ResourceLog, "limit", "after", role=Role.OPERATOR)
SHOW_RESOURCE: Final = read("/v1/resources/{name}", ResourceView, "all")
LIST_JOB_RUNS: Final = read("/v1/resources/{name}/runs", JobRunList)
EXPLAIN_RESOURCE: Final = read("/v1/resources/{name}/explanation", ResourceExplanation)
CHANGE_RESOURCE: Final = change("PATCH", "/v1/resources/{name}", Role.ADMINISTRATOR, ResourceChange, "ignore_agent")
DELETE_RESOURCE: Final = change("DELETE", "/v1/resources/{name}", Role.ADMINISTRATOR, NoInput, "drop_dependencies")
RENAME_RESOURCE: Final = change("POST", "/v1/resources/{name}/rename", Role.ADMINISTRATOR, RenameRequest)
SHOW_DEPENDENCIES: Final = read("/v1/resources/{name}/dependencies", DependencyView)
ADD_DEPENDENCY: Final = change("POST", "/v1/resources/{name}/add-dependency", Role.ADMINISTRATOR, DependencyRequest)
REMOVE_DEPENDENCY: Final = change(
    "POST", "/v1/resources/{name}/remove-dependency", Role.ADMINISTRATOR, DependencyRequest
)
CAN_DEPEND: Final = read("/v1/resources/{name}/can-depend", DependencyResponse, "on")
SHOW_OFFLINE_IMPACT: Final = read("/v1/resources/{name}/impact", OfflineImpactView)
MOVE_TO_GROUP: Final = change("POST", "/v1/resources/{name}/group", Role.ADMINISTRATOR, MoveResourceRequest)
COPY_RESOURCE: Final = change("POST", "/v1/resources/{name}/copy", Role.ADMINISTRATOR, CopyRequest)
LIST_CHECKPOINTS: Final = read("/v1/resources/{name}/checkpoints", CheckpointList)
ADD_CHECKPOINT: Final = change("POST", "/v1/resources/{name}/checkpoints", Role.ADMINISTRATOR, NewCheckpoint)
REMOVE_CHECKPOINT: Final = change("DELETE", "/v1/resources/{name}/checkpoints", Role.ADMINISTRATOR, NoInput, "path")
START_RESOURCE: Final = change("POST", "/v1/resources/{name}/start", Role.OPERATOR, NoInput, "ignore_locked")
STOP_RESOURCE: Final = change("POST", "/v1/resources/{name}/stop", Role.OPERATOR, NoInput, "ignore_locked")
RESTART_RESOURCE: Final = change("POST", "/v1/resources/{name}/restart", Role.OPERATOR, NoInput, "ignore_locked")
RELOAD_RESOURCE: Final = change("POST", "/v1/resources/{name}/reload", Role.OPERATOR, NoInput, runs_on_named_node=True)
FAIL_RESOURCE: Final = change("POST", "/v1/resources/{name}/fail", Role.OPERATOR, NoInput)
SET_RESOURCE_MAINTENANCE: Final = change("POST", "/v1/resources/{name}/maintenance", Role.OPERATOR, MaintenanceRequest)
# An administrator can already run any program on every node, so these checks reveal nothing new.
RUN_PREFLIGHT: Final = post("/v1/can-run", Role.ADMINISTRATOR, ResourcePreflightRequest, ResourcePreflightResponse)
CONTROL_RESOURCE: Final = post(
    "/v1/resources/{name}/control",
    Role.ADMINISTRATOR,
    ControlVerbRequest,
    ControlVerbResult,
    "reason",
    runs_on_named_node=True,
)
LIST_TYPES: Final = read("/v1/resource-types", TypeList, "text")
SHOW_TYPE: Final = read("/v1/resource-types/{name}", TypeView)
REGISTER_TYPE: Final = change("PUT", "/v1/resource-types/{name}", Role.ADMINISTRATOR, RegisterTypeRequest)
UNREGISTER_TYPE: Final = change("DELETE", "/v1/resource-types/{name}", Role.ADMINISTRATOR, NoInput)

# Quorum, networks and fencing
SHOW_QUORUM: Final = read("/v1/quorum", QuorumView)
CHECK_QUORUM_WITHOUT: Final = read("/v1/quorum/would-hold", QuorumWhatIfResponse, "without")
SET_QUORUM: Final = change("PATCH", "/v1/quorum", Role.ADMINISTRATOR, QuorumRequest)
LIST_NETWORKS: Final = read("/v1/networks", NetworkList)
SHOW_NETWORK: Final = read("/v1/networks/{name}", NetworkView)
CHANGE_NETWORK: Final = change("PATCH", "/v1/networks/{name}", Role.ADMINISTRATOR, PropertyChange)
RENAME_NETWORK: Final = change("POST", "/v1/networks/{name}/rename", Role.ADMINISTRATOR, RenameRequest)
LIST_INTERFACES: Final = read("/v1/interfaces", InterfaceList)
SHOW_INTERFACE: Final = read("/v1/interfaces/{name}", InterfaceView)
CHANGE_INTERFACE: Final = change("PATCH", "/v1/interfaces/{name}", Role.ADMINISTRATOR, PropertyChange)
LIST_PATHS: Final = read("/v1/paths", HeartbeatPathMatrix)
LIST_FENCE_DEVICES: Final = read("/v1/fence", FenceDeviceList)
CREATE_FENCE_DEVICE: Final = change("POST", "/v1/fence", Role.ADMINISTRATOR, NewFenceDevice)
SHOW_FENCE_DEVICE: Final = read("/v1/fence/{name}", FenceDeviceView)
CHANGE_FENCE_DEVICE: Final = change("PATCH", "/v1/fence/{name}", Role.ADMINISTRATOR, FenceDeviceChange)
DELETE_FENCE_DEVICE: Final = change("DELETE", "/v1/fence/{name}", Role.ADMINISTRATOR, NoInput)
TEST_FENCE_DEVICE: Final = read("/v1/fence/{name}/test", FenceTestResult, role=Role.OPERATOR)
TEST_POWER_OFF: Final = change("POST", "/v1/fence/{name}/power-off-test", Role.ADMINISTRATOR, PowerOffTestRequest)
ACCEPT_FENCE_DEVICE: Final = post("/v1/fence/{name}/test", Role.OPERATOR, NoInput, FenceTestResult)

# Monitoring
LIST_ALERTS: Final = read("/v1/alerts", AlertList)
LIST_ALERT_RECEIVERS: Final = read("/v1/alert-receivers", AlertReceiverList)
CREATE_ALERT_RECEIVER: Final = change("POST", "/v1/alert-receivers", Role.ADMINISTRATOR, NewAlertReceiver)
SHOW_ALERT_RECEIVER: Final = read("/v1/alert-receivers/{name}", AlertReceiverView)
CHANGE_ALERT_RECEIVER: Final = change("PATCH", "/v1/alert-receivers/{name}", Role.ADMINISTRATOR, AlertReceiverChange)
DELETE_ALERT_RECEIVER: Final = change("DELETE", "/v1/alert-receivers/{name}", Role.ADMINISTRATOR, NoInput)
# Not GET: clients retry a GET if the response is lost, which would send the message twice.
TEST_ALERT_RECEIVER: Final = post("/v1/alert-receivers/{name}/test", Role.OPERATOR, NoInput, AlertTestResult)
LIST_INCIDENTS: Final = read("/v1/incidents", IncidentList, "group", "after", "limit")
SHOW_INCIDENT: Final = read("/v1/incidents/{name}", IncidentView)
ADD_INCIDENT_NOTE: Final = change("POST", "/v1/incidents/{name}/notes", Role.OPERATOR, NewIncidentNote)
LIST_AVAILABILITY: Final = read("/v1/availability", AvailabilityList, "month")
WATCH_EVENTS: Final = read("/v1/events", Event, "kinds", "after", "idle_s", "changes")
"""The response is a stream of server-sent events."""

# Forecasts and drills
FORECAST: Final = read("/v1/forecast", Forecast, timeout_s=FORECAST_TIMEOUT_S)
PREVIEW_NODE_LOSS: Final = read("/v1/what-if/node-loss/{name}", Preview, timeout_s=FORECAST_TIMEOUT_S)
PREVIEW_QUORUM_LOSS: Final = read("/v1/what-if/quorum-loss", Preview, timeout_s=FORECAST_TIMEOUT_S)
PREVIEW_SITE_LOSS: Final = read("/v1/what-if/site-loss/{name}", Preview, timeout_s=FORECAST_TIMEOUT_S)
PREVIEW_DOMAIN_LOSS: Final = read("/v1/what-if/domain-loss/{name}", Preview, timeout_s=FORECAST_TIMEOUT_S)
LIST_DRILLS: Final = read("/v1/drills", DrillList)
START_DRILL: Final = change("POST", "/v1/drills", Role.ADMINISTRATOR, NewDrill)
STOP_DRILL: Final = change("POST", "/v1/drills/{name}/stop", Role.ADMINISTRATOR, NoInput)

# Access
WHO_AM_I: Final = read("/v1/me", WhoAmI)
RENEW_OWN_CERTIFICATE: Final = post("/v1/me/certificate", Role.VIEWER, CertificateRenewalRequest, IssuedCertificate)
LIST_USERS: Final = read("/v1/users", UserList, role=Role.ADMINISTRATOR)
ISSUE_USER_CERTIFICATE: Final = post(
    "/v1/users", Role.ADMINISTRATOR, UserCertificateRequest, IssuedCertificate, "reason"
)
SET_PASSWORD: Final = change("PUT", "/v1/users/{name}/password", Role.ADMINISTRATOR, PasswordRequest)
REVOKE_USER: Final = change("POST", "/v1/users/{name}/revoke", Role.ADMINISTRATOR, NoInput)
LIST_SESSIONS: Final = read("/v1/sessions", SessionList, role=Role.ADMINISTRATOR)
END_SESSION: Final = change("DELETE", "/v1/sessions/{name}", Role.ADMINISTRATOR, NoInput)
CREATE_SIGN_IN_LINK: Final = post("/v1/sign-in-link", Role.VIEWER, NoInput, SignInLinkResponse)
CREATE_TOKEN: Final = post("/v1/tokens", Role.ADMINISTRATOR, TokenRequest, NewTokenResponse, "reason")
LIST_TOKENS: Final = read("/v1/tokens", TokenList, role=Role.ADMINISTRATOR)
REVOKE_TOKEN: Final = change("POST", "/v1/tokens/{name}/revoke", Role.ADMINISTRATOR, NoInput)
