"""Cache the etcd records about membership: coordinator, members, join requests and voters.

The cache ignores values with an older revision, so a late response cannot restore an older state (design §4, rule 9).
The etcd watch keeps all keys current up to `position`. A key that was read directly can be newer.
"""

from __future__ import annotations

from collections.abc import Iterable

from quorate.model import keys
from quorate.model.base import CorruptData, LocalValue, decode
from quorate.model.cluster.membership import CoordinatorRecord, JoinRequest, MemberRecord, StopProof
from quorate.model.cluster.topology import HeartbeatPathsStatus
from quorate.model.records import Guard, KeyUnchanged, KeyValue, StorePosition, WatchEvent


class Versioned[T](LocalValue):
    """A record from the store, with the revision that wrote it."""

    record: T
    revision: int


class AuthorityView:
    """One daemon's cache of the coordinator record, the member records and the join requests."""

    def __init__(self, voters: frozenset[int]) -> None:
        self.voters = voters
        self.pending_voters: frozenset[int] = frozenset()
        """Nodes whose etcd vote is being added or removed. Quorum calculations must hold either way."""
        self.has_tie_breaker = False
        """True with a light witness or a fenced pair: then any voter alone can become a majority."""
        self.position = StorePosition(0, 0)
        self.coordinator: Versioned[CoordinatorRecord] | None = None
        self.members: dict[int, Versioned[MemberRecord]] = {}
        self.joins: dict[int, Versioned[JoinRequest]] = {}
        self.paths: dict[int, Versioned[HeartbeatPathsStatus]] = {}
        """Each node's stored report of the peers from which it receives heartbeats, by network."""
        self.listed: dict[int, int] = {}
        """The cluster's nodes, each with the revision of its spec. Evicted nodes are not listed."""
        self.barred: frozenset[int] = frozenset()
        """Nodes that may not join now (being evicted, quarantined, or of another version); set by the daemon."""
        self.expulsions_left: int | None = None
        """How many nodes the cluster may still declare down without an operator; None if there is no limit."""
        self.stopping: frozenset[int] = frozenset()
        """Nodes that have begun a clean stop. The daemon sets this attribute."""
        self.corrupt: dict[str, str] = {}
        self._revisions: dict[str, int] = {}

    def copy(self) -> AuthorityView:
        """Return a shallow copy of the cache, with separate dictionaries."""
        made = AuthorityView(self.voters)
        for name, content in vars(self).items():
            setattr(made, name, dict(content) if isinstance(content, dict) else content)
        return made

    def reset(self, position: StorePosition, items: Iterable[KeyValue]) -> None:
        """Replace the cache with the result of a full read of etcd, unless the cache is already newer."""
        if position < self.position:
            return
        self.coordinator, self.members, self.joins, self._revisions = None, {}, {}, {}
        self.listed, self.paths = {}, {}
        self.corrupt.clear()
        for item in items:
            self.update_key(item.key, item.value, item.mod_revision)
        self.position = position

    def apply(self, position: StorePosition, changes: Iterable[WatchEvent]) -> None:
        """Apply etcd watch events. `changes` must contain every change up to `position`."""
        for change in changes:
            self.update_key(change.key, change.value, change.mod_revision)
        self.position = max(self.position, position)

    def update_key(self, key: str, value: bytes | None, revision: int) -> None:
        """Update one key if `revision` is newer than the key's cached revision."""
        if revision <= self._revisions.get(key, 0) or not _is_authority_key(key):
            return
        self._revisions[key] = revision
        try:
            self._store(key, value, revision)
            self.corrupt.pop(key, None)
        except (CorruptData, ValueError) as error:
            self.corrupt[key] = str(error)

    def _store(self, key: str, value: bytes | None, revision: int) -> None:
        if key == keys.COORDINATOR:
            self.coordinator = None if value is None else Versioned(decode(value, CoordinatorRecord, key), revision)
        elif key.startswith(keys.MEMBER):
            self._put(self.members, int(key.removeprefix(keys.MEMBER)), key, value, MemberRecord, revision)
        elif key.startswith(keys.JOIN_REQUEST):
            self._put(self.joins, int(key.removeprefix(keys.JOIN_REQUEST)), key, value, JoinRequest, revision)
        elif key.startswith(keys.STATUS) and key.endswith(keys.HEARTBEAT_PATHS_SUFFIX):
            node = int(key.removeprefix(keys.STATUS).removesuffix(keys.HEARTBEAT_PATHS_SUFFIX))
            self._put(self.paths, node, key, value, HeartbeatPathsStatus, revision)
        elif key.startswith(keys.SPEC_NODE):
            node = int(key.removeprefix(keys.SPEC_NODE))
            self.listed.pop(node, None)
            if value is not None:
                self.listed[node] = revision

    @staticmethod
    def _put[T](
        table: dict[int, Versioned[T]], node: int, key: str, value: bytes | None, kind: type[T], revision: int
    ) -> None:
        if value is None:
            table.pop(node, None)
        else:
            table[node] = Versioned(decode(value, kind, key), revision)

    # ---------------------------------------------------------------- queries

    @property
    def epoch(self) -> int:
        """The current epoch (the coordinator's term number); 0 if no coordinator is recorded."""
        return self.coordinator.record.epoch if self.coordinator else 0

    def changed_since(self, key: str, revision: int) -> bool:
        """Return True if the key was changed or deleted after `revision`.

        A transaction that requires the key to be at `revision` can then no longer commit. An unknown key counts as
        deleted once the etcd watch has passed `revision`.
        """
        assert _is_authority_key(key), key
        known = self._revisions.get(key)
        return known > revision if known is not None else self.position.revision > revision > 0

    def is_listed(self, node: int) -> bool:
        """Return True if the node is configured in the cluster, or if no node is configured yet."""
        return not self.listed or node in self.listed

    def eviction_guards(self, node: int) -> tuple[Guard, ...]:
        """Return the guard that makes a transaction fail if the node is evicted before it commits."""
        revision = self.listed.get(node)
        return () if revision is None else (KeyUnchanged(f"{keys.SPEC_NODE}{node}", revision),)

    def recorded_proof(self, node: int, proof: StopProof) -> StopProof:
        """Return `proof`, the evidence that a node has stopped, in the form to store in etcd.

        A clean shutdown is stored as "released" instead of "ended". All other values are unchanged.
        """
        return "released" if proof == "ended" and node in self.stopping else proof

    def up(self) -> dict[int, Versioned[MemberRecord]]:
        """Return the member records of the nodes that are recorded as up."""
        return {node: known for node, known in self.members.items() if known.record.state == "up"}

    def awaiting_fencing(self) -> frozenset[int]:
        """Return the suspected nodes that may keep running. They stay up until they are fenced or return (rule 18)."""
        return frozenset(
            node for node, one in self.members.items() if one.record.keeps_running and one.record.suspicion
        )

    def reachable_peers(self, node: int) -> frozenset[int] | None:
        """Return the peers from which `node` receives heartbeats; None if it has not reported since it joined."""
        known, member = self.paths.get(node), self.members.get(node)
        if known is None or member is None or known.record.incarnation != member.record.incarnation:
            return None
        return frozenset(peer for row in known.record.heard.values() for peer in row)

    def blocks_majority(self, up: Iterable[int]) -> bool:
        """Return True if no majority of etcd voters can form without one of the nodes `up` (design §4, rule 4).

        If so, the other voters cannot elect a new coordinator unnoticed. The result holds whether or not the pending
        changes to other nodes' votes take effect.
        """
        here = set(up)
        worst = self.voters | (self.pending_voters - here)
        return all(len(voters - here) < len(voters) // 2 + 1 for voters in (self.voters, worst))

    def is_needed_for_quorum(self, up: Iterable[int]) -> bool:
        """Return True if every etcd write needs the vote of one of the nodes `up` (design §4, rule 4).

        With a tie-breaker, `up` must contain all voters. A voter outside `up` could win the tie-break
        and continue alone.
        """
        here = set(up)
        if self.has_tie_breaker and (self.voters | self.pending_voters) - here:
            return False
        return self.blocks_majority(here)


def _is_authority_key(key: str) -> bool:
    """Return True if `AuthorityView` caches this etcd key."""
    if key.startswith(keys.STATUS):
        return key.endswith(keys.HEARTBEAT_PATHS_SUFFIX) and key.count("/") == 2
    return key.startswith((keys.COORDINATOR, keys.MEMBER, keys.JOIN_REQUEST, keys.SPEC_NODE))
