"""Validation checks for the disks of the cluster database, and for shared storage."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from quorate.core.quorum.member_health import SLOW_FSYNC_MS
from quorate.core.validation.measurements import Measurements, build_check_result, join_names, machine_location
from quorate.model.base import replace
from quorate.model.problems import Problem, error, warning
from quorate.schema.validation import MachineInventory, ValidationCheck

DISK_NOT_TESTED_MESSAGE: Final = "it has no such disk, or is a node of a cluster"


def _lock_problems(measured: Measurements) -> list[Problem]:
    found = []
    for machine, trials in measured.locks.items():
        for path, outcome in trials.items():
            if outcome == "taken":
                found.append(
                    error("validation_lock_not_shared", where=machine_location(machine), machine=machine, path=path)
                )
            elif outcome == "other_folder":
                found.append(
                    error(
                        "validation_directory_not_shared", where=machine_location(machine), machine=machine, path=path
                    )
                )
    return found


def _path_problems(measured: Measurements) -> list[Problem]:
    found = []
    for machine in sorted(measured.machines.keys() & (measured.joining or measured.machines).keys()):
        seen, where = measured.machines[machine].storage, machine_location(machine)
        for path, key in measured.storage.items():
            if path not in seen:
                found.append(error("validation_storage_not_checked", where=where, machine=machine, path=path))
            elif key and seen[path] != key:
                holder = f"cluster {measured.cluster}"
                found.append(
                    error("validation_disk_not_shared", where=where, machine=machine, disk=path, holder=holder)
                )
    return found


def unused_disks(machines: Iterable[MachineInventory]) -> tuple[str, ...]:
    """Return the disks that all machines have, and that none of them uses."""
    unused = [{disk for disk, use in facts.disks.items() if not use} for facts in machines]
    return tuple(sorted(set.intersection(*unused))) if unused else ()


def _reservation_problems(measured: Measurements) -> list[Problem]:
    if measured.reservations is None:
        return []
    found: list[Problem] = []
    for disk in sorted({disk for facts in measured.machines.values() for disk in facts.disks}):
        uses = {machine: facts.disks.get(disk, DISK_NOT_TESTED_MESSAGE) for machine, facts in measured.machines.items()}
        trials = {machine: trial[disk] for machine, trial in measured.reservations.items() if disk in trial}
        holder = next((machine for machine, outcome in trials.items() if outcome == "held"), "")
        if not holder:
            why = "; ".join(f"{machine}: {use}" for machine, use in uses.items() if use) or "the disk has refused it"
            found.append(warning("validation_reservation_not_tried", disk=disk, why=why))
        for machine in measured.reservations.keys() - {holder} if holder else ():
            where, outcome = machine_location(machine), trials.get(machine, "not_seen")
            if outcome == "taken":
                found.append(
                    error("validation_reservation_taken", where=where, machine=machine, disk=disk, holder=holder)
                )
            elif outcome == "not_seen":
                found.append(
                    error("validation_disk_not_shared", where=where, machine=machine, disk=disk, holder=holder)
                )
    return found


def check_storage(measured: Measurements) -> ValidationCheck:
    """Check the fsync latency, and whether locks and reservations work on the shared storage."""
    problems = [
        replace(problem, where=machine_location(machine))
        for machine, facts in measured.machines.items()
        for problem in facts.storage_problems
    ]
    problems += _path_problems(measured) + _lock_problems(measured) + _reservation_problems(measured)
    times = {machine: facts.sync_ms for machine, facts in measured.machines.items() if facts.sync_ms >= 0}
    unknown = measured.machines.keys() & (measured.joining or measured.machines).keys() - times.keys()
    if unknown and not measured.has_only_nodes and not problems:  # in a cluster, only voters run etcd
        found = f"the disk was not tested on {join_names(unknown)}: only root can do this, and not on a node"
        return ValidationCheck(area="storage", result="not_run", found=found)
    problems += [
        warning(
            "validation_disk_slow",
            where=machine_location(machine),
            machine=machine,
            time_ms=round(sync_ms),
            limit_ms=SLOW_FSYNC_MS,
        )
        for machine, sync_ms in times.items()
        if sync_ms > SLOW_FSYNC_MS
    ]
    summary = ", ".join(f"{sync_ms:.1f} ms on {machine}" for machine, sync_ms in times.items())
    parts = [f"mean time until a write is durable: {summary}"] if times else []
    if unknown and measured.has_only_nodes:
        parts.append(f"no etcd member reports about its disk on {join_names(unknown)}")
    return build_check_result("storage", "; ".join(parts), problems)
