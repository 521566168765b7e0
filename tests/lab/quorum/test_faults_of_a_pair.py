"""Random faults of a fenced pair with PostgreSQL. `bench/fenced_pair.py` runs more of them."""

from __future__ import annotations

import pytest
from in_soak import SEED
from real_nodes.fenced_clusters import fenced_cluster, run_random_faults

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.needs("fence-agents", "postgresql"), pytest.mark.soak]


def test_pair_loses_no_commit_and_needs_no_operator_after_one_fault_at_a_time() -> None:
    with fenced_cluster("pair-faults", 2) as pair:
        pair.begin_pair()
        counts = run_random_faults(pair, 10, SEED)
    assert (counts["both off"], counts["operator needed"]) == (0, 0)
