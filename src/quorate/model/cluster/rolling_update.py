"""The stored progress of `quorate cluster upgrade`.

The client executes each step, and records it here first. So another client can continue after an interruption.
"""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value
from quorate.model.formats import UnixTime

UpdateStep = Literal["wait", "install", "restart", "resume"]
"""`wait`: until the cluster can do without the node. `install`: the drain, and the administrator's command. `restart`:
the reboot, restart or upgrade in place. `resume`: the node takes groups again, and its previous groups return."""


class UpdateProgress(Value, frozen=True, kw_only=True):
    """How far a rolling update has come."""

    remaining: tuple[int, ...]
    """The numbers of the nodes that are not finished, in their order. The other fields are about the first one."""
    done: tuple[int, ...] = ()
    """The numbers of the finished nodes."""
    step: UpdateStep = "wait"
    """The step that has begun on the node."""
    resumes: bool = False
    """True if the update drains the node, and must resume it. False if the node was paused before."""
    groups: tuple[str, ...] = ()
    """The ids of the groups that were online on the node, and should return to it."""
    incarnation: str = ""
    """The node's incarnation before the step `restart`."""
    boot_id: str = ""
    """The boot id of its machine before that step. Empty if the machine need not reboot."""
    ends_by_itself: bool = False
    """True if the client runs on this last node. After the reboot, the coordinator resumes it and ends the update."""
    has_passed_trial: bool = False
    """True once groups have returned to an updated node, and have stayed online there."""
    client_host: str = ""
    """The host name of the machine that executes the steps."""
    client_pid: int = 0
    """The ID of the process that does so."""
    problem: str = ""
    """Why the update has stopped. Empty if it is running, or if its client was killed."""


class RollingUpdate(Value, frozen=True, kw_only=True):
    """The one rolling update that is open. It has no command text, and no node executes anything from it."""

    id: str
    """The id of the change that began it."""
    author: str
    digest: str
    """A digest of the commands and options. Only a client with the same ones can continue."""
    token: str
    """A random text that each step replaces. A client that has an older one has been superseded."""
    at_s: UnixTime
    """When the last step was recorded."""
    progress: UpdateProgress
