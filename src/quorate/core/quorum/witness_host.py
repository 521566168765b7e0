"""Decide whether a witness host runs or creates a cluster's etcd member, waits, or reports lost data (design §3).

An etcd member list can come from any node and may be stale. So existing data on the witness host is always used, with
one exception: a list shows, at this host's address, a member that never ran and that this host has never seen. Then the
cluster has removed the previous member, because two members cannot have the same address.

A member that ran once and whose data is lost is never started empty, because it could vote twice in the same election.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.model.base import LocalValue


class ListedMember(LocalValue):
    """An etcd member at this witness host's address, as a node lists it."""

    id: int
    started: bool
    learner: bool


class RunMember(LocalValue):
    """Decision: run the witness host's etcd member on its existing data directory."""

    id: int


class CreateMember(LocalValue):
    """Decision: create and run a new etcd member, and archive the data of the `previous` one (0 if none)."""

    id: int
    previous: int


class NoMember(LocalValue):
    """Decision: run no etcd member, because the cluster has not added one for this witness host."""


class MemberDataLost(LocalValue):
    """Decision: report that the witness's etcd member has lost its data, so that the cluster replaces it."""

    id: int


WitnessHostDecision = RunMember | CreateMember | NoMember | MemberDataLost


def decide_witness_action(listed: Iterable[ListedMember], kept: int, created: frozenset[int]) -> WitnessHostDecision:
    """Decide whether the witness host runs, creates or reports as lost its etcd member for one cluster.

    `listed` are the members at this host's address in all available member lists. `kept` is the member whose data is on
    this host; 0 if there is none. `created` are all members that were ever created on this host.
    """
    seen = tuple(listed)
    fresh = [m.id for m in seen if m.learner and not m.started and m.id not in created]
    if fresh:
        return CreateMember(fresh[0], previous=kept)
    if kept:
        return RunMember(kept)
    return MemberDataLost(seen[0].id) if seen else NoMember()


def members_lost_in_rollback(listed: Iterable[ListedMember], created: frozenset[int]) -> frozenset[int]:
    """Return the etcd members that ran at this address but of which this host's rolled-back disk has no record."""
    return frozenset(member.id for member in listed if member.started and member.id not in created)
