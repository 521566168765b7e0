"""Decide whether a witness host runs or creates a cluster's etcd member, waits, or reports lost data (design §3).

An etcd member list can come from any node and may be stale. So existing data on the witness host are always used, with
one exception: a list shows, at this host's address, a member that never ran and that this host has never seen. Then the
cluster has removed the previous member, because two members cannot have the same address.

A member that ran once and whose data are lost is never started empty, because it could vote twice in the same election.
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
    """Decision: run the member on its existing data."""

    id: int


class CreateMember(LocalValue):
    """Decision: create the data of a new member and run it.

    The data of the `previous` member are archived; `previous` is 0 if there was no member.
    """

    id: int
    previous: int


class NoMember(LocalValue):
    """Decision: run no member, because the cluster has given this witness host none."""


class MemberDataLost(LocalValue):
    """Decision: report that the data of a member that ran are lost.

    The cluster must remove this member and add a new one.
    """

    id: int


WitnessHostDecision = RunMember | CreateMember | NoMember | MemberDataLost


def witness_decision(listed: Iterable[ListedMember], kept: int, created: frozenset[int]) -> WitnessHostDecision:
    """Return what the witness host must do for the cluster now.

    `listed` are the members at this host's address in all available lists. `kept` is the member whose data are on this
    host; 0 if the host has no data. `created` are all members that were ever created on this host.
    """
    seen = tuple(listed)
    fresh = [m.id for m in seen if m.learner and not m.started and m.id not in created]
    if fresh:
        return CreateMember(fresh[0], previous=kept)
    if kept:
        return RunMember(kept)
    return MemberDataLost(seen[0].id) if seen else NoMember()


def forgotten_members(listed: Iterable[ListedMember], created: frozenset[int]) -> frozenset[int]:
    """Return the members that ran at this address but are unknown to this disk, because it was rolled back."""
    return frozenset(member.id for member in listed if member.started and member.id not in created)
