"""What the daemon tells its sentinel about the watchdog."""

import math

from in_memory.small_views import Cluster

from quorate.core.authority.watchdog_promise import WatchdogOrder
from quorate.core.fencing.watchdog_demand import MAX_STOP_S, WatchdogDemand
from quorate.model import keys
from quorate.model.cluster.membership import WatchdogStatus
from quorate.model.cluster.versions import LOCAL_SOFTWARE_INFO, SoftwareInfo
from quorate.model.resources.type_reports import ResourceTypesStatus
from quorate.model.resources.units import UnitsStatus

AGENT = "ocf:heartbeat:Route"


class Owner(Cluster):
    """A cluster whose node 1 owns the group g."""

    def __init__(self, **group):
        super().__init__()
        for node in (1, 2, 3):
            self.put(keys.node_status_key(node, "software"), LOCAL_SOFTWARE_INFO)
        self.put(keys.node_status_key(1, "types"), ResourceTypesStatus(stop_timeouts_ms={AGENT: 20_000}))
        self.group(**group)
        self.resource("r")
        self.assigned(1)
        self.demand = WatchdogDemand(1, self.view)

    def orders(self):
        return self.demand.update(self.dirty.take(self.view.groups), "1.a")

    def stop_s(self):
        (order,) = self.orders()
        return order.stop_s


def test_ordinary_group_sends_nothing_to_the_sentinel():
    assert Owner().orders() == Owner(required_proof="fenced").orders() == ()


def test_watchdog_is_needed_until_the_group_has_left():
    owner = Owner(required_proof="watchdog")
    assert owner.stop_s() == 0.0
    assert owner.orders() == ()
    owner.assigned(2, number=2)
    assert owner.stop_s() == math.inf


def test_stop_commands_of_a_group_add_up_and_groups_stop_side_by_side():
    owner = Owner()
    owner.resource("a", type=AGENT, required_proof="watchdog")
    assert owner.stop_s() == 20.0
    owner.resource("b", type=AGENT, required_proof="watchdog", stored_properties={"stop_timeout_ms": 3000})
    assert owner.stop_s() == 23.0
    owner.group("other")
    owner.resource("c", "other", type="systemd:stack")
    owner.assigned(1, "other")
    for timeout_s in (90, 86_400):
        unit = "stack.service"
        units = UnitsStatus(
            node=1, incarnation="1.a", needs_stop={unit: "why"}, stop_timeouts_ms={unit: 1000 * timeout_s}
        )
        owner.put(keys.node_status_key(1, "units"), units)
        assert owner.stop_s() == min(timeout_s, MAX_STOP_S)


def test_only_the_record_of_this_incarnation_confirms_a_promise():
    owner = Owner()
    owner.put(keys.node_status_key(1, "watchdog"), WatchdogStatus(incarnation="1.before", serial=7))
    assert owner.orders() == ()
    owner.put(keys.node_status_key(1, "watchdog"), WatchdogStatus(incarnation="1.a", serial=7))
    assert owner.orders() == (WatchdogOrder(math.inf, 7),)


def test_nothing_is_armed_while_a_node_of_the_previous_release_could_coordinate():
    owner = Owner(required_proof="watchdog")
    owner.put(keys.node_status_key(2, "software"), SoftwareInfo(release=5))
    assert owner.orders() == ()
    owner.put(keys.node_status_key(2, "software"), LOCAL_SOFTWARE_INFO)
    assert owner.stop_s() == 0.0
