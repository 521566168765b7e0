"""What a node says about a disk or directory before it becomes a quorum storage."""

from __future__ import annotations

import pytest

from quorate.model.quorum.configuration import QuorumStorageKind
from quorate.node.quorum.storage_check import quorum_storage_problems


@pytest.mark.parametrize("kind", ["directory", "block_device"])
async def test_path_that_no_file_can_have_is_a_problem(kind: QuorumStorageKind) -> None:
    assert await quorum_storage_problems(kind, "/dev/\0", timeout_s=60)
