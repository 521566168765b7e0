"""Lists the properties of WSFC that Quorate does not have, each with the reason.

WSFC is Windows Server Failover Clustering. *met otherwise* means that another setting or command does the same. *no
meaning* means that the property tunes something that Quorate does not have. *not built* means that the property would
make sense, but is missing.
"""

from __future__ import annotations

from typing import Final

from quorate.model.base import LocalValue


class UnsupportedProperties(LocalValue):
    """The WSFC names of some properties of one class, separated by spaces, with their common reason."""

    kind: str
    names: str
    how: str
    reason: str


_OTHERWISE, _NOTHING, _MISSING = "met otherwise", "no meaning", "not built"
_TOOLS = (
    "AdminExtensions GroupAdminExtensions NodeAdminExtensions NetworkAdminExtensions NetworkInterfaceAdminExtensions "
    "ResourceAdminExtensions ResourceTypeAdminExtensions"
)

# fmt: off
UNSUPPORTED: Final = (
    UnsupportedProperties("cluster", "Fqdn AdminAccessPoint", _NOTHING,
        "Quorate does not publish the name of the cluster in a directory"),
    UnsupportedProperties("cluster", "AutoAssignNodeSite AutoAssignedNodeSite", _OTHERWISE,
        "set the site of a node with quorate node set"),
    UnsupportedProperties("cluster", "AutoBalancerLevel AutoBalancerMode", _MISSING,
        "Quorate does not move groups because of load"),
    UnsupportedProperties("cluster", "BackupInProgress", _OTHERWISE,
        "a backup takes only moments; see backup_interval_min"),
    UnsupportedProperties("cluster", "ClusSvcHangTimeout HangRecoveryAction ClusSvcHeartbeatTimeout", _OTHERWISE,
        "a daemon that hangs is restarted after 1 s (2 s with profile wide), and resources stay online"),
    UnsupportedProperties("cluster",
        "ClusSvcRegroupOpeningTimeout ClusSvcRegroupPruningTimeout ClusSvcRegroupStageTimeout "
        "ClusSvcRegroupTickInMilliseconds", _NOTHING,
        "the profile of the cluster sets the times until a node is declared down"),
    UnsupportedProperties("cluster", "ClusterUpgradeVersion", _OTHERWISE,
        "see functional_level; raise it with quorate cluster upgrade-level"),
    UnsupportedProperties("cluster", "ClusterLogSize LogResourceControls", _OTHERWISE,
        "a log above 16 MiB is moved to a second file within seconds"),
    UnsupportedProperties("cluster", "DatabaseReadWriteMode", _NOTHING,
        "a majority of the voters always stores each change; there is no other mode"),
    UnsupportedProperties("cluster", "DrainOnShutdown", _OTHERWISE,
        "a clean stop of a node always moves its groups away first"),
    UnsupportedProperties("cluster", "ShutdownTimeoutInMinutes", _OTHERWISE,
        "use shutdown_limit_s in the settings of a node"),
    UnsupportedProperties("cluster", "DynamicQuorum DynamicQuorumEnabled LowerQuorumPriorityNodeId", _OTHERWISE,
        "use quorate quorum set; votes change automatically if the cluster then survives one more loss"),
    UnsupportedProperties("cluster", "MessageBufferLength RequestReplyTimeout", _NOTHING,
        "each change is one transaction of the cluster database, without messages between nodes"),
    UnsupportedProperties("cluster", "PlacementOptions", _NOTHING,
        "the property is only for virtual machines of one hypervisor"),
    UnsupportedProperties("cluster", "PlumbAllCrossSubnetRoutes", _NOTHING,
        "the cluster always uses all networks that its nodes share"),
    UnsupportedProperties("cluster", "PreventQuorum", _OTHERWISE,
        "start the node with quorate node run --prevent-quorum"),
    UnsupportedProperties("cluster", "QuorumArbitrationTimeMax QuorumArbitrationTimeMin", _OTHERWISE,
        "the profile of the cluster sets these times"),
    UnsupportedProperties("cluster", "QuorumPath QuorumTypeValue QuorumLogFileSize MaintenanceFile", _OTHERWISE,
        "see quorate quorum show"),
    UnsupportedProperties("cluster", "RecentEventsResetTime", _OTHERWISE,
        "each client says after which event it wants to continue"),
    UnsupportedProperties("cluster",
        "ResiliencyDefaultPeriod ResiliencyLevel GracePeriodEnabled GracePeriodTimeout", _OTHERWISE,
        "an isolated node suspends or stops its groups when its lease expires, so that a group never runs twice"),
    UnsupportedProperties("cluster", "SecurityLevel NetftIPSecEnabled Security Security_Descriptor", _OTHERWISE,
        "all messages are always signed or encrypted, and roles control the access"),
    UnsupportedProperties("cluster",
        "WitnessDatabaseWriteTimeout WitnessDynamicWeight WitnessRestartInterval", _OTHERWISE,
        "a witness is a voter of the cluster database and is treated like the other voters"),
    UnsupportedProperties("cluster", "DisableGroupPreferredOwnerRandomization", _NOTHING,
        "Quorate never chooses a node at random"),
    UnsupportedProperties("cluster",
        "BlockCacheSize SharedVolumeBlockCacheSizeInMB CsvBalancer EnableSharedVolumes SharedVolumesRoot "
        "SharedVolumeCompatibleFilters SharedVolumeIncompatibleFilters SharedVolumeSecurityDescriptor "
        "SharedVolumeVssWriterOperationTimeout UseClientAccessNetworksForSharedVolumes UseNetftForSharedVolumes",
        _NOTHING,
        "Quorate has no Cluster Shared Volumes"),
    UnsupportedProperties("cluster",
        "S2DEnabled S2DBusTypes S2DCacheBehavior S2DCacheDesiredState S2DCacheFlashReservePercent "
        "S2DCacheMetadataReserveBytes S2DCachePageSizeKBytes S2DCacheDeviceModel S2DIOLatencyThreshold "
        "S2DOptimizations VirtualStorageArray", _NOTHING,
        "Quorate has no software-defined storage"),
    UnsupportedProperties("cluster",
        "RootMemoryReserved DumpPolicy EnableEventLogReplication EnableEventDeltaGeneration", _NOTHING,
        "the property is only for Windows"),
    UnsupportedProperties("cluster",
        "EnableResourceDllDeadlockDetection ResourceDllDeadlockPeriod ResourceDllDeadlockThreshold "
        "ResourceDllDeadlockTimeout", _OTHERWISE,
        "use deadlock_timeout_ms of a resource"),
    UnsupportedProperties("cluster", "NetworkPriorities", _OTHERWISE, "use metric of a network"),
    UnsupportedProperties("cluster", "MulticastClusterDisabled", _NOTHING,
        "Quorate does not use multicast for heartbeats"),
    UnsupportedProperties("node", "StatusInformation", _OTHERWISE, "see quorate node show"),
    UnsupportedProperties("node",
        "MajorVersion MinorVersion BuildNumber CSDVersion Manufacturer Model SerialNumber", _OTHERWISE,
        "ask the machine itself: uname, os-release, dmidecode"),
    UnsupportedProperties("node", "FaultDomainId", _NOTHING, "a fault domain has a unique name, and no identifier"),
    UnsupportedProperties("node", "NeedsPreventQuorum", _OTHERWISE,
        "after a forced quorum the other nodes know that they must not form a cluster"),
    UnsupportedProperties("node", "Characteristics Flags", _NOTHING, "WSFC defines no values for them"),
    UnsupportedProperties("node", "EnableEventLogReplication", _NOTHING, "the property is only for Windows"),
    UnsupportedProperties("group", "ResiliencyPeriod", _OTHERWISE,
        "an isolated node suspends or stops its groups when its lease expires, so that a group never runs twice"),
    UnsupportedProperties("group", "GroupType", _NOTHING, "groups have no types"),
    UnsupportedProperties("group", "CCFEpoch", _NOTHING, "an internal counter"),
    UnsupportedProperties("group", "Characteristics Flags", _OTHERWISE, "see is_core, which is the only defined value"),
    UnsupportedProperties("group", "InternalState", _NOTHING, "WSFC itself does not support it"),
    UnsupportedProperties("resource", "RegistryCheckpoints CryptoCheckpoints", _OTHERWISE,
        "see quorate resource checkpoints"),
    UnsupportedProperties("resource", "MonitorProcessId", _OTHERWISE, "see the processes in quorate node show"),
    UnsupportedProperties("resource", "LastOperationStatusCode", _OTHERWISE,
        "see the last failure in quorate resource show"),
    UnsupportedProperties("resource", "ResourceSpecificData1 ResourceSpecificData2", _MISSING,
        "a resource type can publish only text"),
    UnsupportedProperties("resource", "Subclass Flags QuorumCapable LocalQuorumCapable", _NOTHING,
        "the quorum storage is not a resource"),
    UnsupportedProperties("resource", "DeleteRequiresAllNodes", _OTHERWISE, "see characteristics"),
    UnsupportedProperties("resource", "DumpServices", _MISSING,
        "Quorate writes no memory dumps; resource types write to the log"),
    UnsupportedProperties("resource", "MaximumMonitors", _OTHERWISE,
        "a resource host restarts as often as its resources"),
    UnsupportedProperties("resource", "DebugPrefix DebugControlFunctions InternalState IsClusterSharedVolume", _NOTHING,
        "WSFC has withdrawn it, or it is only for Cluster Shared Volumes"),
    UnsupportedProperties("type", "DllName", _OTHERWISE, "use module:Class as the name of a type that is not built in"),
    UnsupportedProperties("type", "MaximumMonitors", _OTHERWISE, "a resource host restarts as often as its resources"),
    UnsupportedProperties("type", "DumpPolicy DumpServices DumpLogQuery EnabledEventLogs", _MISSING,
        "Quorate writes no memory dumps; resource types write to the log"),
    UnsupportedProperties("type", "DebugPrefix DebugControlFunctions", _NOTHING, "WSFC has withdrawn it"),
    UnsupportedProperties("type", "Flags QuorumCapable LocalQuorumCapable", _NOTHING,
        "the quorum storage is not a resource"),
    UnsupportedProperties("type", "DeleteRequiresAllNodes", _OTHERWISE, "see characteristics"),
    UnsupportedProperties("network",
        "MulticastAddress MulticastAddressRangeLower MulticastAddressRangeUpper MulticastConfigType MulticastDisabled "
        "MulticastLeaseObtained MulticastLeaseExpires MulticastLeaseServer", _NOTHING,
        "Quorate does not use multicast for heartbeats"),
    *(
        UnsupportedProperties(kind, _TOOLS, _NOTHING, "the property is only for a graphical tool that was withdrawn")
        for kind in ("cluster", "node", "group", "resource", "type", "network", "interface")
    ),
)
# fmt: on


def unsupported_reason(kind: str, name: str) -> str:
    """Return why Quorate lacks this WSFC property, or "" if it is not listed."""
    folded = name.casefold()
    found = (entry for entry in UNSUPPORTED if entry.kind == kind and folded in entry.names.casefold().split())
    return next((entry.reason for entry in found), "")
