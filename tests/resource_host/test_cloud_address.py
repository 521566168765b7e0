"""The resource type Cloud Address: its rules in virtual time, and the providers' real commands against fakes."""

from __future__ import annotations

import asyncio
import os
import threading
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence

import msgspec
import pytest
from loop_clock import in_virtual_time
from real_nodes.cable import cable, run
from servers.cloud_program import ADDRESS, TOKEN, Cloud
from werkzeug.serving import make_server
from werkzeug.wrappers import Request

from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.resource_type import resolve_properties
from quorate.resources.cloud.manifest import MANIFEST, Settings
from quorate.resources.cloud.providers import PROVIDERS, CloudError, Provider
from quorate.resources.cloud.reply_route import route_replies
from quorate.resources.cloud.resource import CloudAddress
from quorate.sdk.facilities import CallEnd
from quorate.sdk.memory import MemoryContext, World

__all__ = ["cable", "in_virtual_time"]


class Commanded:
    """A resource with the provider `command`, and the cloud behind this command."""

    def __init__(self) -> None:
        self.points_here, self.obeys, self.answers = False, True, True
        self.calls: list[str] = []
        given = {"provider": "command", "address": ADDRESS, "command_line": "/bin/move"}
        self.context = MemoryContext(resolve_properties(MANIFEST, given), World(answer_call=self._answer))
        self.resource = CloudAddress(self.context)

    def _answer(self, verb: str, _: bool) -> tuple[int, bool]:
        self.calls.append(verb)
        self.points_here |= verb == "assign" and self.obeys and self.answers
        return 1 if not self.answers else 0 if verb == "assign" or self.points_here else 3, False

    @property
    def problem(self) -> str:
        assert {kind for kind, _ in self.context.failures} <= {"embedded"}, "a cloud never stops a service"
        return self.context.failures[-1][1] if self.context.failures else ""


@pytest.fixture
async def commanded(in_virtual_time: None) -> AsyncIterator[Commanded]:
    made = Commanded()
    yield made
    await made.resource.terminate()


@pytest.mark.usefixtures("in_virtual_time")
async def test_start_waits_for_a_read_and_a_stop_never_calls_the_cloud(commanded: Commanded) -> None:
    await commanded.resource.online()
    await commanded.resource.offline()
    await asyncio.sleep(600)
    assert (commanded.calls, commanded.problem, commanded.context.suspicions) == (["assign", "check"], "", [])
    assert not await commanded.resource.is_alive()


@pytest.mark.parametrize(("fault", "words"), [("obeys", "still points at another"), ("answers", "exited with code 1")])
@pytest.mark.usefixtures("in_virtual_time")
async def test_start_ends_without_the_cloud_and_the_resource_tries_on(
    commanded: Commanded, fault: str, words: str
) -> None:
    setattr(commanded, fault, False)
    await commanded.resource.online()
    assert words in commanded.context.progress[-1]
    assert commanded.context.suspicions, "so the host calls is_alive"
    assert await commanded.resource.is_alive()
    assert words in commanded.problem
    setattr(commanded, fault, True)
    await asyncio.sleep(31)
    assert (commanded.points_here, commanded.problem) == (True, "")


@pytest.mark.usefixtures("in_virtual_time")
async def test_owner_takes_the_address_back_and_warns_if_that_happens_often(commanded: Commanded) -> None:
    await commanded.resource.online()
    for number in range(3):
        assert not commanded.problem, number
        commanded.points_here = False
        await asyncio.sleep(61)
        assert commanded.points_here
    assert "somebody else moves" in commanded.problem
    assert len(commanded.context.lines) == 3
    await asyncio.sleep(700)
    assert not commanded.problem


@pytest.mark.usefixtures("in_virtual_time")
async def test_read_that_fails_is_reported_and_changes_nothing(commanded: Commanded) -> None:
    await commanded.resource.online()
    commanded.answers = False
    await asyncio.sleep(600)
    assert "cannot be asked now" in commanded.problem
    assert await commanded.resource.is_alive()
    assert (commanded.calls.count("assign"), len(commanded.calls)) == (1, 15)


# ------------------------------------------------------------------ the commands of the providers


class Served(Cloud):
    url = ""

    def values(self, machine: int, **given: PropertyValue) -> dict[str, PropertyValue]:
        own = dict.fromkeys(("endpoint", "metadata_url"), f"{self.url}/{machine}")
        return resolve_properties(MANIFEST, {"address": ADDRESS, **own, **given})

    async def provider(self, machine: int, **given: PropertyValue) -> Provider:
        async def run(words: Sequence[str], environment: Mapping[str, str]) -> CallEnd:
            keys = {"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b", "HCLOUD_TOKEN": str(given.get("token"))}
            whole = {"PATH": os.defpath, "HOME": "/nonexistent", **keys, **environment}
            pipe = asyncio.subprocess.PIPE
            process = await asyncio.create_subprocess_exec(
                *words, env=whole, stdout=pipe, stderr=asyncio.subprocess.STDOUT
            )
            output, _ = await process.communicate()
            return CallEnd(exit_code=process.returncode, output=output.decode())

        settings = msgspec.convert(self.values(machine, **given), Settings)
        made = PROVIDERS[settings.provider](settings, run)
        await made.identify()
        return made


@pytest.fixture
def cloud() -> Iterator[Served]:
    made = Served()
    server = make_server("127.0.0.1", 0, Request.application(made.answer))
    made.url = f"http://127.0.0.1:{server.server_port}"
    thread = threading.Thread(target=server.serve_forever, args=(0.02,))
    thread.start()
    yield made
    server.shutdown()
    thread.join()


@pytest.mark.needs("cloud")
async def test_hcloud_moves_a_floating_ip_and_its_errors_are_passed_on(cloud: Served) -> None:
    first, second = [await cloud.provider(machine, provider="hetzner", token=TOKEN) for machine in (1, 2)]
    assert await first.other_target() == "no server"
    await second.assign()
    assert (await first.other_target(), await second.other_target()) == ("server 2", "")
    cloud.refuses = True
    with pytest.raises(CloudError, match="locked"):
        await first.assign()
    with pytest.raises(CloudError, match="unable to authenticate"):
        await (await cloud.provider(1, provider="hetzner", token="x" * 64)).other_target()
    with pytest.raises(CloudError, match="has no Floating IP"):
        await (await cloud.provider(1, provider="hetzner", token=TOKEN, address="192.0.2.11")).other_target()
    in_network = await cloud.provider(1, provider="hetzner", token=TOKEN, address="2001:db8::5")
    assert await in_network.other_target() == "no server"


@pytest.mark.needs("cloud")
@pytest.mark.slow
async def test_aws_takes_a_private_address_from_another_machine(cloud: Served) -> None:
    cloud.owner = "2"
    provider = await cloud.provider(1, provider="aws-private", address="10.77.9.80")
    assert await provider.other_target()
    cloud.is_moving = True
    await provider.assign()
    assert "previous" in await provider.other_target(), "the API alone does not prove that traffic arrives"
    cloud.is_moving = False
    assert (await provider.other_target(), cloud.owner) == ("", "1")


async def test_aws_prefers_the_network_interface_of_the_default_route(cloud: Served) -> None:
    cloud.device_numbers = {"02:02": 2, "02:00": 0, "02:01": 1}
    assert (await cloud.provider(1, provider="aws-private", address="10.77.9.80")).second_interface is None
    del cloud.device_numbers["02:00"]
    assert (await cloud.provider(1, provider="aws-private", address="10.77.9.80")).second_interface.mac == "02:01"


@pytest.mark.root
async def test_replies_from_an_address_of_a_second_interface_leave_through_it(cloud: Served, cable) -> None:
    node, mac = cable[0].name, "02:00:00:00:00:01"
    for words in (
        f"link add second address {mac} up type veth peer name its-peer",
        "link set its-peer up",
        "address add 10.77.9.5/24 dev second",
        "address add 10.77.9.80/32 dev lo",
        f"route add default via {cable[1].own}",
    ):
        run("ip", "-n", node, *words.split())

    async def inside(words: Sequence[str], _: Mapping[str, str]) -> CallEnd:
        process = await asyncio.create_subprocess_exec(
            "ip", "-n", node, *words[1:], stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.STDOUT
        )
        output, _ = await process.communicate()
        return CallEnd(exit_code=process.returncode, output=output.decode())

    cloud.device_numbers = {mac: 1}
    provider = await cloud.provider(1, provider="aws-private", address="10.77.9.80")
    for _ in range(2):
        await route_replies(inside, "10.77.9.80", provider.second_interface)
    ask = ("ip", "route", "get", "198.51.100.7")
    assert "via 10.77.9.1 dev second" in (await inside((*ask, "from", "10.77.9.80"), {})).output
    assert "dev link0" in (await inside(ask, {})).output


@pytest.mark.needs("cloud")
@pytest.mark.slow
async def test_aws_route_names_the_source_check_as_an_obstacle(cloud: Served) -> None:
    provider = await cloud.provider(1, provider="aws-route", route_tables=["rtb-1"])
    assert "eni-1 --no-source-dest-check" in await provider.traffic_problem()


@pytest.mark.needs("cloud")
@pytest.mark.parametrize(
    ("given", "reason"),
    [
        ({"provider": "aws-route", "route_tables": ["rtb-1"], "address": "10.77.9.80"}, "inside the VPC"),
        ({"provider": "aws-private"}, "in no IPv4 subnet of this node"),
        ({"provider": "hetzner", "token": TOKEN, "metadata_url": "http://127.0.0.1:1"}, "does not respond"),
    ],
)
async def test_node_check_says_why_a_node_cannot_get_the_address(
    cloud: Served, given: dict[str, PropertyValue], reason: str
) -> None:
    installed, usable = await CloudAddress(MemoryContext(cloud.values(1, **given), World())).check_node()
    assert (installed.passed, usable.passed, reason in usable.reason) == (True, False, True), usable


@pytest.mark.needs("cloud")
@pytest.mark.slow
@pytest.mark.parametrize(
    "given", [{"provider": "hetzner", "token": TOKEN}, {"provider": "aws-route", "route_tables": ["t"]}]
)
async def test_missing_right_to_move_the_address_is_found_without_a_move(
    cloud: Served, given: dict[str, PropertyValue]
) -> None:
    provider = await cloud.provider(1, **given)
    if given["provider"] == "hetzner":
        await provider.other_target()
    assert await provider.try_rights() == ""
    cloud.may_only_read = True
    with pytest.raises(CloudError, match=r"not authorized|token is readonly"):
        await provider.try_rights()
    assert cloud.changes == []
