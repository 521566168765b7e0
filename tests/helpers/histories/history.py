"""One history of faults, which many services go through together while a client of each one writes.

Node1 and node2 can run the services, and node3 only votes. The cluster has a fence device, and its default settings.
Nobody helps it. After each phase, a client finds all that was acknowledged, or its service waits with a reason.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import re
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from histories.clients import Client
from real_nodes.made_labs import node_states, shown, sync_disk, voters_up, with_systemd
from real_nodes.under_watch import until

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.plan import SHARED_DIRECTORY, SHARED_MOUNT_POINT
from quorate.lab.power_switch import FENCE_AGENT_NAME, FENCE_AGENT_SOURCE, run_power_switch
from quorate.lab.shared_disks import SharedDisks, disk_path
from quorate.runtime.clock import boot_time_s

START, MOVE, POWER_LOSS, ALONE, STALE_NODE, RETURN = PHASES = (
    "start",
    "planned move",
    "power loss of the owner",
    "no standby",
    "return of the stale node",
    "return of the other node",
)
SERVED, WAITS, REFUSED = "served", "waits", "refused"
OWNERS: Final = ("node1", "node2")
PLACES: Final = "--preferred node1 --possible-owner node1,node2"
"""Options of `quorate add`."""
TIMEOUT_S: Final = 180.0
WRITE_INTERVAL_S: Final = 0.5
WRITES: Final = 3
WRITES_IF_LOSSY: Final = 20
"""These take much longer than any service may lose, so each phase has some that it must keep."""

NODE_SETUP: Final = f"""
install {SHARED_MOUNT_POINT}/{FENCE_AGENT_NAME} /usr/sbin/
printf '10.77.1.%s\\n' '1 node1' '2 node2' '3 node3' >>/etc/hosts
printf '%s: files\\n' hosts passwd group >/etc/nsswitch.conf
mkdir -p /etc/systemd/system/quorate.service.d
printf '[Unit]\\nConditionPathExists=/run/booted\\n' >/etc/systemd/system/quorate.service.d/disks.conf
"""
"""No name server responds on these machines. The lab attaches disks after the boot, so the node starts later."""


@dataclass(frozen=True, kw_only=True)
class Service:
    """A service, and what the history should do to it. All texts are shell commands unless they say otherwise."""

    name: str
    """The name of its group, and of its disk."""
    covers: tuple[str, ...]
    """The names of the types and how-to pages for which it is the scenario."""
    add: str
    groups: tuple[str, ...] = ()
    """The names of its other groups, through which the client reaches it."""
    client: Client | None = None
    """None if the cluster must refuse the service."""
    setup: str = ""
    """Runs once on each node."""
    boot: str = ""
    """Runs on each possible owner after each boot. $NUMBER is the number of the node."""
    outside: str = ""
    """Runs once on the machine of the client."""
    on_disk: str | None = None
    """Runs once in the new file system of its shared disk. None if it has no disk."""
    reasons: Mapping[str, str] = field(default_factory=dict)
    """The phases in which the cluster must refuse or wait, each with a pattern for the reason that it must give."""
    may_lose_s: float = 0.0
    """The manual lets it lose what was acknowledged in this time before a power loss."""


@dataclass(frozen=True)
class Outcome:
    """What became of a service in one phase."""

    result: str
    detail: str = ""
    lost: frozenset[int] = frozenset()


class Writer:
    """The client of one service, with the time at which each of its numbers was acknowledged."""

    def __init__(self, client: Client) -> None:
        self.client, self.acknowledged_s, self.problem = client, dict[int, float](), ""

    def run(self, ended: threading.Event) -> None:
        numbers = itertools.count(1)
        while not ended.wait(WRITE_INTERVAL_S):
            try:
                self.client.write(number := next(numbers))
                self.acknowledged_s[number] = boot_time_s()
            except OSError as problem:
                self.problem = repr(problem)

    def count_since(self, since_s: float) -> int:
        return sum(at_s > since_s for at_s in self.acknowledged_s.copy().values())

    def missing(self) -> dict[int, float]:
        """Return the acknowledged numbers that the service lacks, and forget them. May raise OSError."""
        return {number: self.acknowledged_s.pop(number) for number in set(self.acknowledged_s) - self.client.read()}


class History:
    """Causes the faults, and records the outcomes. A service that fails does not stop the others."""

    def __init__(self, lab: Lab, services: Sequence[Service], outside: ThreadPoolExecutor) -> None:
        self.outcomes: dict[str, dict[str, Outcome]] = {one.name: {} for one in services}
        self.types: dict[str, set[str]] = {}
        """The types of the resources in each group."""
        self._lab, self._services, self._outside = lab, list(services), outside
        self._disks = SharedDisks(lab, [one.name for one in services if one.on_disk is not None])
        self._writers = {one.name: Writer(one.client) for one in services if one.client}
        self._power_losses_s = list[float]()
        self._began_s = boot_time_s()

    def run(self) -> None:
        self._prepare()
        with run_power_switch(self._lab, self._disks.power_off):
            plugs = " ".join(f"--node {node}={node}" for node in OWNERS)
            self._must("node3", f"quorate fence create power --agent {FENCE_AGENT_NAME} {plugs}")
            self._command(START, lambda one: one.add)
            for resource in shown(self._lab, "resource", "list", on=3)["resources"]:
                self.types.setdefault(resource["group"], set()).add(resource["type"])
            with self._writing():
                self._observe(START)
                self._until_replicas_follow()
                self._move(MOVE)
                self._until_replicas_follow()
                self._power_off("node2")
                self._observe(POWER_LOSS)
                self._observe(ALONE)
                self._power_off("node1")
                self._power_on("node2")
                self._observe(STALE_NODE)
                self._power_on("node1")
                self._observe(RETURN)

    # ---------------------------------------------------------------- machines

    def _shell(self, machine: str, script: str) -> str:
        """Return what a script has printed if it fails, and otherwise ""."""
        words = ("bash", "-ec", f"exec 2>&1; NUMBER={machine[-1]}\n{script}")
        done = backends.run(self._lab.backend, self._lab.machine(machine), words, timeout_s=2 * TIMEOUT_S, capture=True)
        return " ".join(done.stdout.split()) or "failed" if done.returncode else ""

    def _must(self, machine: str, script: str) -> None:
        problem = self._shell(machine, script)
        assert not problem, f"{script}\n{problem}"

    def _say(self, text: str) -> None:
        print(f"{boot_time_s() - self._began_s:4.0f} s: {text}", flush=True)

    def _prepare(self) -> None:
        lab = self._lab
        (lab.directory / SHARED_DIRECTORY / FENCE_AGENT_NAME).write_text(FENCE_AGENT_SOURCE)
        for node in (*OWNERS, "node3"):
            for script in dict.fromkeys((NODE_SETUP, *(one.setup for one in self._services))):
                self._must(node, script)
            self._must(node, "systemctl daemon-reload; touch /run/booted")
            sync_disk(lab, node)
        for node in OWNERS:
            self._finish_boot(node)
        for one in self._services:
            self._must("client", one.outside)
            if one.on_disk is not None:
                self._must("node1", f"mount {disk_path(one.name)} /mnt; cd /mnt\n{one.on_disk}\ncd /; umount /mnt")
        lab.bootstrap(lambda _: None).bring_up()
        until("all nodes vote", lambda: len(voters_up(lab)) == 3, TIMEOUT_S)

    def _finish_boot(self, node: str) -> None:
        self._disks.attach(node)
        for script in dict.fromkeys(one.boot for one in self._services):
            self._must(node, script)

    def _power_off(self, node: str) -> None:
        self._say(f"{node} loses power")
        self._power_losses_s.append(self._disks.power_off(node))

    def _power_on(self, node: str) -> None:
        self._say(f"{node} returns")
        self._lab.power_on(node)
        self._finish_boot(node)
        self._must(node, "touch /run/booted; systemctl start --no-block quorate")
        until(f"{node} is up", lambda: node_states(self._lab, 3).get(node) == "up", TIMEOUT_S)

    # ---------------------------------------------------------------- services

    def _command(self, phase: str, script_of: Callable[[Service], str]) -> None:
        """Run a command for each service. If it fails, that is the outcome of the phase."""

        def run(service: Service) -> None:
            if problem := self._shell("node1", script_of(service)):
                is_expected = re.search(service.reasons.get(phase, "$^"), problem)
                self._record(service, phase, Outcome(REFUSED if is_expected else "the command failed", problem))

        with ThreadPoolExecutor(3) as administrators:
            list(administrators.map(run, self._in_service()))

    def _in_service(self) -> list[Service]:
        """Return the services that the cluster has accepted, and that have not failed since."""

        def goes_on(phase: str, outcome: Outcome) -> bool:
            return outcome.result in {SERVED, WAITS} or (outcome.result == REFUSED and phase != START)

        return [one for one in self._services if all(itertools.starmap(goes_on, self.outcomes[one.name].items()))]

    def _record(self, service: Service, phase: str, outcome: Outcome) -> None:
        self._say(f"{service.name}, {phase}: {outcome.result}, {len(outcome.lost)} lost. {outcome.detail}")
        self.outcomes[service.name][phase] = outcome

    def _until_replicas_follow(self) -> None:
        def follow(group: str) -> bool:
            replicas = shown(self._lab, "group", "show", group, on=3).get("replication", {}).get("replicas", ())
            return sorted(one["role"] for one in replicas) == ["complete", "primary"]

        for group in (name for name, types in self.types.items() if any("replicated" in one for one in types)):
            until(f"the replica of {group} is in sync", partial(follow, group), TIMEOUT_S)

    def _move(self, phase: str) -> None:
        move = f"quorate group move {{}} --to node2 --wait --timeout {TIMEOUT_S:.0f}s"
        self._command(phase, lambda one: "\n".join(map(move.format, (one.name, *one.groups))))
        self._observe(phase)

    @contextlib.contextmanager
    def _writing(self) -> Iterator[None]:
        ended = threading.Event()
        running = [self._outside.submit(one.run, ended) for one in self._writers.values()]
        try:
            yield
        finally:
            ended.set()
            for writer in running:
                writer.result()

    def _observe(self, phase: str) -> None:
        """Record the outcome of each service. Those that should wait come last, so they had their chance to start."""
        since_s = boot_time_s()
        left = [one for one in self._in_service() if phase not in self.outcomes[one.name]]
        for should_wait in (False, True):
            services = [one for one in left if (phase in one.reasons) == should_wait]
            found = [self._outside.submit(self._outcome, one, phase, since_s) for one in services]
            for service, outcome in zip(services, found, strict=True):
                self._record(service, phase, outcome.result())

    def _outcome(self, service: Service, phase: str, since_s: float) -> Outcome:
        if (writer := self._writers.get(service.name)) is None:
            return Outcome("accepted")
        found = list[Outcome]()

        def is_decided() -> bool:
            if writer.count_since(since_s) >= (WRITES_IF_LOSSY if service.may_lose_s else WRITES):
                try:
                    found.append(self._served(service, writer))
                except OSError as problem:
                    writer.problem = repr(problem)
            elif phase in service.reasons and not writer.count_since(since_s):
                reasons = [one for one in self._problems(service) if re.search(service.reasons[phase], one)]
                found.extend(Outcome(WAITS, one) for one in reasons)
            return bool(found)

        try:
            until("the service serves, or waits with a reason", is_decided, TIMEOUT_S)
        except AssertionError as failure:
            explanation = self._shell("node3", f"quorate explain group {service.name}; false")
            return Outcome("no service", f"{failure}; {writer.problem}; {self._problems(service)}; {explanation}")
        return found[0]

    def _served(self, service: Service, writer: Writer) -> Outcome:
        missing = writer.missing()
        # An acknowledgement can be on its way when the power fails.
        ends_s = [at_s + WRITE_INTERVAL_S for at_s in self._power_losses_s] if service.may_lose_s else []
        lost = {
            n for n, at_s in missing.items() if not any(0 <= end_s - at_s <= service.may_lose_s for end_s in ends_s)
        }
        detail = f"It has {len(writer.acknowledged_s)} numbers, and lacks {len(missing)}."
        return Outcome(SERVED, detail, frozenset(lost))

    def _problems(self, service: Service) -> list[str]:
        """Return the errors of the status that name the group, if the group does not run."""
        status = shown(self._lab, "status", on=3)
        if any(one["name"] == service.name and one["state"] == "online" for one in status.get("groups", ())):
            return []
        errors = (
            f"{one['what']} → {one['remedy']}" for one in status.get("problems", ()) if one["severity"] == "error"
        )
        return [one for one in errors if re.search(rf"\b{service.name}\b", one)]


def run_history(services: Sequence[Service]) -> History:
    """Lead the services through the history, on a new lab."""
    with with_systemd("history", 3) as lab, contextlib.ExitStack() as stack:
        client = lab.backend.execution_target(lab.machine("client")).first_process
        stack.callback(os.close, network := os.open(f"/proc/{client}/ns/net", os.O_RDONLY))
        threads = ThreadPoolExecutor(2 * len(services), initializer=os.setns, initargs=(network, os.CLONE_NEWNET))
        history = History(lab, services, stack.enter_context(threads))
        history.run()
        return history
