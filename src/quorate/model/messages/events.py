"""Messages for cluster events, and for the entries in an incident's timeline.

Messages are keyed by event kind, such as `network_state`. If a kind has several messages, a suffix selects one:
`network_state.down`. The placeholder `{name}` is the name of the affected object.
"""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

CHANGE_HISTORY_HINT: Final = "`quorate history list` shows who made the change, when and why."

EVENTS: Final[Messages] = {
    "cluster_changed": Message("cluster {name} was changed: {fields:PROPERTIES}", cause=CHANGE_HISTORY_HINT),
    "cluster_renamed": Message("cluster {previous} was renamed to {name}", cause=CHANGE_HISTORY_HINT),
    "coordinator_changed": Message(
        "{name!n} is the coordinator now (epoch {epoch:NUMBER})",
        cause="The previous coordinator failed, was stopped, or gave its role to this node.",
    ),
    "embedded_failure": Message(
        "something inside resource {name} failed: {detail}",
        cause="The type of the resource reported the failure. The property `embedded_failure_action` of the "
        "resource decides what the cluster does.",
    ),
    "embedded_failure_cleared": Message(
        "the failure inside resource {name} is over",
        cause="The type of the resource does not report the failure any more.",
    ),
    "resource_type_changed": Message("resource type {name} has a new version", cause=CHANGE_HISTORY_HINT),
    "resource_type_created": Message("resource type {name} was registered", cause=CHANGE_HISTORY_HINT),
    "resource_type_deleted": Message("resource type {name} was unregistered", cause=CHANGE_HISTORY_HINT),
    "alert_receiver_changed": Message(
        "alert receiver {name} was changed: {fields:PROPERTIES}", cause=CHANGE_HISTORY_HINT
    ),
    "alert_receiver_created": Message("alert receiver {name} was created", cause=CHANGE_HISTORY_HINT),
    "alert_receiver_deleted": Message("alert receiver {name} was deleted", cause=CHANGE_HISTORY_HINT),
    "check_changed": Message("check {name} was changed: {fields:PROPERTIES}", cause=CHANGE_HISTORY_HINT),
    "check_created": Message("check {name} was created", cause=CHANGE_HISTORY_HINT),
    "check_deleted": Message("check {name} was deleted", cause=CHANGE_HISTORY_HINT),
    "fault_domains_changed": Message("the fault domains were changed", cause=CHANGE_HISTORY_HINT),
    "fence_device_changed": Message("fence device {name} was changed: {fields:PROPERTIES}", cause=CHANGE_HISTORY_HINT),
    "fence_device_created": Message("fence device {name} was created", cause=CHANGE_HISTORY_HINT),
    "fence_device_deleted": Message("fence device {name} was deleted", cause=CHANGE_HISTORY_HINT),
    "group_assigned": Message(
        "group {name} is assigned to {owner!n}: {cause}",
        cause="The node is the owner of the group now, and starts the group if the group should be online.",
    ),
    "group_changed": Message("group {name} was changed: {fields:PROPERTIES}", cause=CHANGE_HISTORY_HINT),
    "group_created": Message("group {name} was created", cause=CHANGE_HISTORY_HINT),
    "group_deleted": Message("group {name} was deleted", cause=CHANGE_HISTORY_HINT),
    "group_leaving": Message(
        "group {name} moves from {owner!n} to {to!n}: {cause}",
        cause="The group first stops on its current owner, and is then assigned to the other node.",
    ),
    "group_renamed": Message("group {previous} was renamed to {name}", cause=CHANGE_HISTORY_HINT),
    "incident": Message(
        "{summary}",
        cause="A node or a resource failed, and the failover of all affected groups has ended. SUMMARY says "
        "what failed, where the groups are now, and how long the failover took.",
    ),
    "interface_state": Message(
        "interface {name} is {state} on network {network}", cause="The state of a network interface has changed."
    ),
    "interface_state.no_link": Message(
        "interface {name} is {state} on network {network}: it has no link",
        cause="The network cable is not connected, or the device at the other end of the cable is off.",
    ),
    "interface_state.unreachable": Message(
        "interface {name} is {state} on network {network}: it does not reach {nodes}",
        cause="Over this network, the interface receives no heartbeats from the nodes that the event names.",
    ),
    "membership_changed": Message(
        "nodes that are up now: {members:NODES}", cause="Nodes were admitted to the cluster, or left it."
    ),
    "moves_ended": Message(
        "{summary}",
        cause="All moves that somebody asked for have ended. SUMMARY says where the groups are now, and how long that "
        "took.",
    ),
    "network_added": Message(
        "network {name} ({subnets}) was found. Its role is {role}",
        cause="A node has an interface with an address of a subnet that the cluster did not know.",
    ),
    "network_property": Message(
        "network {name} was changed", cause="The properties or subnets of the network changed."
    ),
    "network_property.name": Message("network {previous} was renamed to {name}", cause="Somebody renamed the network."),
    "network_state.down": Message(
        "network {name} is down: no node reaches another node over it",
        cause="Heartbeats that nodes send over this network do not arrive.",
    ),
    "network_state.partitioned": Message(
        "network {name} is partitioned: some nodes do not reach each other over it",
        cause="Some of the heartbeats that nodes send over this network do not arrive.",
    ),
    "network_state.unavailable": Message(
        "network {name} is unavailable: none of its nodes are up",
        cause="All nodes with an interface on this network are down.",
    ),
    "network_state.unknown": Message(
        "network {name} is in an unknown state", cause="No node has reported about this network yet."
    ),
    "network_state.up": Message(
        "network {name} is up", cause="All nodes with an interface on the network reach each other over it."
    ),
    "node_added": Message("{name!n} was added to the cluster", cause="A machine has joined the cluster with a token."),
    "node_changed": Message(
        "{name!n} was changed: {fields:PROPERTIES}",
        cause="Somebody set properties of the node, or the node has new addresses.",
    ),
    "node_down": Message(
        "{name!n} is down: {proof}",
        cause="The node failed or was stopped. PROOF says how the cluster knows that nothing runs on the node "
        "any more.",
    ),
    "node_draining": Message("{name!n} is draining", cause="Somebody requested that all groups leave the node."),
    "node_end_proved": Message(
        "{name!n} is down, and there is a better proof now that nothing runs there: {proof}",
        cause="Groups that wait for this proof (`required_proof`) can start on other nodes now.",
    ),
    "node_evicted": Message("{name!n} was evicted", cause="The cluster has removed the node permanently."),
    "node_leaving_for_good": Message(
        "{name!n} is being evicted",
        cause="Somebody requested that the cluster removes the node permanently. First, all groups leave the node.",
    ),
    "node_paused": Message("{name!n} is paused", cause="The node takes no groups until it is resumed."),
    "node_quarantined": Message(
        "{name!n} failed {times} within an hour and is in quarantine",
        cause="The cluster does not admit the node until the quarantine is over, unless the quorum needs the "
        "node (`quarantine_threshold`, `quarantine_duration_s`).",
    ),
    "node_renamed": Message("{previous!n} was renamed to {name}", cause=CHANGE_HISTORY_HINT),
    "node_resumed": Message("{name!n} takes groups again", cause="Somebody ended the pause or drain of the node."),
    "node_stopping": Message(
        "{name!n} is stopping",
        cause="Somebody requested that the daemon of the node stops. First, all groups leave the node.",
    ),
    "node_suspended": Message(
        "{name!n} has no lease, and has suspended {frozen}",
        cause="The node cannot know if other nodes take over its groups. It has frozen the groups that allow it, and "
        "killed the others. Only the node itself, and nodes that hear it, show this event.",
    ),
    "node_suspension_ended": Message(
        "{name!n} is not suspended any more",
        cause="The node has a lease again and its groups resume, or it has killed them. An incident will say which.",
    ),
    "node_up": Message("{name!n} is up", cause="The node was admitted to the cluster, and can take groups."),
    "quarantine_cleared": Message(
        "{name!n} is not in quarantine any more",
        cause="Somebody ended the quarantine, so the node can be admitted now.",
    ),
    "quorum_changed": Message("the quorum settings were changed: {fields:PROPERTIES}", cause=CHANGE_HISTORY_HINT),
    "reconnected": Message(
        "earlier events may be missing. Read the current state of the cluster",
        cause="The client has just begun to watch, or it was disconnected for so long that this node has deleted older "
        "events. Or another node responds now, or the daemon of the node restarted.",
    ),
    "resource_changed": Message("resource {name} was changed: {fields:PROPERTIES}", cause=CHANGE_HISTORY_HINT),
    "resource_created": Message("resource {name} was created", cause=CHANGE_HISTORY_HINT),
    "resource_deleted": Message("resource {name} was deleted", cause=CHANGE_HISTORY_HINT),
    "resource_locked": Message(
        "resource {name} is locked by its type: {detail}",
        cause="The group cannot move or stop until the type unlocks the resource, for example after a backup.",
    ),
    "resource_maintenance_began": Message(
        "resource {name} is in maintenance: failed health checks are ignored",
        cause="Somebody started the maintenance of the resource.",
    ),
    "resource_maintenance_ended": Message(
        "resource {name} is not in maintenance any more",
        cause="Somebody ended the maintenance of the resource, its time is over, or the resource went offline.",
    ),
    "resource_regrouped": Message("resource {name} was moved to group {group}", cause=CHANGE_HISTORY_HINT),
    "resource_renamed": Message("resource {previous} was renamed to {name}", cause=CHANGE_HISTORY_HINT),
    "resource_state": Message(
        "resource {name} is {state} on {owner!n}{detail:[: DETAIL]}",
        cause="The owner reported a new state of the resource.",
    ),
    "resource_unlocked": Message(
        "resource {name} is unlocked", cause="The group of the resource can move and stop again."
    ),
    "resource_was_running": Message(
        "resource {name} was already running before the cluster started it: {detail}",
        cause="Another program had started the resource. The property `already_running_action` of the resource "
        "decides what the cluster does.",
    ),
    "set_changed": Message("group set {name} was changed: {fields:PROPERTIES}", cause=CHANGE_HISTORY_HINT),
    "set_created": Message("group set {name} was created", cause=CHANGE_HISTORY_HINT),
    "set_deleted": Message("group set {name} was deleted", cause=CHANGE_HISTORY_HINT),
    "set_renamed": Message("group set {previous} was renamed to {name}", cause=CHANGE_HISTORY_HINT),
}
"""The events that `quorate events` shows."""

TIMELINE_ENTRIES: Final[Messages] = {
    "assigned": Message("becomes the owner of group {group}", cause="The group starts on this node."),
    "coordinating": Message("becomes the coordinator", cause="The previous coordinator failed or was stopped."),
    "declared_down": Message(
        "is declared down: {proof}", cause="From now on, other nodes can take the groups of the lost node."
    ),
    "deleted": Message(
        "group {group} was deleted",
        cause="Somebody deleted the group during the incident. The line of this step does not begin with the "
        "name of a node.",
    ),
    "failed": Message("resource {resource} fails", cause="The incident began when this resource failed."),
    "failed_again": Message(
        "cannot run group {group} either", cause="A resource of the group failed on the next owner, too."
    ),
    "failover_suspended": Message(
        "cannot be declared down, because failover is suspended by expulsion_limit or a maintenance",
        cause="As many nodes as `expulsion_limit` allows had failed before, or the groups kept running during a "
        "maintenance of the cluster.",
    ),
    "gave_up": Message(
        "cannot run group {group} any more: {reason}",
        cause="Restarts did not help the failed resource, so its group has to leave the node.",
    ),
    "held": Message(
        "becomes the owner of group {group}, which is on hold",
        cause="No node can run the group now, or a setting prevents its start.",
    ),
    "leaves": Message(
        "group {group} starts to move to {to!n}",
        cause="Before the group starts on its new owner, it stops on its previous owner.",
    ),
    "kills": Message(
        "kills group {group}: {reason}", cause="A node without a lease kills each group that it cannot keep frozen."
    ),
    "loses_lease": Message(
        "loses its lease, because {why:CAUSE}",
        cause="The node has measured this itself, and reports it when it has a lease again. Its log has the samples "
        "of the last seconds, in the event `lease history`.",
    ),
    "no_authority": Message(
        "may run no resources any more",
        cause="The incident began when the lease of the node expired. Then the node killed its resources.",
    ),
    "online": Message("group {group} is online", cause="The group has recovered from the failure."),
    "proved": Message(
        "certainly runs nothing any more: {proof}",
        cause="Groups that wait for this proof (`required_proof`) can start on other nodes now.",
    ),
    "resumes": Message(
        "has a lease again{frozen:[, and lets N groups resume]}",
        cause="No other node had taken over the groups of the node.",
    ),
    "silent": Message("sends its last heartbeat", cause="The incident began with the last heartbeat of the lost node."),
    "stopped": Message(
        "group {group} has stopped",
        cause="The group has stopped on its previous owner, and can start on its next owner now.",
    ),
    "suspends": Message(
        "has no lease any more, and suspends any groups that it runs",
        cause="The node freezes the groups that allow it, and kills the others.",
    ),
    "suspects": Message(
        "suspects {suspect!n:NODE}",
        cause="No heartbeat of the suspected node has arrived for some time. The cluster declares a suspected "
        "node down after its lease has expired.",
    ),
}
"""The steps that `quorate incident show` lists, each after the name of its node."""
