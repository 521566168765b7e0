"""The order in which the sentinel freezes, kills and thaws. Plain files stand for the cgroup here.

`tests/lab/test_silent_networks.py` shows the same with the kernel.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import socket
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
from real_nodes.cable import Namespace, cable, six
from real_nodes.under_watch import until

from quorate.adapters.kernel.static_routes import MAX_ROUTES
from quorate.adapters.process.proc import start_time_ticks
from quorate.core.authority.lease import FreezeGroups
from quorate.core.authority.messages import GroupSuspendLimit
from quorate.node.sentinel.freezer import FreezeFailed, Freezer
from quorate.node.sentinel.handles import HandleRegistry
from quorate.runtime.clock import boot_time_s
from quorate.wire.handles import AddressHandle, OtherHandle, ProcessHandle
from quorate.wire.lease_page import LeaseReader, LeaseWriter

__all__ = ["cable"]
BOTH = frozenset({"a", "b"})
NEVER_S = 3600.0


class Node:
    """The groups a and b, each with one program."""

    def __init__(self, directory: Path, stack: contextlib.ExitStack) -> None:
        self.group, self.holdings = directory / "resources", HandleRegistry(directory / "holdings", "boot")
        self.group.mkdir()
        self.programs = {name: stack.enter_context(subprocess.Popen(("sleep", "600"))) for name in sorted(BOTH)}
        for name, program in self.programs.items():
            stack.callback(program.kill)
            self.holdings.add(ProcessHandle(program.pid, start_time_ticks(program.pid)), "shared", f"{name}-program")
        self.contain(*self.programs)
        (self.group / "cgroup.freeze").write_text("0")
        (self.group / "cgroup.events").write_text("frozen 1")
        self.settled: list[frozenset[str]] = []
        page = stack.enter_context(contextlib.closing(LeaseWriter(directory / "lease")))
        self.page = stack.enter_context(contextlib.closing(LeaseReader(directory / "lease")))
        self.freezer = Freezer(self.group, self.holdings, page, self.settled.append)
        self.freezer.set_groups(GroupSuspendLimit(name, 60.0, (f"{name}-program",)) for name in BOTH)
        stack.callback(self.freezer.kill_all)
        self._clock = itertools.count(0.0, 2.0)

    def contain(self, *names: str) -> None:
        (self.group / "cgroup.procs").write_text(" ".join(str(self.programs[name].pid) for name in names))

    def suspend(self, groups: frozenset[str] = BOTH, freeze_within_s: float = NEVER_S) -> None:
        order = FreezeGroups(groups, boot_time_s() + freeze_within_s, boot_time_s() + NEVER_S)
        self.freezer.suspend(order, block_addresses=lambda: pytest.fail("this is too slow"))

    def check(self) -> bool:
        self.freezer.check(next(self._clock))
        return bool(self.settled)

    def settle(self) -> set[str]:
        until("everything is frozen or has ended", self.check)
        return set(self.settled.pop())

    def alive(self) -> set[str]:
        return {name for name, program in self.programs.items() if program.poll() is None}

    @property
    def is_frozen(self) -> bool:
        return (self.group / "cgroup.freeze").read_text() == "1"


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    with contextlib.ExitStack() as stack:
        yield Node(tmp_path, stack)


def test_other_groups_are_killed_and_the_resource_host_learns_which_go_on(node: Node) -> None:
    node.suspend(frozenset({"a"}))
    assert (node.settle(), node.is_frozen) == ({"a"}, True)
    assert node.alive() == {"a"}
    node.freezer.resume(boot_time_s() + NEVER_S)
    assert (node.is_frozen, node.freezer.deadline(), set(node.page.resumed_resources())) == (False, None, {"a-program"})
    assert node.page.read().suspended_s > 0.0


def test_nothing_counts_as_frozen_before_the_kernel_says_so(node: Node) -> None:
    (node.group / "cgroup.events").write_text("frozen 0")
    node.suspend()
    assert not node.check()
    (node.group / "cgroup.events").write_text("frozen 1")
    assert node.check()


def test_group_is_killed_at_its_limit_without_a_thaw(node: Node) -> None:
    node.suspend()
    assert node.settle() == BOTH
    node.freezer.keep_only(frozenset({"b"}))
    assert (node.settle(), node.is_frozen) == ({"b"}, True)
    assert node.alive() == {"b"}


def test_group_is_killed_if_its_program_is_outside_of_the_cgroup(node: Node) -> None:
    node.contain("a")
    node.suspend()
    assert node.settle() == {"a"}
    assert node.alive() == {"a"}


def test_thaw_by_somebody_else_ends_the_suspension(node: Node) -> None:
    node.suspend()
    node.settle()
    node.check()
    (node.group / "cgroup.freeze").write_text("0")
    with pytest.raises(FreezeFailed, match="somebody has thawed"):
        node.check()
    node.freezer.kill_all()
    assert (node.group / "cgroup.kill").read_text() == "1"


def test_suspension_does_not_settle_while_an_agent_has_not_stopped(node: Node) -> None:
    node.holdings.add(OtherHandle("route"), "shared", "route")
    node.suspend()
    assert node.is_frozen
    assert not any(node.check() for _ in range(3))


def test_nothing_counts_as_frozen_if_the_resource_hosts_may_have_begun_to_end_it(node: Node) -> None:
    """Otherwise the node would report a group as frozen, and never start its killed replica again."""
    with pytest.raises(FreezeFailed, match="too slow"):
        node.suspend(freeze_within_s=0.0)


def test_nothing_counts_as_frozen_if_the_cgroup_cannot_be_found(node: Node) -> None:
    node.group.rename(node.group.with_name("hidden"))
    with pytest.raises(FreezeFailed, match="another mount hides it"):
        node.suspend()


def ip(end: Namespace, *commands: str) -> str:
    words = ("ip", "-n", end.name, "-batch", "-")
    return subprocess.run(words, input="\n".join(commands), check=True, stdout=subprocess.PIPE, text=True).stdout


def hold_address(node: Node, end: Namespace, address: str, length: int, link: str = "link0") -> None:
    ip(end, f"address add {address}/{length} dev {link} {'nodad' if ':' in address else ''}")
    index = end.inside(lambda: socket.if_nametoindex(link))
    node.holdings.add(AddressHandle(index, address, length), "shared", "a-program")


@pytest.mark.root
def test_routes_return_with_their_address(node: Node, cable: tuple[Namespace, Namespace]) -> None:
    owner, client = six(cable)
    ip(owner, "link add unplugged type veth", "link set unplugged up", f"nexthop add id 5 via {client.own} dev link0")
    hold_address(node, owner, "192.0.2.100", 24)
    hold_address(node, owner, "fd00:77::100", 64)
    hold_address(node, owner, "198.51.100.1", 24, "unplugged")
    routes = (
        f"10.1.0.0/16 via {client.own} src 192.0.2.100 mtu 1300 metric 7",
        "10.2.0.0/16 nhid 5 src 192.0.2.100",
        "10.9.0.1 dev unplugged",
        "10.3.0.0/16 via 10.9.0.1",
        "10.4.0.0/16 table 1000 nexthop via 198.51.100.2 nexthop via 198.51.100.3",
        "fd00:78::/64 via fd00:77::2 src fd00:77::100",
    )
    before = ip(owner, *(f"route add {route}" for route in routes), "route show table all protocol boot")
    ip(owner, "route add 10.5.0.0/16 dev link0")
    owner.inside(node.suspend)
    assert owner.inside(node.settle) == BOTH
    ip(owner, "route delete 10.5.0.0/16")  # by a person, so it must not return
    owner.inside(lambda: node.freezer.resume(boot_time_s() + NEVER_S))
    assert ip(owner, "route show table all protocol boot") == before


@pytest.mark.root
def test_group_with_an_address_is_killed_if_the_routes_are_too_many_to_save(
    node: Node, cable: tuple[Namespace, Namespace]
) -> None:
    owner, _ = cable
    hold_address(node, owner, "192.0.2.100", 24)
    ip(owner, *(f"route add 10.1.{number // 256}.{number % 256} dev link0" for number in range(MAX_ROUTES)))
    owner.inside(node.suspend)
    assert owner.inside(node.settle) == node.alive() == {"b"}


def read_calls() -> int:
    return int(Path("/proc/thread-self/io").read_text().partition("syscr:")[2].split()[0])


def test_processes_of_others_cause_no_work_while_the_sentinel_freezes(node: Node) -> None:
    others = 60
    with contextlib.ExitStack() as stack:
        for _ in range(others):
            stack.callback(stack.enter_context(subprocess.Popen(("sleep", "600"))).kill)
        before = read_calls()
        node.suspend()
        assert read_calls() - before < others


@pytest.mark.parametrize("has_many_threads", [False, True])
def test_child_outside_of_the_cgroup_ends_the_suspension(node: Node, *, has_many_threads: bool) -> None:
    (node.group / "cgroup.procs").write_text(str(os.getpid()))  # the parent of both programs
    done = threading.Event()
    with contextlib.ExitStack() as stack:
        for _ in range(Path("/proc").stat().st_nlink + 50 if has_many_threads else 0):
            thread = threading.Thread(target=done.wait)
            thread.start()
            stack.callback(thread.join)
        stack.callback(done.set)
        with pytest.raises(FreezeFailed, match="has left the cgroup"):
            node.suspend()


def test_child_that_leaves_the_cgroup_later_ends_the_suspension(node: Node) -> None:
    node.suspend()
    assert node.settle() == BOTH
    node.check()
    (node.group / "cgroup.procs").write_text(str(os.getpid()))  # the parent of both programs
    with pytest.raises(FreezeFailed, match="has left the cgroup"):
        node.check()
