"""API requests and responses for resource types."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.problems import Problem
from quorate.model.resources.proofs import ProofLevel
from quorate.model.resources.properties import PropertyValue
from quorate.schema.properties import PropertyKindName


class RegisterTypeRequest(Value, frozen=True, kw_only=True):
    """The request to register a resource type, with its Python source code."""

    code: str
    """The source of a Python file with one resource type. It runs as root on every node."""


class TypeList(Value, frozen=True, kw_only=True):
    """The names of the resource types that are installed on the responding node."""

    types: tuple[str, ...]
    """The names of the types. Without the parameter `text`, systemd units and OCF agents appear as one pattern each."""
    problems: tuple[Problem, ...] = ()
    """Warnings about types whose versions differ between nodes, or that a node cannot use."""
    registered: dict[str, str] = {}
    """The version of each of these types that is registered for all nodes."""


class TypePropertyView(Value, frozen=True, kw_only=True):
    """The definition of one property of a resource type."""

    name: str
    """The key of the property in `properties` of a resource."""
    description: str = ""
    """What the property means, as a short phrase."""
    kind: PropertyKindName = "string"
    """The JSON type of the value. `strings` is a list."""
    required: bool
    """True if every resource of the type must set the property."""
    default: PropertyValue
    """The value of a resource that does not set the property. None if there is no default."""
    choices: tuple[str, ...] = ()
    """The allowed values. Empty if the property is not limited to a list."""
    unit: str = ""
    """The unit of a number, such as `ms`. Empty if it has none."""
    secret: bool = False
    """True if the cluster stores the value encrypted, and never shows it."""
    reference_alias: str = ""
    """The name of the property in WSFC, which is also accepted."""


class TypeView(Value, frozen=True, kw_only=True):
    """The description and properties of a resource type, from its manifest."""

    name: str
    """The name that a new resource gives as its `type`."""
    description: str
    """What resources of this type run or provide."""
    required_proof: ProofLevel
    """The evidence that a lost node has stopped, before such a resource may start elsewhere: its `lease` has expired,
    its `watchdog` has reset it, or it was `fenced`."""
    properties: tuple[TypePropertyView, ...]
    """The type-specific properties. Those that every resource has are not included."""
    version: str = ""
    """The version of the code, if the type is not a part of Quorate."""
    is_registered: bool = False
    """True if the cluster stores the type's code, and distributes it to all nodes."""
    problems: tuple[Problem, ...] = ()
    """Warnings if the type's version differs between nodes, or if a node cannot use it."""


class TypeCheck(Value, frozen=True, kw_only=True):
    """The result of one conformance check of a resource type. `fault` is empty if the check passed."""

    rule: str
    fault: str
    remedy: str = ""
    advice: bool = False
    """True if the type works, but could be better."""
    skipped: str = ""
    """Why this rule can be checked only on a real machine (`--lab`). Empty if it was checked."""


class TypeCheckResult(Value, frozen=True, kw_only=True):
    """The result of `quorate resource type check`."""

    type: str
    checks: tuple[TypeCheck, ...]
