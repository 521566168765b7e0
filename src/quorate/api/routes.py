"""The handler of each operation in `schema.api`, from which the OpenAPI document is generated."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Final

from quorate.api.call import (
    ApiCall,
    async_query_handler,
    changed_object,
    command_handler,
    paged_handler,
    query_handler,
    target_node_number,
    threaded_handler,
)
from quorate.api.handlers import (
    backup_handlers,
    cluster_handlers,
    configuration_handlers,
    database_handlers,
    drill_handlers,
    group_handlers,
    joining_handlers,
    node_handlers,
    object_handlers,
    path_handlers,
    preflight_handlers,
    readiness_handlers,
    support_handlers,
    user_handlers,
    validation_handlers,
)
from quorate.api.handlers.batch_handlers import batch_handler
from quorate.api.inputs import parse_flag_parameter
from quorate.control.backup.rebuild import confirm_old_cluster_off
from quorate.control.cluster import (
    alert_receivers,
    certificate,
    checks,
    fault_domains,
    fence_devices,
    networks,
    registered_types,
    rotate_keys,
    sessions,
    users,
)
from quorate.control.cluster import properties as cluster
from quorate.control.execution import wait
from quorate.control.groups import (
    adoption,
    checkpoints,
    copy_resource,
    dependency_changes,
    group,
    group_sets,
    maintenance,
    move,
    move_resource,
    replicas,
    resource,
    restart,
)
from quorate.control.groups.readiness import accept_drift
from quorate.control.history import incident_notes, past_changes
from quorate.control.nodes import drills, join_tokens, operations, rebuild_member, upgrade_node
from quorate.control.nodes import pause_drain_stop as nodes
from quorate.control.nodes import properties as node_properties
from quorate.control.nodes.quarantine import clear_quarantine
from quorate.control.nodes.rolling_update import record_progress
from quorate.control.queries import candidate_nodes, explain, forecast, incidents, job_runs, objects, quorum
from quorate.control.queries import networks as network_views
from quorate.control.queries.readiness import show_readiness
from quorate.model.base import LocalValue, Value
from quorate.model.security.users import Role
from quorate.schema import api, internal_api
from quorate.schema.api_operation import ApiOperation
from quorate.schema.configuration import MAX_CONFIGURATION_BYTES

MAX_BODY_BYTES: Final = 1 << 20
MAX_UNPRIVILEGED_BODY_BYTES: Final = 64 << 10
"""Maximum body size that the daemon parses for a non-administrator, in bytes."""
MAX_CONFIGURATION_BODY_BYTES: Final = 2 * MAX_CONFIGURATION_BYTES + MAX_BODY_BYTES
"""Room for the largest file, whose line breaks and quotation marks take two bytes in JSON, and for its secrets."""
MAX_RESTORE_BODY_BYTES: Final = 64 << 20


class Route(LocalValue):
    """An operation of the REST API with its handler. The first sentence of the handler's docstring is its summary."""

    operation: ApiOperation[Any, Value]
    handler: Callable[[Any], Awaitable[Value]]
    restarts_node: bool
    """True if the named node restarts. A waiting caller gets the response when the node is up again."""
    max_body_bytes: int
    """Maximum request body size, in bytes. Higher for routes whose input or response is a whole backup."""
    in_worker: bool
    """True if a worker process handles every request. The handler then gets only a `worker_context`."""

    def body_limit(self, role: Role) -> int:
        """Return the maximum body size for a caller with this role, in bytes."""
        return self.max_body_bytes if role is Role.ADMINISTRATOR or self.in_worker else MAX_UNPRIVILEGED_BODY_BYTES

    def runs_in_worker(self, role: Role, query: Mapping[str, str]) -> bool:
        """Return True if a worker process handles the whole request, instead of the daemon.

        An administrator's dry run stays in the daemon, because it may need to query other nodes and probe disks.
        """
        if parse_flag_parameter(query.get("preview"), "preview"):
            return role < Role.ADMINISTRATOR
        return self.in_worker or (self.operation is api.LIST_HISTORY and bool(query.get("text")))

    @property
    def method(self) -> str:
        """The HTTP method."""
        return self.operation.method

    @property
    def path(self) -> str:
        """The path, with `{name}` in place of the object's name."""
        return self.operation.path

    @property
    def role(self) -> Role:
        """The lowest role that may send the request."""
        return self.operation.role

    @property
    def query(self) -> tuple[str, ...]:
        """The names of the query parameters."""
        return self.operation.query

    @property
    def input_type(self) -> type[Value]:
        """The type of the request's body."""
        return self.operation.body_type

    @property
    def response_type(self) -> type[Value]:
        """The type of the response."""
        return self.operation.response_type

    @property
    def preview_role(self) -> Role:
        """The role that a dry run requires: viewer for the operations in `VIEWER_DRY_RUNS`, else the route's role."""
        return Role.VIEWER if self.operation in VIEWER_DRY_RUNS else self.role

    @property
    def changes(self) -> bool:
        """Return True if the route can change anything."""
        return self.method != "GET"

    @property
    def needs_store(self) -> bool:
        """Return True if the response needs data from the cluster database."""
        return not self.changes and self.operation not in {api.WHO_AM_I, internal_api.GET_SHARED_KEYS}


VIEWER_DRY_RUNS: Final = frozenset({
    api.START_GROUP, api.STOP_GROUP, api.MOVE_GROUP, api.DRAIN_NODE, api.RESUME_NODE, api.STOP_NODE, api.RESTART_NODE,
    api.APPLY_BATCH,  # each of its changes needs the role of its own preview
})  # fmt: skip
"""The changes that a viewer may preview. Like the forecast, they only reveal where groups would go."""


def _route[BodyT: Value, ResponseT: Value](
    operation: ApiOperation[BodyT, ResponseT],
    handler: Callable[[ApiCall[BodyT]], Awaitable[ResponseT]],
    *,
    restarts_node: bool = False,
    max_body_bytes: int = MAX_BODY_BYTES,
    in_worker: bool = False,
) -> Route:
    limit = MAX_UNPRIVILEGED_BODY_BYTES if operation.role is Role.NOBODY else max_body_bytes
    return Route(operation, handler, restarts_node, limit, in_worker)


_SINGLE_ROUTES: Final = (
    _route(api.WHO_AM_I, cluster_handlers.who_am_i),
    _route(api.RENEW_OWN_CERTIFICATE, user_handlers.renew_own_certificate),
    _route(internal_api.GET_SHARED_KEYS, node_handlers.get_shared_keys),
    _route(api.LIST_USERS, query_handler(users.list_users)),
    _route(api.ISSUE_USER_CERTIFICATE, user_handlers.issue_certificate),
    _route(api.SET_PASSWORD, user_handlers.set_password),
    _route(api.LIST_SESSIONS, query_handler(sessions.list_sessions)),
    _route(api.END_SESSION, command_handler(sessions.end_session)),
    _route(api.CREATE_SIGN_IN_LINK, user_handlers.create_sign_in_link),
    _route(api.REVOKE_USER, user_handlers.revoke_user),
    _route(api.SHOW_CLUSTER, readiness_handlers.cluster_status),
    _route(api.CHANGE_CLUSTER, cluster_handlers.change_cluster),
    _route(api.RESUME_FAILOVER, command_handler(cluster.resume_failover)),
    _route(api.RECORD_UPDATE_PROGRESS, command_handler(record_progress)),
    _route(api.SET_CLUSTER_MAINTENANCE, cluster_handlers.set_cluster_maintenance),
    _route(api.RENAME_CLUSTER, command_handler(cluster.rename_cluster)),
    _route(api.SHOW_CERTIFICATE, query_handler(certificate.show_certificate)),
    _route(api.SET_CERTIFICATE, cluster_handlers.set_custom_certificate),
    _route(api.RESET_CERTIFICATE, command_handler(certificate.reset_certificate)),
    _route(api.UPGRADE_LEVEL, command_handler(cluster.upgrade_functional_level)),
    _route(api.REPLACE_KEYS, command_handler(rotate_keys.start_key_rotation, rotate_keys.until_keys_replaced)),
    _route(api.TAKE_BACKUP, backup_handlers.take_backup, max_body_bytes=MAX_RESTORE_BODY_BYTES),
    _route(api.RESTORE_BACKUP, backup_handlers.restore_backup, max_body_bytes=MAX_RESTORE_BODY_BYTES),
    _route(api.CONFIRM_OLD_CLUSTER_OFF, command_handler(confirm_old_cluster_off)),
    _route(api.EXPORT_CONFIGURATION, configuration_handlers.export_configuration_file, in_worker=True),
    _route(
        api.APPLY_CONFIGURATION,
        configuration_handlers.apply_configuration_file,
        max_body_bytes=MAX_CONFIGURATION_BODY_BYTES,
    ),
    _route(
        api.COMPARE_CONFIGURATION,
        configuration_handlers.compare_configuration_file,
        in_worker=True,
        max_body_bytes=MAX_CONFIGURATION_BODY_BYTES,
    ),
    _route(api.STOP_CLUSTER, cluster_handlers.stop_cluster),
    _route(api.DESTROY_CLUSTER, cluster_handlers.destroy_cluster),
    _route(api.LIST_NODES, query_handler(objects.list_nodes)),
    _route(api.SHOW_NODE, object_handlers.show_node),
    _route(api.FORECAST, query_handler(forecast.forecast_failures), in_worker=True),
    _route(api.PREVIEW_NODE_LOSS, query_handler(forecast.preview_node_loss), in_worker=True),
    _route(api.PREVIEW_QUORUM_LOSS, query_handler(forecast.preview_quorum_loss), in_worker=True),
    _route(api.PREVIEW_SITE_LOSS, query_handler(forecast.preview_site_loss), in_worker=True),
    _route(api.PREVIEW_DOMAIN_LOSS, query_handler(forecast.preview_domain_loss), in_worker=True),
    _route(api.EXPLAIN_NODE, query_handler(explain.explain_node_view)),
    _route(
        api.CHANGE_NODE,
        command_handler(
            node_properties.change_node, lambda view, done: wait.until_vote_removed(target_node_number(view, done))
        ),
    ),
    _route(api.PAUSE_NODE, command_handler(nodes.pause_node)),
    _route(api.RESUME_NODE, command_handler(nodes.resume_node)),
    _route(api.SET_NODE_MAINTENANCE, command_handler(maintenance.set_node_maintenance)),
    _route(api.DRAIN_NODE, node_handlers.drain_node),
    _route(api.SHOW_NODE_LOAD, node_handlers.show_node_load),
    _route(api.STOP_NODE, node_handlers.stop_node),
    _route(api.RESTART_NODE, node_handlers.restart_node, restarts_node=True),
    _route(
        api.UPGRADE_NODE,
        command_handler(
            upgrade_node.upgrade_node,
            lambda view, done: upgrade_node.until_node_upgraded(target_node_number(view, done)),
        ),
    ),
    _route(api.CLEAR_QUARANTINE, command_handler(clear_quarantine)),
    _route(api.CONFIRM_OFF, node_handlers.confirm_powered_off),
    _route(api.FENCE_NODE, node_handlers.fence_node),
    _route(api.RENAME_NODE, command_handler(nodes.rename_node)),
    _route(
        api.REBUILD_MEMBER,
        command_handler(
            rebuild_member.rebuild_etcd_member,
            lambda view, done: rebuild_member.until_member_rebuilt(target_node_number(view, done)),
        ),
    ),
    _route(api.EVICT_NODE, node_handlers.evict_node),
    _route(api.REPLACE_NODE, node_handlers.replace_node),
    _route(api.LIST_FENCE_DEVICES, query_handler(fence_devices.list_devices)),
    _route(api.CREATE_FENCE_DEVICE, cluster_handlers.create_fence_device),
    _route(api.SHOW_FENCE_DEVICE, query_handler(fence_devices.show_device)),
    _route(api.CHANGE_FENCE_DEVICE, command_handler(fence_devices.change_device)),
    _route(api.DELETE_FENCE_DEVICE, command_handler(fence_devices.delete_device)),
    _route(api.TEST_FENCE_DEVICE, async_query_handler(fence_devices.run_device_test)),
    _route(api.TEST_POWER_OFF, cluster_handlers.run_power_off_test),
    _route(api.ACCEPT_FENCE_DEVICE, cluster_handlers.accept_fence_device),
    _route(api.DESCRIBE_MACHINE, support_handlers.describe_machine),
    _route(api.READ_NODE_LOG, support_handlers.read_log),
    _route(internal_api.READ_NODE_RESOURCE_LOG, support_handlers.read_resource_log),
    _route(api.LIST_CHECKS, query_handler(checks.list_checks)),
    _route(api.CREATE_CHECK, command_handler(checks.create_check)),
    _route(api.SHOW_CHECK, query_handler(checks.show_check)),
    _route(api.CHANGE_CHECK, command_handler(checks.change_check)),
    _route(api.DELETE_CHECK, command_handler(checks.delete_check)),
    _route(api.LIST_ALERTS, query_handler(alert_receivers.list_alerts)),
    _route(api.LIST_ALERT_RECEIVERS, query_handler(alert_receivers.list_receivers)),
    _route(api.CREATE_ALERT_RECEIVER, path_handlers.create_alert_receiver),
    _route(api.SHOW_ALERT_RECEIVER, query_handler(alert_receivers.show_receiver)),
    _route(api.CHANGE_ALERT_RECEIVER, path_handlers.change_alert_receiver),
    _route(api.DELETE_ALERT_RECEIVER, command_handler(alert_receivers.delete_receiver)),
    _route(api.TEST_ALERT_RECEIVER, support_handlers.send_test_alert),
    _route(api.LIST_GROUPS, paged_handler(objects.list_groups)),
    _route(api.LIST_CANDIDATE_NODES, threaded_handler(candidate_nodes.list_candidate_nodes)),
    _route(api.CREATE_GROUP, command_handler(group.create_group)),
    _route(api.SHOW_GROUP, object_handlers.show_group),
    _route(api.CHANGE_GROUP, command_handler(group.change_group)),
    _route(api.DELETE_GROUP, command_handler(group.delete_group)),
    _route(api.RENAME_GROUP, command_handler(group.rename_group)),
    _route(api.DESTROY_GROUP, group_handlers.destroy_group),
    _route(api.EXPLAIN_GROUP, query_handler(explain.explain_group_view)),
    _route(api.SHOW_READINESS, query_handler(show_readiness)),
    _route(api.CHECK_READINESS, readiness_handlers.check_group),
    _route(internal_api.CHECK_NODE_READINESS, readiness_handlers.check_on_node),
    _route(api.ACCEPT_DRIFT, command_handler(accept_drift)),
    _route(api.START_GROUP, group_handlers.start_group),
    _route(api.STOP_GROUP, command_handler(group.stop_group, lambda _, done: wait.until_group_offline(done.id))),
    _route(
        api.RESTART_GROUP,
        command_handler(restart.restart_group, restart.until_restarted(wait.until_group_online), steady=changed_object),
    ),
    _route(api.RESTART_REPLICA, command_handler(replicas.restart_replica, replicas.until_replica_recovered)),
    _route(api.RESTART_REPLICAS, group_handlers.restart_replicas),
    _route(api.REBUILD_REPLICA, command_handler(replicas.rebuild_replica, replicas.until_replica_recovered)),
    _route(api.MOVE_GROUP, group_handlers.move_group),
    _route(
        api.CANCEL_MOVE,
        command_handler(
            move.cancel_move,
            lambda _, done: wait.until_group_moved(done.id, done.operation, lambda _: True),
            steady=changed_object,
        ),
    ),
    _route(api.SET_GROUP_MAINTENANCE, command_handler(maintenance.set_group_maintenance)),
    _route(api.SET_GROUP_DEPENDENCY, command_handler(group_sets.set_group_dependency)),
    _route(api.LIST_FAULT_DOMAINS, query_handler(fault_domains.list_fault_domains)),
    _route(api.CREATE_FAULT_DOMAIN, command_handler(fault_domains.create_fault_domain)),
    _route(api.IMPORT_FAULT_DOMAINS, command_handler(fault_domains.import_fault_domains)),
    _route(api.CHANGE_FAULT_DOMAIN, command_handler(fault_domains.change_fault_domain)),
    _route(api.DELETE_FAULT_DOMAIN, command_handler(fault_domains.delete_fault_domain)),
    _route(api.LIST_GROUP_SETS, query_handler(group_sets.list_group_sets)),
    _route(api.CREATE_GROUP_SET, command_handler(group_sets.create_group_set)),
    _route(api.SHOW_GROUP_SET, query_handler(group_sets.show_group_set)),
    _route(api.CHANGE_GROUP_SET, command_handler(group_sets.change_group_set)),
    _route(api.DELETE_GROUP_SET, command_handler(group_sets.delete_group_set)),
    _route(api.LIST_RESOURCES, paged_handler(objects.list_resources)),
    _route(api.CONTROL_RESOURCE, group_handlers.control_resource),
    _route(api.RELOAD_RESOURCE, group_handlers.reload_resource),
    _route(api.LIST_TYPES, group_handlers.list_types),
    _route(api.SHOW_TYPE, group_handlers.show_type),
    _route(api.REGISTER_TYPE, group_handlers.register_type),
    _route(
        api.UNREGISTER_TYPE,
        command_handler(
            registered_types.unregister_type, lambda _, done: registered_types.until_type_distributed(done.id)
        ),
    ),
    _route(api.RUN_PREFLIGHT, preflight_handlers.run_preflight),
    _route(internal_api.RUN_NODE_PREFLIGHT, preflight_handlers.run_node_preflight),
    _route(api.CREATE_RESOURCE, group_handlers.create_resource),
    _route(api.READ_RESOURCE_LOG, support_handlers.collect_resource_log),
    _route(api.SHOW_RESOURCE, object_handlers.show_resource),
    _route(api.ADOPT_DATA, command_handler(adoption.adopt_data, adoption.until_data_adopted)),
    _route(api.RUN_DATABASE_JOB, database_handlers.start_or_poll_database_job),
    _route(api.LIST_JOB_RUNS, async_query_handler(job_runs.list_job_runs)),
    _route(api.EXPLAIN_RESOURCE, query_handler(explain.explain_resource_view)),
    _route(api.CHANGE_RESOURCE, group_handlers.change_resource),
    _route(api.DELETE_RESOURCE, command_handler(resource.delete_resource)),
    _route(api.RENAME_RESOURCE, command_handler(resource.rename_resource)),
    _route(api.SHOW_GROUP_DEPENDENCIES, query_handler(dependency_changes.group_dependencies)),
    _route(api.SHOW_DEPENDENCIES, query_handler(dependency_changes.show_dependencies)),
    _route(api.ADD_DEPENDENCY, command_handler(dependency_changes.add_dependency)),
    _route(api.REMOVE_DEPENDENCY, command_handler(dependency_changes.remove_dependency)),
    _route(api.CAN_DEPEND, cluster_handlers.can_depend),
    _route(api.SHOW_OFFLINE_IMPACT, query_handler(dependency_changes.show_offline_impact)),
    _route(api.MOVE_TO_GROUP, command_handler(move_resource.move_to_group)),
    _route(api.COPY_RESOURCE, command_handler(copy_resource.copy_resource)),
    _route(api.LIST_CHECKPOINTS, query_handler(checkpoints.list_checkpoints)),
    _route(api.ADD_CHECKPOINT, command_handler(checkpoints.add_checkpoint)),
    _route(api.REMOVE_CHECKPOINT, cluster_handlers.remove_checkpoint),
    _route(
        api.START_RESOURCE,
        command_handler(
            resource.start_resource, lambda _, done: wait.until_resource_online(done.id), steady=changed_object
        ),
    ),
    _route(
        api.STOP_RESOURCE, command_handler(resource.stop_resource, lambda _, done: wait.until_resource_offline(done.id))
    ),
    _route(
        api.RESTART_RESOURCE,
        command_handler(
            restart.restart_resource, restart.until_restarted(wait.until_resource_online), steady=changed_object
        ),
    ),
    _route(
        api.FAIL_RESOURCE,
        command_handler(resource.fail_resource, lambda _, done: wait.until_resource_failed(done.id, done.operation)),
    ),
    _route(api.SET_RESOURCE_MAINTENANCE, group_handlers.set_maintenance),
    _route(api.LIST_PROPERTIES, cluster_handlers.list_properties),
    _route(api.SET_PROPERTIES, group_handlers.set_properties),
    _route(api.SHOW_QUORUM, query_handler(quorum.show_quorum)),
    _route(api.CHECK_QUORUM_WITHOUT, cluster_handlers.check_quorum_without_nodes),
    _route(api.SET_QUORUM, cluster_handlers.set_quorum),
    _route(api.LIST_NETWORKS, query_handler(network_views.list_networks)),
    _route(api.SHOW_NETWORK, query_handler(network_views.show_network)),
    _route(api.CHANGE_NETWORK, command_handler(networks.change_network)),
    _route(api.RENAME_NETWORK, command_handler(networks.rename_network)),
    _route(api.VALIDATE_CLUSTER, validation_handlers.validate_cluster),
    _route(internal_api.VALIDATE_JOINING_MACHINES, validation_handlers.validate_joining_machines),
    _route(internal_api.GET_MACHINE_FACTS, validation_handlers.get_machine_facts),
    _route(internal_api.SEND_PROBES, validation_handlers.send_probes),
    _route(api.LIST_PATHS, node_handlers.list_paths),
    _route(internal_api.LIST_NODE_PATHS, node_handlers.list_node_paths),
    _route(api.LIST_INTERFACES, query_handler(network_views.list_interfaces)),
    _route(api.SHOW_INTERFACE, query_handler(network_views.show_interface)),
    _route(api.CHANGE_INTERFACE, command_handler(networks.change_interface)),
    _route(api.LIST_INCIDENTS, cluster_handlers.list_incidents),
    _route(api.SHOW_INCIDENT, query_handler(incidents.show_incident)),
    _route(api.ADD_INCIDENT_NOTE, command_handler(incident_notes.add_note)),
    _route(api.LIST_DRILLS, query_handler(drills.list_drills)),
    _route(api.START_DRILL, drill_handlers.start_drill),
    _route(api.STOP_DRILL, command_handler(drills.stop_drill)),
    _route(api.LIST_AVAILABILITY, cluster_handlers.list_availability),
    _route(api.LIST_OPERATIONS, query_handler(operations.list_operations)),
    _route(api.CANCEL_OPERATION, command_handler(operations.cancel_operation)),
    _route(api.LIST_HISTORY, backup_handlers.list_history),
    _route(api.DIFF_HISTORY, backup_handlers.diff_configuration, in_worker=True),
    _route(api.SHOW_CHANGE, async_query_handler(past_changes.show_change), in_worker=True),
    _route(api.REVERT_CHANGE, backup_handlers.revert_change),
    _route(api.CREATE_TOKEN, joining_handlers.create_token),
    _route(api.LIST_TOKENS, async_query_handler(join_tokens.list_tokens)),
    _route(api.REVOKE_TOKEN, joining_handlers.revoke_token),
    _route(internal_api.JOIN_AS_NODE, joining_handlers.join_as_node),
    _route(internal_api.JOIN_AS_WITNESS, joining_handlers.join_as_witness),
    _route(internal_api.RENEW_WITNESS_KEYS, joining_handlers.renew_witness_keys),
    _route(internal_api.COMPARE_WITNESS_LOG, joining_handlers.compare_witness_log),
)

ROUTES: Final = (*_SINGLE_ROUTES, _route(api.APPLY_BATCH, batch_handler(_SINGLE_ROUTES)))

OPENAPI_PATH: Final = "/v1/openapi.json"
METRICS_PATH: Final = "/metrics"
"""The default scrape path of Prometheus."""
