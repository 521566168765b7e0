"""Messages that explain the cluster's decisions about groups and nodes (design §1, promise 5).

The cluster database stores only a message's code, and the values of its placeholders `node`, `subject` and `detail`.
"""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

REASONS: Final[Messages] = {
    "address_held": Message(
        "group {subject:GROUP} has the virtual IP {detail:ADDRESS}",
        cause="An address has one holder. A group keeps it while the resource should be online, also during a "
        "failover. After a change of the address, it keeps the previous one until the resource has stopped. Give one "
        "of the groups another address, or stop the holder's resource.",
    ),
    "all_stay_offline": Message(
        "ignore_persistent_state_on_startup is set: no group starts when the cluster forms",
        cause="The whole cluster was down. The group is on hold until somebody brings it online.",
    ),
    "already_there": Message(
        "the group is already on {node}",
        cause="Somebody requested a move of the group to the node on which the group already is.",
    ),
    "anti_affinity": Message(
        "{node}{place:[, or its PLACE,]} already has a group of the same anti-affinity class ({subject:CLASS})",
        cause="Groups with a common name in `anti_affinity_class_names` are kept apart. PLACE is the place that such "
        "groups must not share, for example a site. If the classes are enforced, the node cannot take the group.",
    ),
    "asked_for": Message(
        "the group should be online on request, and {node} can take it",
        cause="The group was on hold because of a setting, and somebody brought it online.",
    ),
    "checkpoint_unsaved": Message(
        "checkpoint {subject:PATH} has changes that only {node} has",
        cause="They could not be saved, so another node would get older files. The group stays until a node or a "
        "resource fails. Solve the problem that the status or the node's log names, and use `quorate group move`.",
    ),
    "by_number": Message(
        "{node} is one of several equally good nodes",
        cause="No placement rule prefers one of these nodes, so the one with the lowest number comes first.",
    ),
    "cannot_come_online_here": Message(
        "resource {subject:RESOURCE} cannot come online on this node{because:[: DETAIL]}",
        cause="The resource needs something that this node does not have. The group moves to another node.",
    ),
    "check_awaited": Message(
        "{node} has no result of check {subject:CHECK} yet",
        cause="The node has just started, or the check is new or was changed. The node keeps its groups.",
    ),
    "check_failed": Message(
        "{node} does not pass check {subject:CHECK}{because:[: ERROR]}",
        cause="The check is in `needs_checks` of the group. The group runs on this node only if no other node that can "
        "take it passes all its checks.",
    ),
    "check_recovering": Message(
        "{node} has only just begun to pass check {subject:CHECK} again",
        cause="The check must succeed for `recovery_ms` without a failure. Until then, the node keeps its groups, and "
        "other nodes come first for new ones.",
    ),
    "check_repeated": Message(
        "{node} has not passed check {subject:CHECK} since then",
        cause="A group leaves only for a node that has tried the check after the failure. So nothing moves if the "
        "check fails on all nodes.",
    ),
    "checks_passed": Message(
        "{node} has passed the checks of the group ({subject:CHECKS})",
        cause="Nodes that pass all checks in `needs_checks` come before the other nodes.",
    ),
    "cold_start_off": Message(
        "cold_start_setting is {detail:NUMBER}: the group does not start when the cluster forms",
        cause="The whole cluster was down. The group is on hold until somebody brings it online.",
    ),
    "companions_elsewhere": Message(
        "the other groups of the same affinity class ({subject:CLASS}) are not on {node}",
        cause="Groups with a common name in `affinity_class_names` are kept together. If the group has "
        "`affinity_enforced`, this node cannot take the group.",
    ),
    "companions_here": Message(
        "{node} has a group of the same affinity class ({subject:CLASS})",
        cause="Groups with a common name in `affinity_class_names` are kept together.",
    ),
    "copies_changed": Message(
        "the group changes between running once and running cloned",
        cause="`instances` was changed from 1 or to 1. Everything that still runs in the previous mode stops first.",
    ),
    "copy_absent": Message(
        "{node} has no running instance of {subject:GROUP}",
        cause="The group names GROUP in `needs_instance_of`, so it runs only beside a working instance.",
    ),
    "copy_failed": Message(
        "the instance of {subject:GROUP} on {node} has failed",
        cause="A resource of the instance has no restart left. Groups that need the instance move to a node where it "
        "works.",
    ),
    "copy_needed": Message(
        "the instance on {node} keeps running until {subject:GROUPS} can leave",
        cause="An instance stops last, after the groups that name it in `needs_instance_of` have left its node.",
    ),
    "copy_starts": Message(
        "the instance of {subject:GROUP} on {node} is still starting",
        cause="The group names GROUP in `needs_instance_of`. It starts there when that instance is online.",
    ),
    "node_unreachable": Message(
        "{node} is unreachable",
        cause="Its heartbeats are missing, but it is not declared down yet. If it may keep its groups running, it "
        "gets no new groups, and counts as up until it is fenced.",
    ),
    "not_ready": Message(
        "{node} is not ready for the group{because:[: FINDING]}",
        cause="A readiness check has failed there, or the resource host has not started. The node comes last, and "
        "gets the group only if no other node can take it.",
    ),
    "others_not_ready": Message(
        "{node} is ready for the group, and the next node is not",
        cause="Nodes that have failed a readiness check come last.",
    ),
    "others_unreachable": Message(
        "{node} is reachable, and the next node is not",
        cause="In a failover, nodes whose heartbeats are missing come last, because they may have failed, too.",
    ),
    "readiness_awaited": Message(
        "{node} has just joined, and is checking for up to 30 s if it can start the group",
        cause="A failback waits for the readiness check, so that it does not stop a group that could not start again.",
    ),
    "rebuild_on_hold": Message(
        "{node} waits for the confirmation that the old machines are off",
        cause="The cluster was rebuilt from a backup. No group starts while the original may still run it.",
    ),
    "server_not_ready": Message(
        "resource {subject:RESOURCE} does not work yet, so other instances get the traffic",
        cause="An instance withdraws its addresses and probe ports until its critical resources run and pass their "
        "health checks.",
    ),
    "copy_stays": Message(
        "an instance does not move to {node}",
        cause="Each instance of a group belongs to one node. Another node gets an instance of its own.",
    ),
    "copy_stopped": Message(
        "{subject:GROUP} is stopped on {node}",
        cause="Somebody has stopped the whole group GROUP, or its instance on this node.",
    ),
    "copy_surplus": Message(
        "only {detail:NUMBER} instances should run",
        cause="`instances` was lowered. Instances that other groups need stop last, and those that do not work stop "
        "first.",
    ),
    "destination_lost": Message(
        "the target of the move cannot take the group any more, so the group goes to {node}",
        cause="The target changed while the group was stopping on its previous owner. For example, the target "
        "failed or was paused.",
    ),
    "drain_limit": Message(
        "the largest number of groups (drain_limit) is already leaving {node}",
        cause="The group leaves the node as soon as another group has left it.",
    ),
    "drain_over": Message(
        "the drain of {node} is over, and its groups return to it",
        cause="Somebody resumed the node, and requested that the groups from before the drain return to it.",
    ),
    "drain_target": Message(
        "{node} is the target of the drain", cause="The request to drain the previous owner named this node."
    ),
    "excluded_this_round": Message(
        "{node} is the node that the group leaves",
        cause="The group has to leave this node, so the cluster is looking for another one.",
    ),
    "failback_barred": Message(
        "the group should return to {node}, but the current places of other groups prevent it",
        cause="The node lacks capacity, or has groups from which this group is kept apart. The next reason in "
        "the list names the obstacle.",
    ),
    "failback_one_by_one": Message(
        "another group is returning to {node} now", cause="Groups return to a node one after the other."
    ),
    "failback_stable": Message(
        "the group returns to {node} after that node has been up for {detail:NUMBER} s",
        cause="The property `failback_stable_s` of the group delays its return.",
    ),
    "failback_window": Message(
        "the group returns to {node} only during these hours: {detail:HOURS}",
        cause="The properties `failback_window_start` and `failback_window_end` of the group are set.",
    ),
    "failed_there": Message(
        "the group failed on {node}, which has not restarted since then",
        cause="The group does not fail back to this node, because it would probably fail again. If its own node fails "
        "a check, it tries this node again after `retry_period_on_failure_ms`.",
    ),
    "failover_limit": Message(
        "the group has reached its limit of failovers ({detail:NUMBER})",
        cause="The group moved too often because of failures (`failover_threshold`, `failover_period_h`). The "
        "group now tries the other nodes with pauses, from 30 s up to `retry_period_on_failure_ms`.",
    ),
    "failure_not_counted": Message(
        "the cluster is still recording the last failure of {node}",
        cause="The node asks to be admitted. The coordinator first records the last failure of the node, and "
        "then admits the node if it is not in quarantine.",
    ),
    "fewest_groups": Message(
        "{node} has the fewest groups",
        cause="The properties of the group prefer no node, so the groups that should be online are spread evenly.",
    ),
    "fewest_owned": Message(
        "{node} has the fewest groups, including offline ones",
        cause="Several nodes have the same number of groups that should be online. Therefore the node that owns "
        "the fewest groups is chosen.",
    ),
    "fullness": Message(
        "{node} would be {detail:PERCENT} full with the group",
        cause="The group has a `demand`. For each node, the cluster compares the quantity of which the node has "
        "the least left, for example memory.",
    ),
    "in_maintenance": Message(
        "{detail:USER} has set the {subject:OBJECT} to maintenance: the cluster does not move or start groups",
        cause="OBJECT is the group, the node that owns it, or the cluster.",
    ),
    "in_site": Message(
        "{node} is in the preferred site ({subject:SITE})",
        cause="The group or the cluster has a `preferred_site`. If `preferred_site` is not set, the site of the "
        "last owner is preferred.",
    ),
    "kept_apart": Message(
        "{node} has no other group of the same anti-affinity class ({subject:CLASS})",
        cause="Groups with a common name in `anti_affinity_class_names` are kept apart.",
    ),
    "has_local_slots": Message(
        "a move would drop the logical slots {subject:SLOTS}, which only {node} has",
        cause="Their subscribers would miss changes. So the group does not fail back, and a move needs --force.",
    ),
    "label_missing": Message(
        "{node} does not have the label {subject:LABEL}",
        cause="The label is in `needs_labels` of the group, but not in `labels` of the node.",
    ),
    "lacks_capacity": Message(
        "{node} has too little {subject:QUANTITY}: {detail}",
        cause="The `demand` of the group is larger than the free part of the node's `capacity`.",
    ),
    "last_copy": Message(
        "the instance on {node} is the only one that works",
        cause="A drain or a check never stops the last working instance of a group. It stops when another instance "
        "works.",
    ),
    "locked_from_moving": Message(
        "locked_from_moving is set: the cluster does not move the group",
        cause="The group still moves if its node fails, is stopped or is evicted.",
    ),
    "more_groups": Message(
        "{node} has more groups than {best:BEST NODE}",
        cause="The properties of the group prefer no node, so the groups are spread evenly.",
    ),
    "move_cancelled": Message(
        "{subject:USER} cancelled the move", cause="The group stays on its node, or starts there again."
    ),
    "move_queued": Message(
        "the requested move{to:[ to NODE]} waits until it is possible",
        cause="The move was requested with the option to wait. The next reason in the list says what prevents "
        "the move now.",
    ),
    "move_requested": Message(
        "{subject:USER} requested a move{to:[ to NODE]}{because:[: REASON]}",
        cause="The next reason in the list says why the group moved to this node, or why the group did not move.",
    ),
    "start_requested": Message(
        "{node} could not run the group when {subject:USER} brought it online{because:[: REASON]}",
        cause="The group belonged to this node. For example, a program of the group is missing there.",
    ),
    "moved_by_hand": Message(
        "somebody moved the group, and {node} has not restarted since then",
        cause="The group does not return to this preferred owner by itself, so that the move is not undone.",
    ),
    "named_by_request": Message(
        "the request for the move names {node}", cause="Somebody chose the target of the move."
    ),
    "nearby": Message(
        "the {subject:PLACE} of {node} has {others:NUMBER other groups} of the same class",
        cause="Groups of the same anti-affinity class or spread class run in different sites if possible, otherwise in "
        "different racks or chassis.",
    ),
    "no_majority": Message(
        "without a majority the cluster cannot start the group",
        cause="Only a forecast has this reason. After the assumed failure, too few voters would be up.",
    ),
    "no_preferred_owner": Message(
        "{node} is not a preferred owner",
        cause="The group has `preferred_owners`, and runs on another node only if no preferred owner can take "
        "the group.",
    ),
    "node_down": Message("{node} is down", cause="A node that is down takes no groups."),
    "node_draining": Message(
        "{node} is drained", cause="All groups leave the node, and it takes no groups until it is resumed."
    ),
    "node_evicted_soon": Message(
        "{node} is being evicted", cause="All groups leave the node. Then the cluster removes the node permanently."
    ),
    "node_in_maintenance": Message(
        "{node} is in maintenance, set by {detail:USER}", cause="The node takes no groups until the maintenance ends."
    ),
    "node_paused": Message(
        "{node} is paused", cause="The node takes no groups until it is resumed. Its current groups continue to run."
    ),
    "node_quarantined": Message(
        "{node} is in quarantine (failures within an hour: {detail:NUMBER})",
        cause="The node failed too often (`quarantine_threshold`). It is not admitted until `quarantine_duration_s` "
        "has passed, unless the quorum or a group needs it.",
    ),
    "node_stopping": Message("{node} is stopping", cause="All groups leave the node before its daemon stops."),
    "failed_longest_ago": Message(
        "the group has failed on every possible node, and on {node} the longest time ago",
        cause="A group that fails everywhere tries the nodes in turn, so that it finds one that was repaired.",
    ),
    "not_failed_there": Message(
        "{node} is the only possible node on which the group has not failed yet",
        cause="Nodes on which the group has failed within the failover period are tried last.",
    ),
    "not_listed": Message(
        "{node} does not belong to the cluster",
        cause="The node asks to be admitted, but it was never added, or it was evicted.",
    ),
    "not_possible_owner": Message(
        "{node} is not a possible owner of resource {subject:RESOURCE}",
        cause="The resource has a list of possible owners, and the node is not in it.",
    ),
    "has_every_change": Message(
        "the replica of resource {subject:RESOURCE} on {node} has every acknowledged change",
        cause="The previous owner was lost, or the group has moved. Of all replicas that have everything, the one on "
        "the best node becomes primary.",
    ),
    "primary_missing": Message(
        "only the replica of resource {subject:RESOURCE} on {node} has every acknowledged change",
        cause="This primary worked alone, because no other replica followed it. The group waits for this node.",
    ),
    "replicas_missing": Message(
        "acknowledged changes of resource {subject:RESOURCE} may be only on {node}, or on {detail:NODES}",
        cause="The replicas that have responded may lack changes. The group waits until the previous primary responds, "
        "or the replicas on these nodes.",
    ),
    "replica_crashed": Message(
        "{node} has crashed, so its replica of resource {subject:RESOURCE} may lack acknowledged changes that are on "
        "{detail:NODES}",
        cause="A crash can empty the cache of a disk, or hide that the disk had failed just before. The group waits "
        "until the other replicas respond.",
    ),
    "replica_data_lost": Message(
        "the data of resource {subject:RESOURCE} on {node} are missing, or older than they were",
        cause="The disk is not mounted, the data were deleted or replaced, or the disk was put back to an older copy. "
        "This replica cannot become primary.",
    ),
    "data_not_adopted": Message(
        "{node} has not adopted the new data of resource {subject:RESOURCE} yet",
        cause="Somebody has decided that the data on this node replace all others. If that fails, `quorate status` "
        "says why. Another `quorate replica adopt` replaces the decision.",
    ),
    "data_adopted": Message(
        "only {node} has the adopted data of resource {subject:RESOURCE}",
        cause="The other replicas are resynced when the group has started there.",
    ),
    "data_unknown": Message(
        "data of resource {subject:RESOURCE} may exist on nodes that have not reported yet: {detail:NODES}",
        cause="A new resource with replicas begins when every possible owner has said if it has data. Otherwise "
        "clients could get an empty or older database.",
    ),
    "data_on_several_nodes": Message(
        "several nodes have data for resource {subject:RESOURCE}: {detail:NODES}",
        cause="The resource is new, so the cluster does not know which of these data are the right ones.",
    ),
    "data_exist": Message(
        "only {node} has data for resource {subject:RESOURCE}",
        cause="A new resource with replicas begins on the node that has data.",
    ),
    "never_primary": Message(
        "{node} is in never_primary_nodes of resource {subject:RESOURCE}",
        cause="The replica of this node only follows the primary, for example for reports or backups.",
    ),
    "failover_waits_for_replica": Message(
        "the failover waits until {node} has replayed its WAL ({detail:STATE})",
        cause="This replica may have acknowledged changes that the others lack. It can tell that only when it has "
        "caught up.",
    ),
    "commits_wait_afterwards": Message(
        "commits then wait, because resource {subject:RESOURCE} has too few replicas for its required_standbys",
        cause="Clients can read. Their commits continue as soon as enough replicas follow the new primary.",
    ),
    "no_replica": Message(
        "{node} has no replica of resource {subject:RESOURCE}",
        cause="The property `standbys` limits the number of replicas. The preferred owners of the group "
        "get them first.",
    ),
    "no_replica_to_read": Message(
        "{node} has no in-sync replica of group {subject:GROUP}",
        cause="The property `reads_from` lets this group run only where its clients can read from a replica.",
    ),
    "beside_primary": Message(
        "{node} has the primary of group {subject:GROUP}",
        cause="Clients of this group read from replicas (`reads_from`). They use the primary only if no other node has "
        "an in-sync replica.",
    ),
    "reads_replica": Message(
        "{node} has a replica of group {subject:GROUP}, but not its primary",
        cause="Clients of this group read from replicas (`reads_from`).",
    ),
    "replica_behind": Message(
        "the replica of resource {subject:RESOURCE} on {node} has not caught up with the primary yet",
        cause="While a group moves, clients wait until the next primary has every change. So a planned move begins "
        "only when the replica has nearly all changes.",
    ),
    "replica_not_stalled": Message(
        "only {node} has a replica of resource {subject:RESOURCE} that is not stalled",
        cause="A stalled replica probably lacks changes, so its node comes last.",
    ),
    "replica_incomplete": Message(
        "the replica of resource {subject:RESOURCE} on {node} is not in sync",
        cause="The replica first needs a full resync. Then the group can run there.",
    ),
    "lacks_local_state": Message(
        "{node} does not have the data of resource {subject:RESOURCE} ({detail:PATHS on NODE})",
        cause="The resource keeps data on the own disk of one node. On another node, it would serve other data.",
        remedy="put the data on a disk of the group, use a type with replicas, or name them in disposable_paths",
    ),
    "loss_accepted": Message(
        "{subject:USER} accepted the loss of changes that only missing replicas have{because:[: REASON]}",
        cause="A person let the group continue without the missing replicas. The decision holds only this time.",
    ),
    "loss_acceptable": Message(
        "the settings of resource {subject:RESOURCE} allow the loss of changes that only missing replicas have",
        cause="The resource has `acceptable_loss=any` or `disposable_data`, so the group does not wait for a person.",
    ),
    "newest_answer": Message(
        "of the replicas of resource {subject:RESOURCE} that have responded, the one on {node} is the newest",
        cause="Other replicas were missing, and the loss of their changes was accepted. Or the type acknowledges "
        "changes before a replica has them, so that no replica is certain to have everything.",
    ),
    "not_wanted": Message(
        "the group should not be online any more", cause="The group was on hold, and somebody took it offline."
    ),
    "nowhere_to_go": Message(
        "no other node can take the group",
        cause="The further reasons in the list say for each node why it cannot take the group.",
    ),
    "only_one": Message(
        "{node} is the only node that can run the group",
        cause="All other nodes are excluded, for example because they are down or paused.",
    ),
    "other_site": Message(
        "{node} is not in the preferred site ({subject:SITE})",
        cause="The group or the cluster has a `preferred_site`. If `preferred_site` is not set, the site of the "
        "last owner is preferred.",
    ),
    "owner_lost": Message(
        "the owner, {node}, is no longer in the cluster ({proof})",
        cause="PROOF says how the cluster knows that nothing of the group runs on the lost owner any more.",
    ),
    "owner_returned": Message(
        "the owner, {node}, is in the cluster again",
        cause="The group stays on its owner. This node is the first preferred owner, no other node can take the "
        "group, or the group should be offline.",
    ),
    "preempted": Message(
        "group {subject:GROUP} with priority {detail:NUMBER} needs the capacity of {node}",
        cause="No node had enough free capacity for a group with a higher priority. The preempted group is on "
        "hold until a node can take it.",
    ),
    "preferred_owner": Message(
        "{node} is preferred owner number {detail:NUMBER}",
        cause="The first preferred owner that can take the group gets it. After a failure, the search in "
        "`preferred_owners` begins after the previous owner.",
    ),
    "preferred_owner_back": Message(
        "{node}, preferred owner number {detail:NUMBER}, can take the group again",
        cause="The group has `auto_failback_type` 1, so it returns to a node that is earlier in its "
        "`preferred_owners`.",
    ),
    "priority_zero": Message(
        "the priority is 0: the group starts only on request",
        cause="The previous owner failed or was stopped. The group is on hold until somebody brings it online.",
    ),
    "record_unreadable": Message(
        "the record {subject:KEY} of the cluster database cannot be read",
        cause="The record may say that the group runs somewhere. So the group gets no new owner until the record is "
        "repaired, and a node whose member record is unreadable gets no groups. `quorate status` names the damage.",
    ),
    "resource_failed_after_move": Message(
        "resource {subject:RESOURCE} failed on the target of the move{because:[: DETAIL]}",
        cause="The resource failed during its start, or right after it. It is critical for the group.",
        remedy="correct the cause on the target, and move the group again",
    ),
    "resource_failed_for_good": Message(
        "resource {subject:RESOURCE} failed, and has no restarts left{because:[: DETAIL]}",
        cause="The resource has reached its `restart_threshold`, and it is critical for the group.",
    ),
    "resource_locked": Message(
        "resource {subject:RESOURCE} is locked, so the group cannot move or stop now: {detail}",
        cause="The type of the resource sets and removes this lock, for example for a backup.",
    ),
    "returns_on_error": Message(
        "the group goes back to {node} if a move fails",
        cause="The group failed on the target of its move. It worked on its previous node.",
    ),
    "room_again": Message(
        "{node} can take the group now", cause="The group was on hold because no node could take it."
    ),
    "software_incompatible": Message(
        "the software of {node} is not compatible: {detail}",
        cause="The node asks to be admitted, but its release cannot work with the current version of the cluster.",
    ),
    "spread": Message(
        "{where:[the PLACE of ]}{node} has {others:NUMBER other groups} of the same spread class",
        cause="Groups with a common name in `spread_class_names` are spread evenly.",
    ),
    "start_delay": Message(
        "the group starts {detail:NUMBER} ms after its owner got it (group_start_delay_ms)",
        cause="The property `group_start_delay_ms` delays every start that nobody requested.",
    ),
    "start_limit": Message(
        "the largest number of groups (start_limit {detail:NUMBER}) is already starting on {node}",
        cause="The group starts as soon as another group has finished its start.",
    ),
    "type_awaited": Message(
        "{node} has not received the resource type {subject:TYPE} yet",
        cause="The type was registered a moment ago, or while the node was away. The node gets it by itself.",
        remedy="wait up to 10 s; if the node still lacks the type, read its log",
    ),
    "type_missing": Message(
        "{node} cannot use the resource type {subject:TYPE}: {detail:REASON}",
        cause="A resource of the group has this type. Only nodes that can use the type can own the group.",
        remedy="install the type on this node, if the node should own the group: quorate resource type list",
    ),
    "unit_missing": Message(
        "{node} has no systemd unit {subject:UNIT}",
        cause="A resource of the group runs this unit. Only nodes that have the unit can own the group.",
        remedy="install the service on this node, if the node should own the group",
    ),
    "unit_unusable": Message(
        "on {node}, {subject:UNIT} {detail:REASON}",
        cause="A resource of the group runs this unit. The node has the unit, but it is masked there, or it has a form "
        "that the cluster could not stop completely.",
        remedy="correct the unit on this node, if the node should own the group",
    ),
    "unit_not_controlled": Message(
        "{node} does not control the systemd unit {subject:UNIT} yet ({detail:STATE})",
        cause="The unit could run on two nodes if a machine starts it without the cluster. So a group with a unit "
        "starts only after every node that is up has stopped the unit, and lets only the cluster start it. STATE is "
        "the last report of the node: `running` means that the unit still runs there outside of the cluster.",
        remedy="wait up to a minute; if the state stays, stop the unit on this node, and read the log of the node",
    ),
    "runs_unmanaged": Message(
        "{detail:SERVER} runs on {node} outside the cluster, with the data of resource {subject:RESOURCE}",
        cause="A second server could destroy the data, or accept other changes than the first one.",
        remedy="stop this server; quorate status shows the command",
    ),
    "machine_not_checked": Message(
        "{node} has not confirmed yet that the virtual machine of resource {subject:RESOURCE} is off there",
        cause="A virtual machine that runs twice destroys its disks. So every node that is up looks for it first.",
        remedy="wait up to a minute; if the state stays, check with virsh list that the machine is off on this node, "
        "and stop Quorate there",
    ),
    "user_ids_differ": Message(
        "on {node}, the files of the share would belong to other users{because:[: FINDING]}",
        cause="Samba gives a client the rights of the node's user with the same name.",
        remedy="give the users the same UIDs on all nodes, and check again with quorate validate --group",
    ),
    "waits_for_global_set": Message(
        "the global group set {subject:SET} must be ready first",
        cause="All groups outside a global group set wait for that set. Unless the set mounts a file system, they "
        "wait at most for `group_dependency_timeout_s`.",
    ),
    "target_silent": Message(
        "{node} would get the group, but is unreachable",
        cause="The group waits some seconds, until this node is heard again or is declared down.",
    ),
    "waits_for_node": Message(
        "{node} was in the cluster before the cluster went down, and may come back soon",
        cause="The cluster formed a moment ago. The group waits for its best owner, at most for "
        "`cluster_group_wait_delay_s`.",
    ),
    "waits_for_priority": Message(
        "groups with priority {detail:NUMBER} start first",
        cause="Groups with a higher priority are starting. This group waits for them, at most for "
        "`priority_stagger_s`.",
    ),
    "waits_for_provider": Message(
        "it depends on {subject:GROUPS}, which is not ready",
        cause="The group waits for the groups and group sets on which it depends. Unless they mount a file system, it "
        "waits at most for `group_dependency_timeout_s`.",
    ),
    "was_elsewhere": Message(
        "the group was last on another node than {node}",
        cause="The group has the property `sticky`, so it prefers its last owner.",
    ),
    "was_here": Message(
        "the group was last on {node}", cause="The group has the property `sticky`, so it prefers its last owner."
    ),
}
"""The messages for the reasons in assignments, refusals and explanations (`Reason.code`)."""

ASSIGNMENT_CAUSES: Final[Messages] = {
    "cancelled": Message(
        "the move was cancelled",
        cause="The group was already stopping for the move, and starts on the same node again.",
    ),
    "cannot_run": Message(
        "its previous owner could not run it",
        cause="That node lacked a label, a systemd unit or a resource type of the group, or was not a possible owner. "
        "Or it should never have the primary.",
    ),
    "check_failed": Message(
        "a check failed on its previous owner",
        cause="The check is in `needs_checks` of the group, and another node has passed it since.",
    ),
    "copy_begun": Message("the group needs an instance there", cause="Fewer instances ran than `instances` asks for."),
    "copy_ended": Message(
        "this instance should not run any more", cause="The instance stops, and then it does not exist."
    ),
    "created": Message("the group is new", cause="This is the first assignment of the group."),
    "data_found": Message(
        "the data were found there",
        cause="The group has a new resource with replicas, which begins on the node that has data.",
    ),
    "drained": Message(
        "the node that ran the group was drained, stopped or evicted",
        cause="An administrator requested that all groups leave the node.",
    ),
    "failback": Message(
        "a better owner is available again",
        cause="A preferred owner, or the node from which a drain moved the group, takes groups again.",
    ),
    "followed": Message(
        "the group must run on the same node as other groups",
        cause="The group has `affinity_enforced`, and the other groups of its affinity class have moved. Or an "
        "instance that it needs does not work on its node any more.",
    ),
    "moved": Message("somebody asked for it", cause="A person moved the group, or brought it online, with a command."),
    "node_lost": Message("the previous owner failed", cause="The owner has left the cluster, or it restarted."),
    "preempted": Message(
        "a group with a higher priority needs the capacity",
        cause="The preempted group is on hold until a node can take it.",
    ),
    "released": Message(
        "the reason for the hold is over",
        cause="A node can take the group again, or somebody brought the group online or offline.",
    ),
    "resource_failed": Message("a resource failed", cause="The resource had no restarts left on the previous owner."),
    "returned": Message(
        "the group did not come online after its move",
        cause="A group returns to its previous owner if it fails to start on the target of a move.",
    ),
}
"""The messages that say why the cluster wrote an assignment (`Assignment.cause`)."""

STOP_PROOFS: Final[Messages] = {
    "": Message("no proof is recorded", cause="The record of the node does not say how it left the cluster."),
    "confirmed": Message("an operator confirmed that it is off", cause="Somebody used `quorate node confirm-off`."),
    "ended": Message(
        "its sentinel confirmed that all its resources stopped",
        cause="The daemon failed or had to leave the cluster, and the sentinel of the node was still running.",
    ),
    "evicted": Message("it was evicted", cause="The cluster has removed the node permanently."),
    "fenced": Message("it was fenced", cause="A fence device reported that the node is off."),
    "lease_over": Message(
        "it was unreachable until its lease expired",
        cause="A node without a valid lease stops all its resources by itself.",
    ),
    "released": Message("it reported that it stopped everything", cause="The node was stopped cleanly."),
    "replaced": Message("it came back as a new incarnation", cause="The node is up again after a restart."),
    "watchdog": Message(
        "it was unreachable until its lease expired and its watchdog must have reset it",
        cause="The node has an armed watchdog, which resets the node if its sentinel hangs.",
    ),
}
"""The messages that say how the cluster knows that nothing runs on a lost node any more (`MemberRecord.proof`)."""
