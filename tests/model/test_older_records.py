"""Records of an older release are read. Missing fields get their defaults."""

from __future__ import annotations

from quorate.model.base import decode
from quorate.model.resources.workload import GroupIntent, GroupStatus, ResourceSpec, ResourceStatus


def test_records_of_an_older_release_are_read_with_defaults_for_missing_fields() -> None:
    status = decode(
        b'{"group":"g","incarnation":"1.a","number":3,"resources":{"a":{"state":"online","restarts":2}},"intent":9}',
        GroupStatus,
        "fact",
    )
    assert status.resources["a"] == ResourceStatus(state="online", restarts=2)
    assert (status.clear_failures, status.resources["a"].proven_digests, status.resources["a"].flags.locked) == (
        0,
        (),
        "",
    )
    spec = decode(b'{"id":"a","name":"a","type":"t","group":"g","depends_on":[["b"]]}', ResourceSpec, "spec")
    assert (spec.critical, spec.starts_after, spec.restart_backoff_factor) == (True, (), 2.0)
    assert decode(b'{"persistent_state":true}', GroupIntent, "intent").fail == {}
