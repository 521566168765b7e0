"""The cluster database while no node runs one of its members."""

from __future__ import annotations

import pytest

from quorate.adapters.etcd.client import EtcdClient
from quorate.adapters.etcd.store import EtcdStore
from quorate.ports.store import StoreUnavailable


async def test_watch_reports_that_the_store_is_unavailable_if_it_has_no_member() -> None:
    """The quorum resource alone votes, and no node runs it. The daemon once exited with an error here."""
    async with EtcdClient([]) as etcd_client:
        with pytest.raises(StoreUnavailable):
            await anext(EtcdStore(etcd_client).watch("", after_revision=1))
