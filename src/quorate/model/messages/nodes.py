"""Messages about nodes: joining the cluster, states, drains, evictions, and etcd members."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "add_evict_delay": Message(
        "{node!n} was evicted at {at}; the next machine can join in {seconds} s (add_evict_delay_s is {delay} s)",
        cause="After an eviction, the etcd members and their votes need some time to settle.",
        remedy="wait, or try again later; the token stays valid until it expires",
        status=409,
    ),
    "address_in_use": Message(
        "{node!n} already has the address {address}",
        cause="The nodes find each other by their addresses, so each address belongs to one node.",
        remedy="give an address that belongs to this machine",
    ),
    "address_of_lost_node": Message(
        "{node!n} has the address {address}, and is down",
        cause="This machine may have been that node before, and was then installed again.",
        remedy="give an address of this machine; if this machine was {node!n} before, run on a node of the cluster: "
        "quorate node replace {node!q} HOST",
    ),
    "drill_after_failures": Message(
        "one more failure within this hour would put {node!n} into quarantine",
        cause="A drill that kills or isolates a node counts as a failure of this node.",
        remedy="wait an hour, or clear the failures: quorate node resume --from-quarantine {node!q}",
        status=409,
    ),
    "drill_fences_node": Message(
        "a fence device would power off {node!n} during the drill",
        cause="The other nodes fence a node that is unreachable, and the machine could stay off.",
        remedy="use quorate drill drain {node!q} instead; test the device with quorate fence test",
    ),
    "drill_group_not_online": Message(
        "these groups should be online, but do not work: {groups}",
        cause="A drill begins only if the whole cluster works.",
        remedy="see why with quorate explain group NAME, and begin the drill afterwards",
        status=409,
    ),
    "drill_group_stays": Message(
        "group {group} would not leave {node!n}: {why}",
        cause="The drill would wait for the group, and then fail.",
        remedy="drain another node, or first let the group move, for example: quorate group set {group!q} "
        "locked_from_moving=no",
    ),
    "drill_leaves_groups": Message(
        "without {node!n}, these groups would stay offline: {groups}",
        cause="A drill must not cause an outage that lasts.",
        remedy="see why with quorate what-if --node-loss {node!q}",
    ),
    "drill_stops_commits": Message(
        "without {node!n}, commits would wait in these groups: {groups}",
        cause="Too few replicas would be left for the property `required_standbys`. A drill must not cause an outage.",
        remedy="see why with quorate what-if --node-loss {node!q}",
    ),
    "drill_loses_majority": Message(
        "without {node!n}, the cluster would have no majority of its voters",
        cause="A drill must not stop the cluster.",
        remedy="see which voters are missing: quorate quorum show",
    ),
    "drill_needs_majority": Message(
        "the other nodes have no majority without {node!n} and the quorum storage or witness",
        cause="An isolated node still reaches the storage or the witness. It would then stop the other nodes.",
        remedy="use quorate drill kill {node!q} instead",
    ),
    "drill_node_keeps_running": Message(
        "{node!n} keeps running without a majority, so nothing would fail over in this drill",
        cause="The cluster declares such a node down only after fencing, and the node has no tested fence device.",
        remedy="use quorate drill drain {node!q} instead",
    ),
    "drill_node_not_ready": Message(
        "not all nodes take groups: {why}",
        cause="A drill begins only if every node could take over groups.",
        remedy="begin the drill when all nodes take groups again: quorate node list",
        status=409,
    ),
    "drill_not_done": Message(
        "{result}",
        cause="A drill stops as soon as the cluster is not safe any more, and its node returns by itself.",
        remedy="see what happened: quorate drill list, quorate incident list. Then repeat the drill",
    ),
    "drill_not_active": Message(
        "drill {id} is not under way",
        cause="The drill has ended, or there was no such drill.",
        remedy="see the drills: quorate drill list",
        status=409,
    ),
    "drill_under_way": Message(
        "the drill {id} is under way",
        cause="Two drills at the same time could cause an outage.",
        remedy="wait for its end, or stop it: quorate drill stop {id}",
        status=409,
    ),
    "drill_watchdog": Message(
        "the watchdog of {node!n} could reset the machine",
        cause="Nobody feeds the watchdog while the processes of the node are killed.",
        remedy="use quorate drill isolate {node!q} instead",
    ),
    "drill_without_restart": Message(
        "resource {resource} would not be started again on its node",
        cause="Its restart_action is 0, or its restarts within the restart period are used up.",
        remedy="wait until restart_period_ms is over, or allow more restarts; the settings are in: quorate resource "
        "show {resource!q}",
    ),
    "fabric_full": Message(
        "the fabric prefix {prefix} has no address for node number {number}",
        cause="Each node gets the fabric address of its number, and node numbers are never used again.",
        remedy="create a new cluster with a larger --fabric-prefix",
    ),
    "fence_device_lacks_node": Message(
        "fence device {device} has no plug for {node!n}",
        cause="A fence device names the nodes that it can power off.",
        remedy="see the nodes of each device: quorate fence list",
    ),
    "fence_device_unproven": Message(
        "fence device {device} has not powered off {node!n} in a test with its current settings, so it is no proof",
        cause="With a wrong plug, the device would report success while the node keeps its groups running.",
        remedy="on another node, run: quorate node drain {node!q} --wait; quorate fence test {device!q} --power-off "
        "{node!q}; quorate node resume {node!q}",
    ),
    "group_stays": Message(
        "group {group} is on {node!n}, and no other node can take it: {reasons}",
        cause="A node can be drained or evicted only when its groups have left it.",
        remedy="{steps:start or resume a node that can run the group, or add a node to the possible owners of its "
        "resources}; or take the group offline: quorate group stop {group!q}",
        status=409,
    ),
    "group_stays_behind": Message(
        "group {group} is on {node!n}, and no other node can take it: {reasons}; the group is taken offline",
        cause="The eviction was forced, so it does not wait for groups that cannot leave.",
        remedy="see what the group needs on another node: quorate explain group {group!q}",
    ),
    "group_waits_for_proof": Message(
        "group {group} waits for the proof that it is not running on {node!n}",
        cause="The node was lost, and the group must never run twice. The group starts on another node when the "
        "lost node was fenced, has started again, or was confirmed to be off. Before that, the lost node cannot "
        "be evicted.",
        remedy="start {node!n}; or, if its machine is certainly off: quorate node confirm-off {node!q}",
    ),
    "heartbeat_port_differs": Message(
        "this machine has the heartbeat port {given}, but the nodes of the cluster have {port}",
        cause="Each node sends heartbeats to its own port number on the other nodes.",
        remedy="add --port heartbeat={port}, or set heartbeat_port in node.toml",
    ),
    "last_fence_device": Message(
        "{node!n} would have no fence device, but the cluster relies on fencing",
        cause="In a fenced pair and with `without_majority=keep_running`, groups fail over only after fencing.",
        remedy="create and test another device first. Or change the quorum model, or the property without_majority",
    ),
    "last_node": Message(
        "{node!n} is the only node of the cluster, so it cannot be evicted",
        cause="The cluster database would lose its last member.",
        remedy="to delete the whole cluster: quorate cluster destroy",
        status=409,
    ),
    "last_weight": Message(
        "{node!n} is the only node that may vote",
        cause="Without any vote, the cluster database could not accept changes.",
        remedy="let another node vote first: quorate node set NODE weight=1",
    ),
    "machine_is_other_node": Message(
        "{machine} is already {node!n} of cluster {cluster}",
        cause="A machine can be only one node of one cluster.",
        remedy="name another machine; or, if it no longer belongs to that cluster, run there: quorate node cleanup "
        "--yes",
        status=409,
    ),
    "machine_is_this_node": Message(
        "{machine} already is the machine of {node!n}, so this run replaces nothing, and only starts it",
        cause="Either an earlier run has let the new machine join, or the host name leads to the old machine.",
        remedy="if you meant another machine, check its host name",
    ),
    "member_rebuilt": Message(
        "the etcd member of {node!n} is being rebuilt",
        cause="The member gets a copy of all data from the other members. The old data are kept in a renamed "
        "directory.",
        remedy="wait up to 5 minutes: the member votes again when it has all data. If it does not, see "
        "/var/log/quorate/etcd.log on {node!n}",
    ),
    "member_serves": Message(
        "the etcd member of {node!n} works, so it is not rebuilt",
        cause="While a member is rebuilt, the cluster database has one vote less. Therefore only members that do not "
        "work are rebuilt.",
        remedy="no action is needed; see quorate status",
        status=409,
    ),
    "member_without_vote": Message(
        "{node!n} has no vote in the cluster database",
        cause="The node may not vote, or its new member has not received all data yet. Only members with a vote "
        "are rebuilt.",
        remedy="no action is needed",
    ),
    "name_differs": Message(
        "the given name {given} is not the name of {node!n}",
        cause="The command asks for the name of the node again, so that nobody confirms the wrong machine. If a "
        "machine that still runs were confirmed to be off, a group could run twice.",
        remedy="check which machine is off; to confirm that {node!n} is off, give exactly this name",
    ),
    "name_of_lost_node": Message(
        "there is already a {node!n}, and it is down",
        cause="This machine may have been that node before, and was then installed again.",
        remedy="choose another name with --node-name; if this machine was {node!n} before, run on a node of the "
        "cluster: quorate node replace {node!q} HOST",
        status=409,
    ),
    "network_address_form": Message(
        "{address} is not an address with prefix length",
        cause="The prefix length says which subnet the address belongs to.",
        remedy="write the address like {example}",
    ),
    "network_mismatch": Message(
        "{address} is not an address on network {network} ({prefix})",
        cause="All nodes on a network must be in the same subnet.",
        remedy="give the address of this machine in {prefix}, with the prefix length",
    ),
    "network_missing": Message(
        "the address of this machine on network {network} ({prefix}) was not given",
        cause="The nodes send their heartbeats on this network, so a new node needs an address there.",
        remedy="connect this machine to that network. If it gets its address later: --network "
        "{network!q}=ADDRESS/PREFIX --no-check",
    ),
    "network_overlaps": Message(
        "{address} belongs to network {network} of the cluster ({prefix})",
        cause="The address was given with the name of a new network, but the cluster has this subnet already.",
        remedy="use the name of this network: --network {network!q}={example}",
    ),
    "network_unknown": Message(
        "the cluster has no network {network}",
        cause="A machine in other subnets can bring new networks only if the cluster was created with --no-fabric.",
        remedy="the networks of the cluster are: {known}; a machine in another subnet can join only a cluster that was "
        "created with --no-fabric",
    ),
    "new_node_not_up": Message(
        "{node!n} has joined, but is not up after {seconds} s: {why}",
        cause="The machine is a node now, and its daemon was started.",
        remedy="remove the cause, and run the same command again; on the machine, see: quorate status",
    ),
    "no_property_given": Message(
        "no property is given",
        cause="Without a property, the command would change nothing.",
        remedy="give a property, for example weight=0 or site=NAME",
    ),
    "no_spare_vote": Message(
        "without the vote of {node!n}, the cluster cannot lose another voter",
        cause="The other voters are just enough for a majority. If one of them fails, changes and failovers stop.",
        remedy="let another node vote soon: quorate node set NODE weight=1",
    ),
    "no_spare_vote_after_stop": Message(
        "{node!n} has no vote while it is down, and during this time the cluster cannot lose another voter",
        cause="A node that stops cleanly gives up its vote, so that the other voters keep their majority.",
        remedy="start {node!n} again soon",
    ),
    "node_claimed_twice": Message(
        "two machines use the identity of {node!n}: one is a clone or an old copy of the other",
        cause="A virtual machine was cloned, or restored from a snapshot, while the original still runs.",
        remedy="power off the copy; to use the copy as a new node, run `quorate node cleanup --yes` on it, "
        "then join the cluster",
    ),
    "node_down": Message(
        "{node!n} is already down",
        cause="The command would stop a node that does not run.",
        remedy="no action is needed",
        status=409,
    ),
    "node_is_needed": Message(
        "the cluster cannot do without {node!n} now: {why}",
        cause="A rolling update waits in this state. A single stop or restart only warns, because a repair may need "
        "it.",
        remedy="if that is not intended, start the node again, and see: quorate status",
    ),
    "node_not_given": Message(
        "this machine is no node, so the command must say which node it is about",
        cause="Without a name, the command is about the node of this machine.",
        remedy="name the node: quorate node upgrade NODE",
    ),
    "node_is_alive": Message(
        "{node!n} is not off: it reaches the cluster database, but its heartbeats do not arrive",
        cause="A firewall or a fault of the network blocks the heartbeats. The groups of the node still run.",
        remedy="open UDP port {port}; if you have just powered off the node, try again in a few seconds",
        status=409,
    ),
    "node_is_heard": Message(
        "{node!n} is not off: its heartbeats arrive at other nodes",
        cause="If a node that still runs were confirmed to be off, its groups could run twice.",
        remedy="check which machine you mean, and power it off first; if you have just done so, "
        "try again in some seconds",
        status=409,
    ),
    "node_leaving_for_good": Message(
        "{node!n} is being evicted, and the eviction can no longer be cancelled",
        cause="The groups have left the node, and its vote may already be removed.",
        remedy="wait until the node is removed; if that takes over a minute, see why: quorate status. To add the "
        "machine again: quorate token create, then quorate node join",
        status=409,
    ),
    "node_must_be_up": Message(
        "{node!n} is down, but must be up for this command",
        cause="The node itself executes a part of the command.",
        remedy="start the node on its machine: systemctl start quorate",
        status=409,
    ),
    "node_not_suspected": Message(
        "{node!n} is up, and no node suspects that it has failed",
        cause="Only a node that has become unreachable can be confirmed to be off.",
        remedy="to take the node out of service: quorate node drain {node!q}, then quorate node stop {node!q}",
        status=409,
    ),
    "node_cannot_restart": Message(
        "{node!n} cannot restart itself, because nothing would start it again",
        cause="The node was not started by systemd, or it was started by an older unit quorate.service.",
        remedy="stop the node, then start it on its machine: quorate node stop {node!q} --wait. To start it with the "
        "newest unit: systemctl daemon-reload, then systemctl start quorate",
    ),
    "node_stopping": Message(
        "{node!n} is stopping",
        cause="A stop cannot be cancelled, because the groups are already leaving the node.",
        remedy="wait until the node has stopped, then start it again; if it does not stop, find the reason: quorate "
        "explain node {node!q}",
        status=409,
    ),
    "node_without_fence_device": Message(
        "{node!n} has no fence device",
        cause="A fenced pair and `without_majority=keep_running` need a tested device for each node. Without one, a"
        " node of a pair needs an operator when it fails, and another node suspends its groups without a "
        "majority.",
        remedy="create one with quorate fence create",
    ),
    "others_too_few": Message(
        "too few other voters work to copy the data to {node!n} (needed: {needed}, working: {working})",
        cause="A rebuilt member gets its data from the other members. Without a majority of them, data could be lost.",
        remedy="start the other voters first; if no other voter has the data, restore a backup",
        status=409,
    ),
    "power_off_test_costs_quorum": Message(
        "the cluster would lose its majority while {node!n} is off",
        cause="Another node runs the test, and needs the cluster database for that.",
        remedy="start the other nodes, and see the votes: quorate quorum show",
    ),
    "power_off_test_failed": Message(
        "the power-off test of {node!n} has failed: {why}",
        cause="The node must be silent when the fence agent reports success, and return with another boot id.",
        remedy="check the plug and the address of the device, and that no machine is still off. Then repeat the test",
    ),
    "power_off_test_plugs": Message(
        "the test cuts the power at {plugs}, without a shutdown",
        cause="With a wrong plug, the test powers off another machine.",
        remedy="check that the machine there is {node!n}",
    ),
    "power_off_test_running": Message(
        "a test of fence devices is powering {node!n} off and on",
        cause="The test ends when the node has rebooted. Only one test runs at a time.",
        remedy="wait up to 15 minutes. If another machine has gone off, the plug is wrong: power that machine on",
    ),
    "power_off_test_with_groups": Message(
        "{node!n} runs {groups}",
        cause="The test cuts the power of the node, without a shutdown.",
        remedy="move the groups away first: quorate node drain {node!q} --wait",
    ),
    "replaced_node_runs": Message(
        "{node!n} still runs, or is not declared down yet",
        cause="A node can be replaced only while its machine is off.",
        remedy="stop it with `quorate node stop {node!q} --wait`, and power the machine off; if it is off already: "
        "quorate node confirm-off {node!q}",
        status=409,
    ),
    "replacement_needs_proof": Message(
        "nothing proves that the old machine of {node!n} is off",
        cause="An unreachable machine may still run. It has the keys of the cluster, and perhaps its disks and "
        "addresses.",
        remedy="power the old machine off, and make sure that it stays off",
        status=409,
    ),
    "resource_without_owner": Message(
        "{node!n} is the only possible owner of resource {resource}",
        cause="Without this node, no node could run the resource. With --force, the node is evicted anyway.",
        remedy="name other possible owners: quorate resource set {resource!q} --possible-owner NODE",
        status=409,
    ),
    "software_incompatible": Message(
        "{node!n} is not admitted: {why}",
        cause="During an upgrade, nodes of two neighbouring releases can work together. Other releases could misread "
        "the data of the cluster.",
        remedy="{steps:install the version of Quorate that the other nodes have}",
    ),
    "stop_stops_all_groups": Message(
        "without {node!n}, only {up} of {voters} voters are up (majority: {majority}); until another voter is up, the "
        "groups on the other nodes stop, too",
        cause="A node may run groups only while it can renew its lease, and no node can renew its lease without "
        "a majority.",
        remedy="start another voter soon",
    ),
    "stop_not_recorded": Message(
        "{node!n} is stopping, but this could not be recorded: {why}",
        cause="The cluster database does not accept changes now, and the node stops anyway.",
        remedy="the groups of the node cannot move to other nodes now, so they are taken offline",
    ),
    "disk_nearly_full": Message(
        "the disk of {directory} on {node!n} has used {percent} % of its {what}",
        cause="The node keeps its etcd data, its keys and its logs there. With a full disk, the node loses its vote, "
        "and resources may fail to start.",
        remedy="delete files that you do not need on {node!n}, or enlarge the disk. To check: df {option} {directory}",
    ),
    "tasks_failed": Message(
        "background work of the daemon on {node!n} has failed within the last ten minutes: {tasks}",
        cause="This is a fault of Quorate. The work starts again by itself. Groups still run and fail over.",
        remedy="run `quorate cluster support-bundle`, and report the fault. The daemon's log on {node!n} has the "
        "details",
    ),
    "store_disk_slow": Message(
        "the disk of {node!n} is slow: the cluster database needs {ms} ms for a write",
        cause="The cluster database confirms a change when a majority has written it to disk.",
        remedy="check what else uses this disk, because every change of the cluster may have to wait for the disk",
    ),
    "store_loses_majority": Message(
        "without {node!n}, only {up} of {voters} voters are up (majority: {majority}); until another voter is up, "
        "changes and failovers are not possible",
        cause="Another voter is already down. The other nodes keep their leases, so their groups keep running.",
        remedy="start another voter soon",
    ),
    "store_member_ahead": Message(
        "the etcd member of {node!n} does not run: {why}",
        cause="The cluster was started without this node, from older data. The newest changes exist only on the "
        "disk of this node.",
        remedy="first run `quorate status` on {node!n}: it names a snapshot of the data that only this node has; "
        "then rebuild the member (the old directory is kept): quorate node rebuild-member {node!q}",
    ),
    "store_member_fails": Message(
        "the etcd member of {node!n} does not work: {why}",
        cause="The member exits again and again, or does not respond. The vote of the member counts as lost.",
        remedy="see the cause in /var/log/quorate/etcd.log on {node!n}, and check if its disk is full or slow; "
        "if the data is damaged: quorate node rebuild-member {node!q}",
    ),
    "store_member_older": Message(
        "the etcd member of {node!n} does not run: {why}",
        cause="A member with old data could confirm changes that the other members never had. So it waits until "
        "a majority of the other members can give it the current data.",
        remedy="start all other voters; the member is then rebuilt automatically; if a voter is lost, run "
        "`quorate node rebuild-member {node!q}`, or see docs/howto/back-up.md",
    ),
    "store_members_disagree": Message(
        "the etcd member of {node!n}: {difference}",
        cause="Two etcd members have different data, and no majority can decide which data are right.",
        remedy="start the other voters. With two voters, rebuild the member on the faulty disk: "
        "quorate node rebuild-member NODE --force. Or restore a backup",
    ),
    "store_port_taken": Message(
        "the etcd member of {node!n} does not work: {why}",
        cause="Another program on this machine uses a port that belongs to the cluster database.",
        remedy="stop the program that uses port {port}, or give it another port; the member then starts again (log: "
        "/var/log/quorate/etcd.log). To find the program, run as root on {node!n}: ss -ltnp 'sport = :{port}'",
    ),
    "store_would_lose_majority": Message(
        "without the vote of {node!n}, the cluster database would have no majority",
        cause="More than half of the remaining voters must be up. Otherwise changes and failovers are not possible.",
        remedy="first start the voters that are down, or evict those that will not return; see quorate node list",
        status=409,
    ),
    "target_cannot_own": Message(
        "the groups cannot move to the target of the drain: {why}",
        cause="The target of a drain must be able to take groups now.",
        remedy="name another node as the target; without a target, each group moves to its best node",
        status=409,
    ),
    "target_is_drained": Message(
        "the groups cannot move to {node!n}: the drain is for this node",
        cause="The target of a drain must be another node.",
        remedy="name another node as the target; without a target, each group moves to its best node",
        status=409,
    ),
    "too_many_nodes": Message(
        "a cluster can have at most {maximum} nodes",
        cause="Each node sends heartbeats to every other node, so the load grows with the number of nodes.",
        remedy="evict a node first: quorate node evict NODE",
    ),
    "witness_address_form": Message(
        "{address} is not an IP address",
        cause="The nodes connect to the witness host by its address, so that they do not depend on a name server.",
        remedy="give the IP address of the witness host, like 10.77.1.9",
    ),
    "witness_is_node": Message(
        "{address} is an address of {node!n}, but a witness host must be a separate machine",
        cause="If a node were also the witness host, one failure would cost the cluster two votes.",
        remedy="run the witness host on a third machine",
    ),
    "witness_port": Message(
        "{port} is not a valid port for a witness host",
        cause="A witness host uses two neighbouring ports.",
        remedy="give a port from 1 to 65534; the witness host also uses the next port",
    ),
    "witness_release_differs": Message(
        "the witness host has release {release}, but the node that responds has release {expected}",
        cause="The witness host runs an etcd member, which needs the same release.",
        remedy="install the same version of Quorate on the witness host as on the nodes: {version}",
    ),
}
