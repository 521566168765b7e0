"""Defines the steps of `./demo --two-nodes`, which runs two nodes with a quorum storage."""

from __future__ import annotations

from typing import override

from quorate.demo.run import OUTAGE_TOLERANCE_MS, WebServerDemo
from quorate.lab.plan import LabError
from quorate.lab.scenario import CLI_ARGV, GROUP_NAME
from quorate.runtime.clock import boot_time_s

STORAGE_CLAIM_ALLOWANCE_MS = 600.0
"""Extra failover time, in ms, because a node must first claim the quorum storage and start its etcd member."""
MAX_COLD_START_MS = 15_000.0


class TwoNodeDemo(WebServerDemo):
    """The demo with two nodes and a quorum storage that both can reach."""

    nodes = 2
    quorum = "directory"
    preferred = "node1"
    skipped_on_loopback = "the virtual IP, the storage outage and the network outage"

    @override
    def steps(self) -> None:
        """Inject this demo's failures one after another, and measure the effect of each.

        First, the node that runs the group and controls the quorum storage loses power. Then both nodes lose power, and
        the one with older data starts first. Finally, the storage is unavailable for a while, and one network is
        partitioned.
        """
        lab = self.scenario.lab
        owner = self.move_group_to_storage()
        other = next(m.name for m in lab.plan.node_machines if m.name != owner)
        self.step(
            f"{owner}, the owner of the group and of the quorum storage, loses power",
            lambda: lab.power_off(owner),
            bound_ms=self.bound_ms + STORAGE_CLAIM_ALLOWANCE_MS,
        )
        self.check(f"{other} now controls the quorum storage", passed=self.holder() == other)
        self.step(
            f"{owner} starts again, and the group returns to it",
            lambda: self.power_on_and_wait(owner),
            bound_ms=OUTAGE_TOLERANCE_MS,
        )
        self.wait_until_all_vote()
        self.start_stale_node(owner, other)
        self.wait_until_all_vote()
        # The next step expects no change, but the failback first waits for the node's readiness check.
        self.wait_until(f"the group is back on {self.preferred}", self.is_on_preferred_owner)
        if not lab.plan.namespaces:
            return
        self.step("both nodes lose the quorum storage, and get it back", self.interrupt_storage, bound_ms=None)
        self.wait_until_all_vote()
        self.step("one of the two networks fails", lambda: lab.partition(1, 2, networks=["a"]), bound_ms=None)
        lab.heal()
        names = {m.name for m in lab.plan.node_machines}
        self.check("both nodes stay up", passed=self.up() == names)

    # ---------------------------------------------------------------- actions

    def move_group_to_storage(self) -> str:
        """Move the group to the node that controls the quorum storage. Return that node's name."""
        storage_holder = self.holder()
        if self.scenario.owner().name != storage_holder:
            self.cli("group", "move", GROUP_NAME, "--to", storage_holder, "--wait")
        return storage_holder

    def start_stale_node(self, owner: str, other: str) -> None:
        """Start a node with stale data alone, to check that no data is lost.

        While `other` is off, `owner` writes to the cluster database. Then `owner` also loses power, and `other` starts
        alone.
        """
        lab = self.scenario.lab
        self.say(f"{other} loses power, and then a group is created")
        lab.power_off(other)
        self.wait_until(f"{other} is declared down", lambda: self.up() == {owner})
        self.cli("group", "create", "written-while-away")

        def start() -> float:
            began_s = lab.power_off(owner)
            lab.power_on(other, program=CLI_ARGV)
            self.wait_until(
                f"{other} forms the cluster and has the group", lambda: self.scenario.serving_node() == other
            )
            return began_s

        title = f"{owner} loses power too; {other} has older data, and starts alone"
        self.step(title, start, bound_ms=MAX_COLD_START_MS)
        groups = str(self.scenario.cli_json("group", "list"))
        self.check(
            f"the group that was created while {other} was off still exists", passed="written-while-away" in groups
        )
        lab.power_on(owner, program=CLI_ARGV)

    def interrupt_storage(self) -> float:
        """Disconnect the quorum storage from both nodes, then reconnect it. Return the time of the disconnection."""
        lab = self.scenario.lab
        began_s = boot_time_s()
        for machine in lab.plan.node_machines:
            lab.set_storage(machine.name, available=False)
        self.wait_until("the quorum resource is reported as down", lambda: not self.scenario.has_voters_up(3))
        for machine in lab.plan.node_machines:
            lab.set_storage(machine.name, available=True)
        self.wait_until("the quorum resource votes again", lambda: self.scenario.has_voters_up(3))
        return began_s

    # ---------------------------------------------------------------- queries

    def holder(self) -> str:
        """Return the name of the node that controls the quorum storage."""
        return str(self.scenario.cli_json("quorum", "show")["holder"])

    def is_on_preferred_owner(self) -> bool:
        """Return True if the group is online on its preferred owner, and serves the client from there."""
        group = self.scenario.cli_json("group", "show", GROUP_NAME)
        return group["state"] == "online" and group["owner"] == self.scenario.serving_node() == self.preferred

    def up(self) -> set[str]:
        """Return the names of the nodes that are up, according to any node that responds."""
        try:
            nodes = self.scenario.cli_json("node", "list")["nodes"]
        except LabError:
            return set()
        assert isinstance(nodes, list)
        return {str(node["name"]) for node in nodes if node["state"] == "up"}

    @override
    def wait_until_all_vote(self) -> None:
        """Also forget the failures so far, which would otherwise lead to a quarantine."""
        super().wait_until_all_vote()
        self.scenario.reset_failures()
