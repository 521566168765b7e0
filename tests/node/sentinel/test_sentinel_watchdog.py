"""When the watchdog is armed, fed and disarmed. Files stand for the kernel, and record what its devices would get."""

import math
import shutil
import time
from pathlib import Path

import pytest
from fakes.kernel_files import KernelFiles

from quorate.core.authority.lease import Lease
from quorate.core.authority.messages import RenewLease, SentinelDesiredState
from quorate.core.authority.timings import PROFILES
from quorate.core.authority.watchdog_promise import WatchdogOrder
from quorate.node.config.paths import FilePaths
from quorate.node.sentinel.watchdog import SEARCH_INTERVAL_S, WatchdogFeeder

W = 5
TICK_S = 0.2


class Machine(KernelFiles):
    """A machine with a clock. Each call of `start` stands for a new sentinel."""

    def __init__(self, root):
        super().__init__(root)
        self.now = 100.0

    def start(self, boot="b1", *, is_reexec=False, **options):
        self.feeder = WatchdogFeeder(FilePaths(self.root), options, boot, lambda: self.now)
        self.lease = Lease(1, PROFILES["default"], self.now)
        self.lease.apply_order(SentinelDesiredState(1, incarnation="1.a", up=True), self.now)
        self.feeder.resume() if is_reexec else self.feeder.take_over()
        self.feeder.step(self.lease, self.now)

    def run(self, for_s=TICK_S, *, has_lease=True):
        for _ in range(round(for_s / TICK_S)):
            self.now += TICK_S
            if has_lease:
                self.lease.renew(RenewLease("1.a", 0, self.now), self.now)
            self.feeder.step(self.lease, self.now)

    def order(self, stop_s):
        """Send what a daemon sends before the store has the new promise."""
        self.feeder.apply_order(WatchdogOrder(stop_s, self.condition.serial))
        self.run()

    def confirm(self, stop_s):
        """Send what a daemon sends until the store has the new promise."""
        self.order(stop_s)
        self.order(stop_s)

    def until_modprobe_has_exited(self):
        deadline = time.monotonic() + 30
        while not (self.timeout_s or self.condition.problem):
            assert time.monotonic() < deadline
            self.feeder.step(self.lease, self.now)

    def seconds_until_reset(self):
        """Lose the lease while something does not stop."""
        self.lease.revoke("test", began := self.now)
        while not self.is_reset:
            self.run(has_lease=False)
        return self.now - began

    @property
    def is_reset(self):
        return any(one["armed"] and self.now >= one["signalled_at"] + W for one in self.devices().values())

    @property
    def timeout_s(self):
        return self.feeder.report[0]

    @property
    def condition(self):
        return self.feeder.report[1]


@pytest.fixture
def machine(tmp_path):
    return Machine(tmp_path)


@pytest.fixture
def armed(machine):
    machine.add_watchdog()
    machine.start()
    machine.confirm(0.0)
    assert machine.armed() == ["/dev/watchdog0"]
    return machine


# ---------------------------------------------------------------- only an installed node with a kernel of its own


def in_namespaces(*kinds):
    def enter(machine):
        for kind in kinds:
            machine.set_namespace("self", kind, 4026532999)

    return enter


def with_own_init(machine):
    for process in ("self", "1"):
        for kind in ("pid", "mnt", "net"):
            machine.set_namespace(process, kind, 4026532999)


NOT_ALONE = {
    "lab machine or container with systemd": with_own_init,
    "PID namespace": in_namespaces("pid"),
    "user namespace": in_namespaces("user"),
    "container with the processes of its host": in_namespaces("mnt"),
    "network namespace": in_namespaces("net"),
    "node on loopback, whose root has no /proc": lambda machine: shutil.rmtree(machine.root / "proc"),
    "started by a test": lambda machine: machine.write("proc/self/cgroup", "0::/user.slice/session-1.scope\n"),
    "started by a program of a node": lambda machine: machine.write("proc/self/status", "Name:\tpython\nPPid:\t17\n"),
}


@pytest.mark.parametrize("has_device", [True, False], ids=["device", "softdog"])
@pytest.mark.parametrize("place", NOT_ALONE)
def test_node_that_is_not_installed_on_its_own_machine_arms_nothing_and_loads_nothing(machine, place, has_device):
    if has_device:
        machine.add_watchdog()
    NOT_ALONE[place](machine)
    machine.start()
    machine.confirm(0.0)
    machine.now += SEARCH_INTERVAL_S
    machine.run()
    assert (machine.devices(), machine.modprobe_calls(), machine.timeout_s) == ({}, [], 0.0)
    assert machine.condition.problem
    assert not machine.condition.device


def test_named_device_is_not_opened_in_a_container_not_even_to_disarm_it(machine, capsys):
    with_own_init(machine)
    machine.write("var/lib/quorate/watchdog-armed", '{"boot_id": "b1", "path": "/dev/null"}')
    machine.start(watchdog="/dev/null")
    assert "cannot be disarmed: it runs in a container" in capsys.readouterr().err
    machine.run()
    assert "it runs in a container" in machine.condition.problem


def test_forged_files_of_a_kernel_do_not_lead_to_a_device_of_this_machine(machine):
    machine.add_watchdog()
    (machine.root / "dev/watchdog0").unlink()
    (machine.root / "dev/watchdog0").symlink_to("/dev/null")
    (machine.root / "sbin/modprobe").unlink()
    machine.start()
    machine.confirm(0.0)
    assert "/dev/watchdog0 is no absolute path of this machine" in machine.condition.problem


def test_process_of_this_test_may_not_search_for_a_watchdog():
    feeder = WatchdogFeeder(FilePaths(Path("/")), {}, "b1", float)
    feeder.step(Lease(1, PROFILES["default"], 0.0), 0.0)  # without an order, even faulty code would arm nothing
    assert feeder.report[1].problem.startswith(
        ("it runs in a container", "it does not have", "quorate.service has not")
    )


# ---------------------------------------------------------------- the choice of a device


def test_node_without_a_group_that_needs_it_only_reports_its_watchdog(machine):
    machine.start()
    machine.run(1.0)
    assert (machine.condition.device, machine.modprobe_calls(), machine.timeout_s) == ("softdog", [], 0.0)
    machine.add_watchdog()
    machine.now += SEARCH_INTERVAL_S
    machine.run()
    assert (machine.condition.device, machine.devices()) == ("/dev/watchdog0", {})


def test_hardware_comes_before_softdog(machine):
    machine.add_watchdog(1, identity="Software Watchdog")
    machine.add_ipmi()
    machine.start()
    machine.confirm(0.0)
    assert machine.armed() == ["/dev/watchdog"]


def test_first_watchdog_is_not_taken_for_that_of_a_missing_bmc(machine):
    machine.add_watchdog(state="active")
    machine.add_ipmi()
    machine.start()
    assert machine.condition.device == "softdog"


UNUSABLE = {
    "/dev/watchdog0 is used by another program": lambda machine: machine.add_watchdog(state="active"),
    "/dev/watchdog0 cannot be disarmed": lambda machine: machine.add_watchdog(nowayout="1"),
    "/dev/watchdog0 stops whenever its device is closed": lambda machine: machine.add_watchdog(options="0x8080"),
    "/dev/watchdog0 is not described in sysfs": lambda machine: machine.add_watchdog(state=""),
    "IPMI's watchdog cannot be disarmed": lambda machine: machine.add_ipmi(nowayout="Y"),
    "IPMI's watchdog has the parameter action=none": lambda machine: machine.add_ipmi(action="none"),
}


@pytest.mark.parametrize("fault", UNUSABLE)
def test_softdog_replaces_a_device_that_must_not_be_armed(machine, fault):
    UNUSABLE[fault](machine)
    machine.write("proc/sys/kernel/modules_disabled", "1")
    machine.start()
    assert fault in machine.condition.problem
    assert "kernel.modules_disabled" in machine.condition.problem
    machine.write("proc/sys/kernel/modules_disabled", "0")
    machine.order(0.0)
    machine.until_modprobe_has_exited()
    assert [*machine.devices()] == machine.armed() == ["/dev/watchdog7"]
    assert machine.modprobe_calls() == ["softdog soft_noboot=0 nowayout=0"]


def test_failure_of_modprobe_is_reported_and_tried_again_later(machine):
    fails = machine.write("modprobe.fails", "")
    machine.start()
    machine.order(0.0)
    machine.until_modprobe_has_exited()
    machine.run(1.0)
    assert (machine.timeout_s, len(machine.modprobe_calls())) == (0.0, 1)
    assert "modprobe softdog has failed" in machine.condition.problem
    fails.unlink()
    machine.now += SEARCH_INTERVAL_S
    deadline = time.monotonic() + 30
    while not machine.timeout_s:
        assert time.monotonic() < deadline
        machine.feeder.step(machine.lease, machine.now)
    assert not machine.condition.problem


def test_missing_module_is_reported(machine):
    shutil.rmtree(machine.root / "lib")
    machine.start()
    assert machine.condition.problem == "the module softdog is not installed for the kernel 6.1.0-test"


# ---------------------------------------------------------------- arming, feeding and disarming


def test_watchdog_is_fed_while_the_sentinel_runs(armed):
    armed.run(2 * W)
    assert (armed.is_reset, armed.timeout_s) == (False, W)
    armed.now += W
    assert armed.is_reset


def test_watchdog_is_disarmed_only_after_the_store_promises_it_no_more(armed):
    armed.order(math.inf)
    assert (armed.timeout_s, armed.armed()) == (0.0, ["/dev/watchdog0"])
    armed.order(math.inf)
    assert not armed.armed()


@pytest.mark.parametrize("stop_s", [0.0, 20.0])
def test_reset_comes_after_the_stop_time_and_within_the_promise(armed, stop_s):
    armed.confirm(stop_s)
    assert armed.timeout_s == stop_s + W
    assert stop_s + W - 1.0 < armed.seconds_until_reset() <= stop_s + W + TICK_S


def test_longer_stop_time_counts_only_after_the_store_has_it(armed):
    armed.order(20.0)
    assert armed.seconds_until_reset() <= W + TICK_S


def test_slow_stop_that_ends_in_time_resets_nothing(armed):
    armed.confirm(20.0)
    armed.lease.revoke("test", armed.now)
    armed.run(19.0, has_lease=False)
    assert not armed.is_reset
    armed.lease.confirm_stopped("1.a", armed.now)
    armed.run(2 * W, has_lease=False)
    assert not armed.is_reset


@pytest.mark.parametrize(("stop_s", "stays_armed"), [(20.0, True), (90.0, False)])
def test_node_that_stops_withdraws_a_promise_that_its_sentinel_would_not_outlast(armed, stop_s, stays_armed):
    armed.confirm(stop_s)
    armed.feeder.on_node_stop(60.0)
    armed.confirm(stop_s)
    assert (bool(armed.armed()), bool(armed.timeout_s)) == (stays_armed, stays_armed)


def test_sentinel_that_stops_stays_for_the_stop_time_and_no_longer(armed):
    armed.confirm(20.0)
    armed.lease.revoke("test", armed.now)
    armed.run(19.0, has_lease=False)
    assert armed.feeder.allows_stop(armed.lease, armed.now)
    armed.run(2.0, has_lease=False)
    assert not armed.feeder.allows_stop(armed.lease, armed.now)


def test_sentinel_without_a_watchdog_does_not_stay_for_stop_commands(machine):
    machine.start()
    machine.lease.revoke("test", machine.now)
    assert not machine.feeder.allows_stop(machine.lease, machine.now)


def test_only_a_watchdog_that_groups_need_keeps_release_2_0_from_taking_over(armed):
    assert armed.feeder.is_in_demand
    armed.confirm(math.inf)
    assert not armed.feeder.is_in_demand
    armed.start(watchdog="/dev/watchdog0")
    armed.run()
    assert (armed.armed(), armed.feeder.is_in_demand) == (["/dev/watchdog0"], False)


def test_watchdog_is_disarmed_by_a_clean_stop_only(armed):
    armed.feeder.close(safe=False)
    assert armed.armed()
    armed.feeder.close(safe=True)
    assert not armed.armed()


def test_watchdog_of_a_killed_sentinel_is_disarmed_by_the_next_sentinel(armed):
    armed.start()
    assert not armed.armed()


def test_next_program_of_the_sentinel_keeps_the_watchdog_until_the_store_releases_it(armed):
    stored = armed.condition.serial
    armed.add_watchdog(state="active")
    armed.start(is_reexec=True)
    armed.feeder.apply_order(WatchdogOrder(math.inf, stored))
    assert armed.armed()
    armed.order(math.inf)
    assert not armed.armed()


def test_named_device_is_armed_with_the_first_lease_and_ignores_the_groups(machine):
    machine.add_watchdog()
    machine.start(watchdog="/dev/watchdog0")
    assert not machine.armed(), "a node that was not admitted has none"
    machine.run()
    for stop_s in (math.inf, 20.0):
        machine.confirm(stop_s)
        assert (machine.armed(), machine.timeout_s) == (["/dev/watchdog0"], W)


def test_start_after_a_reset_by_a_named_device_is_logged_once(machine, capsys):
    machine.add_watchdog()
    machine.start(watchdog="/dev/watchdog0")
    machine.run()
    machine.start("b2")
    assert "it reset the machine, or the power failed" in capsys.readouterr().err
    machine.start("b3")
    assert capsys.readouterr().err == ""


def test_named_device_that_cannot_be_armed_is_logged_once_and_has_no_substitute(machine, capsys):
    machine.start(watchdog="/dev/missing")
    for _ in range(3):
        machine.now += SEARCH_INTERVAL_S
        machine.run()
    assert (machine.timeout_s, machine.modprobe_calls()) == (0.0, [])
    assert capsys.readouterr().err.count("no watchdog is armed: /dev/missing: No such file") == 1
