"""Say why the cluster cannot do without a node now."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from quorate.model.text.formatting import humanize_identifier, join_names
from quorate.schema.objects import ClusterStatus
from quorate.schema.previews import Preview

FOLLOWING_ROLES: Final = frozenset({"primary", "complete", "asynchronous"})
BLOCKING_PROBLEM_CODES: Final = frozenset(
    {"instances_missing", "member_rebuilt", "store_member_fails", "store_member_unreached", "store_with_damaged_member"}
)


def upgrade_obstacles(status: ClusterStatus, loss: Preview, name: str) -> list[str]:
    """Return the reasons why the node `name` must not stop now. `loss` predicts the effect of its stop."""
    return list(dict.fromkeys(_obstacles(status, loss, name)))


def _obstacles(status: ClusterStatus, loss: Preview, name: str) -> Iterator[str]:
    if absent := [node.name for node in status.nodes if node.name != name and node.state not in {"up", "paused"}]:
        yield f"{_subject(absent)} not up"
    if unserved := [one.name for one in status.groups if one.desired_state == "online" and one.state != "online"]:
        yield f"{_subject(unserved)} not online"
    if not loss.keeps_majority:
        yield "the other nodes would have no majority"
        yield from (one.what for one in status.problems if one.code == "fenced_pair_trouble")
    if stranded := [one.group for one in loss.unserved if not one.before]:
        yield f"no other node can take {join_names(stranded)}"
    yield from (f"{one.group} would not start on {one.target}: {one.not_ready}" for one in loss.steps if one.not_ready)
    for group in (one for one in status.groups if one.desired_state == "online"):
        for replica in group.replication.replicas if group.replication is not None else ():
            if replica.role not in FOLLOWING_ROLES and replica.node not in {name, *absent}:
                yield f"the replica of {group.name} on {replica.node} is {humanize_identifier(replica.role)}"
    undecided = {"node_awaits_fencing", "idle_node_awaits_fencing", "power_off_test_running"}
    yield from (one.what for one in status.problems if one.code in undecided)
    # Problems of this node do not block its update, because the update may fix them.
    own = f"node.{name}"
    yield from (one.what for one in status.problems if one.code in BLOCKING_PROBLEM_CODES and one.where != own)


def _subject(names: list[str]) -> str:
    return f"{join_names(names)} {'is' if len(names) == 1 else 'are'}"
