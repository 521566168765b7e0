"""API requests and responses for resource types."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.problems import Problem
from quorate.model.resources.proofs import ProofLevel
from quorate.model.resources.properties import PropertyValue


class RegisterTypeRequest(Value, frozen=True, kw_only=True):
    """The request to register a resource type, with its Python source code."""

    code: str
    """The source of a Python file with one resource type. It runs as root on every node."""


class TypeList(Value, frozen=True, kw_only=True):
    """The names of the resource types that are installed on the responding node."""

    types: tuple[str, ...]
    problems: tuple[Problem, ...] = ()
    registered: dict[str, str] = {}
    """The version of each of these types that is registered for all nodes."""


class TypePropertyView(Value, frozen=True, kw_only=True):
    """The definition of one property of a resource type."""

    name: str
    description: str = ""
    kind: str = "string"
    """`string`, `strings`, `integer`, `number` or `boolean`."""
    required: bool
    default: PropertyValue
    choices: tuple[str, ...] = ()
    unit: str = ""
    secret: bool = False
    """True if the cluster stores the value encrypted, and never shows it."""
    reference_alias: str = ""
    """The name of the property in WSFC, which is also accepted."""


class TypeView(Value, frozen=True, kw_only=True):
    """The description and properties of a resource type, from its manifest."""

    name: str
    description: str
    required_proof: ProofLevel
    properties: tuple[TypePropertyView, ...]
    version: str = ""
    """The version of the code, if the type is not a part of Quorate."""
    is_registered: bool = False
    problems: tuple[Problem, ...] = ()


class TypeCheck(Value, frozen=True, kw_only=True):
    """The result of one conformance check of a resource type. `fault` is empty if the check passed."""

    rule: str
    fault: str
    remedy: str = ""
    advice: bool = False
    """True if the type works, but could be better."""


class TypeCheckResult(Value, frozen=True, kw_only=True):
    """The result of `quorate resource type check`."""

    type: str
    checks: tuple[TypeCheck, ...]
