"""Says which record is stored where. It works with the code of any release, so it finds classes by their names."""

import importlib
import pkgutil
from fnmatch import fnmatchcase
from functools import cache

import quorate

# A renamed class gets its new name in front of the others. A place never changes: releases have written there.
IN_STORE = {
    "coordinator": "CoordinatorRecord",
    "member/*": "MemberRecord",
    "join/*": "JoinRequest",
    "spec/cluster": "ClusterSpec",
    "spec/quorum": "QuorumSpec",
    "spec/fault-domains": "FaultDomainTree",
    "spec/node/*": "NodeSpec",
    "spec/group/*": "GroupSpec",
    "spec/resource/*": "ResourceSpec",
    "spec/network/*": "NetworkSpec",
    "spec/set/*": "GroupSetSpec",
    "spec/fence/*": "FenceDevice",
    "spec/check/*": "CheckSpec",
    "spec/alert/*": "AlertReceiver",
    "spec/type/*": "RegisteredType",
    "intent/cluster": "ClusterIntent",
    "intent/rolling-update": "RollingUpdate",
    "intent/node/*": "NodeIntent",
    "intent/group/*": "GroupIntent",
    "assignment/*": "Assignment",
    "fact/*/group/*": "GroupStatus GroupFact",
    "fact/*/replica/*": "ReplicaStatus ReplicaFact",
    "fact/*/check/*": "CheckReport",
    "fact/*/adapters": "NodeAdaptersStatus AdaptersFact",
    "fact/*/emergency": "EmergencyChecksStatus",
    "fact/*/keys": "KeyRotationProgress KeyFact",
    "fact/*/lapses": "LeaseExpiryStatus LapsesFact",
    "fact/*/metrics": "MetricsEndpoint",
    "fact/*/paths": "HeartbeatPathsStatus PathsFact",
    "fact/*/probes": "ServiceProbesStatus",
    "fact/*/quorum": "QuorumStorageStatus QuorumFact",
    "fact/*/readiness": "ReadinessStatus",
    "fact/*/servers": "UnmanagedServersStatus ServersFact",
    "fact/*/software": "SoftwareInfo Software",
    "fact/*/store": "EtcdMemberStatus MemberFact",
    "fact/*/types": "ResourceTypesStatus TypesFact",
    "fact/*/units": "UnitsStatus UnitsFact",
    "fact/*/watchdog": "WatchdogStatus WatchdogFact",
    "token/*": "TokenRecord",
    "user/*": "UserCertificate",
    "witness/*": "EnrolledWitness",
    "audit/*": "AuditRecord",
    "past/*": "ChangeEditsRecord PastValues",
    "history-floor": "HistoryPrunePoint HistoryFloor",
    "evicted/*": "EvictedNode",
    "forced": "ForcedQuorum",
    "key-change": "KeyRotation KeyChange",
    "backup": "BackupStatus",
    "password/*": "PasswordRecord Password",
    "session/*": "ConsoleSession SignedIn",
    "sign-in-link/*": "SignInLink",
    "cluster-certificate": "ClusterCertificate",
    "checkpoint/*": "CheckpointState",
    "replication/*": "ReplicationRecord",
    "local-state/*": "local_state.LocalState",
    "group-data/*": "GroupData",
    "stored-values/*": "GroupData",
    "disk-claims": "DiskClaims",
    "fencing/*": "FenceHistory",
    "formed": "ClusterFormationRecord FormingRecord",
    "incident/*": "Incident",
    "planned-moves/*": "PlannedMoves",
    "alert/*": "Alert",
    "drill/*": "Drill",
    "procedure/*": "Procedure",
    "node-failures/*": "NodeFailureHistory NodeFailures",
    "availability/*": "GroupAvailability",
    "last-coordinator": "CoordinatorLastActive LastCoordinator",
}
PLAIN_KEYS = ("schema", "name/*", "checkpoint-data/*", "last-specified", "last-assigned", "alive")
"""The keys whose values are no records."""

IN_FILES = {
    "var/lib/quorate/identity.json": "Identity",
    "var/lib/quorate/replica.json": "SavedCluster identity.Replica",
    "var/lib/quorate/quorum.json": "StorageState StorageNote",
    "var/lib/quorate/light-witness.json": "LightWitnessState LightNote",
    "var/lib/quorate/pair-survivor.json": "SurvivorRecord",
    "var/lib/quorate/etcd-versions.json": "EtcdVersions",
    "var/lib/quorate/read.json": "LastReadRevision ReadPosition",
    "var/lib/quorate/local-alerts.json": "LocalAlertState LocalAlerts",
    "var/lib/quorate/started/*": "StartMarker StartNote",
    "var/lib/quorate/replicas/*.json": "SavedReplicaState replica.Remembered",
}
"""The files of a node."""
ELSEWHERE = {
    "node.toml": "config.settings.Settings",
    "an entry of servers.json": "WatchedServer unmanaged_servers.Watch",
    "the reason why a member must not start": "MemberBlockReason BlockedMember",
    "shared keys": "SharedKeys",
    "the state of a witness host": "WitnessHostState WitnessRecord",
    "the record of a light witness": "LightWitnessRecord LightRecord",
    "a context of the command line": "contexts.ClientContext profiles.Profile",
    "an edit in the history": "KeyEdit history.Edit",
    "the manifest of a backup": "BackupManifest",
    "an entry of a backup": "BackupEntry",
    "the files of a checkpoint": "FileTree",
    "the runs of a job": "JobRuns",
    "the history of a promotable agent": "ReplicationHistory Followed",
    "the pair of a replicated disk": "PairState pair.Pair",
    "the state of a replicated disk": "_StoredState _Noted",
    "the backups of PostgreSQL": "BackupRecord",
    "the writer of a repository": "RepositoryWriter writer.Writer",
    "the origin of a data directory": "DataOrigin other_data.Origin",
    "the settings with which PostgreSQL started": "reconfiguration._SavedState changes._Note",
}
BESIDE_DATA = {
    "*/pki/key_progress.json": "fact/*/keys",
    "postgresql/*/quorate.adopted": "the origin of a data directory",
    "postgresql/*.own": "the settings with which PostgreSQL started",
    "postgresql/repository/*/quorate.writer": "the writer of a repository",
    "light-witness/*/record": "the record of a light witness",
    "light-witness/light-witness.json": "var/lib/quorate/light-witness.json",
    "quorum-storage/quorum.json": "var/lib/quorate/quorum.json",
    "replicated-disk/pair": "the pair of a replicated disk",
    "replicated-disk/*.own": "the state of a replicated disk",
}
"""The other files in a frozen archive, each with the place that has its record."""
IN_VALUES = {"postgresql-backups": "the backups of PostgreSQL", "job-runs/*": "the runs of a job"}
"""The values that types store in the cluster database, each with the place that has its record."""
PLACES = IN_STORE | IN_FILES | ELSEWHERE


@cache
def _definitions():
    found = {}
    for package in ("model", "wire", "core", "adapters", "resources", "resource_host", "node"):
        for entry in pkgutil.walk_packages([f"{quorate.__path__[0]}/{package}"], f"quorate.{package}."):
            module = importlib.import_module(entry.name.removesuffix(".__main__"))
            for name, value in vars(module).items():
                if callable(value) and getattr(value, "__module__", "") == module.__name__:
                    found[f"{module.__name__}.{name}"] = value
    return found


def find(names, base=object):
    """Return the class or function that has the first of these names, or None if the code has none of them."""
    for name in names.split():
        found = [
            one
            for path, one in _definitions().items()
            if path.endswith(f".{name}") and (base is object or (isinstance(one, type) and issubclass(one, base)))
        ]
        assert len(found) < 2, f"put the module in front of {name}: {found}"
        if found:
            return found[0]
    return None


def record_class(place):
    """Return the class of the records in a place, or None if the code does not know the place."""
    return find(PLACES[place], find("model.base.Value"))


def place_of(name, places):
    """Return the first place that matches a key or a path, or None."""
    return next((place for place in places if fnmatchcase(name, place)), None)
