"""The record of a procedure: a change of several steps that the cluster finishes, whatever becomes of its client."""

from typing import Literal

from quorate.model.base import Value
from quorate.model.history.changes import ObjectChange
from quorate.model.problems import Problem

ProcedureVerb = Literal["delete", "rolling-restart"]
ProcedureState = Literal["running", "done", "failed", "cancelled"]
StepKind = Literal["stop", "delete", "restart-replica", "switchover"]


class ProcedureStep(Value, frozen=True, kw_only=True):
    """One command of a procedure."""

    kind: StepKind
    node: str = ""
    """The name of the node whose replica restarts."""


class Procedure(Value, frozen=True, kw_only=True):
    """A group's latest procedure. The command of each step is committed together with this record."""

    id: str
    """The id of the change that began it."""
    verb: ProcedureVerb
    group: str
    name: str
    """The name of the group, which may be deleted by now."""
    author: str
    reason: str = ""
    steps: tuple[ProcedureStep, ...]
    current: int = 0
    """The index of the last step that has begun."""
    operation: str = ""
    """The id of the request that this step has made."""
    left: int = 0
    """The node from which this step moves the group."""
    starts: int = 0
    """The group's `clear_failures` when this step began. It rises if somebody starts or moves the group."""
    state: ProcedureState = "running"
    ended_s: float = 0.0
    problems: tuple[Problem, ...] = ()
    """Why it has failed, or was cancelled."""
    warnings: tuple[Problem, ...] = ()
    objects: tuple[ObjectChange, ...] = ()
    """What the last step has changed in other objects."""
