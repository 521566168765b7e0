"""Common properties: names, defaults, refused values, and values that are returned as they were set."""

from __future__ import annotations

from collections.abc import AsyncIterator, Mapping
from pathlib import Path

import pytest
from in_memory.commands_run import make_resource, run
from in_memory.node_in_memory import NodeInMemory, faces_world
from pages.unsupported_properties import unsupported_reason

from quorate.control.cluster import networks
from quorate.control.cluster import properties as cluster
from quorate.control.execution.change import ChangeResult
from quorate.control.groups import group as groups
from quorate.control.groups import group_sets
from quorate.control.groups import resource_definition as resource_writing
from quorate.control.nodes import properties as node_properties
from quorate.control.queries.objects import show_group, show_resource
from quorate.model import keys
from quorate.model.cluster.topology import NetworkSpec
from quorate.model.common_properties import (
    GROUP_SCHEMA,
    PROPERTY_SCHEMAS,
    RESOURCE_SCHEMA,
    find_common_property,
    to_property_values,
)
from quorate.model.problems import Refused
from quorate.model.resources.properties import PropertyKind, PropertyValue
from quorate.schema.changes import PropertyChange
from quorate.schema.group_sets import GroupSetRequest
from quorate.schema.groups import NewGroup
from quorate.schema.resources import ResourceChange

Given = Mapping[str, PropertyValue]

REFERENCE = {
    "cluster": """
        Name Fqdn Description AddEvictDelay=60 AdminAccessPoint AutoAssignNodeSite AutoBalancerLevel AutoBalancerMode
        BackupInProgress ClusSvcHangTimeout ClusSvcRegroupOpeningTimeout ClusSvcRegroupPruningTimeout
        ClusSvcRegroupStageTimeout ClusSvcRegroupTickInMilliseconds ClusterEnforcedAntiAffinity=False
        ClusterFunctionalLevel ClusterUpgradeVersion ClusterGroupWaitDelay=120 ClusterLogLevel=3 ClusterLogSize
        CrossSiteDelay CrossSiteThreshold CrossSubnetDelay CrossSubnetThreshold DatabaseReadWriteMode
        DefaultNetworkRole=both DrainOnShutdown DynamicQuorum FixQuorum GroupDependencyTimeout=600 HangRecoveryAction
        IgnorePersistentStateOnStartup=False LogResourceControls LowerQuorumPriorityNodeId MaxNumberOfNodes
        MessageBufferLength MinimumNeverPreemptPriority=3000 MinimumPreemptorPriority=1 PlacementOptions
        PlumbAllCrossSubnetRoutes PreferredSite PreventQuorum QuarantineDuration=7200 QuarantineThreshold=3
        QuorumArbitrationTimeMax QuorumPath QuorumType QuorumTypeValue RecentEventsResetTime RequestReplyTimeout
        ResiliencyDefaultPeriod ResiliencyLevel RouteHistoryLength=10 SameSubnetDelay SameSubnetThreshold SecurityLevel
        NetftIPSecEnabled Security_Descriptor ShutdownTimeoutInMinutes WitnessDatabaseWriteTimeout WitnessDynamicWeight
        WitnessRestartInterval GracePeriodEnabled GracePeriodTimeout DisableGroupPreferredOwnerRandomization""",
    "node": """
        NodeName NodeId NodeInstanceID Description State StatusInformation NodeDrainStatus NodeDrainTarget NodeWeight=1
        DynamicWeight NodeHighestVersion NodeLowestVersion MajorVersion MinorVersion BuildNumber CSDVersion Manufacturer
        Model SerialNumber FaultDomain FaultDomainId NeedsPreventQuorum Characteristics Flags""",
    "group": """
        Name Id Description State OwnerNode IsCore AntiAffinityClassNames AutoFailbackType=0
        FailbackWindowStart=-1 FailbackWindowEnd=-1 FailoverPeriod=6 FailoverThreshold=4294967295 PersistentState
        ColdStartSetting=0 DefaultOwner GroupStartDelay=0 PreferredSite Priority=2000 ResiliencyPeriod StatusInformation
        CCFEpoch Characteristics Flags LockedFromMoving=False""",
    "resource": """
        Name Id Type Description State OwnerGroup OwnerNode CoreResource LooksAlivePollInterval IsAlivePollInterval
        PendingTimeout=180000 DeadlockTimeout=300000 RestartAction=2 RestartDelay RestartPeriod=900000
        RestartThreshold=3 RetryPeriodOnFailure=600000 PersistentState SeparateMonitor
        EmbeddedFailureAction=recover MonitorProcessId LastOperationStatusCode ResourceSpecificData1
        ResourceSpecificData2 ResourceSpecificStatus StatusInformation ResourceClass Subclass Characteristics Flags
        RequiredDependencyTypes RequiredDependencyClasses DumpServices
        MaximumMonitors""",
    "type": """
        Name DllName Description LooksAlivePollInterval IsAlivePollInterval PendingTimeout DeadlockTimeout
        MaximumMonitors DumpPolicy DumpServices DumpLogQuery EnabledEventLogs ResourceClass Characteristics Flags
        RequiredDependencyTypes RequiredDependencyClasses""",
    "set": """
        Name Description IsGlobal=False StartupSetting=1 StartupCount=4294967295 StartupDelay=20 StatusInformation
        GroupNames ProviderNames""",
    "network": """
        Name Id Description Role=both Address AddressMask IPv4Addresses IPv4PrefixLengths IPv6Addresses
        IPv6PrefixLengths Metric=100 AutoMetric=True State Characteristics Flags""",
    "interface": """
        Name Id Adapter AdapterId Address IPv4Addresses IPv6Addresses DhcpEnabled Description Network Node State""",
}
"""Every property of Windows Server Failover Clustering (WSFC), with equal defaults."""


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[NodeInMemory]:
    async with faces_world(tmp_path) as made:
        await made.put((keys.SPEC_NETWORK + "n1", NetworkSpec(id="n1", name="lan", prefixes=("127.0.1.0/24",))))
        await create_group(made, {})
        tier = GroupSetRequest(name="tier", groups=("web",))
        await run(made, lambda v, o: group_sets.create_group_set(v, tier, o))
        await make_resource(made, "site")
        yield made


async def create_group(world: NodeInMemory, properties: Given, name: str = "web") -> ChangeResult:
    request = NewGroup(name=name, properties=dict(properties))
    return await run(world, lambda v, o: groups.create_group(v, request, o))


async def change(world: NodeInMemory, kind: str, given: Given) -> ChangeResult:
    """Set properties of the only object of this class."""
    request = PropertyChange(properties=dict(given))
    commands = {
        "cluster": lambda v, o: cluster.change_cluster(v, request, o),
        "node": lambda v, o: node_properties.change_node(v, "node1", request, o),
        "group": lambda v, o: groups.change_group(v, "web", request, o),
        "resource": lambda v, o: resource_writing.change_resource(v, "site", ResourceChange(common=dict(given)), o),
        "set": lambda v, o: group_sets.change_group_set_properties(v, "tier", request, o),
        "network": lambda v, o: networks.change_network(v, "lan", request, o),
        "interface": lambda v, o: networks.change_interface(v, "node1 - lan", request, o),
    }
    return await run(world, commands[kind])


async def refused(world: NodeInMemory, kind: str, given: Given) -> list[str]:
    """Return the codes of all problems, and check that nothing was written."""
    before = world.engine.engine.revision
    with pytest.raises(Refused) as caught:
        await change(world, kind, given)
    assert world.engine.engine.revision == before
    assert all(problem.remedy for problem in caught.value.problems)
    return sorted(problem.code for problem in caught.value.problems)


SETTABLE = ("cluster", "node", "group", "resource", "network", "set", "interface")


@pytest.mark.parametrize("kind", REFERENCE)
def test_every_wsfc_property_exists_with_its_default_or_has_a_reason_why_not(kind: str) -> None:
    defined = PROPERTY_SCHEMAS[kind]
    for entry in REFERENCE[kind].split():
        name, _, default = entry.partition("=")
        found = find_common_property((*defined.settable, *defined.read_only), name)
        assert (found is not None) != bool(unsupported_reason(kind, name)), name
        if default:
            assert found is not None
            assert str(found.default) == default, name


async def test_new_group_and_new_resource_have_the_default_properties(world: NodeInMemory) -> None:
    group, resource = show_group(world, "web"), show_resource(world, "site")
    assert group.properties == {d.name: d.default for d in GROUP_SCHEMA.settable}
    manifest = world.types.find("generic_application")
    assert manifest is not None
    for definition in RESOURCE_SCHEMA.settable:
        wanted = definition.default
        if wanted is None:
            of_type: dict[str, PropertyValue] = {"stop_failure_action": "end", "separate_monitor": False}
            wanted = of_type.get(definition.name, getattr(manifest.timeouts, definition.name, None))
        shown = resource.common[definition.name]
        assert (list(shown) if isinstance(shown, tuple) else shown) == wanted, definition.name


@pytest.mark.parametrize("kind", [kind for kind in SETTABLE if kind != "interface"])  # it has no number
async def test_every_number_outside_its_range_is_refused(world: NodeInMemory, kind: str) -> None:
    numbers = [
        one for one in PROPERTY_SCHEMAS[kind].settable if one.kind in {PropertyKind.INTEGER, PropertyKind.NUMBER}
    ]
    assert numbers
    for definition in numbers:
        assert definition.minimum is not None, definition.name
        assert definition.maximum is not None, definition.name
        for value in (int(definition.minimum) - 1, int(definition.maximum) + 1):
            assert await refused(world, kind, {definition.name: value}) == ["property_range"], definition.name


async def test_priority_of_a_group_is_between_0_and_4999(world: NodeInMemory) -> None:
    await change(world, "group", {"Priority": 0})
    assert await refused(world, "group", {"Priority": -1}) == ["property_range"]
    await change(world, "group", {"Priority": 4999})
    assert await refused(world, "group", {"Priority": 5000}) == ["property_range"]
    assert next(iter(world.view.groups.values())).record.priority == 4999


@pytest.mark.parametrize("kind", SETTABLE)
async def test_read_only_property_cannot_be_set_under_any_of_its_names(world: NodeInMemory, kind: str) -> None:
    for definition in PROPERTY_SCHEMAS[kind].read_only:
        for name in {definition.name, definition.reference_alias} - {""}:
            assert "property_read_only" in await refused(world, kind, {name: "x"}), name


@pytest.mark.parametrize("kind", SETTABLE[:5])
async def test_all_errors_in_properties_are_reported_together_and_nothing_changes(
    world: NodeInMemory, kind: str
) -> None:
    given: dict[str, PropertyValue] = {"Colour": 1, "Id": "y", "Description": 5}
    assert await refused(world, kind, {**given, "description": "both names"}) == [
        "property_given_twice", "property_kind", "property_read_only", "property_unknown",
    ]  # fmt: skip


async def test_cleared_property_returns_to_its_default(world: NodeInMemory) -> None:
    given: dict[str, PropertyValue] = {"priority": 10, "demand": ["mem=1"], "sticky": False, "PreferredSite": "north"}
    await change(world, "group", given)
    await change(world, "group", dict.fromkeys(given))
    assert show_group(world, "web").properties == {d.name: d.default for d in GROUP_SCHEMA.settable}
    await change(world, "resource", {"is_alive_poll_interval_ms": 70, "restart_delay_ms": 1})
    await change(world, "resource", {"is_alive_poll_interval_ms": None, "RestartDelay": None})
    common = show_resource(world, "site").common
    assert (common["is_alive_poll_interval_ms"], common["restart_delay_ms"]) == (60_000, 0)


async def test_list_property_keeps_its_order_and_quantities_keep_their_names(world: NodeInMemory) -> None:
    await change(
        world, "group", {"AntiAffinityClassNames": ["zebra", "ant", "Mole"], "demand": ["memory_mib=2048", "cpu=2"]}
    )
    spec = world.view.groups[world.group_id("web")].record
    assert spec.anti_affinity_class_names == ("zebra", "ant", "Mole")
    assert spec.demand == {"memory_mib": 2048, "cpu": 2}
    assert to_property_values(spec, GROUP_SCHEMA.settable)["demand"] == ["cpu=2", "memory_mib=2048"]
    await change(world, "node", {"fault_domain": ["hall", "rack7"], "capacity": ["cpu=8"]})
    assert world.view.nodes[1].record.fault_domain == ("hall", "rack7")


@pytest.mark.parametrize(
    "value", [["mem"], ["mem=-1"], ["=1"], ["mem=1.5"], ["mem=1", "mem=2"], ["a b=1"], ["mem=9999999999999999"], [""]]
)
async def test_malformed_quantities_are_refused(world: NodeInMemory, value: list[str | int | float | bool]) -> None:
    code = "quantity_given_twice" if value == ["mem=1", "mem=2"] else "property_form"
    assert await refused(world, "group", {"demand": value}) == [code]
    assert await refused(world, "node", {"capacity": value}) == [code]


async def test_poll_interval_of_0_is_refused(world: NodeInMemory) -> None:
    given: Given = {"LooksAlivePollInterval": 0, "IsAlivePollInterval": 0}
    assert await refused(world, "resource", given) == ["property_range", "property_range"]


async def test_cold_start_setting_has_no_value_without_an_effect_of_its_own(world: NodeInMemory) -> None:
    """The value 2 of WSFC did the same as 1."""
    await change(world, "group", {"ColdStartSetting": 1})
    assert await refused(world, "group", {"ColdStartSetting": 2}) == ["property_range"]


async def test_unlikely_property_values_are_accepted_with_a_warning(world: NodeInMemory) -> None:
    done = await change(world, "group", {"failback_window_start": 22, "preferred_site": "north"})
    assert [problem.code for problem in done.warnings] == ["preferred_site_unknown", "failback_window_half"]
    await change(world, "node", {"site": "north"})
    done = await change(world, "group", {"failback_window_end": 4, "reads_from": "database"})
    assert [problem.code for problem in done.warnings] == ["group_without_replicas"]
    assert (await change(world, "group", {"reads_from": ""})).warnings == ()
    done = await change(world, "cluster", {"MinimumPreemptorPriority": 3001, "preferred_site": "nowhere"})
    assert [problem.code for problem in done.warnings] == ["preferred_site_unknown", "preemption_priorities_crossed"]


async def test_unknown_time_zone_is_refused(world: NodeInMemory) -> None:
    for zone in ("Europe/Atlantis", "../../etc/passwd", "/etc/passwd", "Europe"):
        assert await refused(world, "cluster", {"time_zone": zone}) == ["time_zone_unknown"]
    await change(world, "cluster", {"time_zone": "UTC"})
