"""Run one group on its owner: start and stop its resources in dependency order, and handle their failures.

The entry point is `run.GroupController`. It returns commands for the resource hosts, which are the processes that run
the resource agents.
"""

from __future__ import annotations

from quorate.core.group_run.commands import BringOnline, Command, ForceOffline, TakeOffline, UpdateSpec
from quorate.core.group_run.resource_tracker import ResourceTracker
from quorate.core.group_run.run import GroupController

__all__ = ["BringOnline", "Command", "ForceOffline", "GroupController", "ResourceTracker", "TakeOffline", "UpdateSpec"]
