"""The checks of `quorate validate` find each fault on the right machine, and nothing on machines without faults."""

from __future__ import annotations

from typing import Any

import pytest

from quorate.core.validation.measurements import Measurements
from quorate.core.validation.networks import common_networks
from quorate.core.validation.report import build_report
from quorate.core.validation.storage import unused_disks
from quorate.model.base import replace
from quorate.model.problems import error, warning
from quorate.schema.validation import MachineAddress, MachineInventory, NetworkMeasurement, ValidationReport

NAMES = ("n1", "n2", "n3")
NETWORKS = ("10.1.0.0/24", "10.2.0.0/24")


def address(network: str, number: int) -> MachineAddress:
    return MachineAddress(address=network.replace("0/24", str(number)), prefix_length=24, interface="eth0")


MACHINES = {
    name: MachineInventory(
        host_name=name,
        quorate="0.1.0",
        etcd="3.4.23",
        python="3.11.2",
        kernel="6.1",
        machine_id=f"id of {name}",
        addresses=tuple(address(network, number) for network in NETWORKS),
        sync_ms=2.0,
    )
    for number, name in enumerate(NAMES, start=1)
}
PATHS = {
    (sender, receiver, network): NetworkMeasurement(
        sender=sender, receiver=receiver, network=network, sent=50, received=50, round_trip_us=300, shortest_us=200
    )
    for network in NETWORKS
    for sender in NAMES
    for receiver in NAMES
    if sender != receiver
}
HOSTS = {name: tuple(one.address for one in facts.addresses) for name, facts in MACHINES.items()}


def report(
    changed: dict[str, dict[str, Any]] | None = None,
    paths: dict[tuple[str, str, str], dict[str, Any]] | None = None,
    **measured: object,
) -> ValidationReport:
    """Return the report about three machines without faults, except for these changes."""
    machines = {name: replace(facts, **(changed or {}).get(name, {})) for name, facts in MACHINES.items()}
    measured_paths = tuple(replace(path, **(paths or {}).get(key, {})) for key, path in PATHS.items())
    values = {"clocks_s": dict.fromkeys(NAMES, 0.1), "names": dict.fromkeys(NAMES, HOSTS), **measured}
    return build_report(Measurements(machines=machines, paths=measured_paths, **values), "now")


def found(given: ValidationReport) -> set[tuple[str, str, str]]:
    """Return the severity, the code and the place of each problem."""
    return {(one.severity.value, one.code, one.where) for check in given.checks for one in check.problems}


def test_status_of_the_whole_and_of_each_machine_says_what_was_found() -> None:
    completed, not_selected, failures, warnings, not_applicable = 1, 2, 4, 8, 64
    good = report()
    assert (good.status, good.successful) == (completed | not_applicable, True)
    bad = report({"n1": {"clock_synchronised": False}, "n2": {"problems": (warning("validation_two_machines"),)}})
    assert (bad.status, bad.successful) == (completed | not_applicable | warnings, True)
    bad = report({"n3": {"addresses": (replace(address(NETWORKS[0], 3), used_by="02:00"),)}}, unreachable={"n4": "off"})
    assert (bad.status, bad.successful) == (completed | not_applicable | failures, False)
    assert [machine.status & failures for machine in bad.machines] == [0, 0, failures, 0]
    assert [bool(machine.status) for machine in bad.machines] == [True, True, True, False]
    skipped = report({"n1": {"sync_ms": -1.0}})
    assert (skipped.status, skipped.successful) == (completed | not_applicable | not_selected, False)


def test_machines_without_faults_have_no_problems() -> None:
    assert found(report()) == set()


@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        ({"n2": {"etcd": "3.5.9"}}, ("warning", "validation_versions_differ", "")),
        ({"n2": {"programs": ("podman",)}}, ("warning", "validation_program_missing", "")),
        ({"n2": {"cluster": "beta"}}, ("warning", "validation_machine_is_node", "node.n2")),
        ({"n2": {"machine_id": "id of n1"}}, ("warning", "validation_machine_id_twice", "")),
        ({"n2": {"own_name_addresses": ("127.0.1.1",)}}, ("warning", "validation_name_is_loopback", "node.n2")),
        ({"n2": {"sync_ms": 250.0}}, ("warning", "validation_disk_slow", "node.n2")),
        (
            {"n2": {"addresses": (replace(address(NETWORKS[0], 2), strict_source_check=True),)}},
            ("warning", "validation_strict_source_check", "node.n2"),
        ),
    ],
)
def test_fault_of_one_machine_is_the_only_problem(
    changed: dict[str, dict[str, object]], expected: tuple[str, str, str]
) -> None:
    assert found(report(changed)) == {expected}


def test_clocks_and_names_are_compared_between_the_machines() -> None:
    assert found(report(clocks_s={"n1": 0.0, "n2": 3.0, "n3": 0.1})) == {("warning", "validation_clocks_differ", "")}
    wrong = {**dict.fromkeys(NAMES, HOSTS), "n3": {**HOSTS, "n1": ("10.9.9.9",)}}
    assert found(report(names=wrong)) == {("warning", "validation_names_not_found", "node.n3")}


def test_blocked_port_is_an_error_only_if_no_other_network_connects_the_machines() -> None:
    blocked: dict[str, object] = {"blocked_ports": ("7402/tcp",)}
    one = {("n1", "n2", NETWORKS[0]): blocked}
    assert found(report(paths=one)) == {("warning", "validation_ports_blocked", "node.n2")}
    both = {("n1", "n2", network): blocked for network in NETWORKS}
    assert found(report(paths=both)) == {("error", "validation_ports_blocked", "node.n2")}


def test_network_that_carries_nothing_is_reported_once() -> None:
    silent: dict[str, object] = {"received": 0, "round_trip_us": -1, "blocked_ports": ("7401/udp", "7400/tcp")}
    codes = {code for _, code, _ in found(report(paths={key: silent for key in PATHS if key[2] == NETWORKS[1]}))}
    assert codes == {"validation_network_down", "validation_one_network"}
    codes = {code for _, code, _ in found(report(paths=dict.fromkeys(PATHS, silent)))}
    assert codes == {"validation_no_common_network", "validation_ports_blocked"}


def test_losses_delays_and_large_packets_are_reported_for_their_path() -> None:
    key, other = ("n1", "n3", NETWORKS[0]), ("n1", "n2", NETWORKS[0])
    assert found(report(paths={key: {"received": 45}})) == {("warning", "validation_packets_lost", "node.n3")}
    assert found(report(paths={key: {"large_arrive": False}})) == {
        ("error", "validation_large_packets_lost", "node.n3")
    }
    assert found(report(paths={key: {"round_trip_us": 900_000}, other: {"round_trip_us": 800_000}})) == {
        ("warning", "validation_round_trip_long", "node.n3")
    }


def test_network_of_containers_inside_each_machine_connects_nobody() -> None:
    inside = MachineAddress(address="172.17.0.1", prefix_length=16, interface="docker0")
    machines = {name: replace(facts, addresses=(*facts.addresses, inside)) for name, facts in MACHINES.items()}
    assert common_networks(machines).keys() == set(NETWORKS)


def test_lock_that_keeps_another_machine_out_is_no_problem_and_every_other_outcome_is() -> None:
    locks = {"n2": {"/shared": "refused"}, "n3": {"/shared": "refused"}}
    assert found(report(locks=locks)) == set()
    locks = {"n2": {"/shared": "taken"}, "n3": {"/shared": "other_folder"}}
    assert found(report(locks=locks)) == {
        ("error", "validation_lock_not_shared", "node.n2"),
        ("error", "validation_directory_not_shared", "node.n3"),
    }


def test_every_machine_must_check_the_shared_storage_and_see_the_disk_that_the_cluster_uses() -> None:
    seen: dict[str, dict[str, object]] = {name: {"storage": {"/dev/a": "5f"}} for name in NAMES}
    assert found(report(seen, storage={"/dev/a": ""})) == set()
    assert found(report({**seen, "n2": {}}, storage={"/dev/a": ""})) == {
        ("error", "validation_storage_not_checked", "node.n2")
    }
    nodes: dict[str, dict[str, object]] = {name: {"cluster": "alpha"} for name in ("n1", "n2")}
    cluster: dict[str, Any] = {"cluster": "alpha", "votes": 2, "joining": {"n3": ()}, "storage": {"/dev/a": "5f"}}
    assert found(report({**nodes, "n3": seen["n3"]}, **cluster)) == set()
    assert found(report({**nodes, "n3": {"storage": {"/dev/a": "60"}}}, **cluster)) == {
        ("error", "validation_disk_not_shared", "node.n3")
    }


def test_reservation_must_keep_all_other_machines_out() -> None:
    disks: dict[str, dict[str, Any]] = {name: {"disks": {"/dev/a": ""}} for name in NAMES}
    trials = {"n1": {"/dev/a": "held"}, "n2": {"/dev/a": "refused"}, "n3": {"/dev/a": "refused"}}
    assert found(report(disks, reservations=trials)) == set()
    assert found(report(disks, reservations={**trials, "n2": {"/dev/a": "taken"}, "n3": {}})) == {
        ("error", "validation_reservation_taken", "node.n2"),
        ("error", "validation_disk_not_shared", "node.n3"),
    }
    disks["n2"] = {"disks": {"/dev/a": "it is mounted"}}
    assert unused_disks([replace(MACHINES[name], **disks[name]) for name in NAMES]) == ()
    untried = report(disks, reservations={name: {} for name in NAMES})
    assert found(untried) == {("warning", "validation_reservation_not_tried", "")}
    assert found(report(disks)) == set(), "nobody wanted to try it"


def test_machines_at_two_sites_need_a_third_site() -> None:
    far: dict[tuple[str, str, str], dict[str, object]] = {
        path: {"round_trip_us": 4000, "shortest_us": 3900} for path in PATHS if "n3" in path[:2]
    }
    assert found(report(paths=far)) == {("warning", "validation_two_sites", "")}
    (advice,) = (problem for check in report(paths=far).checks for problem in check.problems)
    assert "n1, n2; and n3" in advice.what
    assert found(report(paths={path: {"round_trip_us": 4000, "shortest_us": 3900} for path in PATHS})) == set(), (
        "three sites"
    )


@pytest.mark.parametrize(
    "measured", [{"round_trip_us": 4000}, {"received": 0, "round_trip_us": -1, "shortest_us": -1}], ids=["busy", "mute"]
)
def test_machine_that_responds_late_or_never_is_no_second_site(measured: dict[str, object]) -> None:
    paths = {path: measured for path in PATHS if "n3" in path[:2]}
    assert ("warning", "validation_two_sites", "") not in found(report(paths=paths))


def test_nothing_is_said_about_machines_that_have_not_responded() -> None:
    given = build_report(Measurements(machines={}, unreachable={"n1": "no route to host"}), "now")
    assert [check.result for check in given.checks] == ["failed", *["not_run"] * 7]


def test_new_machine_without_a_response_is_no_fault_of_the_networks_of_the_cluster() -> None:
    nodes = {name: replace(facts, cluster="alpha") for name, facts in MACHINES.items()}
    cluster: dict[str, Any] = {"cluster": "alpha", "joining": {"n9": ()}, "unreachable": {"n9": "unknown host"}}
    given = build_report(Measurements(machines=nodes, logins={"n9": "root@n9"}, **cluster), "now")
    (problem,) = (problem for check in given.checks for problem in check.problems)
    assert "ssh root@n9 quorate" in problem.remedy


def test_report_names_the_node_whose_etcd_member_gives_no_speed() -> None:
    nodes: dict[str, dict[str, object]] = {name: {"cluster": "alpha"} for name in ("n1", "n2", "n3")}
    nodes["n2"]["sync_ms"] = -1.0
    (storage,) = (one for one in report(nodes, cluster="alpha", votes=3).checks if one.area == "storage")
    assert storage.found.endswith("2.0 ms on n3; no etcd member reports about its disk on n2")


def test_new_machine_is_judged_together_with_the_nodes_of_the_cluster_that_it_wants_to_join() -> None:
    nodes: dict[str, dict[str, object]] = {"n1": {"cluster": "alpha", "sync_ms": -1.0}, "n2": {"cluster": "alpha"}}
    cluster: dict[str, Any] = {"cluster": "alpha", "votes": 2, "joining": {"n3": ()}}
    good = report(nodes, **cluster)
    assert (found(good), good.successful) == (set(), True)
    assert "would accept n3" in good.checks[0].found
    assert "3 votes and survives the loss of 1 of them at once (now: 0)" in good.checks[-2].found
    refused = {**cluster, "joining": {"n3": (error("too_many_nodes", maximum=64),)}}
    blocked: dict[tuple[str, str, str], dict[str, object]] = {
        ("n1", "n3", network): {"blocked_ports": ("7401/udp",)} for network in NETWORKS
    }
    assert found(report({**nodes, "n3": {"cluster": "beta"}}, blocked, **refused)) == {
        ("warning", "validation_machine_is_node", "node.n3"),
        ("error", "too_many_nodes", "node.n3"),
        ("error", "validation_ports_blocked", "node.n3"),
    }
