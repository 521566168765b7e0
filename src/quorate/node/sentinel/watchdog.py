"""Arm the watchdog while a group needs it, feed it while the node is safe, and disarm it afterwards.

The node is safe if its lease is valid, or if all its resources are frozen or terminated. The watchdog resets the
machine if the node stays unsafe for longer than it has promised (`core.authority.watchdog_promise`), or if the sentinel
hangs. A device that node.toml names is armed with the first lease instead, and stays armed.

Nothing is armed before the node has joined. That prevents a reboot loop, because the cluster does not admit a node that
keeps being reset.

If the sentinel is killed, the watchdog stays armed. The next sentinel terminates all leftover resources, and then
disarms the watchdog.
"""

import json
import math
import os
import signal
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Final

from quorate.adapters.kernel.own_kernel import OwnKernel, SharedKernel, find_own_kernel
from quorate.adapters.kernel.watchdog import Watchdog, WatchdogUnusable, open_watchdog
from quorate.adapters.kernel.watchdog_search import SOFTDOG, find_watchdogs, start_loading_softdog
from quorate.core.authority.lease import Lease
from quorate.core.authority.watchdog_promise import WatchdogCondition, WatchdogOrder, WatchdogPromise
from quorate.node.config.paths import FilePaths
from quorate.node.hardening import log

WATCHDOG_FEEDS_PER_TIMEOUT: Final = 10
SEARCH_INTERVAL_S: Final = 60.0
"""Seconds between two searches for a watchdog, or two attempts to arm one. modprobe gets this long, too."""


class WatchdogFeeder:
    """Arms, feeds and disarms one machine's watchdog. `options` are the settings of node.toml."""

    def __init__(
        self, file_paths: FilePaths, options: Mapping[str, object], boot_id: str, now: Callable[[], float]
    ) -> None:
        self.armed_s = 0.0
        """The timeout of the device in seconds while it is armed, otherwise 0.0."""
        self._named = str(options.get("watchdog", ""))
        self._timeout_s = int(str(options.get("watchdog_timeout_s", 5)))
        self._markers = file_paths.watchdog_marker, file_paths.volatile_watchdog_marker
        self._marker = self._markers[0 if self._named else 1]  # during a failover, the sentinel must wait for no disk
        self._boot_id = boot_id
        self._now = now
        self._kernel: OwnKernel | SharedKernel
        try:
            self._kernel = find_own_kernel(file_paths.root)
        except SharedKernel as reason:
            self._kernel = reason
        self._promise = WatchdogPromise()
        self._max_stop_s = math.inf
        self._device: Watchdog | None = None
        self._condition = WatchdogCondition()
        self._failures: dict[str, str] = {}
        """Why the last attempt has failed, for each device. A search cannot see that."""
        self._modprobe, self._has_module = 0, False
        self._fed_at = self._search_at = 0.0

    @property
    def report(self) -> tuple[float, WatchdogCondition]:
        """How long other nodes must wait for this watchdog, or 0.0; and its condition."""
        return self._promise.timeout_s(self.armed_s), self._condition

    @property
    def is_in_demand(self) -> bool:
        """True if groups need a watchdog that node.toml does not name."""
        return self._promise.must_be_armed and not self._named

    # ---------------------------------------------------------------- start and end

    def take_over(self) -> None:
        """Disarm the watchdog if a previous sentinel left it armed. Call this after its leftovers are terminated."""
        if name := self._left_armed():
            try:
                open_watchdog(name, self._kernel, self._now).disarm()
                log("a previous sentinel had left the watchdog armed; it is disarmed now")
            except (OSError, WatchdogUnusable) as problem:
                log(f"a previous sentinel had left the watchdog armed, and it cannot be disarmed: {problem}")
        self._forget_markers()

    def resume(self) -> None:
        """After a re-exec, go on with the device that is armed, and with the strictest promise."""
        if name := self._left_armed():
            self._offer(0.0)
            self._forget_markers()
            self._arm(name)

    def _left_armed(self) -> str:
        for marker in self._markers:
            try:
                left = json.loads(marker.read_text())
            except OSError, ValueError:
                continue
            if left.get("boot_id") == self._boot_id:
                return str(left.get("path", ""))
            log("the watchdog was armed when this machine went down: it reset the machine, or the power failed")
        return ""

    def _forget_markers(self) -> None:
        for marker in self._markers:
            marker.unlink(missing_ok=True)

    def on_node_stop(self, limit_s: float) -> None:
        """Withdraw the promise if a healthy stop may outlast the sentinel, which exits after `limit_s`."""
        self._max_stop_s = limit_s
        if self._promise.offered_stop_s > limit_s:
            self._offer(math.inf)

    def allows_stop(self, lease: Lease, now: float) -> bool:
        """Return True while stop commands have time left. A sentinel that exits now would cause a reset."""
        return self._device is not None and self._promise.is_stop_on_time(lease.run_until, now)

    def close(self, *, safe: bool) -> None:
        """Disarm the watchdog at shutdown, unless resources may still be running (`safe` is False)."""
        if self._device is not None and not safe:
            log("some programs or addresses cannot be removed: the watchdog stays armed and will reset this machine")
        else:
            self._disarm()

    # ---------------------------------------------------------------- while the node runs

    def apply_order(self, order: WatchdogOrder) -> None:
        """Follow the daemon, unless node.toml names the device."""
        if self._named:
            return
        if not self._promise.must_be_armed and order.stop_s < math.inf and not self._modprobe:
            self._search_at = 0.0
        self._promise.apply_order(
            replace(order, stop_s=math.inf) if order.stop_s > self._max_stop_s else order, self._now()
        )
        self._condition = replace(self._condition, serial=self._promise.serial)
        if not self._promise.must_be_armed:
            self._disarm()

    def _offer(self, stop_s: float) -> None:
        self._promise.offer(stop_s, self._now())
        self._condition = replace(self._condition, serial=self._promise.serial)

    def step(self, lease: Lease, now: float) -> None:
        """Feed the watchdog if that is due and allowed. Without one, arm one or look for one if that is due."""
        if self._device is None:
            if self._named and not self._promise.must_be_armed and lease.is_valid(now):
                self._offer(0.0)
                self._search_at = 0.0
            if self._reap_modprobe(now) if self._modprobe else now >= self._search_at:
                self._search(now)
        elif now - self._fed_at >= self.armed_s / WATCHDOG_FEEDS_PER_TIMEOUT and (
            lease.is_safe(now) or self.allows_stop(lease, now)
        ):
            try:
                self._device.signal()
                self._fed_at = now
            except OSError as problem:
                log(f"the sentinel cannot signal the watchdog: {problem}; the watchdog will reset this machine")

    def _search(self, now: float) -> None:
        """Find the best watchdog, or why there is none. Arm it if it is needed."""
        has_loaded, self._search_at = now < self._search_at, now + SEARCH_INTERVAL_S
        try:
            found = {self._named: ""} if self._named else find_watchdogs(self._kernel, has_module=self._has_module)
        except (OSError, SharedKernel) as failure:
            found = {SOFTDOG: f"the search has failed: {failure}"}
        self._has_module |= found.get(SOFTDOG) == ""
        for name in (name for name, fault in found.items() if not fault and self._promise.must_be_armed):
            if name == SOFTDOG and not has_loaded:
                self._load_softdog()
            elif name != SOFTDOG and self._arm(name):
                return
        found = {name: fault or self._failures.get(name, "") for name, fault in found.items()}
        device = next((name for name, fault in found.items() if not fault), "")
        problem = "" if device else "; ".join(found.values())
        if problem and problem != self._condition.problem and self._promise.must_be_armed:
            log(f"no watchdog is armed: {problem}")
        self._condition = WatchdogCondition(self._promise.serial, device, problem)

    def _load_softdog(self) -> None:
        assert isinstance(self._kernel, OwnKernel)
        try:
            self._modprobe = start_loading_softdog(self._kernel)
        except OSError as problem:
            self._failures[SOFTDOG] = f"modprobe softdog cannot be started: {problem}"

    def _reap_modprobe(self, now: float) -> bool:
        """Return True once modprobe has exited. The sentinel must not wait for it."""
        try:
            pid, status = os.waitpid(self._modprobe, os.WNOHANG)
        except ChildProcessError:  # this process is the fork that stands in during a re-exec
            pid, status = self._modprobe, 0
        if not pid and now >= self._search_at:
            os.kill(self._modprobe, signal.SIGKILL)  # noqa: TID251 - a child that was not reaped
        if pid:
            self._modprobe = 0
            self._failures[SOFTDOG] = (
                "modprobe softdog has failed; see journalctl -u quorate" if status else "softdog has created no device"
            )
        return bool(pid)

    def _arm(self, name: str) -> bool:
        try:
            device = open_watchdog(name, self._kernel, self._now)
            self._marker.write_text(json.dumps({"boot_id": self._boot_id, "path": name}))
            self.armed_s = device.arm(self._timeout_s)
        except (OSError, WatchdogUnusable) as problem:
            self._marker.unlink(missing_ok=True)
            is_own = isinstance(problem, WatchdogUnusable)
            self._failures[name] = str(problem) if is_own else f"{name} cannot be armed: {problem}"
            return False
        self._device, self._fed_at = device, self._now()
        self._failures.clear()
        self._condition = WatchdogCondition(self._promise.serial, name)
        log(f"the watchdog {name} is armed; it resets this machine after {self.armed_s:g} s without a signal")
        return True

    def _disarm(self) -> None:
        if self._device is None:
            return
        try:
            self._device.disarm()
            self._marker.unlink(missing_ok=True)
            log("the watchdog is disarmed")
        except OSError as problem:
            log(f"the watchdog cannot be disarmed: {problem}; it will reset this machine")
        self._device, self.armed_s = None, 0.0
