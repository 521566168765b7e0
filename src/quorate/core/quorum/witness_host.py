"""Decide whether a witness host, a machine that only votes in etcd, starts its member or creates a new one.

The host gets etcd's member list from the nodes, so the list may be stale (design §3). The host therefore keeps its data
until the list shows a new, unstarted member at the host's address. That proves that the old member was removed, because
two members cannot share an address.

A member that has lost its data is never restarted empty, because it could vote twice in the same election.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.model.base import LocalValue


class ListedMember(LocalValue):
    """An entry of etcd's member list that has this witness host's address."""

    id: int
    started: bool
    learner: bool


class RunMember(LocalValue):
    """Decision: run the witness host's etcd member on its existing data directory."""

    id: int


class CreateMember(LocalValue):
    """Decision: create and run a new etcd member. `previous` is the id of the member to archive, or 0."""

    id: int
    previous: int


class NoMember(LocalValue):
    """Decision: run no etcd member, because the cluster has not added one for this witness host."""


class MemberDataLost(LocalValue):
    """Decision: report that the witness's etcd member has lost its data, so that the cluster replaces it."""

    id: int


WitnessHostDecision = RunMember | CreateMember | NoMember | MemberDataLost


def decide_witness_action(listed: Iterable[ListedMember], kept: int, created: frozenset[int]) -> WitnessHostDecision:
    """Decide whether the witness host starts its etcd member, creates a new one, or reports lost data.

    `listed` are the members that etcd lists at this host's address. `kept` is the id of the member whose data is on
    this host; 0 if there is none. `created` are the ids of all members that were ever created on this host.
    """
    seen = tuple(listed)
    fresh = [m.id for m in seen if m.learner and not m.started and m.id not in created]
    if fresh:
        return CreateMember(fresh[0], previous=kept)
    if kept:
        return RunMember(kept)
    return MemberDataLost(seen[0].id) if seen else NoMember()


def members_lost_in_rollback(listed: Iterable[ListedMember], created: frozenset[int]) -> frozenset[int]:
    """Return the `listed` etcd members that have run here but are missing from this disk's record, `created`."""
    return frozenset(member.id for member in listed if member.started and member.id not in created)
