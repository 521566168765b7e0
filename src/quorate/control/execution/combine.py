"""Combine several commands into one transaction. Each command sees the writes of the earlier ones.

The combined transaction has no audit record. The caller must add one.
"""

from __future__ import annotations

from quorate.control.execution.change import ChangeResult, Transaction
from quorate.core.explain.health_check import stale_check_warnings
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.base import MutableState, decode, replace
from quorate.model.cluster.enrolment import AuditRecord
from quorate.model.history.changes import ObjectChange
from quorate.model.records import Guard, Put, Write
from quorate.model.resources.workload import ResourceSpec

STALE_HEALTH_CHECK_CODE = "health_check_names_old_value"


class TransactionBuilder(MutableState):
    """Merges the transactions of several commands. `view` is the cluster state with their writes applied."""

    view: ClusterView
    owns_view: bool = False
    """True if `view` is private and can be changed in place. Copying it for each command is slow in a large cluster."""
    guards: dict[str, Guard] = {}
    writes: dict[str, Write] = {}
    records: list[AuditRecord] = []
    """The audit record that each command would have written alone."""
    objects: list[ObjectChange] = []
    previous_resources: dict[str, ResourceSpec] = {}
    """The resources as they were before a command that warned about a stale health check."""

    def add(self, build: Transaction[ChangeResult]) -> None:
        """Merge one command's transaction into the combined transaction.

        Skip its preconditions on keys that an earlier command has written, because etcd does not have those writes yet.
        """
        for guard in build.guards:
            if guard.key not in self.writes and not guard.key.startswith(keys.AUDIT):
                self.guards.setdefault(guard.key, guard)
        made = {write.key: write for write in build.writes if not write.key.startswith(keys.AUDIT)}
        self.records += [
            decode(write.value, AuditRecord, write.key)
            for write in build.writes
            if isinstance(write, Put) and write.key.startswith(keys.AUDIT)
        ]
        self.writes |= made
        self.objects += build.result.objects
        known = self.view.resources.get(build.result.id)
        if known is not None and any(one.code == STALE_HEALTH_CHECK_CODE for one in build.result.warnings):
            self.previous_resources.setdefault(known.record.id, known.record)
        values = ((key, write.value if isinstance(write, Put) else None) for key, write in made.items())
        if not self.owns_view:
            self.view = self.view.copy_with_writes(())
        self.view.apply_writes(values)

    def build(self, result: ChangeResult) -> Transaction[ChangeResult]:
        """Return the combined transaction, with `result` minus stale warnings, and plus all side effects."""
        stale = {
            one.what
            for before in self.previous_resources.values()
            if (after := self.view.resources.get(before.id)) is not None
            for one in stale_check_warnings(self.view, before, after.record)
        }
        warnings = (one for one in result.warnings if one.code != STALE_HEALTH_CHECK_CODE or one.what in stale)
        result = replace(result, warnings=tuple(warnings), objects=tuple(self.objects))
        return Transaction(tuple(self.guards.values()), tuple(self.writes.values()), result)
