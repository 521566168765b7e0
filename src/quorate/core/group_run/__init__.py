"""Run one group on its owner: start and stop its resources in dependency order, restart them, or give up.

The rules are those of behaviours 03 §1, §3, §6 and §7. `run` decides the next commands for a group. `order` says which
resources may start and stop now, and `restart_policy` says what follows a failure. `commands` defines the commands for
resource hosts, and `resource_run` keeps the state of one resource.
"""

from __future__ import annotations

from quorate.core.group_run.commands import BringOnline, Command, ForceOffline, TakeOffline, UpdateSpec
from quorate.core.group_run.resource_tracker import ResourceTracker
from quorate.core.group_run.run import GroupController

__all__ = ["BringOnline", "Command", "ForceOffline", "GroupController", "ResourceTracker", "TakeOffline", "UpdateSpec"]
