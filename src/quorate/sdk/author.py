"""Re-exports everything that authors of resource types need. See `docs/reference/type-reference.md`."""

from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.path_use import PathUse
from quorate.model.resources.properties import PropertyDefinition, PropertyForm, PropertyKind
from quorate.model.resources.replication import Lag, ReplicaDetails
from quorate.model.resources.resource_type import Manifest, Timeouts
from quorate.sdk.authority import Authority, Credentials, NoCredentials
from quorate.sdk.facilities import (
    Addresses,
    CallEnd,
    CannotLimit,
    CannotStart,
    FacilityError,
    HeldProcess,
    HoldRefused,
    NoInterface,
    Processes,
    Program,
    ProgramEnd,
    RunningProgram,
    Sandbox,
    ServiceAddress,
)
from quorate.sdk.mounts import DeviceMissing, MountFailed, Mounts
from quorate.sdk.replicated_type import Promotion, Replica, ReplicaPosition, ReplicatedType
from quorate.sdk.reservations import CannotReserve, Reservations, ReservedByOthers
from quorate.sdk.resource_type import (
    CannotComeOnlineAnywhere,
    CannotComeOnlineHere,
    Context,
    MissingForNow,
    ResourceFailed,
    ResourceProblem,
    ResourceType,
    UnknownVerb,
)
from quorate.sdk.stored_values import NotStored, StoredValues
from quorate.sdk.units import UnitFailed, UnitMissing, Units

__all__ = (
    "Addresses",
    "Authority",
    "CallEnd",
    "CannotComeOnlineAnywhere",
    "CannotComeOnlineHere",
    "CannotLimit",
    "CannotReserve",
    "CannotStart",
    "Context",
    "Credentials",
    "DeviceMissing",
    "FacilityError",
    "HeldProcess",
    "HoldRefused",
    "Lag",
    "Manifest",
    "MissingForNow",
    "MountFailed",
    "Mounts",
    "NoCredentials",
    "NoInterface",
    "NodeCheck",
    "NotStored",
    "PathUse",
    "Processes",
    "Program",
    "ProgramEnd",
    "Promotion",
    "PropertyDefinition",
    "PropertyForm",
    "PropertyKind",
    "Replica",
    "ReplicaDetails",
    "ReplicaPosition",
    "ReplicatedType",
    "Reservations",
    "ReservedByOthers",
    "ResourceFailed",
    "ResourceProblem",
    "ResourceType",
    "RunningProgram",
    "Sandbox",
    "ServiceAddress",
    "StoredValues",
    "Timeouts",
    "UnitFailed",
    "UnitMissing",
    "Units",
    "UnknownVerb",
)
