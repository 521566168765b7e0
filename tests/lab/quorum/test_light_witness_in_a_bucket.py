"""Two real nodes whose light witness is in an object store."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from in_soak import variant
from real_nodes.made_labs import quorate, quorate_output, shown
from real_nodes.under_watch import until
from servers.object_servers import ObjectServers, running_servers, write_credentials

from quorate.lab.cluster import Lab
from quorate.lab.scenario import CLI_ARGV

pytestmark = [pytest.mark.etcd, pytest.mark.needs("azurite")]

TIMEOUT_S = 60.0
DONE, EXISTS = 0, 2
"""Exit statuses of `group create`. The group exists if an earlier attempt with an unknown outcome has made it."""


@pytest.fixture(scope="module")
def servers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ObjectServers]:
    with running_servers(tmp_path_factory.mktemp("servers")) as running:
        yield running


@pytest.fixture(scope="module")
def lab(two_nodes: Lab) -> Lab:
    """Two nodes that vote. Later tests add a light witness."""
    return two_nodes


def margin(lab: Lab, number: int) -> tuple[int, int]:
    """Return the votes needed and the further losses that the cluster survives; zeros while votes change."""
    quorum = shown(lab, "quorum", "show", on=number)
    return (quorum["needed"], quorum["further_losses"]) if quorum.get("settled") else (0, 0)


def give_credentials(lab: Lab) -> None:
    for machine in lab.plan.node_machines:
        settings = next((lab.directory / machine.name).rglob("node.toml"))
        write_credentials(settings.with_name("light-witness.toml"))


@pytest.fixture(scope="module")
def beside_a_bucket(lab: Lab, servers: ObjectServers) -> Lab:
    """The same two nodes, with a light witness in a bucket."""
    give_credentials(lab)
    quorate_output(
        lab, 1, "quorum", "set", "light_witness", "--s3", servers.address("s3", "c"), "--wait", "--timeout", "50"
    )
    return lab


def test_invalid_light_witness_settings_are_refused_and_change_nothing(lab: Lab, servers: ObjectServers) -> None:
    for words, code in (
        (("--s3", servers.address("s3", "c")), "light_credentials_missing"),
        (("--s3", "s3://B?key=secret"), "light_address"),
        (("--share", "relative"), "light_address_relative"),
        (("--share", "/nowhere/at/all"), "witness_share_missing"),
        (("--directory", "/srv"), "quorum_storage_unfit"),
        ((), "light_witness_missing"),
        (("--share", "/srv", "--s3", servers.address("s3", "c")), "quorum_storage_twice"),
    ):
        refused = quorate(lab, 1, "quorum", "set", "light_witness", *words)
        assert (refused.returncode, code in refused.stderr) == (2, True), refused.stderr
    quorum = shown(lab, "quorum", "show")
    assert (quorum["model"], quorum["kind"]) == ("node_majority", "")


@pytest.mark.shows("light_witness")
def test_one_node_starts_alone_when_the_record_in_the_bucket_allows_it(beside_a_bucket: Lab) -> None:
    lab = beside_a_bucket
    until("node2 knows the witness, too", lambda: margin(lab, 2) == (2, 1), TIMEOUT_S)
    for node in (1, 2):
        lab.power_off(node)
    lab.power_on(2, CLI_ARGV)  # the record names both: the first one to start may go on alone
    until("node2 goes on alone", lambda: margin(lab, 2) == (1, 0), TIMEOUT_S)
    until(
        "it writes", lambda: quorate(lab, 2, "group", "create", "written-alone").returncode in {DONE, EXISTS}, TIMEOUT_S
    )
    lab.power_on(1, CLI_ARGV)
    until("either may continue alone", lambda: margin(lab, 1) == (2, 1), TIMEOUT_S)
    assert "written-alone" in quorate_output(lab, 1, "group", "list")


@variant
def test_light_witness_can_move_to_another_object_store_while_nodes_run(
    beside_a_bucket: Lab, servers: ObjectServers
) -> None:
    lab = beside_a_bucket
    until("node2 knows it, too", lambda: margin(lab, 2) == (2, 1), TIMEOUT_S)
    address = servers.address("azure", "c")
    in_use = quorate(lab, 2, "quorum", "set", "light_witness", "--azure", address)
    assert (in_use.returncode, "quorum_storage_in_use" in in_use.stderr) == (2, True), in_use.stderr
    quorate_output(lab, 2, "quorum", "set", "node_majority", "--wait", "--timeout", "50")
    quorate_output(lab, 2, "quorum", "set", "light_witness", "--azure", address, "--wait", "--timeout", "50")
    assert margin(lab, 1) == (2, 1)
