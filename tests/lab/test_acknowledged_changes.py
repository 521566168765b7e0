"""With the default settings, Redis loses at most its last 3 s, and no only copy of a database is overwritten."""

from __future__ import annotations

import random
import time
from typing import override

import pytest
from promises import check_nothing_lost
from real_nodes.made_labs import namespaced

from lab.test_replicated_database import ADDRESS, COMMANDS, OPTIONS, answer_of, primary_of, shell_on
from quorate.lab.scenario import CLI_ARGV, Scenario
from quorate.lab.type_check.replicas import ClientCommands, FaultInjector, WriteLoad
from quorate.model.base import decode, encode
from quorate.schema.objects import ReplicationView

pytestmark = [pytest.mark.root, pytest.mark.soak]

TIMEOUT_S = 120.0
MAX_LOSS_S = 3.0
PROPERTIES = [word for word in OPTIONS if word != "--set"]
CLIENT = "REDISCLI_AUTH=word timeout 5 redis-cli -e -h $ADDRESS"
REDIS_COMMANDS = ClientCommands(write=f"{CLIENT} SADD written $NUMBER", read=f"{CLIENT} SMEMBERS written")


class TimedNumbers(set[int]):
    """Acknowledged numbers, with the time of each acknowledgement."""

    def __init__(self) -> None:
        self.at_s = dict[int, float]()

    @override
    def add(self, element: int) -> None:
        self.at_s[element] = time.monotonic()
        super().add(element)


def roles(scenario: Scenario) -> dict[str, str]:
    found = decode(encode(scenario.cli_json("replica", "list", "db")), ReplicationView)
    return {one.node: one.role for one in found.replicas}


def cut_off_replicas(scenario: Scenario, node: str, port: int) -> None:
    """Drop the packets of the replicas, until the node loses power."""
    rule = f"ip daddr != {{ {ADDRESS}, 127.0.0.1 }} tcp dport {port} drop"
    shell_on(scenario, node, f"nft 'table ip test {{ chain input {{ type filter hook input priority 0; {rule}; }}; }}'")


def wait_until_alone(scenario: Scenario) -> None:
    scenario.wait_until("the primary is alone", lambda: "complete" not in roles(scenario).values(), TIMEOUT_S)


def wait_until_a_person_could_accept_a_loss(trial: FaultInjector, scenario: Scenario) -> None:
    scenario.wait_until(
        "the group waits", lambda: "--accept-loss" in str(scenario.cli_json("explain", "group", "db")), TIMEOUT_S
    )
    print(trial.explain())


@pytest.mark.needs("redis")
def test_redis_loses_at_most_its_last_seconds() -> None:
    with namespaced("redis-loss", 3) as scenario:
        lab, trial = scenario.lab, FaultInjector(scenario, "db", random.Random(1))
        scenario.allow_repeated_failures()
        shell_on(scenario, 1, "printf word > /run/password")
        add = ("add", "db", "--redis", "--secret-file", "password=/run/password", "--address", f"{ADDRESS}/24")
        scenario.cli(1, *add, "acceptable_loss=any")  # version 2.0 stored that in every Redis
        clients, acknowledged = WriteLoad(lab, REDIS_COMMANDS, ADDRESS), TimedNumbers()
        clients.acknowledged = acknowledged

        def check(what: str, allowed_s: float = MAX_LOSS_S) -> None:
            assert clients.can_write(), trial.explain()
            lost = clients.lost_writes()
            times = [acknowledged.at_s[number] for number in lost]
            span_s = max(times, default=0) - min(times, default=0)
            print(f"{what}: lost {len(lost)} of {len(acknowledged)} writes, which span {span_s:.2f} s")
            check_nothing_lost([at_s for at_s in times if at_s <= max(times) - allowed_s])
            clients.forget(lost)

        with clients:
            trial.wait_for_replicas()
            with trial.failures["the group moves"]():
                check("move", allowed_s=0)
            trial.wait_for_replicas()
            with trial.failures["the primary loses power"]():
                check("power loss")

            trial.wait_for_replicas()
            alone = str(primary_of(scenario))
            cut_off_replicas(scenario, alone, 16379)
            wait_until_alone(scenario)
            until_s = time.monotonic() + 3 * MAX_LOSS_S
            while time.monotonic() < until_s:
                assert clients.can_write()
            lab.power_off(alone)
            wait_until_a_person_could_accept_a_loss(trial, scenario)
            lab.power_on(alone, CLI_ARGV)
            check("power loss of a primary without replicas")

            trial.wait_for_replicas()
            alone = str(primary_of(scenario))
            others = [machine.name for machine in lab.plan.node_machines if machine.name != alone]
            for node in others:
                lab.freeze(node, "etcd")
            cut_off_replicas(scenario, alone, 16379)
            write = "REDISCLI_AUTH=word redis-cli SET probe 1"
            scenario.wait_until("writes fail", lambda: "NOREPLICAS" in shell_on(scenario, alone, write), TIMEOUT_S)
            lab.power_off(alone)
            for node in others:
                lab.unfreeze(node)
            check("loss of the replicas and then of the primary, without the cluster database")
            lab.power_on(alone, CLI_ARGV)
            trial.wait_for_replicas()
            check("return of the stale node", allowed_s=0)


@pytest.mark.needs("postgresql")
def test_only_copy_of_commits_stays_until_a_person_discards_it() -> None:
    with namespaced("only-copy", 3) as scenario:
        lab, trial = scenario.lab, FaultInjector(scenario, "db", random.Random(1))
        scenario.allow_repeated_failures()
        scenario.cli(1, "add", "db", "--postgresql", "--address", f"{ADDRESS}/24", "--preferred", "node1", *PROPERTIES)

        def discard(node: str) -> None:
            scenario.wait_until(f"{node} has diverged", lambda: roles(scenario)[node] == "diverged", TIMEOUT_S)
            command = f"quorate replica rebuild db --node {node}"
            assert command in shell_on(scenario, 2, f"{' '.join(CLI_ARGV)} status || true")
            scenario.cli(2, *command.split()[1:], "--wait")
            trial.wait_for_replicas()

        with WriteLoad(lab, COMMANDS, ADDRESS) as clients:
            trial.wait_for_replicas()
            cut_off_replicas(scenario, "node1", 5432)
            wait_until_alone(scenario)
            assert clients.can_write()
            lab.power_off(1)
            wait_until_a_person_could_accept_a_loss(trial, scenario)
            scenario.cli(2, "node", "confirm-off", "node1", "--yes")
            scenario.cli(2, "group", "start", "db", "--accept-loss", "--wait")
            assert clients.can_write()
            given_up = clients.lost_writes()
        assert given_up

        lab.power_on(1, CLI_ARGV)
        select = "SELECT number FROM written"
        scenario.wait_until("node1 can be read", lambda: "psql:" not in answer_of(scenario, 1, select), TIMEOUT_S)
        scenario.cli(2, "group", "move", "db", "--wait")
        print(shell_on(scenario, 2, f"{' '.join(CLI_ARGV)} status || true"), scenario.cli(2, "replica", "list", "db"))
        check_nothing_lost(given_up - {int(number) for number in answer_of(scenario, 1, select).split()})
        discard("node1")

        # The resource is created again, from a node that lacks the last commit.
        scenario.cli(2, "group", "move", "db", "--to", "node1", "--wait")
        trial.wait_for_replicas()
        scenario.cli(2, "resource", "set", "db/server", "--possible-owner", "node1,node3")
        scenario.wait_until("node2 has no replica", lambda: "node2" not in roles(scenario), TIMEOUT_S)
        scenario.wait_until("node2 has stopped", lambda: "refused" in answer_of(scenario, 2, "SELECT"), TIMEOUT_S)
        assert answer_of(scenario, 1, "CREATE TABLE newest ()") == ""
        scenario.cli(2, "group", "delete", "--stop", "db", "--yes")
        add = ("add", "db", "--postgresql", "--address", f"{ADDRESS}/24", *PROPERTIES, "take_over=true")
        scenario.cli(2, *add, "--possible-owner", "node2")
        for resource in ("db/address", "db/server"):
            scenario.cli(2, "resource", "set", resource, "--possible-owner", "any")
        scenario.wait_until("the others wait", lambda: [*roles(scenario).values()].count("diverged") == 2, TIMEOUT_S)
        assert "does not exist" in answer_of(scenario, 2, "TABLE newest")

        scenario.cli(2, "group", "stop", "db", "--wait")
        scenario.cli(2, "replica", "adopt", "db", "--node", "node1", "--yes")
        scenario.cli(2, "group", "start", "db", "--wait")
        assert answer_of(scenario, 1, "TABLE newest") == ""
        discard("node3")
