"""The wait for links after a start. It delays the forming of a cluster, but not the request for admission."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest
from in_memory.task_context import REPORT, GivenContext, logged

from quorate.core.authority import purposes
from quorate.core.authority.authority_view import AuthorityView
from quorate.core.authority.membership import Membership
from quorate.core.authority.messages import SentinelDesiredState
from quorate.core.authority.step_context import CommitRequest
from quorate.core.authority.timings import FAST_TIMINGS
from quorate.model import keys
from quorate.model.base import encode
from quorate.model.cluster.membership import CoordinatorRecord, MemberRecord
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.records import StorePosition
from quorate.node.config.settings import Settings
from quorate.node.daemon.link_wait import LinkWaiter, addresses_if_all_links_down, unusable_networks

TWO = {"a": "10.0.1.7", "b": "10.0.2.7"}
BOTH = frozenset({"10.0.1.7", "10.0.2.7"})


class Start:
    """One start on a machine. The test sets which addresses can be used."""

    def __init__(self, timeout_s: float, there: frozenset[str] | None) -> None:
        self.there = there
        self.ready = False
        context = GivenContext(
            nodes=(NodeSpec(node=1, name="n1", addresses=TWO),), settings=Settings(link_wait_s=timeout_s)
        )
        self.wait = LinkWaiter(context, self._ready, lambda: self.there)

    def _ready(self) -> None:
        self.ready = True


def test_network_is_missing_if_its_address_cannot_be_used_except_on_loopback() -> None:
    assert unusable_networks(TWO, frozenset({"10.0.2.7"})) == ("a",)
    assert unusable_networks({"a": "", "b": "of no kind"}, frozenset()) == ()
    assert unusable_networks({"a": "127.0.0.7", "b": "fd00:0::7"}, frozenset({"fd00::7"})) == ()


def test_an_address_for_clients_does_not_make_a_machine_known_to_the_other_nodes() -> None:
    """All networks of the cluster got new addresses, and the network for clients kept its own."""
    addresses = {**TWO, "client": "10.0.9.7"}
    assert addresses_if_all_links_down(addresses, ("client",), frozenset({"10.0.9.7"})) == tuple(TWO.values())
    assert addresses_if_all_links_down(addresses, ("client",), frozenset({"10.0.2.7"})) == ()
    assert addresses_if_all_links_down(addresses, ("client",), None) == ()


@pytest.mark.usefixtures("in_virtual_time")
async def test_node_does_not_wait_if_all_links_are_up_or_their_state_is_unknown(
    capsys: pytest.CaptureFixture[str],
) -> None:
    for start in (Start(30.0, BOTH), Start(30.0, None), Start(0.0, frozenset())):
        async with asyncio.timeout(1.0):
            await start.wait.run()
        assert (start.ready, logged(capsys), start.wait.problem) == (True, [], None)


@pytest.mark.usefixtures("in_virtual_time")
async def test_node_waits_until_the_last_link_is_up_and_names_the_missing_one(
    capsys: pytest.CaptureFixture[str],
) -> None:
    start = Start(30.0, frozenset({"10.0.1.7"}))
    task = asyncio.create_task(start.wait.run())
    await asyncio.sleep(0)
    assert not start.ready
    assert start.wait.problem is not None
    assert "networks that it cannot use: b" in start.wait.problem.what
    start.there = BOTH
    async with asyncio.timeout(60):
        await task
    assert start.ready
    assert start.wait.problem is None
    assert logged(capsys)[-1] == "all networks can be used"


@pytest.mark.usefixtures("in_virtual_time")
async def test_node_waits_for_links_no_longer_than_the_limit(capsys: pytest.CaptureFixture[str]) -> None:
    start = Start(0.05, frozenset())
    async with asyncio.timeout(60):
        await start.wait.run()
    assert start.ready
    assert logged(capsys)[-1] == "this node continues; missing networks: a, b"
    assert start.wait.problem is None


def asked(membership: Membership, view: AuthorityView, now: float) -> set[purposes.Purpose]:
    report = replace(REPORT, serial=9, now=now, incarnation="", lease_until=0.0, order=SentinelDesiredState(0))
    membership.adopt(report)
    step = membership.step(now, view, report, frozenset())
    return {request.purpose for request in step.requests if isinstance(request, CommitRequest)}


def after_a_clean_stop() -> tuple[AuthorityView, Membership]:
    """Return what the only node of a cluster knows when it starts again."""
    view = AuthorityView(frozenset({1}))
    view.update_key(keys.COORDINATOR, encode(CoordinatorRecord(node=1, epoch=1)), 2)
    down = MemberRecord(node=1, state="down", incarnation="1.a", proof="released")
    view.update_key(keys.member_key(1), encode(down), 3)
    view.position = StorePosition(1, 3)
    return view, Membership(1, FAST_TIMINGS, boot_id="b", new_incarnation=lambda: "1.b", now=0.0)


@pytest.mark.parametrize("prevented", [True, False])
def test_node_that_prevents_quorum_asks_for_admission_but_never_forms_a_cluster(prevented: bool) -> None:
    view, membership = after_a_clean_stop()
    membership.may_form = not prevented
    requests = {purpose for now in range(1, 60) for purpose in asked(membership, view, float(now))}
    assert purposes.RequestJoin() in requests
    assert (purposes.FormCluster() in requests) is not prevented


def test_node_can_ask_for_admission_but_not_form_a_cluster_before_links_are_up() -> None:
    view, membership = after_a_clean_stop()
    membership.links_up = False
    for now in (0.1, 1.0, 5.0):
        assert asked(membership, view, now) == {purposes.RequestJoin()}
    membership.links_up = True
    assert purposes.FormCluster() not in asked(membership, view, 5.0 + FAST_TIMINGS.suspicion_s * 0.9)
    asked(membership, view, 5.0 + FAST_TIMINGS.suspicion_s)
    assert purposes.FormCluster() in asked(membership, view, 5.1 + FAST_TIMINGS.suspicion_s)
