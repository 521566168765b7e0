"""A watchdog that is armed only on demand, in simulated clusters: what its record promises is true at every step."""

import math

import pytest
from simulator.options import Options
from simulator.recovery.site import Site
from simulator.scenarios.scripts import isolate

from quorate.core.authority.watchdog_promise import WatchdogPromise
from quorate.core.fencing.watchdog_proof import watchdog_timeout_s
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.resources.type_reports import ResourceTypesStatus

pytestmark = pytest.mark.slow
W = 3.0


class DisarmsAtOnce(WatchdogPromise):
    """Broken rule: the sentinel does not wait until the record has its weaker promise."""

    def apply_order(self, order, now):
        self.offer(order.stop_s, now)
        self.binding_stop_s = order.stop_s


def running():
    site = Site(Options(seed=1, networks=("a",), quiet_after_s=0.0, groups=1, watchdog_s=W, required_proof="watchdog"))
    site.wait(4.0)
    (owner,) = (node for node in site.nodes.values() if node.host.running_groups())
    return site, owner


def armed(site):
    return {number for number, node in site.nodes.items() if node.powered and node.sentinel.watchdog.is_armed}


def set_proof(site, proof):
    site.put(keys.SPEC_GROUP + "g1", replace(site.records().groups["g1"].record, required_proof=proof))


def set_stop_time(site, node, stop_s):
    types = {known.record.type: round(1000 * stop_s / 2) for known in site.records().resources.values()}
    assert len(site.records().resources) == 2
    site.put(keys.node_status_key(node.number, "types"), ResourceTypesStatus(stop_timeouts_ms=types))


def watch_promise(site, node, for_s):
    def check():
        promised_s = watchdog_timeout_s(site.records(), node.number, node.sentinel.loop.lease.order.incarnation)
        true_s = W + node.sentinel.promise.binding_stop_s if node.sentinel.watchdog.is_armed else math.inf
        assert not promised_s or true_s <= promised_s, "the record promises too much"

    for _ in range(round(for_s / 0.002)):
        site.wait(0.002)
        check()


def change_the_demand(site, owner):
    for change in (
        lambda: set_stop_time(site, owner, 8.0),
        lambda: set_proof(site, "lease"),
        lambda: set_proof(site, "watchdog"),
        lambda: (set_stop_time(site, owner, 2.0), owner.sentinel.replace_program(0.05)),
        lambda: (set_proof(site, "lease"), owner.service.die()),
    ):
        change()
        watch_promise(site, owner, 0.1)
        site.wait(1.5)


def test_only_the_owner_arms_its_watchdog_and_its_record_is_always_true():
    site, owner = running()
    assert armed(site) == {owner.number}
    change_the_demand(site, owner)
    site.wait(3.0)
    assert not armed(site)


def test_sentinel_that_does_not_wait_for_the_record_is_noticed():
    site, owner = running()
    owner.sentinel.promise.__class__ = DisarmsAtOnce
    with pytest.raises(AssertionError, match="promises too much"):
        change_the_demand(site, owner)


def test_group_that_does_not_stop_is_reset_after_its_stop_time_and_only_then_starts_elsewhere():
    site, owner = running()
    set_stop_time(site, owner, 8.0)
    site.wait(1.0)
    owner.host.never_stop("g1")
    isolate(site, owner.number)
    site.wait(8.0 + W)
    assert owner.powered
    assert not site.timeline.counts[0, "watchdog fired"]
    site.wait(6.0)  # the checkers of the simulation fail if the group starts before the reset
    assert site.timeline.counts[0, "watchdog fired"] == 1
    assert {number for number, node in site.nodes.items() if node.host.running_groups()} == armed(site) != set()
