"""The REST route table, from which the OpenAPI document is generated."""

from __future__ import annotations

import functools
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Final, get_args, get_origin, get_type_hints

from quorate.api.call import (
    PAGINATION_PARAMETERS,
    WRITE_QUERY_PARAMETERS,
    NoInput,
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
    support_handlers,
    user_handlers,
    validation_handlers,
)
from quorate.api.handlers.batch_handlers import batch_handler
from quorate.api.inputs import parse_flag_parameter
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
from quorate.control.execution.access import Role
from quorate.control.execution.change import Transaction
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
from quorate.control.history import incident_notes, past_changes
from quorate.control.nodes import drills, join_tokens, operations, rebuild_member, upgrade_node
from quorate.control.nodes import pause_drain_stop as nodes
from quorate.control.nodes import properties as node_properties
from quorate.control.nodes.quarantine import clear_quarantine
from quorate.control.queries import candidate_nodes, explain, forecast, incidents, job_runs, objects, quorum, status
from quorate.control.queries import networks as network_views
from quorate.model.base import LocalValue, Value
from quorate.schema.changes import ChangeResponse

Handler = Callable[[Any], Awaitable[Value]]

MAX_BODY_BYTES: Final = 1 << 20
MAX_UNPRIVILEGED_BODY_BYTES: Final = 64 << 10
"""Maximum body size that the daemon parses for a non-administrator, in bytes."""
MAX_CONFIGURATION_BODY_BYTES: Final = 4 << 20
MAX_RESTORE_BODY_BYTES: Final = 64 << 20


class Route(LocalValue, dict=True):
    """One route of the REST API.

    The handler's annotations declare the input and response types. The first sentence of its docstring is the route's
    OpenAPI summary.
    """

    method: str
    path: str
    role: Role
    handler: Handler
    query: tuple[str, ...] = ()
    runs_on_named_node: bool = False
    """True if only the node named in the path can execute the request. Other nodes forward it there."""
    restarts_node: bool = False
    """True if the named node restarts. A waiting caller gets the response when the node is up again."""
    max_body_bytes: int = MAX_BODY_BYTES
    """Maximum request body size, in bytes. Higher for routes whose input or response is a whole backup."""
    in_worker: bool = False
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
        return self.in_worker or (self.path == HISTORY_PATH and bool(query.get("text")))

    @property
    def preview_role(self) -> Role:
        """The role that a dry run requires: viewer for the paths in `VIEWER_DRY_RUN_PATHS`, else the route's role."""
        return Role.VIEWER if self.method == "POST" and self.path in VIEWER_DRY_RUN_PATHS else self.role

    @property
    def changes(self) -> bool:
        """Return True if the route can change anything."""
        return self.method != "GET"

    @property
    def needs_store(self) -> bool:
        """Return True if the response needs data from the cluster database."""
        return not self.changes and self.path not in {"/v1/me", "/v1/keys"}

    @functools.cached_property
    def input_type(self) -> type[Value]:
        """Return the type of the request's body."""
        declared = get_type_hints(self.handler)
        found: type[Value] = get_args(declared["call"])[0] if "call" in declared else declared.get("request", NoInput)
        return found

    @functools.cached_property
    def response_type(self) -> type[Value]:
        """Return the type of the response."""
        found: Any = get_type_hints(self.handler)["return"]
        return ChangeResponse if get_origin(found) is Transaction else found


VIEWER_DRY_RUN_PATHS: Final = frozenset({
    "/v1/groups/{name}/start", "/v1/groups/{name}/stop", "/v1/groups/{name}/move",
    "/v1/nodes/{name}/drain", "/v1/nodes/{name}/resume", "/v1/nodes/{name}/stop", "/v1/nodes/{name}/restart",
    "/v1/changes",  # each of its changes needs the role of its own preview
})  # fmt: skip
"""The changes that a viewer may preview. Like the forecast, they only reveal where groups would go (decision 0223)."""


def _read_route(path: str, handler: Handler, *query: str) -> Route:
    return Route("GET", path, Role.VIEWER, handler, query)


def _worker_route(path: str, handler: Handler, *query: str) -> Route:
    return Route("GET", path, Role.VIEWER, handler, query, in_worker=True)


def _public_route(method: str, path: str, handler: Handler) -> Route:
    return Route(method, path, Role.NOBODY, handler, max_body_bytes=MAX_UNPRIVILEGED_BODY_BYTES)


def _operator_route(
    path: str, handler: Handler, *query: str, runs_on_named_node: bool = False, restarts_node: bool = False
) -> Route:
    # A forwarded request cannot be retried, because the node that executes it stops.
    parameters = (
        *(["reason", "wait_s", "preview", "if_preview"] if runs_on_named_node else WRITE_QUERY_PARAMETERS),
        *query,
    )
    return Route("POST", path, Role.OPERATOR, handler, parameters, runs_on_named_node, restarts_node)


def _administrator_route(method: str, path: str, handler: Handler, *query: str) -> Route:
    return Route(method, path, Role.ADMINISTRATOR, handler, (*WRITE_QUERY_PARAMETERS, *query))


CONFIG_COMPARE_PATH: Final = "/v1/configuration/compare"
FORECAST_PATH: Final = "/v1/forecast"
HISTORY_PATH: Final = "/v1/history"
SIGN_IN_LINK_PATH: Final = "/v1/sign-in-link"

_SINGLE_ROUTES: Final = (
    _read_route("/v1/me", cluster_handlers.who_am_i),
    Route("POST", "/v1/me/certificate", Role.VIEWER, user_handlers.renew_own_certificate),
    _public_route("GET", "/v1/keys", node_handlers.get_shared_keys),
    Route("GET", "/v1/users", Role.ADMINISTRATOR, query_handler(users.list_users)),
    Route("POST", "/v1/users", Role.ADMINISTRATOR, user_handlers.issue_certificate, ("reason",)),
    _administrator_route("PUT", "/v1/users/{name}/password", user_handlers.set_password),
    Route("GET", "/v1/sessions", Role.ADMINISTRATOR, query_handler(sessions.list_sessions)),
    _administrator_route("DELETE", "/v1/sessions/{name}", command_handler(sessions.end_session)),
    Route("POST", SIGN_IN_LINK_PATH, Role.VIEWER, user_handlers.create_sign_in_link),
    _administrator_route("POST", "/v1/users/{name}/revoke", user_handlers.revoke_user),
    _read_route("/v1/cluster", threaded_handler(status.cluster_status)),
    _administrator_route("PATCH", "/v1/cluster", cluster_handlers.change_cluster),
    _operator_route("/v1/cluster/resume-failover", command_handler(cluster.resume_failover)),
    _operator_route("/v1/cluster/maintenance", command_handler(maintenance.set_cluster_maintenance)),
    _administrator_route("POST", "/v1/cluster/rename", command_handler(cluster.rename_cluster)),
    _read_route("/v1/cluster/certificate", query_handler(certificate.show_certificate)),
    _administrator_route("PUT", "/v1/cluster/certificate", cluster_handlers.set_custom_certificate),
    _administrator_route("DELETE", "/v1/cluster/certificate", command_handler(certificate.reset_certificate)),
    _administrator_route("POST", "/v1/cluster/upgrade-level", command_handler(cluster.upgrade_functional_level)),
    _administrator_route(
        "POST",
        "/v1/cluster/replace-keys",
        command_handler(rotate_keys.start_key_rotation, rotate_keys.until_keys_replaced),
    ),
    Route(
        "POST",
        "/v1/cluster/backup",
        Role.ADMINISTRATOR,
        backup_handlers.take_backup,
        ("reason",),
        max_body_bytes=MAX_RESTORE_BODY_BYTES,
    ),
    Route(
        "POST",
        "/v1/cluster/restore",
        Role.ADMINISTRATOR,
        backup_handlers.restore_backup,
        ("reason",),
        max_body_bytes=MAX_RESTORE_BODY_BYTES,
    ),
    _worker_route("/v1/configuration", configuration_handlers.export_configuration_file, "managed_by", "states"),
    Route(
        "POST",
        "/v1/configuration/apply",
        Role.ADMINISTRATOR,
        configuration_handlers.apply_configuration_file,
        (*WRITE_QUERY_PARAMETERS, "ignore_agent"),
        max_body_bytes=MAX_CONFIGURATION_BODY_BYTES,
    ),
    Route(
        "POST",
        CONFIG_COMPARE_PATH,
        Role.VIEWER,
        configuration_handlers.compare_configuration_file,
        in_worker=True,
        max_body_bytes=MAX_CONFIGURATION_BODY_BYTES,
    ),
    _administrator_route("POST", "/v1/cluster/stop", cluster_handlers.stop_cluster),
    _administrator_route("POST", "/v1/cluster/destroy", cluster_handlers.destroy_cluster),
    _read_route("/v1/nodes", query_handler(objects.list_nodes)),
    _read_route("/v1/nodes/{name}", object_handlers.show_node, "all"),
    _worker_route(FORECAST_PATH, query_handler(forecast.forecast_failures)),
    _worker_route("/v1/what-if/node-loss/{name}", query_handler(forecast.preview_node_loss)),
    _worker_route("/v1/what-if/quorum-loss", query_handler(forecast.preview_quorum_loss)),
    _worker_route("/v1/what-if/site-loss/{name}", query_handler(forecast.preview_site_loss)),
    _worker_route("/v1/what-if/domain-loss/{name}", query_handler(forecast.preview_domain_loss)),
    _read_route("/v1/nodes/{name}/explanation", query_handler(explain.explain_node_view)),
    _administrator_route(
        "PATCH",
        "/v1/nodes/{name}",
        command_handler(
            node_properties.change_node, lambda view, done: wait.until_vote_removed(target_node_number(view, done))
        ),
    ),
    _operator_route("/v1/nodes/{name}/pause", command_handler(nodes.pause_node)),
    _operator_route("/v1/nodes/{name}/resume", command_handler(nodes.resume_node)),
    _operator_route("/v1/nodes/{name}/maintenance", command_handler(maintenance.set_node_maintenance)),
    _operator_route(
        "/v1/nodes/{name}/drain",
        command_handler(nodes.drain_node, lambda view, done: wait.until_node_drained(target_node_number(view, done))),
    ),
    _operator_route("/v1/nodes/{name}/stop", node_handlers.stop_node, runs_on_named_node=True),
    _operator_route(
        "/v1/nodes/{name}/restart", node_handlers.restart_node, runs_on_named_node=True, restarts_node=True
    ),
    _operator_route(
        "/v1/nodes/{name}/upgrade",
        command_handler(
            upgrade_node.upgrade_node,
            lambda view, done: upgrade_node.until_node_upgraded(target_node_number(view, done)),
        ),
    ),
    _operator_route("/v1/nodes/{name}/clear-quarantine", command_handler(clear_quarantine)),
    _operator_route("/v1/nodes/{name}/confirm-off", node_handlers.confirm_powered_off),
    _administrator_route("POST", "/v1/nodes/{name}/fence", node_handlers.fence_node),
    _administrator_route("POST", "/v1/nodes/{name}/rename", command_handler(nodes.rename_node)),
    _administrator_route(
        "POST",
        "/v1/nodes/{name}/rebuild-member",
        command_handler(
            rebuild_member.rebuild_etcd_member,
            lambda view, done: rebuild_member.until_member_rebuilt(target_node_number(view, done)),
        ),
    ),
    _administrator_route("POST", "/v1/nodes/{name}/evict", node_handlers.evict_node),
    _read_route("/v1/fence", query_handler(fence_devices.list_devices)),
    _administrator_route("POST", "/v1/fence", cluster_handlers.create_fence_device),
    _read_route("/v1/fence/{name}", query_handler(fence_devices.show_device)),
    _administrator_route("PATCH", "/v1/fence/{name}", command_handler(fence_devices.change_device)),
    _administrator_route("DELETE", "/v1/fence/{name}", command_handler(fence_devices.delete_device)),
    Route("GET", "/v1/fence/{name}/test", Role.OPERATOR, query_handler(fence_devices.run_device_test)),
    Route(
        "GET",
        "/v1/nodes/{name}/machine",
        Role.ADMINISTRATOR,
        support_handlers.describe_machine,
        runs_on_named_node=True,
    ),
    Route("POST", "/v1/nodes/{name}/log", Role.ADMINISTRATOR, support_handlers.read_log, runs_on_named_node=True),
    Route(
        "POST",
        "/v1/nodes/{name}/resource-log",
        Role.OPERATOR,
        support_handlers.read_resource_log,
        runs_on_named_node=True,
    ),
    _read_route("/v1/checks", query_handler(checks.list_checks)),
    _administrator_route("POST", "/v1/checks", command_handler(checks.create_check)),
    _read_route("/v1/checks/{name}", query_handler(checks.show_check)),
    _administrator_route("PATCH", "/v1/checks/{name}", command_handler(checks.change_check)),
    _administrator_route("DELETE", "/v1/checks/{name}", command_handler(checks.delete_check)),
    _read_route("/v1/alerts", query_handler(alert_receivers.list_alerts)),
    _read_route("/v1/alert-receivers", query_handler(alert_receivers.list_receivers)),
    _administrator_route("POST", "/v1/alert-receivers", path_handlers.create_alert_receiver),
    _read_route("/v1/alert-receivers/{name}", query_handler(alert_receivers.show_receiver)),
    _administrator_route("PATCH", "/v1/alert-receivers/{name}", path_handlers.change_alert_receiver),
    _administrator_route("DELETE", "/v1/alert-receivers/{name}", command_handler(alert_receivers.delete_receiver)),
    # Not GET: clients retry a GET if the response is lost, which would send the message twice.
    Route("POST", "/v1/alert-receivers/{name}/test", Role.OPERATOR, support_handlers.send_test_alert),
    _read_route("/v1/groups", paged_handler(objects.list_groups), *PAGINATION_PARAMETERS),
    _read_route("/v1/places", threaded_handler(candidate_nodes.list_candidate_nodes)),
    _administrator_route("POST", "/v1/groups", command_handler(group.create_group)),
    _read_route("/v1/groups/{name}", object_handlers.show_group, "all"),
    _administrator_route("PATCH", "/v1/groups/{name}", command_handler(group.change_group)),
    _administrator_route("DELETE", "/v1/groups/{name}", command_handler(group.delete_group), "with_resources"),
    _administrator_route("POST", "/v1/groups/{name}/rename", command_handler(group.rename_group)),
    _administrator_route("POST", "/v1/groups/{name}/destroy", group_handlers.destroy_group, "ignore_locked"),
    _read_route("/v1/groups/{name}/explanation", query_handler(explain.explain_group_view)),
    _operator_route("/v1/groups/{name}/start", group_handlers.start_group, "ignore_locked", "now", "to", "accept_loss"),
    _operator_route(
        "/v1/groups/{name}/stop",
        command_handler(group.stop_group, lambda _, done: wait.until_group_offline(done.id)),
        "ignore_locked",
        "force",
    ),
    _operator_route(
        "/v1/groups/{name}/restart",
        command_handler(restart.restart_group, restart.until_restarted(wait.until_group_online), steady=True),
        "ignore_locked",
    ),
    _operator_route(
        "/v1/groups/{name}/restart-replica", command_handler(replicas.restart_replica, replicas.until_replica_recovered)
    ),
    _administrator_route(
        "POST",
        "/v1/groups/{name}/rebuild-replica",
        command_handler(replicas.rebuild_replica, replicas.until_replica_recovered),
    ),
    _operator_route("/v1/groups/{name}/move", group_handlers.move_group, "ignore_locked"),
    _operator_route(
        "/v1/groups/{name}/cancel-move",
        command_handler(
            move.cancel_move, lambda _, done: wait.until_group_moved(done.id, done.operation, lambda _: True)
        ),
    ),
    _operator_route("/v1/groups/{name}/maintenance", command_handler(maintenance.set_group_maintenance)),
    _administrator_route("PUT", "/v1/groups/{name}/dependency", command_handler(group_sets.set_group_dependency)),
    _read_route("/v1/fault-domains", query_handler(fault_domains.list_fault_domains)),
    _administrator_route("POST", "/v1/fault-domains", command_handler(fault_domains.create_fault_domain)),
    _administrator_route("PUT", "/v1/fault-domains", command_handler(fault_domains.import_fault_domains)),
    _administrator_route("PATCH", "/v1/fault-domains/{name}", command_handler(fault_domains.change_fault_domain)),
    _administrator_route("DELETE", "/v1/fault-domains/{name}", command_handler(fault_domains.delete_fault_domain)),
    _read_route("/v1/sets", query_handler(group_sets.list_group_sets)),
    _administrator_route("POST", "/v1/sets", command_handler(group_sets.create_group_set)),
    _read_route("/v1/sets/{name}", query_handler(group_sets.show_group_set)),
    _administrator_route("PATCH", "/v1/sets/{name}", command_handler(group_sets.change_group_set)),
    _administrator_route("DELETE", "/v1/sets/{name}", command_handler(group_sets.delete_group_set)),
    _read_route("/v1/resources", paged_handler(objects.list_resources), *PAGINATION_PARAMETERS),
    _read_route("/v1/resource-types", group_handlers.list_types, "text"),
    _read_route("/v1/resource-types/{name}", group_handlers.show_type),
    _administrator_route("PUT", "/v1/resource-types/{name}", group_handlers.register_type),
    _administrator_route(
        "DELETE",
        "/v1/resource-types/{name}",
        command_handler(
            registered_types.unregister_type, lambda _, done: registered_types.until_type_distributed(done.id)
        ),
    ),
    # An administrator can already run any program on every node, so these checks reveal nothing new.
    Route("POST", "/v1/can-run", Role.ADMINISTRATOR, preflight_handlers.run_preflight),
    Route(
        "POST",
        "/v1/nodes/{name}/can-run",
        Role.ADMINISTRATOR,
        preflight_handlers.run_node_preflight,
        runs_on_named_node=True,
    ),
    _administrator_route("POST", "/v1/resources", group_handlers.create_resource, "ignore_agent"),
    Route("GET", "/v1/resources/{name}/log", Role.OPERATOR, support_handlers.collect_resource_log, ("limit", "after")),
    _read_route("/v1/resources/{name}", object_handlers.show_resource, "all"),
    _administrator_route(
        "POST", "/v1/groups/{name}/adopt", command_handler(adoption.adopt_data, adoption.until_data_adopted)
    ),
    Route(
        "POST",
        "/v1/nodes/{name}/database-job",
        Role.ADMINISTRATOR,
        database_handlers.start_or_poll_database_job,
        runs_on_named_node=True,
    ),
    _read_route("/v1/resources/{name}/runs", query_handler(job_runs.list_job_runs)),
    _read_route("/v1/resources/{name}/explanation", query_handler(explain.explain_resource_view)),
    _administrator_route("PATCH", "/v1/resources/{name}", group_handlers.change_resource, "ignore_agent"),
    _administrator_route(
        "DELETE", "/v1/resources/{name}", command_handler(resource.delete_resource), "drop_dependencies"
    ),
    _administrator_route("POST", "/v1/resources/{name}/rename", command_handler(resource.rename_resource)),
    _read_route("/v1/groups/{name}/dependencies", query_handler(dependency_changes.group_dependencies)),
    _read_route("/v1/resources/{name}/dependencies", query_handler(dependency_changes.show_dependencies)),
    _administrator_route(
        "POST", "/v1/resources/{name}/add-dependency", command_handler(dependency_changes.add_dependency)
    ),
    _administrator_route(
        "POST", "/v1/resources/{name}/remove-dependency", command_handler(dependency_changes.remove_dependency)
    ),
    _read_route("/v1/resources/{name}/can-depend", cluster_handlers.can_depend, "on"),
    _read_route("/v1/resources/{name}/impact", query_handler(dependency_changes.show_offline_impact)),
    _administrator_route("POST", "/v1/resources/{name}/group", command_handler(move_resource.move_to_group)),
    _administrator_route("POST", "/v1/resources/{name}/copy", command_handler(copy_resource.copy_resource)),
    _read_route("/v1/resources/{name}/checkpoints", query_handler(checkpoints.list_checkpoints)),
    _administrator_route("POST", "/v1/resources/{name}/checkpoints", command_handler(checkpoints.add_checkpoint)),
    _administrator_route("DELETE", "/v1/resources/{name}/checkpoints", cluster_handlers.remove_checkpoint, "path"),
    _operator_route(
        "/v1/resources/{name}/start",
        command_handler(resource.start_resource, lambda _, done: wait.until_resource_online(done.id), steady=True),
        "ignore_locked",
    ),
    _operator_route(
        "/v1/resources/{name}/stop",
        command_handler(resource.stop_resource, lambda _, done: wait.until_resource_offline(done.id)),
        "ignore_locked",
    ),
    _operator_route(
        "/v1/resources/{name}/restart",
        command_handler(restart.restart_resource, restart.until_restarted(wait.until_resource_online), steady=True),
        "ignore_locked",
    ),
    _operator_route(
        "/v1/resources/{name}/fail",
        command_handler(resource.fail_resource, lambda _, done: wait.until_resource_failed(done.id, done.operation)),
    ),
    _operator_route("/v1/resources/{name}/maintenance", group_handlers.set_maintenance),
    _read_route("/v1/properties", cluster_handlers.list_properties, "kind", "object"),
    _administrator_route("PATCH", "/v1/properties", group_handlers.set_properties, "ignore_agent"),
    _read_route("/v1/quorum", query_handler(quorum.show_quorum)),
    _read_route("/v1/quorum/would-hold", cluster_handlers.check_quorum_without_nodes, "without"),
    _administrator_route("PATCH", "/v1/quorum", cluster_handlers.set_quorum),
    _read_route("/v1/networks", query_handler(network_views.list_networks)),
    _read_route("/v1/networks/{name}", query_handler(network_views.show_network)),
    _administrator_route("PATCH", "/v1/networks/{name}", command_handler(networks.change_network)),
    _administrator_route("POST", "/v1/networks/{name}/rename", command_handler(networks.rename_network)),
    _read_route("/v1/validation", validation_handlers.validate_cluster),
    Route("POST", "/v1/validation/joining", Role.ADMINISTRATOR, validation_handlers.validate_joining_machines),
    Route("GET", "/v1/nodes/{name}/facts", Role.VIEWER, validation_handlers.get_machine_facts, runs_on_named_node=True),
    Route(
        "POST", "/v1/nodes/{name}/probes", Role.ADMINISTRATOR, validation_handlers.send_probes, runs_on_named_node=True
    ),
    _read_route("/v1/paths", node_handlers.list_paths),
    Route("GET", "/v1/nodes/{name}/paths", Role.VIEWER, node_handlers.list_node_paths, runs_on_named_node=True),
    _read_route("/v1/interfaces", query_handler(network_views.list_interfaces)),
    _read_route("/v1/interfaces/{name}", query_handler(network_views.show_interface)),
    _administrator_route("PATCH", "/v1/interfaces/{name}", command_handler(networks.change_interface)),
    _read_route("/v1/incidents", cluster_handlers.list_incidents, "group", "after", "limit"),
    _read_route("/v1/incidents/{name}", query_handler(incidents.show_incident)),
    _operator_route("/v1/incidents/{name}/notes", command_handler(incident_notes.add_note)),
    _read_route("/v1/drills", query_handler(drills.list_drills)),
    _administrator_route("POST", "/v1/drills", drill_handlers.start_drill),
    _administrator_route("POST", "/v1/drills/{name}/stop", command_handler(drills.stop_drill)),
    _read_route("/v1/availability", cluster_handlers.list_availability, "month"),
    _read_route("/v1/operations", query_handler(operations.list_operations)),
    _operator_route("/v1/operations/{name}/cancel", command_handler(operations.cancel_operation)),
    _read_route(HISTORY_PATH, backup_handlers.list_history, "object", "text", "after", "limit"),
    _worker_route("/v1/history/diff", backup_handlers.diff_configuration, "since", "until", "object"),
    _worker_route("/v1/history/{name}", query_handler(past_changes.show_change)),
    _administrator_route("POST", "/v1/history/{name}/revert", backup_handlers.revert_change),
    Route("POST", "/v1/tokens", Role.ADMINISTRATOR, joining_handlers.create_token, ("reason",)),
    Route("GET", "/v1/tokens", Role.ADMINISTRATOR, query_handler(join_tokens.list_tokens)),
    _administrator_route("POST", "/v1/tokens/{name}/revoke", joining_handlers.revoke_token),
    _public_route("POST", "/v1/join", joining_handlers.join_as_node),
    _public_route("POST", "/v1/witness-join", joining_handlers.join_as_witness),
    _public_route("POST", "/v1/witness-keys", joining_handlers.renew_witness_keys),
    _public_route("POST", "/v1/witness-log", joining_handlers.compare_witness_log),
)

ROUTES: Final = (
    *_SINGLE_ROUTES,
    Route(
        "POST", "/v1/changes", Role.OPERATOR, batch_handler(_SINGLE_ROUTES), (*WRITE_QUERY_PARAMETERS, "ignore_agent")
    ),
)

SIGN_IN_PATH: Final = "/v1/sign-in"
"""Only the node's console may use this path."""
EVENTS_PATH: Final = "/v1/events"
EVENT_QUERY_PARAMETERS: Final = ("kinds", "after", "idle_s", "changes")
OPENAPI_PATH: Final = "/v1/openapi.json"
METRICS_PATH: Final = "/metrics"
"""The default scrape path of Prometheus."""
