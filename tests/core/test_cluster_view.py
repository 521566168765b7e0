"""The view of the cluster does not grow with keys that come and go."""

from __future__ import annotations

import pickle
import re
from pathlib import Path

import pytest

from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.records import StorePosition, WatchEvent

PREFIXES = [key for name, key in vars(keys).items() if name.isupper() and isinstance(key, str) and key.endswith("/")]
BY_NODE = {keys.MEMBER, keys.JOIN_REQUEST, keys.SPEC_NODE}
"""A late response can still have such a key, so the view must know that it was deleted. Each node has one."""
STATUSES = (keys.group_status_key(1, ""), keys.replica_status_key(1, ""), keys.check_status_key(1, ""))


def write(view: ClusterView, key: str, value: bytes | None, revision: int) -> None:
    view.apply(StorePosition(1, revision), [WatchEvent(key, value, revision)])


@pytest.mark.parametrize("prefix", sorted({*PREFIXES, *STATUSES} - BY_NODE))
def test_view_forgets_deleted_keys(prefix: str) -> None:
    view, sizes = ClusterView(), set[int]()
    for number in range(1000, 1010, 2):
        write(view, f"{prefix}{number}", b"{}", number)
        write(view, f"{prefix}{number}", None, number + 1)
        sizes.add(len(pickle.dumps(view)))
    assert len(sizes) == 1


def test_repeated_change_does_not_bring_a_deleted_key_back() -> None:
    view = ClusterView()
    for value, revision in ((b"{}", 1), (None, 2), (b"{}", 1)):
        write(view, keys.INTENT_CLUSTER, value, revision)
    assert view.cluster_intent is None


def test_only_the_store_changes_the_cache() -> None:
    """The daemon replaces `observed` as a whole. `AuthorityView` has three inputs of the lease rules."""
    assigned = {
        found
        for file in (Path(__file__).parents[2] / "src/quorate").rglob("*.py")
        for found in re.findall(r"view\.([\w.]+)(?:\[.*\])? [|+-]?= ", file.read_text())
    }
    assert assigned == {"observed", "authority.barred", "authority.expulsions_left", "authority.stopping"}
