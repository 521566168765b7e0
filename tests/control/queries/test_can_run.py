"""The responses of the nodes about a new resource, as one sentence for each thing that the resource needs."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from in_memory.commands_run import make_group, run
from in_memory.node_in_memory import NodeInMemory, faces_world

from quorate.control.groups.resource_definition import create_resource
from quorate.control.queries.resource_preflight import build_preflight_request, merge_preflight_results
from quorate.model import keys
from quorate.model.cluster.membership import MemberRecord
from quorate.model.problems import Refused
from quorate.model.resources.node_check import NodeCheck, PreflightRequest, PreflightResult
from quorate.model.resources.properties import PropertyValue
from quorate.schema.preflight import ResourcePreflightRequest
from quorate.schema.resources import NewResource

PROGRAM = ResourcePreflightRequest(type="generic_application", properties={"command_line": "/opt/shop", "user": "root"})
HAS = PreflightResult(checks=(NodeCheck(code="program_installed", words="/opt/shop is installed", passed=True),))
LACKS = PreflightResult(checks=(NodeCheck(code="program_installed", words="/opt/shop is installed", passed=False),))
BROKEN = PreflightResult(
    checks=(NodeCheck(code="program_installed", words="/opt/shop is installed", passed=False, reason="it is empty"),)
)
NO_TYPE = PreflightResult(unusable="old")


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        yield made


@pytest.mark.parametrize(
    ("answers", "said"),
    [
        ((HAS, HAS, HAS), ["/opt/shop is installed on all 3 nodes that are up"]),
        ((HAS,), ["/opt/shop is installed on the only node that is up"]),
        ((HAS, HAS, LACKS), ["/opt/shop is installed on 2 of the 3 nodes that are up, not on node3"]),
        (
            (LACKS, HAS, BROKEN),
            ["/opt/shop is installed on 1 of the 3 nodes that are up, not on node1 and node3 (it is empty)"],
        ),
        ((BROKEN, LACKS), ["/opt/shop is not installed on any node that is up (it is empty)"]),
        ((HAS, None, LACKS), ["/opt/shop is installed on 1 of the 2 nodes that have responded, not on node3"]),
        (
            (HAS, HAS, NO_TYPE),
            [
                "the resource type generic_application can be used on 2 of the 3 nodes that are up, not on node3 (old)",
                "/opt/shop is installed on 2 of the 3 nodes that are up",
            ],
        ),
        ((PreflightResult(),), ["the resource type generic_application can be used on the only node that is up"]),
        ((None,), []),
    ],
)
async def test_sentence_says_on_which_nodes_something_is_missing(
    world: NodeInMemory, answers: tuple[PreflightResult | None, ...], said: list[str]
) -> None:
    question, _ = build_preflight_request(world, PROGRAM)
    shown = merge_preflight_results(world, PROGRAM, question, dict(enumerate(answers, 1)))
    assert [check.what for check in shown.checks] == said
    assert shown.unreachable == tuple(f"node{node}" for node, answer in enumerate(answers, 1) if answer is None)


@pytest.mark.parametrize(
    ("words", "said"),
    [
        ("PostgreSQL can use /data", "PostgreSQL cannot use /data on any node that is up"),
        ("the user ann exists", "the user ann does not exist on any node that is up"),
        ("there is a route to 192.0.2.7", "there is no route to 192.0.2.7 on any node that is up"),
        ("the printer has paper", 'the check "the printer has paper" fails on every node that is up'),
    ],
)
async def test_check_that_fails_on_all_nodes_is_said_with_not(world: NodeInMemory, words: str, said: str) -> None:
    question, _ = build_preflight_request(world, PROGRAM)
    answer = PreflightResult(checks=(NodeCheck(code="some", words=words, passed=False),))
    assert [check.what for check in merge_preflight_results(world, PROGRAM, question, {1: answer}).checks] == [said]


async def test_only_possible_owners_that_are_up_are_asked_and_never_get_secrets(world: NodeInMemory) -> None:
    await world.put((keys.member_key(2), MemberRecord(node=2, state="down", incarnation="2.a")))
    secret: dict[str, PropertyValue] = {**PROGRAM.properties, "secret_environment": ["PASSWORD=x"]}
    question, asked = build_preflight_request(world, ResourcePreflightRequest(type=PROGRAM.type, properties=secret))
    assert [node.name for node in asked] == ["node1", "node3"]
    assert "secret_environment" not in question.properties
    assert question.properties["working_directory"] == "/", "the type gets its defaults"
    chosen = ResourcePreflightRequest(type=PROGRAM.type, properties=secret, possible_owners=("node2", "node3"))
    assert [node.name for node in build_preflight_request(world, chosen)[1]] == ["node3"]
    with pytest.raises(Refused, match="no node"):
        build_preflight_request(
            world, ResourcePreflightRequest(type=PROGRAM.type, properties=secret, possible_owners=("nobody",))
        )


@pytest.mark.parametrize(
    ("address", "owner"),
    [
        ("192.0.2.7", "the resource web-address of the group web"),
        ("127.0.1.2", "node2"),
        ("192.0.2.8", ""),
    ],
)
async def test_address_that_the_cluster_uses_itself_is_taken_even_if_it_is_offline(
    world: NodeInMemory, address: str, owner: str
) -> None:
    await make_group(world)
    taken = NewResource(
        name="web-address",
        group="web",
        type="ip_address",
        properties={"address": "192.0.2.7", "prefix_length": 24},
    )
    await run(world, lambda view, context: create_resource(view, taken, context))
    free = NodeCheck(code="address_free", words="it is free", passed=True, property="address", is_shared=True)
    link = NodeCheck(code="interface_exists", words="a link exists", passed=True, property="address")
    request = ResourcePreflightRequest(type="IP Address", properties={"Address": address, "prefix_length": 24})
    question, _ = build_preflight_request(world, request)
    shown = merge_preflight_results(world, request, question, {1: PreflightResult(checks=(link, free))})
    assert [(check.passed, check.what) for check in shown.checks] == [
        (True, "a link exists on the only node that is up"),
        (False, f"the address {address} already belongs to {owner}") if owner else (True, "it is free"),
    ]


async def test_one_node_that_notices_a_foreign_address_is_enough(world: NodeInMemory) -> None:
    def answer(reason: str) -> PreflightResult:
        check = NodeCheck(
            code="address_free", words="it is free", passed=not reason, reason=reason, property="a", is_shared=True
        )
        return PreflightResult(checks=(check,))

    question = PreflightRequest(type="generic_application")
    shown = merge_preflight_results(
        world, PROGRAM, question, {1: answer(""), 2: answer("it is used by 02:00:00:00:00:01")}
    )
    (check,) = shown.checks
    assert (check.passed, check.failed_on, check.what) == (False, ("node2",), "it is used by 02:00:00:00:00:01")
