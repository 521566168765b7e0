"""`replace` copies structs and dataclasses."""

from __future__ import annotations

import pytest

from quorate.model.base import replace
from quorate.model.cluster.nodes import ClusterSpec
from quorate.sdk.facilities import Program

CLUSTER = ClusterSpec(name="old", id="1")


def test_unknown_field_is_refused() -> None:
    with pytest.raises(TypeError, match="nmae"):
        replace(CLUSTER, nmae="new")


def test_structs_and_dataclasses_are_copied_because_mypy_accepts_both() -> None:
    assert replace(CLUSTER, name="new") == ClusterSpec(name="new", id="1")
    assert replace(Program(arguments=("a",), user="old"), user="new") == Program(arguments=("a",), user="new")
