"""A fence device of Pacemaker fences the same nodes by the same plugs in the same order, or is not carried over."""

from __future__ import annotations

import pytest
from foreign_configurations import Result, cib, clone, from_pacemaker, primitive

pytestmark = pytest.mark.needs("ocf")


def device(name: str, given: str, agent: str = "fence_virsh", meta: str = "") -> str:
    return primitive(name, f"stonith:{agent}", given, meta)


def levels(*found: str) -> str:
    """Return a topology for texts such as `n1 2 a,b`: the node, the number of the level, and its devices."""
    parts = (one.split() for one in found)
    inside = "".join(f'<fencing-level target="{node}" index="{at}" devices="{ids}"/>' for node, at, ids in parts)
    return f"<fencing-topology>{inside}</fencing-topology>"


def plugs(result: Result) -> dict[str, tuple[int, dict[str, str]]]:
    return {
        name: (int(str(one.settings.get("level", 1))), one.plugs)
        for name, one in result.configuration.fence_devices.items()
    }


@pytest.mark.parametrize(
    "given",
    [
        "",
        "port=n1",
        "port=n1 pcmk_host_list=n1,n2",
        "port=7 pcmk_host_map=n1:8",
        "port=7 plug=8 pcmk_host_list=n1",
        "pcmk_host_map=n1:1,n2:2",
        "pcmk_host_map=n1:1;n1:2",
        "pcmk_host_list=n1 pcmk_host_argument=uuid",
        "pcmk_host_list=stranger",
    ],
)
def test_a_device_is_left_out_if_its_nodes_or_plugs_would_have_to_be_guessed(given: str) -> None:
    result = from_pacemaker(cib(device("f", given)))
    assert (plugs(result), result.codes) == ({}, {"fence_plugs"})


@pytest.mark.parametrize(
    ("given", "wanted"),
    [
        ("pcmk_host_list=n1~N2", {"n1": "n1", "n2": "N2"}),
        ("pcmk_host_list=n1 port=vm-1", {"n1": "vm-1"}),
        ("pcmk_host_map=n1:1,2;n2=3 pcmk_host_list=n3", {"n1": "1,2", "n2": "3", "n3": "n3"}),
    ],
)
def test_a_device_gets_the_plugs_that_pacemaker_would_give_to_its_agent(given: str, wanted: dict[str, str]) -> None:
    result = from_pacemaker(cib(device("f", given)))
    assert (plugs(result), result.codes) == ({"f": (1, wanted)}, set())


def test_devices_without_levels_stay_alternatives() -> None:
    devices = device("a", "pcmk_host_list=n1") + device("b", "pcmk_host_list=n2") + device("c", "pcmk_host_list=n1,n2")
    assert {name: level for name, (level, _) in plugs(from_pacemaker(cib(devices))).items()} == {"a": 1, "b": 1, "c": 2}


def test_a_device_keeps_its_level_for_each_node_and_fences_no_node_whose_levels_lack_it() -> None:
    devices = device("a", "pcmk_host_list=n1,n2,n3") + device("b", "pcmk_host_list=n1,n2,n3")
    result = from_pacemaker(cib(devices, more=levels("n1 1 a,b", "n2 1 b", "n2 2 a", "n3 1 b")))
    assert plugs(result) == {
        "a-level-1": (1, {"n1": "n1"}),
        "a-level-2": (2, {"n2": "n2"}),
        "b": (1, {"n1": "n1", "n2": "n2", "n3": "n3"}),
    }
    assert result.codes == {"fence_unused"}


@pytest.mark.parametrize(
    "topology",
    [
        levels("n1 1 left,right"),
        '<fencing-topology><fencing-level target-pattern="n.*" index="1" devices="left,other"/></fencing-topology>',
    ],
)
def test_one_of_two_power_supplies_never_becomes_a_level_of_its_own(topology: str) -> None:
    devices = device("left", "pcmk_host_map=n1:1") + device("right", "", "external/pdu")
    result = from_pacemaker(cib(devices, more=topology))
    assert (plugs(result), result.codes) == ({}, {"fence_agent", "fence_level", "fence_unused"})


def test_devices_in_clones_and_groups_are_devices_and_no_resources() -> None:
    in_group = f'<group id="g">{device("b", "pcmk_host_list=n2")}{primitive("r")}</group>'
    ban = '<rsc_location id="l" rsc="c" node="n1" score="-INFINITY"/>'
    result = from_pacemaker(cib(clone("c", device("a", "pcmk_host_list=n1"), "clone-max=3") + in_group, ban))
    assert ([*plugs(result)], [*result.resources], result.codes) == (["a", "b"], ["r"], set())


@pytest.mark.parametrize(
    ("agent", "meta", "options", "code"),
    [
        ("fence_virsh", "target-role=Stopped", "", "fence_off"),
        ("fence_virsh", "", "fencing-enabled=false", "fence_off"),
        ("fence_scsi", "", "", "fence_needs_pacemaker"),
        ("fence_brocade", "provides=unfencing", "", "fence_needs_pacemaker"),
    ],
)
def test_a_device_that_is_switched_off_or_needs_unfencing_is_left_out(
    agent: str, meta: str, options: str, code: str
) -> None:
    result = from_pacemaker(cib(device("f", "pcmk_host_list=n1", agent, meta), options=options))
    assert (plugs(result), result.codes) == ({}, {code})


@pytest.mark.parametrize(("hosts", "proof"), [("n1,n2,n3", "fenced"), ("n1,n2", None)])
def test_groups_wait_for_fencing_as_before_or_the_report_says_why_not(hosts: str, proof: str | None) -> None:
    result = from_pacemaker(cib(device("f", f"pcmk_host_list={hosts}") + primitive("r")))
    assert result.configuration.groups["r"].settings.get("required_proof") == proof
    assert [one.code for one in result.imported.not_carried_over] == ([] if proof else ["import_unfenced"])


@pytest.mark.parametrize("agent", ["fence_kdump", "fence_heuristics_ping", "fence_dummy", "fence_ifmib"])
def test_an_agent_that_switches_no_machine_off_gives_no_proof(agent: str) -> None:
    weak = device("weak", "pcmk_host_list=n1,n2,n3", agent) + primitive("r")
    result = from_pacemaker(cib(weak))
    assert (plugs(result), result.codes, result.configuration.groups["r"].settings) == ({}, {"fence_no_power"}, {})
    both = cib(weak + device("power", "pcmk_host_list=n1"), more=levels("n1 1 weak", "n1 2 power"))
    assert plugs(from_pacemaker(both)) == {"power": (2, {"n1": "n1"})}


def test_a_device_loses_the_method_that_confirms_a_reboot_too_early() -> None:
    result = from_pacemaker(cib(device("f", "pcmk_host_list=n1 ip=10.0.9.1 method=cycle", "fence_ipmilan")))
    assert result.configuration.fence_devices["f"].parameters == {"ip": "10.0.9.1"}
    assert result.codes == {"fence_method_unsafe"}


@pytest.mark.parametrize(("fenced", "code"), [("n1,n2", "fenced_pair"), ("n1", "witness")])
def test_a_fenced_pair_is_proposed_only_if_both_nodes_have_a_device(fenced: str, code: str) -> None:
    result = from_pacemaker(cib(device("f", f"pcmk_host_list={fenced}"), nodes="n1 n2"))
    assert result.codes & {"fenced_pair", "witness"} == {code}


@pytest.mark.parametrize(("policy", "code"), [("freeze", "freeze"), ("ignore", "quorum_policy")])
def test_quorum_policy_is_reported_and_leaves_the_file_fit_for_a_new_cluster(policy: str, code: str) -> None:
    resources = device("f", "pcmk_host_list=n1,n2,n3")
    result = from_pacemaker(cib(resources, options=f"no-quorum-policy={policy}"))
    assert (result.codes, result.configuration) == ({code}, from_pacemaker(cib(resources)).configuration)


@pytest.mark.parametrize(
    "options",
    [
        "stonith-enabled=true stonith-action=off stonith-timeout=90s",
        "fencing-enabled=true fencing-action=off fencing-timeout=90s",
        "stonith-enabled=false stonith-timeout=20s fencing-enabled=true fencing-action=off fencing-timeout=90s",
    ],
)
def test_options_count_under_their_old_and_new_names(options: str) -> None:
    result = from_pacemaker(cib(device("f", "pcmk_host_list=n1,n2,n3"), options=options))
    settings = result.configuration.fence_devices["f"].settings
    assert (settings.get("action", "off"), settings["timeout_s"], result.codes) == ("off", 90, set())
