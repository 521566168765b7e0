"""What a developer gets from the client and the SDK when something is wrong."""

from __future__ import annotations

import pickle

import pytest

from quorate import client
from quorate.model.problems import Refused, error
from quorate.sdk import application

ERRORS = [
    kind for kind in map(vars(client).get, client.__all__) if isinstance(kind, type) and issubclass(kind, Exception)
]


@pytest.mark.parametrize("kind", ERRORS)
def test_every_error_of_the_client_can_cross_a_process_pool(kind: type[Refused]) -> None:
    sent = kind([error("no_property_given", where="properties")])
    received = pickle.loads(pickle.dumps(sent))
    assert (type(received), received.problems, str(received)) == (kind, sent.problems, str(sent))


def test_error_of_the_sdk_can_cross_a_process_pool() -> None:
    received = pickle.loads(pickle.dumps(application.ClusterRefused(409, "lock_taken", "taken")))
    assert (received.status, received.code, str(received)) == (409, "lock_taken", "taken")


def test_sdk_outside_a_cluster_says_what_is_missing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("QUORATE_SOCKET", raising=False)
    with pytest.raises(KeyError, match=r"QUORATE_SOCKET is not set.*quorate add"):
        application.Cluster()
