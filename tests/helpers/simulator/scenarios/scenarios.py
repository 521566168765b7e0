"""List scenarios that once broke the rules, or that random seeds produce too rarely (design §10).

Each scenario is a simulated cluster with faults and, if needed, a handwritten script. The scenarios are the first part
of the corpus, the collection of runs that tests repeat. If random seeds show a broken rule too rarely, a scenario
shows it.
"""

from __future__ import annotations

from collections.abc import Callable

from quorate.core.authority.timings import DEFAULT_TIMINGS, FAST_TIMINGS, WIDE_TIMINGS
from quorate.model.base import LocalValue, replace
from simulator.broken_rules.rules import BrokenRule
from simulator.options import Chaos, Fault, Options
from simulator.run import Result, run_scenario
from simulator.scenarios import heartbeat_scripts, proof_scripts, scripts, store_scripts
from simulator.world import World

Script = Callable[[World], None]


class Scenario(LocalValue):
    """Describes one scenario. `catches` lists the broken rules that the scenario must show."""

    name: str
    options: Options
    script: Script | None = None
    catches: tuple[BrokenRule, ...] = ()

    def run(self, *, broken_rule: BrokenRule | None = None, trace: bool = False) -> Result:
        """Run the scenario. If `broken_rule` is given, every node breaks this rule."""
        return run_scenario(replace(self.options, broken_rule=broken_rule), self.script, trace=trace)


BASE = Options(seed=0, nodes=3, groups=3, end_s=40.0, quiet_after_s=20.0, drift=0.01)

SCENARIOS: tuple[Scenario, ...] = (
    Scenario(
        "three of five nodes leave, the networks are cut between two and three, and the three start",
        replace(BASE, nodes=5, seed=11),
        scripts.three_of_five,
    ),
    Scenario(
        "a node starts while the coordinator's service restarts", replace(BASE, seed=12), scripts.start_during_restart
    ),
    Scenario(
        "a node is cut off, and its sentinel replaces its program shortly before the lease ends",
        replace(
            BASE,
            seed=33,
            faults=(Fault(8.0, "partition", (1,)), Fault(9.2, "replace_programs", (1,), 0.1), Fault(15.0, "heal")),
        ),
        catches=(BrokenRule.LEASE_FROM_NEXT_PROGRAM,),
    ),
    Scenario(
        "the coordinator's service hangs for 4 s",
        replace(BASE, seed=14, nothing_ends=True),
        scripts.hung_coordinator,
        catches=(BrokenRule.ACT_AFTER_RELEASE,),
    ),
    Scenario(
        "the coordinator is paused repeatedly, each time for a little less than S",
        replace(BASE, seed=25, nothing_ends=True, timings=FAST_TIMINGS, delay_s=0.02, channel_delay_s=0.02),
        scripts.short_freezes,
    ),
    Scenario(
        "the node with the leader of the database loses power",
        replace(BASE, seed=15, nothing_ends=True),
        scripts.death_and_election,
    ),
    Scenario(
        "the first election of the remaining nodes has no winner",
        replace(BASE, seed=16, timings=FAST_TIMINGS, nothing_ends=True),
        scripts.split_vote,
    ),
    Scenario(
        "an answer arrives after the node was disconnected and suspected",
        replace(BASE, seed=17),
        store_scripts.late_answer,
        catches=(BrokenRule.LEASE_FROM_RECEIPT, BrokenRule.SHORT_WAIT),
    ),
    Scenario(
        "the connection of service and sentinel breaks while a node is silent, and the node is heard again",
        replace(BASE, seed=18, channel_delay_s=0.01, timings=FAST_TIMINGS),
        store_scripts.suspected_unconfirmed,
        catches=(BrokenRule.SUSPECT_WHILE_ACKNOWLEDGED,),
    ),
    Scenario(
        "the coordinator is in the minority and its service hangs",
        replace(BASE, nodes=5, seed=20),
        scripts.minority_with_coordinator,
        catches=(BrokenRule.ACK_WITHOUT_AUTHORITY,),
    ),
    Scenario(
        "the coordinator is in the minority",
        replace(BASE, nodes=5, seed=22),
        scripts.minority,
        catches=(BrokenRule.AUTHORITY_BY_ANY_ACK,),
    ),
    Scenario(
        "a late request declares a node down that was heard again",
        replace(BASE, seed=21, chaos=Chaos(late_s=2.0), first_at_s=(0.01, 0.02, 4.0)),
        store_scripts.declaration_executes_late,
        catches=(BrokenRule.FORGET_UNKNOWN, BrokenRule.ACK_DURING_DECLARATION),
    ),
    Scenario(
        "the answer to an admission is lost, and only the admitted node reaches the database",
        replace(BASE, nodes=5, seed=23, first_at_s=(0.01, 0.02, 0.03, 6.0, 0.05)),
        store_scripts.admitted_unknown,
        catches=(BrokenRule.ADMIT_UNCOUNTED,),
    ),
    Scenario(
        "a refusal arrives after the node was admitted again, and only that node reaches the database",
        replace(BASE, nodes=5, seed=24),
        store_scripts.old_refusal,
        catches=(BrokenRule.ADOPT_OLD,),
    ),
    Scenario(
        "an operator confirms that a silent node is off",
        replace(BASE, seed=26, timings=WIDE_TIMINGS),
        scripts.confirmed_off,
        catches=(BrokenRule.CONFIRM_LIVING,),
    ),
    Scenario(
        "a virtual machine is suspended for 8 s, and its groups require a confirmation",
        replace(BASE, seed=27, required_proof="fenced"),
        proof_scripts.suspended,
        catches=(BrokenRule.IGNORE_REQUIRED_PROOF, BrokenRule.COMPARE_CLOCKS),
    ),
    Scenario(
        "a node loses power, its groups require a confirmation, and an operator confirms later",
        replace(BASE, seed=28, required_proof="fenced"),
        proof_scripts.proved_later,
        catches=(BrokenRule.IGNORE_REQUIRED_PROOF,),
    ),
    Scenario(
        "a resource does not stop, and its group stays on the node until it does",
        replace(BASE, seed=29, stop_failure_action="hold"),
        proof_scripts.stuck_stop,
        catches=(BrokenRule.IGNORE_FAILED_STOP,),
    ),
    Scenario("a resource does not stop, and is ended by force", replace(BASE, seed=30), proof_scripts.stuck_stop),
    Scenario(
        "a resource does not stop, and its node leaves the cluster",
        replace(BASE, seed=31, stop_failure_action="fence"),
        proof_scripts.stuck_stop,
    ),
    Scenario(
        "two of five nodes fail one after the other, and the expulsion limit is one",
        replace(BASE, seed=32, nodes=5, groups=5, expulsion_limit=1),
        proof_scripts.one_after_the_other,
        catches=(BrokenRule.IGNORE_EXPULSION_LIMIT,),
    ),
    Scenario(
        "all processes of a node are stopped shortly before its lease ends, and its watchdog resets it",
        replace(BASE, seed=33, required_proof="watchdog", watchdog_s=4.0),
        proof_scripts.all_stopped,
        catches=(BrokenRule.IGNORE_REQUIRED_PROOF, BrokenRule.SHORT_RESET),
    ),
    Scenario(
        "first heartbeats that were recorded before a restart are sent again",
        replace(BASE, seed=34),
        heartbeat_scripts.replayed,
        catches=(BrokenRule.FIRST_CONTACT_REPLACES,),
    ),
    Scenario(
        "heartbeats are delayed, their node loses power, and they arrive one by one",
        replace(BASE, seed=35),
        heartbeat_scripts.delayed,
        catches=(BrokenRule.DELAYED_IS_ALIVE,),
    ),
    Scenario(
        "a firewall drops all heartbeats, and a node loses power",
        replace(BASE, seed=36, nothing_ends=True),
        heartbeat_scripts.blocked,
        catches=(BrokenRule.RESIGN_TO_SILENT_NODE,),
    ),
    Scenario(
        "one port loses large packets on the network that the database uses",
        replace(BASE, seed=37, nothing_ends=True),
        heartbeat_scripts.small_packets,
        catches=(BrokenRule.LOSE_LARGE_PACKETS,),
    ),
    Scenario(
        "the clocks differ by more than S",
        replace(BASE, seed=38, nothing_ends=True, quiet_after_s=70.0, end_s=80.0),
        heartbeat_scripts.drifting,
        catches=(BrokenRule.COMPARE_CLOCKS,),
    ),
    Scenario(
        "all nodes lose power, one disk gets older data, and only one other node starts with it",
        replace(BASE, seed=39),
        store_scripts.older_disk,
        catches=(BrokenRule.VOTE_WITH_OLD_DISK,),
    ),
    Scenario(
        "a node with a copy is cut off, and the group changes from three copies to one, and then to two",
        replace(
            BASE,
            seed=41,
            groups=1,
            copies=((0.0, 3), (8.1, 1), (14.0, 2)),
            faults=(Fault(8.0, "partition", (1,)), Fault(15.0, "heal")),
        ),
        catches=(BrokenRule.FORGET_STOPPING_COPIES,),
    ),
    Scenario(
        "all nodes lose power at the same time, and start again",
        replace(BASE, seed=19, timings=DEFAULT_TIMINGS, faults=(Fault(8.0, "power_off_all", (), 2.0),)),
    ),
)
