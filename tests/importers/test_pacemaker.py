"""A configuration of Pacemaker becomes a configuration file with the same meaning, or the report says what differs."""

from __future__ import annotations

import pytest
from foreign_configurations import USUAL_CIB, cib, clone, from_pacemaker, installed_type, primitive, values

from quorate.api.handlers.configuration_input import read_configuration
from quorate.importers.pacemaker import import_pacemaker
from quorate.model.problems import Refused

pytestmark = pytest.mark.needs("ocf")

WANTED = """
groups:
  slow:
    required_proof: fenced
    demand: [ram=8]
    resources:
      slow:
        type: ocf:heartbeat:Delay
        properties: {startdelay: "40", start_timeout_ms: 60000, stop_timeout_ms: 60000, monitor_timeout_ms: 60000}
  shop:
    required_proof: fenced
    preferred_owners: [n2]
    auto_failback_type: 1
    anti_affinity_enforced: true
    anti_affinity_class_names: [c2]
    depends_on: "[slow]"
    resources:
      lv: {type: lvm_volume_group, pending_timeout_ms: 60000, properties: {volume_group: shop}}
      data:
        type: file_system
        pending_timeout_ms: 60000
        properties: {device: LABEL=shop, mount_point: /srv, file_system: xfs, options: noatime}
        depends_on: "[lv]"
      old:
        type: ocf:heartbeat:nginx
        is_alive_poll_interval_ms: 60000
        properties: {port: "8080", monitor_depth: 10,
          start_timeout_ms: 60000, stop_timeout_ms: 60000, monitor_timeout_ms: 70000}
        depends_on: "[data]"
      web:
        type: systemd:nginx
        restart_threshold: 2
        restart_period_ms: 7200000
        pending_timeout_ms: 90000
        stop_failure_action: fence
        depends_on: "[old]"
  vm:
    required_proof: fenced
    anti_affinity_enforced: true
    anti_affinity_class_names: [c2]
    resources:
      vm:
        type: virtual_machine
        pending_timeout_ms: 60000
        properties: {domain: mail, definition: /etc/libvirt/qemu/mail.xml, migrate_to: "qemu+ssh://{node}/system",
          stop_grace_s: 60}
        possible_owners: [n1, n2]
  db-clone:
    required_proof: fenced
    resources:
      db:
        type: postgresql
        standbys: 1
        properties: {data_directory: /srv/db, take_over: true, access: []}
        pending_timeout_ms: 60000
      ip:
        type: ip_address
        looks_alive_poll_interval_ms: 10000
        pending_timeout_ms: 60000
        properties: {address: 192.0.2.9, network: eth0}
        depends_on: "[db]"
  cache-clone:
    required_proof: fenced
    resources:
      cache: {type: redis, pending_timeout_ms: 60000, properties: {port: 6380},
        secrets: [password]}
  state-clone:
    required_proof: fenced
    resources:
      state:
        type: ocf-replicated:heartbeat:Stateful
        properties: {start_timeout_ms: 60000, stop_timeout_ms: 60000, monitor_timeout_ms: 60000}
fence_devices:
  pdu-level-2: {agent: fence_apc, plugs: {n1: 1}, parameters: {ip: 192.0.2.200}, secrets: [password], level: 2,
    delay_ms: 5000}
  pdu-level-1: {agent: fence_apc, plugs: {n2: 2, n3: 3}, parameters: {ip: 192.0.2.200}, secrets: [password],
    delay_ms: 5000}
alert_receivers:
  tell: {mode: command, target: /usr/bin/tell, user: hacluster}
"""
THREE = primitive("a") + primitive("b") + primitive("c")
DATABASE = clone("ms", primitive("state", "ocf:heartbeat:Stateful"))


def test_groups_resources_constraints_fence_devices_and_alerts_are_carried_over() -> None:
    result = from_pacemaker(USUAL_CIB)
    assert result.configuration == read_configuration(WANTED)[0]
    assert "hunter2" not in result.imported.text
    lines = USUAL_CIB.splitlines()
    where = {one.code: lines[int(one.where.split()[1]) - 1] for one in result.imported.not_carried_over}
    assert ('id="c2"' in where["import_apart"], "mail.xml" in where["import_domain"]) == (True, True)


def test_the_timeouts_of_an_agent_are_those_of_its_operations() -> None:
    ops = '<op name="start" timeout="300s"/><op name="stop" timeout="2min"/><op name="monitor" timeout="1.5"/>'
    wanted = {"start_timeout_ms": 300_000, "stop_timeout_ms": 120_000, "monitor_timeout_ms": 1500}
    assert from_pacemaker(cib(primitive("a", ops=ops))).resources["a"].properties == wanted


@pytest.mark.parametrize(
    ("resource", "code", "types"),
    [
        (primitive("a", meta="target-role=Stopped"), "stopped", ["ocf:heartbeat:Dummy"]),
        (primitive("a", meta="allow-migrate=true"), "migration", ["ocf:heartbeat:Dummy"]),
        (primitive("a", given="old_spelling=1"), "parameter", ["ocf:heartbeat:Dummy"]),
        (primitive("a", ops='<op name="monitor" interval="5" enabled="0"/>'), "setting", ["ocf:heartbeat:Dummy"]),
        (primitive("a", ops='<op name="monitor" interval="5" role="Stopped"/>'), "monitor", ["ocf:heartbeat:Dummy"]),
        (primitive("a", ops='<op name="monitor" interval="1ms"/>'), "value", ["ocf:heartbeat:Dummy"]),
        (primitive("a", "ocf:heartbeat:symlink", "link=/a"), "property_missing", ["ocf:heartbeat:symlink"]),
        (primitive("a", "ocf:nobody:has-it", "x=1"), "type_unusable", ["ocf:nobody:has-it"]),
        (primitive("a", "systemd:postgresql"), "collective_unit", ["systemd:postgresql"]),
        (primitive("a", "systemd:cron", ops='<op name="monitor" timeout="20"/>'), "monitor_timeout", ["systemd:cron"]),
        (primitive("a", "lsb:exim4"), "init_script", ["systemd:exim4"]),
        (primitive("a", "systemd:cron") + primitive("b", "systemd:cron.service"), "twice", ["systemd:cron"]),
        (primitive("a", "systemd:logrotate.timer"), "refused", []),
        (primitive("a", "lsb:/opt/init"), "refused", []),
        (primitive("a", "ocf:linbit:drbd"), "refused", []),
        (primitive("a", "ocf:pacemaker:remote"), "no_type", []),
        (primitive("a", "os:system"), "no_type", []),
        (clone("c", primitive("a", "ocf:linbit:drbd")), "drbd_form", []),
        (clone("c", primitive("a", "ocf:heartbeat:galera")), "clone", []),
        (clone("c", primitive("a", "ocf:heartbeat:redis"), "globally-unique=true"), "clone", []),
        (clone("c", primitive("a", "ocf:heartbeat:IPaddr2", "ip=192.0.2.1"), ""), "clone", []),
        (
            clone("c", primitive("a", "ocf:heartbeat:Filesystem", "fstype=ext4 device=/dev/a directory=/a"), ""),
            "clone",
            [],
        ),
        (clone("c", primitive("a", "ocf:pacemaker:ping", "host_list=router"), ""), "ping_names", []),
        (clone("c", primitive("a", "ocf:heartbeat:redis"), "promotable=true promoted-max=2"), "clone", []),
        (
            clone("c", primitive("a", "ocf:heartbeat:redis", "config=/etc/a.conf")),
            "replicated_agent",
            ["ocf-replicated:heartbeat:redis"],
        ),
    ],
    ids=lambda value: value if isinstance(value, str) and "<" not in value else "",
)
def test_a_resource_that_will_behave_differently_is_reported(resource: str, code: str, types: list[str]) -> None:
    result = from_pacemaker(cib(resource))
    assert (result.codes, [one.type for one in result.resources.values()]) == ({code}, types)


def test_an_agent_outside_of_a_clone_is_not_promoted() -> None:
    assert from_pacemaker(cib(primitive("a", "ocf:heartbeat:redis"))).resources["a"].properties == {"promote": False}


def test_an_attribute_that_one_resource_can_use_is_still_reported_for_another_one() -> None:
    machine = primitive("vm", "ocf:heartbeat:VirtualDomain", "config=/vm.xml")
    group = f'<group id="g">{values("meta_attributes", "allow-migrate=true")}{primitive("a")}{machine}</group>'
    assert from_pacemaker(cib(group)).codes == {"domain", "migration"}


def test_the_first_value_with_the_highest_score_wins() -> None:
    first, second = values("instance_attributes", "state=/1 fake=1"), values("instance_attributes", "state=/2")
    best = values("instance_attributes", "fake=3").replace(">", ' score="5">', 1)
    result = from_pacemaker(cib(primitive("a").replace("<operations>", f"{first}{second}{best}<operations>")))
    assert (result.resources["a"].properties, result.codes) == ({"state": "/1", "fake": "3"}, set())


def test_resources_whose_names_become_equal_stay_apart() -> None:
    result = from_pacemaker(cib(primitive("a:0") + primitive("a-0") + primitive("A-0")))
    assert [*result.resources] == [*result.configuration.groups] == ["a-0", "a-0-2", "A-0-3"]
    renamed = [one.what for one in result.imported.not_carried_over if one.code == "import_renamed"]
    assert [one.split()[-1] for one in renamed] == ["a-0", "a-0-2", "A-0-3"]


def test_passwords_are_not_in_the_file_or_the_report() -> None:
    alert = f'<alerts><alert id="x" path="/x">{values("instance_attributes", "url=hunter2")}</alert></alerts>'
    database = primitive("a", "ocf:heartbeat:mysql", "test_passwd=hunter2 other_password=hunter2", "token=hunter2")
    result = from_pacemaker(cib(database + primitive("b", "ocf:x:y", "Passwd=hunter2"), more=alert))
    assert (result.resources["a"].secrets, result.resources["b"].secrets) == (("test_passwd",), ("Passwd",))
    assert "hunter2" not in repr(result.imported)


@pytest.mark.parametrize(
    "options",
    ["password=hunter2,user=a,ro", "user=a,pass=hunter,,2,ro", "user=a%hunter2,ro", "user=a,ro,password=hunter2"],
)
def test_password_of_a_cifs_mount_becomes_a_secret(options: str) -> None:
    given = f"device=//files/a directory=/srv fstype=cifs options={options}"
    result = from_pacemaker(cib(primitive("a", "ocf:heartbeat:Filesystem", given)))
    assert (result.resources["a"].secrets, result.resources["a"].properties["options"]) == (("password",), "user=a,ro")
    assert "hunter" not in repr(result.imported)


def test_parameter_of_an_agent_with_a_password_inside_becomes_a_secret() -> None:
    given = "device=//files/a directory=/srv fstype=smbfs options=password=hunter2 unknown=https://a:hunter2@b"
    result = from_pacemaker(cib(primitive("a", "ocf:heartbeat:Filesystem", given)))
    assert result.resources["a"].secrets == ("options",)
    assert "hunter" not in repr(result.imported)


def members(*ids: str, options: str = "") -> str:
    return f"<resource_set {options}>" + "".join(f'<resource_ref id="{own}"/>' for own in ids) + "</resource_set>"


@pytest.mark.parametrize(
    "constraint",
    [
        '<rsc_colocation rsc="a" with-rsc="b" score="INFINITY" node-attribute="site"/>',
        '<rsc_colocation rsc="a" with-rsc="ms" score="INFINITY"/>',
        '<rsc_colocation rsc="a" with-rsc="ms" with-rsc-role="Unpromoted" score="INFINITY"/>',
        '<rsc_colocation score="INFINITY">' + members("a", "b", options='sequential="false"') + "</rsc_colocation>",
        '<rsc_order first="a" then="b" then-action="stop"/>',
        '<rsc_order first="a" then="b" first-action="stop" symmetrical="false"/>',
        '<rsc_order first="a" then="b" kind="Serialize"/>',
        '<rsc_order first="ms" then="b"/>',
        "<rsc_order>" + members("a", "b", options='require-all="false"') + members("c") + "</rsc_order>",
        '<rsc_location rsc="ms" role="Promoted" node="n1" score="-INFINITY"/>',
        '<rsc_location rsc-pattern=".*" node="n1" score="-INFINITY"/>',
    ],
)
def test_a_constraint_without_an_equal_is_reported_and_changes_nothing(constraint: str) -> None:
    result, without = from_pacemaker(cib(THREE + DATABASE, constraint)), from_pacemaker(cib(THREE + DATABASE))
    assert (result.codes - without.codes, result.configuration) == ({"constraint_form"}, without.configuration)


@pytest.mark.parametrize(
    ("constraints", "codes"),
    [
        ('<rsc_order first="a" then="b"/>', {"group_order"}),
        ('<rsc_order first="a" then="b"/><rsc_order first="b" then="a"/>', {"group_order", "cycle"}),
        ('<rsc_order first="a" then="b" symmetrical="false"/>', {"group_order", "one_way"}),
        ('<rsc_order first="a" then="gone"/>', {"constraint_unclear"}),
        ('<rsc_colocation rsc="a" with-rsc="b" score="100"/>', {"score"}),
        ('<rsc_location rsc="a" node="guest" score="1"/>', {"constraint_unclear"}),
        ('<rsc_location rsc="a"><rule score="1"><date_expression/></rule></rsc_location>', {"attribute_rule"}),
        ("".join(f'<rsc_location rsc="a" node="n{n}" score="-INFINITY"/>' for n in "123"), {"nowhere"}),
        ("".join(f'<rsc_location rsc="a" node="n{n}" score="9"/>' for n in "12"), {"failback"}),
    ],
)
def test_a_constraint_whose_meaning_changes_is_reported(constraints: str, codes: set[str]) -> None:
    assert from_pacemaker(cib(THREE, constraints)).codes == codes


def test_resources_that_are_apart_cannot_also_be_together_by_way_of_a_third() -> None:
    scores = {"ab": "-INFINITY", "ac": "INFINITY", "bc": "INFINITY"}
    found = "".join(f'<rsc_colocation rsc="{two[0]}" with-rsc="{two[1]}" score="{s}"/>' for two, s in scores.items())
    result = from_pacemaker(cib(THREE, found))
    assert ([group.settings for group in result.configuration.groups.values()], result.codes) == (
        [{}],
        {"constraint_form"},
    )


def test_a_ban_that_takes_a_replica_away_by_way_of_a_colocation_is_reported() -> None:
    together = '<rsc_colocation rsc="a" with-rsc="ms" with-rsc-role="Master" score="INFINITY"/>'
    result = from_pacemaker(cib(THREE + DATABASE, together + '<rsc_location rsc="a" node="n3" score="-INFINITY"/>'))
    assert result.codes == {"replicated_agent", "fewer_replicas"}


def test_an_order_of_stops_is_the_reverse_order_of_starts() -> None:
    group = f'<group id="g">{values("meta_attributes", "ordered=false")}{THREE}</group>'
    orders = '<rsc_order first="a" then="b" first-action="stop"/><rsc_order first="a" then="c" kind="Optional"/>'
    result = from_pacemaker(cib(group, orders))
    found = {name: (one.depends_on, one.starts_after) for name, one in result.resources.items()}
    assert (found, result.codes) == ({"a": ("[b]", ()), "b": ("", ()), "c": ("", ("a",))}, set())


@pytest.mark.parametrize(
    ("options", "scores", "owners"),
    [("", {"n1": -5}, ("n2", "n3")), ("symmetric-cluster=false", {"n1": 0, "n3": 0}, ("n1", "n3"))],
)
def test_a_resource_may_run_only_where_pacemaker_would_start_it(
    options: str, scores: dict[str, int], owners: tuple[str, ...]
) -> None:
    found = "".join(f'<rsc_location rsc="a" node="{node}" score="{score}"/>' for node, score in scores.items())
    result = from_pacemaker(cib(primitive("a"), found, options))
    assert (result.resources["a"].possible_owners, result.codes) == (owners, set())


def test_a_cluster_of_two_nodes_is_told_to_add_a_witness() -> None:
    result = from_pacemaker(cib(THREE, options="no-quorum-policy=ignore stonith-enabled=false", nodes="n1 n2"))
    assert result.codes == {"witness", "quorum_policy", "proof_needed"}


@pytest.mark.parametrize(
    ("data", "code"),
    [
        (b"<cib>", "import_not_xml"),
        (b"<a/>", "import_not_cib"),
        (b'<!DOCTYPE a [<!ENTITY b "c">]><a>&b;</a>', "import_not_xml"),
        (b"<a>" * 100 + b"</a>" * 100, "import_not_xml"),
    ],
)
def test_other_files_and_dangerous_xml_are_refused(data: bytes, code: str) -> None:
    with pytest.raises(Refused) as caught:
        import_pacemaker(data, "it", installed_type)
    assert [one.code for one in caught.value.problems] == [code]


@pytest.mark.parametrize(("banned", "restricted"), [("a", ""), ("b", "a"), ("c", "ab")])
def test_a_ban_that_now_also_restricts_the_main_resource_is_reported(banned: str, restricted: str) -> None:
    chain = "".join(f'<rsc_colocation rsc="{own}" with-rsc="{main}" score="INFINITY"/>' for own, main in ("cb", "ba"))
    ban = f'<rsc_location rsc="{banned}" node="n1" score="-INFINITY"/>'
    found = from_pacemaker(cib(THREE, chain + ban)).imported.not_carried_over
    assert "".join(one.what.split()[1] for one in found if one.code == "import_wider_ban") == restricted
    in_group = from_pacemaker(cib(f'<group id="g">{THREE}</group>', ban))
    assert in_group.codes == ({"wider_ban"} if restricted else set())


def test_a_default_that_one_resource_uses_is_not_also_listed_as_not_needed() -> None:
    defaults = f"<rsc_defaults>{values('meta_attributes', 'resource-stickiness=100 priority=5')}</rsc_defaults>"
    device = primitive("f", "stonith:fence_virsh", "pcmk_host_list=n1")
    text = from_pacemaker(cib(THREE + device, more=defaults)).imported.text
    assert (text.count("resource-stickiness=100"), text.count("priority=5")) == (1, 1)


def with_drbd(device: str, nodes: str = "n1 n2", more: str = "", primaries: int = 1) -> str:
    """Return the configuration that the guides of DRBD show."""
    monitors = '<op name="monitor" interval="29s" role="Master"/><op name="monitor" interval="31s" role="Slave"/>'
    disk = primitive("drbd", "ocf:linbit:drbd", "drbd_resource=r0", ops=f'{monitors}<op name="promote" timeout="90"/>')
    data = primitive(
        "fs", "ocf:heartbeat:Filesystem", f"device={device} directory=/srv fstype=ext4 options=nosuid,nodev"
    )
    address = primitive("ip", "ocf:heartbeat:IPaddr2", "ip=192.0.2.1")
    meta = f"promotable=true master-max={primaries} master-node-max=1 clone-max=2 clone-node-max=1 notify=true"
    constraints = (
        '<rsc_colocation id="c" rsc="g" with-rsc="ms" with-rsc-role="Master" score="INFINITY"/>'
        '<rsc_order id="o" first="ms" first-action="promote" then="g" then-action="start"/>'
    )
    resources = f'{clone("ms", disk, meta)}<group id="g">{data}{address}</group>'
    return cib(resources, constraints + more, "stonith-enabled=false", nodes=nodes)


@pytest.mark.parametrize(("device", "minor"), [("/dev/drbd3", 3), ("/dev/drbd/by-res/r0/0", 0)])
def test_drbd_becomes_a_replicated_disk_in_the_group_of_its_users(device: str, minor: int) -> None:
    result = from_pacemaker(with_drbd(device))

    assert result.codes == {"drbd", "witness"}
    assert [*result.configuration.groups["ms"].resources] == ["drbd", "fs", "ip"]
    disk, data = result.resources["drbd"], result.resources["fs"]
    assert (disk.type, disk.properties, disk.possible_owners) == ("replicated_disk", {"minor": minor}, ("n1", "n2"))
    assert (data.properties["device"], data.depends_on) == (f"/dev/drbd{minor}", "[drbd]")


def test_drbd_with_more_nodes_or_volumes_than_a_replicated_disk_has_is_reported() -> None:
    assert "disk_nodes" in from_pacemaker(with_drbd("/dev/drbd0", "n1 n2 n3")).codes
    assert "several_disks" in from_pacemaker(with_drbd("/dev/drbd/by-res/r0/1")).codes
    ban = '<rsc_location id="l" rsc="ms" node="n2" score="-INFINITY"/>'
    assert from_pacemaker(with_drbd("/dev/drbd0", "n1 n2 n3", ban)).resources["drbd"].possible_owners == ("n1", "n3")


def test_drbd_with_two_primaries_or_an_outdated_side_is_reported_with_this_reason() -> None:
    assert "drbd_form" in from_pacemaker(with_drbd("/dev/drbd0", primaries=2)).codes
    rule = '<rule role="Master" score="-INFINITY"><expression attribute="#uname" operation="ne" value="n2"/></rule>'
    fence = f'<rsc_location id="drbd-fence-by-handler-r0-ms" rsc="ms">{rule}</rsc_location>'
    assert from_pacemaker(with_drbd("/dev/drbd0", more=fence)).codes == {"drbd", "drbd_outdated", "witness"}
