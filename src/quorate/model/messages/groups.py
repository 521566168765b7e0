"""Messages about groups: moves, maintenance, dependencies and placement."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "circular_dependency": Message(
        "the dependencies would form a cycle: {path}",
        cause="Each object in the cycle would wait for the next one, and none would start. The start order of "
        "resources counts as a dependency here.",
        remedy="remove one of the dependencies in the cycle",
    ),
    "cluster_in_maintenance": Message(
        "the cluster is in maintenance since {since}, started by {author}: {reason}",
        cause="The cluster does not start, move or restart any group until the maintenance ends.",
        remedy="when the work is done, end the maintenance: quorate cluster maintenance --off",
        status=409,
    ),
    "core_group_awaited": Message(
        "no group can wait for group {group}, which has the cluster's own address",
        cause="A fault of this address must not keep any service offline.",
        remedy="leave out this group",
    ),
    "core_group_waits": Message(
        "group {group} has the cluster's own address and cannot wait for other groups",
        cause="Administrators must reach the cluster at this address, also if other groups have failed.",
        remedy="leave the group without dependencies",
    ),
    "group_stop_unproven": Message(
        "group {group} waits for the proof that it is not running on a lost node",
        cause="The resources of the group may still run on the lost node, so they cannot move to another group yet.",
        remedy="see which proof is missing: quorate explain group {group!q}",
    ),
    "group_in_other_set": Message(
        "group {group} is already in group set {set}",
        cause="A group can be in one group set only.",
        remedy="remove the group from its current group set first",
    ),
    "group_leaves_node": Message(
        "group {group} is leaving {node!n}",
        cause="Resources can move between two groups only while both groups stay on the same node.",
        remedy="wait until the group has moved; if that takes over a minute, find the reason: quorate explain group "
        "{group!q}",
        status=409,
    ),
    "group_locked_from_moving": Message(
        "group {group} is locked from moving",
        cause="An administrator has set the property `locked_from_moving` of the group.",
        remedy="to allow the move: quorate group set {group!q} locked_from_moving=no",
        status=409,
    ),
    "group_without_replicas": Message(
        "there is no group {group} whose resource has replicas",
        cause="The property `reads_from` was stored, but the group cannot start until the other one has a replica.",
        remedy="correct the name, or create a resource with replicas in that group",
    ),
    "group_not_empty": Message(
        "group {group} still has resources: {resources}",
        cause="The resources would be deleted together with the group.",
        remedy="delete the resources first, or delete them together with the group",
        status=409,
    ),
    "group_not_offline": Message(
        "group {group} is not completely offline (state: {state}, desired state: {desired_state})",
        cause="A group can be deleted only if it is offline and should stay offline.",
        remedy="take the group offline first: quorate group stop {group!q} --wait",
        status=409,
    ),
    "group_without_owner": Message(
        "group {group} has no owner yet",
        cause="The cluster has not found a node that can run the group.",
        remedy="see why no node can run the group: quorate explain group {group!q}",
        status=409,
    ),
    "groups_on_different_nodes": Message(
        "both groups must be on the same node (owner of {group}: {owner}, owner of {other}: {other_owner})",
        cause="Resources can move between two groups only if one node owns both groups.",
        remedy="move one of the two groups: quorate group move {group!q}",
    ),
    "in_maintenance": Message(
        "{kind} {name} is in maintenance since {since}, started by {author}: {reason}",
        cause="Somebody works on this object, so the cluster does not start, move or restart its groups. For a "
        "resource, the cluster only ignores failed health checks.",
        remedy="when the work is done, end the maintenance: quorate {kind} maintenance {name!q} --off",
        status=409,
    ),
    "maintenance_duration": Message(
        "maintenance cannot last {seconds} s",
        cause="The number of seconds is negative, or more than a year.",
        remedy="give 0 to {maximum} seconds; with 0, the maintenance lasts until somebody ends it",
    ),
    "maintenance_without_reason": Message(
        "maintenance needs a reason",
        cause="The status of the cluster shows the reason as long as the maintenance lasts.",
        remedy="give a reason, so that other administrators understand it: --reason TEXT",
    ),
    "no_other_node": Message(
        "the cluster has no other node that could take group {group}",
        cause="The cluster consists of a single node.",
        remedy="add a node to the cluster, then move the group",
        status=409,
    ),
    "node_cannot_own": Message(
        "group {group} cannot move to {node!n}: {reason}",
        cause="A group moves only to a node that can run it now.",
        remedy="try again when that has changed, or name another node; without a node, the cluster chooses",
        status=409,
    ),
    "nothing_replicated": Message(
        "group {group} has no database with replicas",
        cause="No resource of the group is replicated, or its data have not been created yet.",
        remedy="see the resources of the group: quorate group show {group!q}",
    ),
    "preferred_owner_impossible": Message(
        "group {group} prefers {node!n}, which is not a possible owner of all its resources",
        cause="The group never runs on this node, so the preference has no effect.",
        remedy="prefer another node, or add the node to the possible owners of the resources",
    ),
    "primary_not_running": Message(
        "the database of group {group} has no running primary",
        cause="A replica follows the primary and resyncs from it. The group is stopped, has failed, or moves.",
        remedy="see why: quorate explain group {group!q}",
    ),
    "node_without_replica": Message(
        "{node!n} has no replica of the database in group {group}",
        cause="The node is no possible owner, or the property standbys allows fewer replicas.",
        remedy="see which nodes have one: quorate replica list {group!q}",
    ),
    "reload_without_units": Message(
        "group {group} has no systemd unit that is online",
        cause="Only running systemd units can reload.",
        remedy="restart the group: quorate group restart {group!q} --wait",
        status=409,
    ),
    "replica_is_primary": Message(
        "{node!n} has the primary of group {group}",
        cause="Clients use this server, and the other replicas follow it.",
        remedy="move the primary first, which also restarts this server: quorate group move {group!q} --wait",
    ),
    "replica_node_down": Message(
        "{node!n} is down, so its replica of group {group} does not run",
        cause="A replica runs only while its node is up. It then starts with the current settings.",
        remedy="{steps:start the node}",
    ),
    "replica_resyncing": Message(
        "the replica of group {group} on {node!n} is being resynced",
        cause="The replica does not have all data yet. It then starts with the current settings.",
        remedy="wait until the replica is in sync; if it makes no progress for a minute, this shows why: quorate "
        "replica list {group!q}",
    ),
    "replica_resync_fails": Message(
        "the replica of group {group} on {node!n} cannot be resynced: {why}",
        cause="The last attempts to copy the data have failed. The primary is not affected.",
        remedy="correct the cause; the node tries again by itself within 5 minutes: quorate replica list {group!q}",
    ),
    "rebuild_replaces_data": Message(
        "the data of group {group} on {node!n} would be deleted, and resynced from the primary",
        cause="This is the preview of a rebuild. Until the replica is in sync, the group cannot fail over to this "
        "node.",
    ),
    "rebuild_of_last_replica": Message(
        "group {group} has no working replica besides {node!n}; during the rebuild, only the primary has all data",
        cause="The other replicas are down, stalled or not in sync, or there are none. If the primary is lost during "
        "the rebuild, no node can take over without a loss.",
        remedy="keep the primary running until the replica is in sync: quorate replica list {group!q}",
    ),
    "restart_with_stalled_replica": Message(
        "the replicas of group {group} were not restarted, because the one on {node!n} is stalled: {why}",
        cause="While a working replica restarts, the primary needs the others.",
        remedy="correct the cause, or first restart only this one: quorate replica restart {group!q} --node {node} "
        "--wait",
    ),
    "restart_unfinished": Message(
        "the cluster continues the rolling restart of group {group}, at {step:STEP}",
        cause="The command was interrupted, or it timed out. The cluster carries out the remaining steps.",
        remedy="see the progress: quorate cluster operations; to begin no further step: quorate cluster operations "
        "--cancel {id}",
    ),
    "replicas_would_restart": Message(
        "the replicas on {nodes} would restart, one after the other; then the primary would move",
        cause="The dry run of a rolling restart shows only the effects of its last step.",
        remedy="expect a short interruption of writers at the switchover",
    ),
    "last_owner_unknown": Message(
        "the assignment of group {group} cannot be repaired, because the lost {node!n} may run the group",
        cause="The record is unreadable, and a node can be lost before it has reported a new group.",
        remedy="start the node; or power it off, and run: quorate node confirm-off {node!q}",
        status=409,
    ),
    "procedure_under_way": Message(
        "the cluster is already deleting group {group}, or restarting its replicas",
        cause="A group can have only one such operation at a time.",
        remedy="see its progress: quorate cluster operations; to cancel it: quorate cluster operations --cancel {id}",
        status=409,
    ),
    "procedure_cancelled": Message(
        "the {what} of group {group} has ended early, because {why}",
        cause="The cluster begins no further step. It does not undo the steps that it has made.",
        remedy="look at the group, and repeat the command if you still want it: quorate explain group {group!q}",
    ),
    "replica_request_continues": Message(
        "the cluster continues with the replica on {node!n}; now it is {state}",
        cause="The command timed out before the replica had restarted, or had finished its resync.",
        remedy="see how far it is: quorate replica list {group!q}",
    ),
    "replica_request_interrupted": Message(
        "{node!n} has restarted, or the primary of group {group} has changed, before the replica was back",
        cause="A request to restart or rebuild a replica holds only as long as the primary stays the same.",
        remedy="see the replicas, and repeat the command if needed: quorate replica list {group!q}",
    ),
    "moved_primary_has_problem": Message(
        "the primary of group {group} reports a problem: {why}",
        cause="The problem can matter for a move.",
    ),
    "rebuild_stops_commits": Message(
        "commits in group {group} would wait until {node!n} is resynced",
        cause="Without this replica, fewer replicas follow than the property `required_standbys` demands. "
        "A replica that somebody restarts or rebuilds does not count.",
        remedy="wait until another replica is in sync, or require fewer replicas meanwhile: "
        "quorate resource set {resource!q} required_standbys={left}",
    ),
    "replica_keeps_settings": Message(
        "the restart on {node!n} has failed: {why}",
        cause="The server did not start with the new settings, so it has started with its previous ones.",
        remedy="correct the settings, and repeat the command; see the replicas: quorate replica list {group!q}",
    ),
    "replica_not_back": Message(
        "the replica on {node!n} does not follow the primary again: {why}",
        cause="The replica cannot start, or makes no progress. The primary is not affected.",
        remedy="correct the cause; the node tries again by itself: quorate replica list {group!q}",
    ),
    "nothing_to_cancel": Message(
        "group {group} is not moving",
        cause="The move has already ended, or nobody requested one.",
        remedy="see where the group runs: quorate group show {group!q}",
        status=409,
    ),
    "nowhere_to_go": Message(
        "no other node can take group {group}: {reasons}",
        cause="For every other node, REASONS names an obstacle that an administrator can remove.",
        remedy="{steps:start or resume a node that can run the group, or add a node to the possible owners of its "
        "resources}",
        status=409,
    ),
    "nowhere_to_go_yet": Message(
        "no other node can take group {group} now: {reasons}",
        cause="For every other node, REASONS names an obstacle that ends by itself, or when other groups change.",
        remedy="let the move wait until a node can take the group: quorate group move {group!q} --queue",
        status=409,
    ),
    "operation_cannot_be_cancelled": Message(
        "operation {id} of {node!n} cannot be cancelled",
        cause="The node replaces its etcd member, or continues with the installed version.",
        remedy="wait until the operation has ended; if it makes no progress, see why: quorate status",
        status=409,
    ),
    "operation_not_under_way": Message(
        "no operation with the id {id} is under way",
        cause="The operation has ended, or the id belongs to a change that took effect immediately.",
        remedy="see which operations are under way: quorate cluster operations",
        status=409,
    ),
    "operation_under_way": Message(
        "group {group} is already moving",
        cause="A group can have only one move at a time.",
        remedy="wait until the move ends, or cancel it: quorate group move --cancel {group!q}",
        status=409,
    ),
    "owner_cannot": Message(
        "group {group} cannot run on {node!n}: {reason}",
        cause="The node owns the group, but a rule or a setting prevents the group from coming online on this node.",
        remedy="remove the obstacle, or move the group: quorate group move {group!q}",
        status=409,
    ),
    "owner_down": Message(
        "{node!n}, the owner of both groups, is down",
        cause="The cluster is just moving the groups to another node.",
        remedy="wait up to a minute until the groups run on another node; if they do not, see why: quorate status",
        status=409,
    ),
    "required_proof_in_use": Message(
        "required_proof cannot change now: group {group} waits for the proof that it is not running on {node!n}",
        cause="A weaker proof could let the group start while it still runs on the lost node. That could damage data.",
        remedy="start {node!n}; or, if its machine is certainly off: quorate node confirm-off {node!q}",
    ),
    "readers_with_replicas": Message(
        "group {group} has replicas of its own, so `reads_from` has no effect",
        cause="The property is for a group whose clients read from the replicas of another group.",
        remedy="create another group for the address of the readers, and set the property there",
    ),
    "no_loss_to_accept": Message(
        "group {group} does not wait for missing replicas, so there is no loss to accept",
        cause="`--accept-loss` is only for a group whose replicas have responded, but may lack acknowledged changes.",
        remedy="see what the group waits for: quorate explain group {group!q}",
        status=409,
    ),
    "no_replica_responded": Message(
        "no replica of group {group} has responded",
        cause="The cluster continues with the newest replica that has responded.",
        remedy="start a node that has a replica, and check that the disk with its data is mounted; `quorate explain "
        "group {group!q}` names the nodes",
    ),
    "previous_primary_may_run": Message(
        "nothing proves that the previous primary of group {group} on {node!n} has stopped",
        cause="The node is only unreachable. If it wakes up, its primary could acknowledge more changes, and all of "
        "them would be lost.",
        remedy="start {node!n}; or, if its machine is certainly off: quorate node confirm-off {node!q}, and then "
        "repeat this command",
        status=409,
    ),
    "group_without_database": Message(
        "group {group} has no resource of the type postgresql",
        cause="Only this type has backups, and can adopt other data.",
        remedy="see the resources of the group: quorate group show {group!q}",
    ),
    "adoption_while_running": Message(
        "group {group} is not stopped, so its data cannot be replaced",
        cause="A primary that runs would acknowledge changes that are then lost.",
        remedy="stop it first: quorate group stop {group!q} --wait",
        status=409,
    ),
    "adoption_on_other_node": Message(
        "group {group} could not start on {node!n}: {why}",
        cause="The node with the adopted data becomes the primary.",
        remedy="remove this obstacle, or use another node",
    ),
    "adoption_not_confirmed": Message(
        "the answer was not the name of group {group}, so no data were replaced",
        cause="The command asks before it replaces data.",
        remedy="run the command again, and type the name; or add `--yes`",
    ),
    "repository_not_confirmed": Message(
        "the answer was not the name of group {group}, so the repository keeps its writer",
        cause="The command asks before it stops the backups of another resource.",
        remedy="run the command again, and type the name; or add `--yes`",
    ),
    "restore_needs_care": Message(
        "{why}",
        cause="Another instance of the database writes to the same repository, or may have written to it.",
        remedy="check the restored rows before your application uses them",
    ),
    "commits_not_archived": Message(
        "the restore would lack the newest commits of group {group}, because they cannot be archived: {why}",
        cause="The primary has commits that are not in the repository. The database is unchanged.",
        remedy="correct the cause. To give up these commits, restore with --to-time, or stop the group first",
    ),
    "restore_not_finished": Message(
        "the restore is not finished, and group {group} may be stopped",
        cause="The command exited after it began to stop the group. No data were deleted.",
        remedy="see `quorate status`; to finish the restore, run: {commands}",
    ),
    "database_job_failed": Message(
        "on {node!n}: {why}",
        cause="A backup, a restore or a question about them has failed. The data of the database are unchanged.",
        remedy="correct the cause, and run the command again",
        status=409,
    ),
    "loss_with_target": Message(
        "a node cannot be chosen together with `--accept-loss`",
        cause="The cluster chooses the node whose replica is the newest, so that as few changes as possible are lost.",
        remedy="leave out `--to`, and move the group afterwards",
    ),
}
