"""Decide when the next scheduled backup is due, and report problems with scheduled backups.

The backup status is in etcd, so any node can continue the schedule. A failed backup is retried after at most
`BACKUP_RETRY_INTERVAL_S`.
"""

from __future__ import annotations

from typing import Final

from quorate.model.backup.archive import BackupStatus
from quorate.model.cluster.nodes import ClusterSpec
from quorate.model.problems import Problem, error, warning

BACKUP_RETRY_INTERVAL_S: Final = 300.0
BACKUP_CLOCK_SKEW_TOLERANCE_S: Final = 60.0


def is_backup_due(cluster: ClusterSpec, status: BackupStatus, now_s: float) -> bool:
    """Return True if the next scheduled backup is due."""
    if not cluster.backup_interval_min:
        return False
    interval_s = cluster.backup_interval_min * 60.0
    pause_s = min(interval_s, BACKUP_RETRY_INTERVAL_S) if status.failures else interval_s
    return not -BACKUP_CLOCK_SKEW_TOLERANCE_S < now_s - status.tried_at_s < pause_s


def backup_schedule_problems(cluster: ClusterSpec) -> list[Problem]:
    """Validate the cluster's backup schedule: return an error if it has an interval but no backup directory."""
    if not cluster.backup_interval_min or cluster.backup_directory:
        return []
    return [error("backup_without_directory", where="properties.backup_directory")]


def backup_status_problems(cluster: ClusterSpec, status: BackupStatus, now_s: float) -> list[Problem]:
    """Return the problems to show if scheduled backups fail or are overdue."""
    if not cluster.backup_interval_min:
        return []
    if status.failures:
        return [
            error(
                "backup_failing",
                where="backup",
                node=status.problem_node,
                at=status.problem_at,
                reason=status.problem,
                failures=status.failures,
                steps=status.remedy or "see the log of that node",
            )
        ]
    late_s = now_s - status.at_s
    if status.path and late_s > 2 * cluster.backup_interval_min * 60.0 + BACKUP_RETRY_INTERVAL_S:
        interval, directory = cluster.backup_interval_min, cluster.backup_directory
        return [warning("backup_overdue", where="backup", at=status.at, interval=interval, directory=directory)]
    return []
