"""Clones become cloned groups, ping becomes a check, and node attributes become labels."""

from __future__ import annotations

from pathlib import Path

import pytest
from foreign_configurations import cib, clone, from_pacemaker, primitive, values
from in_memory.command_line import command_line

from quorate.schema.configuration import Settings

pytestmark = pytest.mark.needs("ocf")

PING = clone("ping-clone", primitive("gw", "ocf:pacemaker:ping", "host_list=192.0.2.1~192.0.2.2 multiplier=100"), "")
PROXY = clone("proxy", primitive("p"), "")
WITH = '<rsc_colocation rsc="{}" with-rsc="{}" score="{}"/>'
AFTER = '<rsc_order first="{}" then="{}"/>'


def rule(start: str, *expressions: str) -> str:
    """Return a location constraint of `a`. An expression is a text such as `pingd lt 1`."""
    names = ("attribute", "operation", "value")
    words = (
        " ".join(f'{name}="{word}"' for name, word in zip(names, one.split(), strict=False)) for one in expressions
    )
    inside = "".join(f"<expression {one}/>" for one in words)
    return f'<rsc_location rsc="a"><rule boolean-op="or" {start}>{inside}</rule></rsc_location>'


def with_disks(text: str) -> str:
    for node, disk in (("n1", "ssd"), ("n2", "hdd")):
        text = text.replace(
            f'uname="{node}"/>', f'uname="{node}">{values("instance_attributes", f"disk={disk}")}</node>'
        )
    return text


@pytest.mark.parametrize(
    ("meta", "instances"), [("", "all"), ("clone-max=3", "all"), ("clone-max=2 interleave=true", 2)]
)
def test_clone_of_a_group_becomes_a_cloned_group(meta: str, instances: object) -> None:
    result = from_pacemaker(cib(clone("c", f'<group id="g">{primitive("a")}{primitive("b")}</group>', meta)))
    assert (result.configuration.groups["c"].settings, result.codes) == ({"instances": instances}, set())
    assert result.resources["b"].depends_on == "[a]"


@pytest.mark.parametrize(
    ("constraints", "needs", "codes"),
    [
        (WITH.format("a", "proxy", "INFINITY") + AFTER.format("proxy", "a"), {"a": ["proxy"]}, set()),
        (AFTER.format("proxy", "local"), {"local": ["proxy"]}, set()),
        (WITH.format("a", "proxy", 'INFINITY" with-rsc-role="Promoted'), {"a": ["proxy"]}, set()),
        (AFTER.format("local", "proxy"), {}, {"group_order"}),
        (AFTER.format("proxy", "a"), {}, {"group_order"}),
        (WITH.format("proxy", "a", "INFINITY"), {}, {"constraint_form"}),
        (WITH.format("a", "proxy", "-INFINITY"), {}, {"constraint_form"}),
        (WITH.format("proxy", "local", "INFINITY") + AFTER.format("proxy", "local"), {"proxy": ["local"]}, {"cycle"}),
    ],
)
def test_only_constraints_about_the_local_instance_require_an_instance(
    constraints: str, needs: Settings, codes: set[str]
) -> None:
    result = from_pacemaker(
        cib(primitive("a") + PROXY + clone("local", primitive("l"), "interleave=true"), constraints)
    )
    found = {name: one.settings.get("needs_instance_of") for name, one in result.configuration.groups.items()}
    assert ({name: one for name, one in found.items() if one}, result.codes) == (needs, codes)


@pytest.mark.parametrize(
    ("constraint", "is_check"),
    [
        (rule('score="-INFINITY"', "pingd not_defined", "pingd lt 1"), True),
        (rule('score="500"', "pingd gte 200"), True),
        (rule('score-attribute="pingd"', "pingd defined"), True),
        (rule('score="-INFINITY"', "pingd gt 0"), False),
        (rule('score="-INFINITY"', "pingd lt 1", "#uname eq n1"), False),
        (rule('score="-INFINITY"', "other not_defined"), False),
    ],
)
def test_rule_that_prefers_responses_to_ping_becomes_a_check(constraint: str, is_check: bool) -> None:
    result = from_pacemaker(cib(primitive("a") + PING, constraint))
    assert result.configuration.checks["gw"].settings["targets"] == ["ping://192.0.2.1", "ping://192.0.2.2"]
    assert result.configuration.groups["a"].settings == ({"needs_checks": ["gw"]} if is_check else {})
    assert (result.resources["a"].possible_owners, result.codes) == ((), {"ping" if is_check else "attribute_rule"})


@pytest.mark.parametrize(
    ("constraint", "settings", "owners"),
    [
        (rule('score="-INFINITY"', "disk ne ssd"), {"needs_labels": ["disk-ssd"]}, ()),
        (rule('score="-INFINITY"', "disk eq ssd"), {}, ("n2", "n3")),
        (rule('score="-INFINITY"', "disk not_defined"), {}, ("n1", "n2")),
        (rule('score="50"', "disk eq hdd"), {"preferred_owners": ["n2"], "auto_failback_type": 1}, ()),
    ],
)
def test_rule_about_a_node_attribute_becomes_a_label_or_a_list(
    constraint: str, settings: Settings, owners: object
) -> None:
    result, has_label = from_pacemaker(with_disks(cib(primitive("a"), constraint))), "needs_labels" in settings
    assert (result.configuration.groups["a"].settings, result.resources["a"].possible_owners) == (settings, owners)
    assert result.configuration.nodes == ({"n1": {"labels": ["disk-ssd"]}} if has_label else {})
    assert result.codes == (set() if has_label else {"rule_nodes"})


def test_cluster_accepts_cloned_groups_checks_and_the_addresses_of_clouds(tmp_path: Path) -> None:
    in_aws = primitive("vip", "ocf:heartbeat:aws-vpc-move-ip", "ip=192.0.2.8 routing_table=rtb-1,rtb-2")
    private = primitive("b", "ocf:heartbeat:IPaddr2", "ip=192.0.2.7 cidr_netmask=24")
    private += primitive("ip", "ocf:heartbeat:awsvip", "secondary_private_ip=192.0.2.7")
    in_aws += f'<group id="h">{private}</group>'
    in_azure = primitive("a", "ocf:heartbeat:IPaddr2", "ip=192.0.2.9 nic=eth0") + primitive(
        "lb", "ocf:heartbeat:azure-lb"
    )
    resources = (
        clone("proxy", primitive("p", "systemd:haproxy"), "") + PING + in_aws + f'<group id="g">{in_azure}</group>'
    )
    constraints = WITH.format("g", "proxy", "INFINITY") + rule('score="-INFINITY"', "pingd lt 1")
    result = from_pacemaker(cib(resources, constraints, nodes="node1 node2 node3"))
    assert result.codes == {"ping", "routed"}
    assert {name: one.properties for name, one in result.resources.items() if name != "p"} == {
        "vip": {"provider": "aws-route", "address": "192.0.2.8", "route_tables": ["rtb-1", "rtb-2"]},
        "vip-address": {"address": "192.0.2.8", "mode": "routed"},
        "b": {"address": "192.0.2.7", "mode": "routed"},
        "ip": {"provider": "aws-private", "address": "192.0.2.7"},
        "a": {"address": "192.0.2.9", "mode": "routed"},
        "lb": {"port": 61000},
    }
    (tmp_path / "imported.yaml").write_text(result.imported.text)
    with command_line(tmp_path) as cli:
        cli.run("apply", "-f", str(tmp_path / "imported.yaml"), "--dry-run")
