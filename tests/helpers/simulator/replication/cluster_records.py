"""The records of the simulated cluster database about one group, which writes can change late."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from quorate.model.resources.replication import ReplicaStatus, ReplicationRecord
from quorate.model.resources.workload import Assignment
from simulator.replication.rules import Broke

NOTHING = ReplicationRecord()
STATUS = "fact "


@dataclass(frozen=True, slots=True)
class Records:
    """All records of the cluster database about one group, and the number of the last change of each."""

    assignment: Assignment
    replication: ReplicationRecord = NOTHING
    statuses: Mapping[str, ReplicaStatus] = field(default_factory=dict)
    """What each node reports about its replica, by its key: `STATUS` and the node."""
    revisions: Mapping[str, int] = field(default_factory=dict)

    @property
    def revision(self) -> int:
        """Return the number of the last change."""
        return max(self.revisions.values(), default=0)

    def statuses_by_node(self) -> dict[int, ReplicaStatus]:
        """Return what each node reports about its replica."""
        return {int(key.removeprefix(STATUS)): status for key, status in self.statuses.items()}


Write = tuple[Mapping[str, int], Mapping[str, object]]
"""The revisions on which a write depends, and the new records."""


def revised(records: Records, write: Write) -> Records | None:
    """Return the records after a write; None if a record on which the write depends has changed since."""
    guards, written = write
    if any(records.revisions.get(key, 0) != revision for key, revision in guards.items()):
        return None
    following = records.revision + 1
    assignment = written.get("assignment", records.assignment)
    replication = written.get("replication", records.replication)
    assert isinstance(assignment, Assignment)
    assert isinstance(replication, ReplicationRecord)
    is_adopted = records.replication.adoption is not None or replication.adoption is not None
    if records.replication.data not in {"", replication.data} and not is_adopted:
        raise Broke("data were created from nothing a second time")
    statuses = {key: status for key, status in written.items() if isinstance(status, ReplicaStatus)}
    return Records(
        assignment,
        replication,
        {**records.statuses, **statuses},
        {**records.revisions, **dict.fromkeys(written, following)},
    )
