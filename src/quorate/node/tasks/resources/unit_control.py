"""Ensure that only the cluster can start the systemd units that its resources use.

Every node installs a drop-in for each such unit, and removes the drop-in once no resource uses the unit. This module
also stops a manually started unit if the unit's resource group should be online on another node.
"""

from __future__ import annotations

import asyncio
from typing import Final

from quorate.adapters import systemd
from quorate.adapters.systemd import SystemdFailed
from quorate.files.unit_permissions import install_drop_ins, start_permission_path
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.unit_analysis import UnitAnalysis
from quorate.model.resources.units import UnitsStatus, UnitState, is_essential_unit, unit_name_of_type
from quorate.model.resources.workload import should_group_be_online
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.reports import StoreChangeWaiter, write_status
from quorate.ports.store import StoreError
from quorate.runtime import file_status
from quorate.runtime.threads import in_thread

CHECK_INTERVAL_S: Final = 30.0
"""Seconds between checks while the store does not change. A unit may be installed or started meanwhile."""
RETRY_INTERVAL_S: Final = 1.0
UNIT_STOP_WAIT_S: Final = 2.0
"""How long to wait for a unit to stop. A slower one counts as running until a later check, so that it does not delay
the other units."""


class UnitControlTask:
    """Installs systemd drop-ins so that only the cluster can start the units that its resources use."""

    def __init__(self, context: NodeContext) -> None:
        self._context = context
        self.wake = StoreChangeWaiter(
            (keys.SPEC_RESOURCE, keys.INTENT_GROUP, keys.ASSIGNMENT, keys.MEMBER), CHECK_INTERVAL_S
        )
        self._has_systemd = context.file_paths.owns_machine and systemd.is_booted_with_systemd()
        """False if systemd is not running, or if this node shares its machine with other nodes, as in a test lab."""
        self._must_reload = False
        self._stopping = set[str]()

    async def run(self) -> None:
        """Keep the systemd drop-ins and this node's status record about units up to date. Never returns."""
        while True:
            await self.wake.wait()
            if not self._context.is_up():
                continue  # the admission of this node wakes this task again
            try:
                settled = await self._report(await self._take_control()) and not self._stopping
            except (OSError, SystemdFailed, StoreError) as problem:
                log.warning("unit control", detail=f"not all units are under the control of the cluster: {problem}")
                settled = False
            if not settled:
                self.wake.trigger()
                await asyncio.sleep(RETRY_INTERVAL_S)

    async def _take_control(self) -> UnitsStatus:
        context = self._context
        specs = (known.record for known in context.view.stored_resources.values())
        wanted = {unit: spec.group for spec in specs if (unit := unit_name_of_type(spec.type))}
        states: dict[str, UnitState] = dict.fromkeys(wanted, "missing")
        reported = UnitsStatus(node=context.node, incarnation=context.membership.incarnation, units=states)
        if not self._has_systemd:
            return reported
        # A tampered backup can name a unit that the machine needs.
        found = {unit: await systemd.inspect_unit(unit) for unit in wanted if not is_essential_unit(unit)}
        forms = {unit: form for unit, (status, form) in found.items() if status.exists}
        # A unit that is masked or refused now stays under control, because it can be corrected at any time.
        if await in_thread(install_drop_ins, {unit: form.members for unit, form in forms.items()}):
            self._must_reload = True
        if self._must_reload:
            await systemd.daemon_reload()
            self._must_reload = False
        running = {
            unit: form
            for unit, form in forms.items()
            if form.members and await _is_running_unmanaged(unit, form, runs=found[unit][0].runs)
        }
        to_stop = [unit for unit in running if self._runs_elsewhere(wanted[unit])]
        stopped = await asyncio.gather(*(self._stop(unit, running[unit]) for unit in to_stop))
        self._stopping = {unit for unit, is_done in zip(to_stop, stopped, strict=True) if not is_done}
        states |= {unit: "controlled" for unit, form in forms.items() if form.members}
        states |= {unit: "running" for unit in running if unit not in to_stop or unit in self._stopping}
        unusable = {unit: why for unit, form in forms.items() if (why := form.fault or form.refusal)}
        states |= {unit: "missing" for unit in unusable if states[unit] != "running"}
        needs_stop = {unit: form.needs_stop for unit, form in forms.items() if form.needs_stop}
        timeouts_ms = {unit: forms[unit].stop_timeout_ms for unit in needs_stop}
        return replace(reported, units=states, unusable=unusable, needs_stop=needs_stop, stop_timeouts_ms=timeouts_ms)

    async def _stop(self, unit: str, form: UnitAnalysis) -> bool:
        """Stop a unit that runs outside of the cluster. Return False if the stop has not finished yet."""
        is_first_attempt = unit not in self._stopping
        if is_first_attempt:
            log.info("unit control", detail=f"{unit} runs outside of the cluster; it is stopped here")
        try:
            await systemd.stop_units(*form.members, timeout_s=UNIT_STOP_WAIT_S)
        except SystemdFailed as problem:
            if is_first_attempt:
                log.warning("unit control", detail=f"{unit} has not stopped yet: {problem}")
            return False
        return True

    def _runs_elsewhere(self, group: str) -> bool:
        view = self._context.view
        assignment = view.assignments.get(group)
        return (
            assignment is not None
            and assignment.record.owner != self._context.node
            and should_group_be_online(view.intent(group))
        )

    async def _report(self, status: UnitsStatus) -> bool:
        context = self._context
        known = context.view.units.get(context.node)
        if (known.record if known is not None else None) == status or (known is None and not status.units):
            return True
        return await write_status(context, "units", known, status)


async def _is_running_unmanaged(unit: str, form: UnitAnalysis, *, runs: bool) -> bool:
    if file_status.exists(start_permission_path(unit)):
        return False
    return runs or bool([one for one in form.members if one != unit and (await systemd.unit_status(one)).runs])
