"""API handlers for the cluster, quorum, resources and fence devices."""

from __future__ import annotations

from quorate.api.call import ApiCall, single_change_handler, until_committed
from quorate.api.handlers.path_handlers import with_path_warning
from quorate.control.cluster import certificate, fence_devices, power_off_test, users
from quorate.control.cluster import properties as cluster
from quorate.control.cluster import quorum as quorum_setting
from quorate.control.cluster import stop_and_destroy as cluster_stop
from quorate.control.cluster.fence_devices import record_device_test, run_device_test
from quorate.control.execution import executor, wait
from quorate.control.execution.change import ChangeContext, ChangeResult, Transaction
from quorate.control.execution.context import Context
from quorate.control.execution.executor import execute
from quorate.control.execution.lookup import find_node, find_object, find_or_refuse
from quorate.control.execution.read_context import cache_freshness, freeze_context
from quorate.control.groups import checkpoints, dependency_changes, maintenance
from quorate.control.queries import availability, incidents, properties, quorum
from quorate.control.queries.stale_data import stale_data_problem
from quorate.control.rules.quorum import witness_address_problems
from quorate.core.fencing.targets import fence_history, untested_devices
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.reasons import node_name
from quorate.model.base import replace
from quorate.model.cluster.nodes import ClusterIntent
from quorate.model.common_properties import find_common_property
from quorate.model.common_properties.cluster import CLUSTER_ADDRESS_PROPERTY, CLUSTER_PROPERTIES
from quorate.model.kinds import FENCE_DEVICE
from quorate.model.problems import Refused, error
from quorate.model.quorum.configuration import LIGHT_WITNESS_STORAGE_KINDS
from quorate.model.security.users import Role
from quorate.model.text.formatting import join_names
from quorate.runtime.threads import in_thread
from quorate.schema import objects as views
from quorate.schema.api_operation import NoInput
from quorate.schema.availability import AvailabilityList
from quorate.schema.changes import ChangeResponse, PropertyChange
from quorate.schema.cluster import CustomCertificate, DestroyRequest
from quorate.schema.dependencies import DependencyResponse
from quorate.schema.fencing import FenceTestResult, NewFenceDevice, PowerOffTestRequest
from quorate.schema.groups import ClusterMaintenanceRequest
from quorate.schema.incidents import IncidentList
from quorate.schema.properties import PropertyList
from quorate.schema.quorum import QuorumRequest, QuorumWhatIfResponse


async def who_am_i(call: ApiCall[NoInput]) -> views.WhoAmI:
    """Return the caller's name and role, and the addresses of the cluster."""
    role: Role = call.caller.role
    known, report = call.context.view.users.get(call.caller.key), call.context.report()
    return views.WhoAmI(
        name=call.caller.name,
        role=role.name.lower(),
        node=node_name(call.context.view, call.context.node),
        as_of=cache_freshness(call.context),
        outdated=stale_data_problem(call.context),
        certificate_expires_s=known.record.expires_s if known is not None else 0,
        certificate_renews=known is not None and known.record.is_renewable,
        endpoints=users.api_endpoint_urls(call.context.view),
        servers=users.server_key_hashes(call.context.view),
        authority=call.context.signer.node_ca() if known is not None else "",
        time_s=call.context.wall_time_s(),
        lease_over=report is not None and report.lease_until <= report.now and not report.keeps_running,
    )


@single_change_handler
async def change_cluster(call: ApiCall[PropertyChange]) -> ChangeResponse:
    """Set cluster properties. If the virtual IP changes, `wait_s` waits until it is online."""
    has_address = any(
        find_common_property((CLUSTER_ADDRESS_PROPERTY,), name) is not None for name in call.body.properties
    )
    response = await call.run_change(
        lambda view, change_context: cluster.change_cluster(view, call.body, change_context),
        (lambda view, done: wait.until_cluster_ip_online(done.operation)) if has_address else until_committed,  # noqa: ARG005
    )
    given = ((find_common_property(CLUSTER_PROPERTIES, name), value) for name, value in call.body.properties.items())
    return await with_path_warning(response, CLUSTER_PROPERTIES, {one.name: value for one, value in given if one})


async def set_custom_certificate(call: ApiCall[CustomCertificate]) -> ChangeResponse:
    """Use a site-provided certificate for the cluster's virtual IP."""
    if not call.context.signer.key_matches(call.body.certificate, call.body.key):
        raise Refused([error("site_certificate_unusable", where="certificate")])
    return await call.run_change(
        lambda view, change_context: certificate.use_custom_certificate(view, call.body, change_context)
    )


async def stop_cluster(call: ApiCall[NoInput]) -> ChangeResponse:
    """Stop every node of the cluster.

    With `wait_s`, the response comes when all nodes have left. If the responding node must exit earlier, the response
    lists the nodes that are still up.
    """
    return _with_nodes_still_up(
        call.context, await call.run_change(cluster_stop.stop_cluster, cluster_stop.until_all_nodes_left)
    )


async def destroy_cluster(call: ApiCall[DestroyRequest]) -> ChangeResponse:
    """Stop every node and destroy the cluster. With `wait_s`, the response comes when all nodes have left."""

    def destroy(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
        return cluster_stop.destroy_cluster(view, call.body, change_context)

    return _with_nodes_still_up(call.context, await call.run_change(destroy, cluster_stop.until_all_nodes_left))


def _with_nodes_still_up(context: Context, changed: ChangeResponse) -> ChangeResponse:
    return (
        replace(changed, problems=cluster_stop.running_node_warnings(context.view))
        if changed.outcome == "pending"
        else changed
    )


async def check_quorum_without_nodes(call: ApiCall[NoInput]) -> QuorumWhatIfResponse:
    """Check whether quorum would survive losing the nodes in `without` (comma-separated). Nothing is changed."""
    names = tuple(call.query.get("without", "").split(","))
    return quorum.check_voter_loss(call.context, names)


async def set_quorum(call: ApiCall[QuorumRequest]) -> ChangeResponse:
    """Change the quorum model while the cluster is running."""
    kind, path = quorum_setting.requested_storage(call.body)
    usable = path.startswith("/") or kind in LIGHT_WITNESS_STORAGE_KINDS
    usable = usable or (kind == "witness" and not witness_address_problems(path))
    problems = await call.context.check_storage(kind, path) if usable else ()
    return await call.run_change(
        lambda view, change_context: quorum_setting.set_quorum(view, call.body, problems, change_context),
        lambda _, done: wait.until_quorum_settled(),  # noqa: ARG005
    )


async def set_cluster_maintenance(call: ApiCall[ClusterMaintenanceRequest]) -> ChangeResponse:
    """Start, extend or end the maintenance of the whole cluster.

    With `keep_running`, the response waits until each node has applied it. If one does not, the change is taken back.
    """
    context, known = call.context, call.context.view.cluster_intent
    previous = known.record if known is not None and call.committed is None else ClusterIntent()
    done = await call.run_change(lambda view, at: maintenance.set_cluster_maintenance(view, call.body, at))
    if not (call.body.on and call.body.keep_running) or not done.changed:
        return done
    timeout_s, revision = 3 * context.timings.profile_lease_s, context.view.position.revision
    await wait.wait_for(
        context, lambda view: "pending" if maintenance.nodes_not_kept_running(view) else "done", timeout_s
    )
    if not (late := maintenance.nodes_not_kept_running(context.view)):
        return replace(done, outcome="done")
    undo = executor.new_change_context(context, call.author, "")
    await executor.execute(
        context, lambda view, at: maintenance.restore_cluster_maintenance(view, previous, revision, at), undo
    )
    return replace(done, outcome="failed", problems=(error("keep_running_not_applied", nodes=join_names(late)),))


async def run_power_off_test(call: ApiCall[PowerOffTestRequest]) -> ChangeResponse:
    """Power a node off and on with a fence device and the others of its level, to prove that they can fence it."""
    done = await call.run_change(
        lambda view, at: power_off_test.request_power_off_test(view, call.name, call.body, at),
        lambda view, _: power_off_test.until_tested(find_or_refuse(find_node, view, call.body.node).node),
    )
    if done.outcome != "failed":
        return done
    view = call.context.view
    test = fence_history(view, find_or_refuse(find_node, view, call.body.node).node).test
    if test is None:
        return done
    return replace(done, problems=(error("power_off_test_failed", where="node", node=done.name, why=test.problem),))


async def list_incidents(call: ApiCall[NoInput]) -> IncidentList:
    """List incidents (failures that moved groups), newest first."""
    return incidents.list_incidents(call.context, call.page, call.query.get("group", ""))


async def list_availability(call: ApiCall[NoInput]) -> AvailabilityList:
    """Show each group's uptime in a month, and the causes of its downtime."""
    return await availability.list_availability(call.context, call.query.get("month"))


async def list_properties(call: ApiCall[NoInput]) -> PropertyList:
    """List properties with their configured value, their effective value and its source.

    `kind` selects a kind of object, and `object` selects one object.
    """
    context, kind, name = call.context, call.query.get("kind", ""), call.query.get("object", "")
    numerous = await in_thread(properties.precompute_properties, freeze_context(context, context.types), kind, name)
    return properties.list_properties(context, kind, name, numerous)


async def can_depend(call: ApiCall[NoInput]) -> DependencyResponse:
    """Check whether a resource can depend on the resource in `on`. Nothing is changed."""
    context, other = call.context, call.query.get("on", "")
    return dependency_changes.check_new_dependency(context.view, call.name, other, call.change_context())


async def remove_checkpoint(call: ApiCall[NoInput]) -> ChangeResponse:
    """Stop replicating a file or directory (a checkpoint) of a resource. `path` selects it."""
    path = call.query.get("path", "")
    return await call.run_change(
        lambda view, change_context: checkpoints.remove_checkpoint(view, call.name, path, change_context)
    )


async def create_fence_device(call: ApiCall[NewFenceDevice]) -> ChangeResponse:
    """Create a fence device. The cluster uses it immediately."""
    installed = call.context.agents.has(str(call.body.properties.get("agent")))
    return await call.run_change(
        lambda view, change_context: fence_devices.create_device(view, call.body, installed, change_context)
    )


async def accept_fence_device(call: ApiCall[NoInput]) -> FenceTestResult:
    """Test a fence device, and let it count for the nodes with a new machine if the test succeeds."""
    device = find_object(call.context.view, FENCE_DEVICE, call.name)
    result = await run_device_test(call.context, call.name)
    if not any(device in untested_devices(call.context.view, node) for node in call.context.view.nodes):
        return result  # a test must work without quorum
    return await execute(
        call.context, lambda view, at: record_device_test(view, device, result, at), call.change_context()
    )
