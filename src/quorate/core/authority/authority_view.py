"""Keep the records that decide about authority, as one service knows them (design §4 rule 9).

The view holds the coordinator record, the member records, the join requests and the votes. Each record has the revision
of the database that wrote the record. The view adopts a change only if the change is newer than what the view knows of
the same key. The answer to a read or a transaction can show single keys earlier than the watch does. The view is
complete up to `position`, which only the watch or a full read moves.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Generic, TypeVar

from quorate.model import keys
from quorate.model.base import Damaged, LocalValue, decode
from quorate.model.membership import CoordinatorRecord, JoinRequest, MemberRecord, Proof
from quorate.model.records import Change, Guard, KeyValue, Position, Unchanged
from quorate.model.topology import PathsFact

T = TypeVar("T")


class Known(LocalValue, Generic[T]):
    """A record of the database, with the revision that wrote the record."""

    record: T
    revision: int


class AuthorityView:
    """Keeps the coordinator record, the member records and the join requests that a service knows."""

    def __init__(self, voters: frozenset[int]) -> None:
        self.voters = voters
        self.pending_voters: frozenset[int] = frozenset()
        """Nodes that may or may not have a vote by now.

        Every proof must hold with and without the votes of these nodes.
        """
        self.one_may_suffice = False
        """True if a light witness is configured: then any voter alone can become a majority (decision 0035)."""
        self.position = Position(0, 0)
        self.coordinator: Known[CoordinatorRecord] | None = None
        self.members: dict[int, Known[MemberRecord]] = {}
        self.joins: dict[int, Known[JoinRequest]] = {}
        self.paths: dict[int, Known[PathsFact]] = {}
        """For each node: which peers the node hears over which network, as the node last wrote into the database."""
        self.listed: dict[int, int] = {}
        """Nodes that the database lists, each with the revision of its specification. Evicted nodes are not listed."""
        self.barred: frozenset[int] = frozenset()
        """Nodes that may not be admitted now: to be evicted, in quarantine, or of another version.

        The coordinator's service sets `barred` and `expulsions_left`.
        """
        self.expulsions_left: int | None = None
        """How many nodes the cluster may still declare down without an operator; None if there is no limit."""
        self.stopping: frozenset[int] = frozenset()
        """Nodes that have begun a clean stop. The service sets them."""
        self.damaged: dict[str, str] = {}
        self._revisions: dict[str, int] = {}

    def copy(self) -> AuthorityView:
        """Return a copy that changes independently of this view."""
        made = AuthorityView(self.voters)
        for name, content in vars(self).items():
            setattr(made, name, dict(content) if isinstance(content, dict) else content)
        return made

    def reset(self, position: Position, items: Iterable[KeyValue]) -> None:
        """Adopt the result of a full read of the database, unless the view is already newer."""
        if position < self.position:
            return
        self.coordinator, self.members, self.joins, self._revisions = None, {}, {}, {}
        self.listed, self.paths = {}, {}
        self.damaged.clear()
        for item in items:
            self.note(item.key, item.value, item.mod_revision)
        self.position = position

    def apply(self, position: Position, changes: Iterable[Change]) -> None:
        """Adopt the changes that a watch of the database delivered. The changes are complete up to `position`."""
        for change in changes:
            self.note(change.key, change.value, change.mod_revision)
        self.position = max(self.position, position)

    def note(self, key: str, value: bytes | None, revision: int) -> None:
        """Adopt the value of one key if `revision` is newer than the revision that the view knows of this key."""
        if revision <= self._revisions.get(key, 0) or not _is_of_authority(key):
            return
        self._revisions[key] = revision
        try:
            self._store(key, value, revision)
            self.damaged.pop(key, None)
        except (Damaged, ValueError) as error:
            self.damaged[key] = str(error)

    def _store(self, key: str, value: bytes | None, revision: int) -> None:
        if key == keys.COORDINATOR:
            self.coordinator = None if value is None else Known(decode(value, CoordinatorRecord, key), revision)
        elif key.startswith(keys.MEMBER):
            self._put(self.members, int(key.removeprefix(keys.MEMBER)), key, value, MemberRecord, revision)
        elif key.startswith(keys.JOIN):
            self._put(self.joins, int(key.removeprefix(keys.JOIN)), key, value, JoinRequest, revision)
        elif key.startswith(keys.FACT) and key.endswith(keys.PATHS):
            node = int(key.removeprefix(keys.FACT).removesuffix(keys.PATHS))
            self._put(self.paths, node, key, value, PathsFact, revision)
        elif key.startswith(keys.SPEC_NODE):
            node = int(key.removeprefix(keys.SPEC_NODE))
            self.listed.pop(node, None)
            if value is not None:
                self.listed[node] = revision

    @staticmethod
    def _put(
        table: dict[int, Known[T]], node: int, key: str, value: bytes | None, kind: type[T], revision: int
    ) -> None:
        if value is None:
            table.pop(node, None)
        else:
            table[node] = Known(decode(value, kind, key), revision)

    # ---------------------------------------------------------------- questions

    @property
    def epoch(self) -> int:
        """The newest epoch that this service knows."""
        return self.coordinator.record.epoch if self.coordinator else 0

    def is_past(self, key: str, revision: int) -> bool:
        """Return True if the key was changed or deleted after `revision`.

        After the key has changed, no transaction that is guarded by `revision` can be executed any more. A full read
        does not show which keys were deleted before the read. So a missing key counts as deleted if the view is
        complete beyond `revision`.
        """
        assert _is_of_authority(key), key
        known = self._revisions.get(key)
        return known > revision if known is not None else self.position.revision > revision > 0

    def is_listed(self, node: int) -> bool:
        """Return True if the node belongs to the cluster.

        If the database lists no node at all, every node belongs to the cluster.
        """
        return not self.listed or node in self.listed

    def listing(self, node: int) -> tuple[Guard, ...]:
        """Return the guard that makes a write void if the node is evicted before the write is executed."""
        revision = self.listed.get(node)
        return () if revision is None else (Unchanged(f"{keys.SPEC_NODE}{node}", revision),)

    def recorded_proof(self, node: int, proof: Proof) -> Proof:
        """Return the proof for the member record. The end of a node that stops is no failure, whoever sees it first."""
        return "released" if proof == "ended" and node in self.stopping else proof

    def up(self) -> dict[int, Known[MemberRecord]]:
        """Return the member records of the nodes that are recorded as up."""
        return {node: known for node, known in self.members.items() if known.record.state == "up"}

    def hears(self, node: int) -> frozenset[int] | None:
        """Return the nodes that `node` hears over any network, as `node` wrote in its present incarnation.

        Return None if `node` has written nothing in this incarnation.
        """
        known, member = self.paths.get(node), self.members.get(node)
        if known is None or member is None or known.record.incarnation != member.record.incarnation:
            return None
        return frozenset(peer for row in known.record.heard.values() for peer in row)

    def votes_block(self, up: Iterable[int]) -> bool:
        """Return True if every majority of the database's voters contains one of `up` (rule 4).

        Nobody knows whether a pending voter votes yet. If a pending voter is not in `up`, both cases are tested: with
        its vote, a majority without `up` is easier to reach. If a pending voter is in `up`, its vote can only make a
        majority without `up` harder to reach.
        """
        here = set(up)
        worst = self.voters | (self.pending_voters - here)
        return all(len(voters - here) < len(voters) // 2 + 1 for voters in (self.voters, worst))

    def shuts_store_out(self, up: Iterable[int]) -> bool:
        """Return True if the database can accept no write without the vote of one of the nodes in `up` (rule 4).

        With two voters and a light witness, the result is False if one voter is recorded as down. The voter that is
        recorded as down may be alive, get the witness record and remove the other node's vote. The other nodes would
        not learn that the vote was removed.
        """
        here = set(up)
        if self.one_may_suffice and (self.voters | self.pending_voters) - here:
            return False
        return self.votes_block(here)


def _is_of_authority(key: str) -> bool:
    """Return True for the few keys that this view follows. It remembers their revisions also after a deletion."""
    if key.startswith(keys.FACT):
        return key.endswith(keys.PATHS) and key.count("/") == 2
    return key.startswith((keys.COORDINATOR, keys.MEMBER, keys.JOIN, keys.SPEC_NODE))
