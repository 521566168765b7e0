"""Causes from other programs fit into the sentences of messages."""

from __future__ import annotations

import pytest

from quorate.model.problems import error


@pytest.mark.parametrize(
    ("cause", "shown"),
    [
        (OSError(22, "Invalid argument"), "Invalid argument"),
        ("disk: [Errno -3] Temporary failure", "disk: Temporary failure"),
        ("[SSL: WRONG_VERSION_NUMBER] wrong version number (_ssl.c:992)", "TLS: wrong version number"),
        ("mount has failed.", "mount has failed"),
    ],
)
def test_a_cause_has_no_codes_of_python_and_no_second_full_stop(cause: object, shown: str) -> None:
    found = error("resource_failed_not_critical", resource="r", detail=cause)
    assert f"has no restarts left: {shown}. It is not critical" in found.what
