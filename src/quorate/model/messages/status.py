"""Messages that `quorate status` and other reports show about the state of the cluster."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

_FENCE_DEVICE: Final = (
    "create a fence device: quorate fence create NAME --agent AGENT --node NODE=PLUG (docs/howto/fencing.md)"
)
_HEARTBEATS_VITAL: Final = (
    "No group stops, because the nodes renew their leases through the cluster database. But heartbeats are needed to "
    "notice a lost node fast."
)

PROBLEMS: Final[Messages] = {
    "fence_device_untested": Message(
        "fence device {device} does not count for {nodes}, because it may point at the previous machine",
        cause="The node has a new machine. A device that powers off the previous one would report success while the "
        "node runs.",
        remedy="set the address and plug of the new machine with `quorate fence set {device!q}`, then run: quorate "
        "fence test {device!q}",
    ),
    "keep_running_maintenance": Message(
        "during this maintenance, groups keep running without a majority, and no node is fenced or declared down",
        cause="The maintenance of the cluster was begun with `--keep-running`.",
        remedy="before you end it, check that all nodes reach each other: quorate network list --matrix",
    ),
    "node_awaits_fencing": Message(
        "{node!n} is unreachable, and may still run its groups. They cannot fail over until it is off, and {why}",
        cause="The node keeps its groups running without a majority, so waiting proves nothing. If it is the "
        "coordinator, no other group can move either.",
        remedy="repair the network or the fence device. Or power the machine off, and then run: quorate node "
        "confirm-off {node!q}",
    ),
    "idle_node_awaits_fencing": Message(
        "{node!n} is unreachable, and has no groups. It is not declared down until it is off, and {why}",
        cause="The node keeps running without a majority, so waiting proves nothing. If it is the coordinator, no "
        "group can move.",
        remedy="repair the network or the fence device. Or power the machine off, and then run: quorate node "
        "confirm-off {node!q}",
    ),
    "running_without_majority": Message(
        "the cluster database has not responded to this node for {age} s, so everything that the node shows "
        "is outdated. Its groups keep running without a majority, but no restart or failover is possible",
        cause="The node keeps running because of `without_majority`, a fenced pair, or a maintenance with "
        "`--keep-running`.",
        remedy="{steps:start the other voters, or repair the network to them}",
    ),
    "store_unresponsive": Message(
        "the cluster database has not responded to this node for {age} s, so everything that the node shows is "
        "outdated",
        cause="The cluster database has no majority, or this node does not reach it. The groups of the node "
        "keep running, because the node still has its lease.",
        remedy="{steps:start the other voters, or repair the network to them}",
    ),
    "store_unresponsive_and_lease_expired": Message(
        "the cluster database has not responded to this node for {age} s, so everything that the node shows is "
        "outdated. The lease of the node has expired: the node runs no resources until the cluster database "
        "responds again",
        cause="Without a lease, the node cannot know if other nodes have already taken its groups.",
        remedy="{steps:start the other voters, or repair the network to them}",
    ),
    "store_unread": Message(
        "the cluster database has not responded to this node since its start {age} s ago, so the node has no data yet",
        cause="The cluster database has no majority, or this node does not reach it.",
        remedy="{steps:start the other voters, or repair the network to them}",
    ),
    "store_unread_and_no_lease": Message(
        "the cluster database has not responded to this node since its start {age} s ago, so the node has no data "
        "yet. The node has no lease: it runs no resources until the cluster database responds",
        cause="The cluster database has no majority, or this node does not reach it.",
        remedy="{steps:start the other voters, or repair the network to them}",
    ),
    "embedded_failure": Message(
        "something inside resource {resource} failed: {detail}",
        cause="For example, a DNS server or the API of a cloud refuses a request. The resource keeps running, and its "
        "settings do not restart it after such a failure.",
        remedy="repair what failed; the message then disappears. Or restart the resource: quorate resource stop "
        "{resource!q} --wait, then quorate resource start {resource!q}",
    ),
    "eviction_waits_for_group": Message(
        "{node!n} cannot be evicted yet: no other node can take group {group}",
        cause="An evicted node leaves the cluster only after its groups have moved to other nodes.",
        remedy="{steps:start or resume a node that can run the group, or add a node to the possible owners of its "
        "resources}; or take the group offline: quorate node evict {node!q} --force; or cancel the eviction: quorate "
        "node resume {node!q}",
    ),
    "eviction_waits_for_vote": Message(
        "{node!n} cannot be evicted yet, because its vote is needed: {why}",
        cause="Without the vote of this node, the cluster database would lose its majority.",
        remedy="{steps:start the other voters, so that one of them can take the vote}",
    ),
    "failover_suspended": Message(
        "failover is suspended until {until}: {failures} within {period} s, and the limit is {limit}. No other "
        "node is declared down or fenced, and groups do not leave lost nodes",
        cause="If many nodes seem to fail at once, the cause is often the network or a wrong setting. Failovers "
        "do not help against such a cause, and interrupt even more groups.",
        remedy="find out why so many nodes fail. Then resume failover: quorate cluster resume-failover",
    ),
    "fence_agent_unknown": Message(
        "fence device {device} does not count for {nodes} before a power-off test, because {agent} is not known to "
        "cut the power",
        cause="Some agents report success without powering the machine off. The device is not called until the test "
        "has shown that this one does.",
        remedy="for each of these nodes, run on another one: quorate node drain {node!q} --wait; quorate fence test "
        "{device!q} --power-off {node!q}; quorate node resume {node!q}",
    ),
    "fence_check_failed": Message(
        "fence device {device} fails its check for {nodes}, from {callers}: {why}",
        cause="The nodes regularly ask each device for the state of its plugs. A call to power off would probably "
        "fail, too. The check is repeated every minute.",
        remedy="repair the device, or correct its settings with `quorate fence set {device!q}`; then run: quorate "
        "fence test {device!q}",
    ),
    "fence_device_says_off": Message(
        "fence device {device} calls a running node off: {nodes}. That is no proof for such a node",
        cause="The plug or the address is wrong, or the guest has moved to another host. The device would report "
        "success without switching anything. Its level counts only if another of its devices sees the node as on.",
        remedy="correct the plug or the address with `quorate fence set {device!q}`; then run: quorate fence test "
        "{device!q}",
    ),
    "fence_device_unsafe": Message(
        "fence device {device} and its level do not count, because {agent} can report success while the node "
        "still runs",
        cause="An earlier release has accepted this device. It is never called.",
        remedy="remove the parameter, if one is named, or choose another agent, with `quorate fence set {device!q}`; "
        "or delete the device: quorate fence delete {device!q}",
    ),
    "node_found_off": Message(
        "{node!n} was off already when it was fenced; if its guest is only saved, it must not resume",
        cause="Most fence agents call a saved or hibernated guest off. If it resumes, it can write old data to a disk "
        "that has no reservation.",
        remedy="discard any saved memory of the guest, then boot it",
    ),
    "fence_device_missing": Message(
        "group {group} requires the proof 'fenced', but no fence device can power off {nodes}. If a node "
        "without a fence device fails, an operator must confirm that the node is off",
        cause="The property required_proof of the group demands that a lost node is fenced before the group starts "
        "elsewhere.",
        remedy=_FENCE_DEVICE,
    ),
    "fence_secret_missing": Message(
        "fence device {device} cannot power off any node: it has no value for {parameters}",
        cause="Secret values are missing after a restore from a backup without a passphrase.",
        remedy="set the missing values again: quorate fence set {device!q} {options}",
    ),
    "forecast_incomplete": Message(
        "the forecast is not complete. Groups that were not checked in time: {count}",
        cause="The status checks for each node if its groups could run elsewhere. In a large cluster with "
        "little free capacity, the check takes too long.",
        remedy="check all groups: quorate what-if",
    ),
    "group_failed": Message(
        "group {group} should be online, but has failed{on:[ on NODE]}{why:[: REASON]}",
        cause="A resource of the group has failed and has no restarts left, or the owner of the group was lost.",
        remedy="{retry:[the cluster tries again at TIME; ]}see what helps: quorate explain group {group!q}",
    ),
    "group_suspended": Message(
        "group {group} is suspended, because {node!n} has no lease",
        cause="The programs of the group are frozen, and its addresses are removed. The group resumes as soon as its "
        "node has a lease again. It is killed if another node has taken it over, or after its `suspend_timeout_s`.",
        remedy="repair the networks, or start the other nodes",
    ),
    "lease_not_chosen": Message(
        "a short network outage kills each group with a disk or a virtual machine",
        cause="Such a group cannot be suspended, so it survives only as long as the lease. A longer lease slows the "
        "takeover of all groups, so the cluster does not choose it by itself.",
        remedy="choose with `quorate cluster set`: {long}, or {short}",
    ),
    "lease_too_short_for_pauses": Message(
        "{node!n} {pause:stalled} for {longest} s ({times} in 30 days); a lease of {lease} s would outlast that",
        cause="Snapshots, live migrations and swapping stop a machine, and other nodes take its groups after its "
        "lease. In a network outage, groups that cannot be suspended are killed when the lease expires.",
        remedy="if a slower takeover is acceptable: quorate cluster set lease_ms={lease_ms}",
    ),
    "member_timings_wait": Message(
        "the etcd member of {node!n} still runs with the timings of the previous profile",
        cause="A member takes new timings when it starts. The cluster restarts a member only if the others have a "
        "majority without it. Until then, the lease does not become shorter.",
        remedy="start the voters that are down; if all are up, run when it suits you: quorate node restart {node!q}",
    ),
    "store_elections_slow": Message(
        "the etcd member of {node!n} has an election timeout of {seconds} s, because its disk was slow or "
        "elections kept failing; a takeover can take a minute",
        cause="Elections fail if the disks of the voters are too slow. The member gets its usual timeout again when "
        "its disk is fast, and the other voters have a majority without it.",
        remedy="move load, such as a backup, off the voters' disks for /var/lib/quorate, and start the voters that are "
        "down. If the cluster has only two voters now, run: quorate node restart {node!q}",
    ),
    "group_not_online": Message(
        "group {group} should be online, but is {state}{why:[: REASON]}",
        cause="The group is just starting or moving, or something prevents its start. Its clients get no service.",
        remedy="see what helps: quorate explain group {group!q}",
    ),
    "group_partly_offline": Message(
        "group {group} should be online, but these resources are not: {resources}",
        cause="Somebody took these resources offline, or they are not critical.",
        remedy="see why: quorate explain group {group!q}",
    ),
    "health_check_never_passed": Message(
        "the health check {check} of resource {resource} has never passed: {problem}. Until it passes, it only warns",
        cause="A new or changed check can be wrong, so it causes no restart or move until it has passed once. "
        "It also fails while the resource is still starting.",
        remedy="{steps:if the resource works, correct the check: quorate resource set RESOURCE --health-check CHECK}",
    ),
    "group_unreachable": Message(
        "group {group} is online on {owner!n}, but {node!n} no longer reaches it: {problem}",
        cause="Other nodes repeat the group's health check at its virtual IP, and connect to the ports of databases "
        "and shares. This has worked before. The time counts as downtime, but the cluster moves nothing for it.",
        remedy="on {owner!n}, check the firewall and where the server listens: ss -ltn; or try another node: quorate "
        "group move {group!q}; if the nodes must not reach this port: quorate resource set {resource!q} "
        "ignored_ports={ignored:PORTS}",
    ),
    "port_missing": Message(
        "resource {resource} is online on {node!n}, but does not listen at {ports}, as it did on {previous!n}",
        cause="The properties of the resource are the same, so its configuration files probably differ between the "
        "nodes. A port that is open only on loopback now counts as missing.",
        remedy="compare its configuration on both nodes; if the change is intended: quorate resource set {resource!q} "
        "ignored_ports={ignored:PORTS}",
    ),
    "virtual_ip_unused": Message(
        "resource {resource} is online on {node!n}, but listens only at {ports}, and not at its virtual IP {address}",
        cause="No TCP port of the group is open at its virtual IP, so clients that connect there are refused.",
        remedy="let it listen at the virtual IP, or at all addresses; if its clients use UDP or another way: quorate "
        "resource set {resource!q} ignored_ports={ignored:PORTS}",
    ),
    "resource_hangs": Message(
        "resource {resource} is online on {node!n}, but {observed}",
        cause="A process of the resource is stopped, or the same client has waited for about 10 s to be accepted. The "
        "cluster restarts the resource only if a health check fails, too.",
        remedy="continue a stopped process with kill -CONT, or restart the resource: quorate resource restart "
        "{resource!q}",
    ),
    "health_check_names_old_value": Message(
        "the health check of resource {resource} still names {value}",
        cause="The check may fail as soon as the change has taken effect.",
        remedy="then change the check, too: quorate resource set {resource!q} --health-check CHECK",
    ),
    "resource_restarts": Message(
        "resource {resource} was restarted {times} on {node!n}. It last failed{at: at TIME}: {detail}",
        cause="The resource currently works, but has failed repeatedly within `restart_period_ms`.",
        remedy="see what happens if it fails again: quorate explain resource {resource!q}",
    ),
    "change_not_in_effect": Message(
        "resource {resource} still runs with the old value of: {properties}",
        cause="The resource uses the new values after its next start. If one is wrong, that start fails, also in a "
        "failover.",
        remedy="try the new values at a good time: quorate resource restart {resource!q} --wait",
    ),
    "replicas_not_ready": Message(
        "no other node can take over group {group} yet, because {nodes} must first catch up with the primary",
        cause="A node can take over a replicated database only when its replica has caught up with the primary.",
        remedy="wait while the replicas make progress; if they make none for a minute, find the reason: quorate "
        "explain group {group!q}",
    ),
    "replica_fails": Message(
        "the {role} of resource {resource} on {node!n} has a problem: {why}",
        cause="The node cannot create the data, copy them, follow the primary or say what it has. Or clients cannot "
        "log in, or a setting of the database lets the primary lose changes.",
        remedy="correct the cause; the node checks again every second",
    ),
    "failover_drops_slots": Message(
        "a failover of group {group} would drop the logical slots {slots}",
        cause="Only the primary has these slots. Their subscribers would have to copy their tables again.",
        remedy="from PostgreSQL 17, set logical_replication=true and give the slots the option failover; older "
        "versions cannot keep a slot, so upgrade them; drop a slot that nobody uses",
    ),
    "database_backup_problem": Message(
        "the backups of group {group} have a problem on {nodes}: {why}",
        cause="A backup, the archive or a verification has failed. Or another resource writes to the repository, or "
        "the nodes do not see the same repository.",
        remedy="correct the cause, and then prove that a restore works: quorate postgresql backup --verify {group}",
    ),
    "adoption_pending": Message(
        "the data in {directory} on {node!n} will replace all other data of group {group}",
        cause="A restore or an adoption was confirmed, but the node has not executed it yet. It keeps trying.",
        remedy="wait; if nothing changes within a minute: quorate explain group {group!q}. To keep the current data, "
        "name their node: quorate replica adopt {group!q} --node NODE",
    ),
    "replica_diverged": Message(
        "the replica of resource {resource} on {node!n} may have acknowledged changes that the primary lacks, so it "
        "keeps its data and does not follow",
        cause="The group has continued without this replica (`--accept-loss`), or the node had data before it got a "
        "replica. This can be the only copy of these changes. A failover cannot use this replica.",
        remedy="save what you need from it, and then discard its data: quorate replica rebuild {group!q} --node {node}",
    ),
    "replica_stalled": Message(
        "the replica of resource {resource} on {node!n} makes no progress: {why}",
        cause="The primary runs, but the replica does not get or apply its changes. A failover cannot use this "
        "replica, or must wait for it.",
        remedy="correct the cause; if its data are damaged: quorate replica rebuild {group!q} --node {node}",
    ),
    "replica_lags": Message(
        "the replica of resource {resource} on {node!n} is far behind the primary ({lag})",
        cause="Its readers see old data. The group cannot move there, and a failover may have to wait for it.",
        remedy="check the disk, the network and the long queries of {node!n}; watch it: quorate replica list {group!q}",
    ),
    "commits_wait": Message(
        "commits in group {group} wait: {why}",
        cause="The property `required_standbys` forbids commits with fewer replicas. Clients can still read.",
        remedy="{steps:start the nodes of the replicas, or lower required_standbys}",
    ),
    "restart_pending": Message(
        "resource {resource} needs a restart on {nodes}, to use {changes}",
        cause="A running database can load most settings, but not these. It continues as before, also in a failover.",
        remedy="restart the replicas, and then move the primary: quorate replica restart {group!q}",
    ),
    "group_waits_for_restart": Message(
        "group {group} has failed{on:[ on NODE]}{why:[: REASON]}",
        cause="A resource of the group has failed. The delay before a restart grows if the resource fails again.",
        remedy="the cluster restarts it{at: at TIME}; see what helps: quorate explain group {group!q}",
    ),
    "heartbeats_blocked": Message(
        "{node!n} reaches the cluster database, but does not receive the heartbeats of {senders}",
        cause=f"A firewall or a fault of the network blocks the heartbeats. {_HEARTBEATS_VITAL}",
        remedy="open UDP port {port} on {node!n}, and in every firewall on the way to it",
    ),
    "heartbeats_blocked_everywhere": Message(
        "all nodes reach the cluster database, but no node receives heartbeats of another node: they are blocked",
        cause=_HEARTBEATS_VITAL,
        remedy="open UDP port {ports} on all nodes, and in every firewall between them",
    ),
    "heartbeats_blocked_one_way": Message(
        "{node!n} reaches the cluster database, but does not receive the heartbeats of {senders}. The heartbeats of "
        "{node!n} reach {receivers}",
        cause=f"The heartbeats are blocked in one direction only, usually by a firewall. {_HEARTBEATS_VITAL}",
        remedy="open UDP port {port} on {node!n}, and in every firewall on the way to it",
    ),
    "incident_unknown": Message(
        "there is no incident {incident}",
        cause="No incident has happened yet, or the incident was deleted: only the newest incidents are kept.",
        remedy="see all incidents: quorate incident list",
    ),
    "note_length": Message(
        "a note has 1 to {maximum} characters, but this one has {length}",
        cause="The notes about an incident are stored in the cluster database.",
        remedy="write a note that is not empty; divide a long text into several notes",
    ),
    "strict_source_check": Message(
        "rp_filter is 1 on {nodes}, so a change of the network can stall the cluster database",
        cause="After a fault, two nodes can use different networks for some seconds. A strict reverse path filter "
        "drops their packets in this time.",
        remedy="on {nodes}: sysctl -w net.ipv4.conf.all.rp_filter=2; write the setting into a file in /etc/sysctl.d, "
        "too",
    ),
    "too_many_notes": Message(
        "incident {incident} has {maximum} notes already",
        cause="The notes about an incident are stored in the cluster database, and the size of a record is limited.",
        remedy="write down elsewhere what you found",
    ),
    "joining_node_hears_nothing": Message(
        "{node!n} cannot be admitted: it reaches the cluster database, but does not receive the heartbeats of "
        "{coordinator!n}",
        cause="The coordinator admits a node only if heartbeats arrive in both directions.",
        remedy="open UDP port {port} on {node!n}, and in every firewall between this node and {coordinator!n}",
    ),
    "joining_node_not_heard": Message(
        "{node!n} cannot be admitted: its heartbeats do not reach {coordinator!n}",
        cause="The node certainly runs, because its etcd member responds. The coordinator admits only "
        "a node whose heartbeats it receives.",
        remedy="open UDP port {port} on {node!n} and {coordinator!n}, and in every firewall between the two nodes",
    ),
    "joining_node_unreachable": Message(
        "{node!n} cannot be admitted: its heartbeats do not reach {coordinator!n}",
        cause="The node asked to be admitted, but it is not known if the node still runs.",
        remedy="if {node!n} is off, start it. If it runs, open UDP port {port} on {node!n} and {coordinator!n}, "
        "and in every firewall between the two nodes",
    ),
    "network_loses_large_packets": Message(
        "network {network} loses large packets between {nodes}",
        cause="Heartbeats are small packets, so they arrive. But the cluster database and clients also send "
        "large packets.",
        remedy="set the same MTU (the largest packet size) on the network interfaces of these nodes, and on "
        "every switch port between them",
    ),
    "network_not_up": Message(
        "network {network} is {state}: it does not connect all its nodes",
        cause="A cable, a network card or a switch has failed, or an address was changed.",
        remedy="see which interfaces fail: quorate network list {network!q}. If the nodes do not need this network any "
        "more: quorate network set {network!q} --role none",
    ),
    "network_single": Message(
        "only network {network} connects the nodes. If this network fails, the nodes cannot reach each other",
        cause="Nodes reach each other only over networks with the role cluster or both.",
        remedy="{steps:connect the nodes to a second network, or let them use another one: quorate network set "
        "NETWORK --role both}",
    ),
    "no_failover_target": Message(
        "if {node!n} fails, no other node can run {groups}",
        cause="The other nodes are down or paused, have too little capacity, or may not own the groups.",
        remedy="see why: quorate what-if --node-loss {node!q}. Then start or resume other nodes, or let them own the "
        "groups",
    ),
    "no_sites": Message(
        "no node has a site",
        cause="The request asks what happens if a whole site is lost, but the cluster has no sites.",
        remedy="set the site of each node first: quorate node set NODE site=NAME",
        status=404,
    ),
    "node_joining": Message(
        "{node!n} has started and will be admitted soon",
        cause="A node can take groups only after the coordinator has admitted it.",
        remedy="{steps:wait up to 10 s. If the node is not admitted, open its UDP port for heartbeats in all "
        "firewalls}",
    ),
    "node_not_up": Message(
        "{node!n} is down{why:[: it failed at TIME]}",
        cause="The node was stopped, or it failed. Other nodes run its groups, if they can take them.",
        remedy="{steps:start the node on its machine: systemctl start quorate}",
    ),
    "node_outside": Message(
        "{node!n} sends heartbeats, but does not take part in the cluster",
        cause="The node runs, but has not asked to be admitted. It does not reach the cluster database, or its version "
        "of Quorate is too old.",
        remedy="{steps:find the reason on the node: quorate status}",
    ),
    "node_suspected": Message(
        "{node!n} is suspected to have failed, but is not declared down yet",
        cause="Its heartbeats are missing. Its groups start elsewhere only when its lease is certainly over.",
        remedy="wait for the takeover, whose time `quorate status` shows. If it takes longer, and the machine is off: "
        "quorate node confirm-off {node!q}",
    ),
    "type_versions_differ": Message(
        "the nodes have different versions of the resource type {type}: {versions}",
        cause="The file or the package of the type was changed only on some nodes. During an upgrade, this is normal. "
        "Afterwards, a resource could behave differently after a move.",
        remedy="register the type, or install the same version on every node. A resource uses it at its next start",
    ),
    "node_runs_previous_version": Message(
        "{node!n} runs version {running}, but version {installed} is installed on its machine",
        cause="An upgrade of the package does not restart a node, so that its groups keep running.",
        remedy="use {installed}, while all groups keep running: quorate node upgrade {node!q} --wait",
    ),
    "resources_run_previous_version": Message(
        "resources on {node!n} still run with the code of an earlier release, and lack the fixes of this one",
        cause="In an in-place upgrade, a running resource keeps its resource host until it starts again.",
        remedy="when its groups may move, run: quorate node restart {node!q} --wait",
    ),
    "member_runs_previous_etcd": Message(
        "the etcd member of {node!n} runs etcd {running}, but etcd {installed} is installed on its machine",
        cause="An upgrade of etcd does not restart the member. `node upgrade` restarts only the member, and all groups "
        "keep running. If the other members have no majority without it, the node must restart.",
        remedy="use etcd {installed}: quorate node {verb:upgrade} {node!q} --wait",
    ),
    "node_not_upgraded": Message(
        "{node!n} keeps its version: {why}",
        cause="The node first tries if the installed version can take over. If it cannot, the node changes nothing.",
        remedy="do not restart the node now, because the installed version may not start. Repair the cause, or install "
        "the previous version again: apt install --allow-downgrades ./quorate_VERSION_amd64.deb. Then try again: "
        "quorate node upgrade {node!q} --wait",
    ),
    "node_quarantined": Message(
        "{node!n} failed {times} within an hour and is in quarantine until {until}",
        cause="A node that fails again and again would interrupt its groups each time. So the cluster does not "
        "admit such a node for some time.",
        remedy="find out why the node fails; {steps:end the quarantine: quorate node resume --from-quarantine NODE}",
    ),
    "quarantine_suspended": Message(
        "{node!n} failed {times} within an hour. Its quarantine until {until} does not apply, because the cluster "
        "needs the node",
        cause="Without this node, the voters that are up would have no majority, or a group would stay down.",
        remedy="find out why the node fails; {steps:end the quarantine: quorate node resume --from-quarantine NODE}",
    ),
    "record_damaged": Message(
        "record {record} of the cluster database cannot be read: {why}",
        cause="The cluster ignores a damaged record, so an object or a setting is missing. A group gets no new owner "
        "while its assignment, or the member record of its owner, is damaged.",
        remedy="{steps:the command that repairs this record}",
    ),
    "group_waits_for_watchdog": Message(
        "group {group} does not run: it waits up to {wait} for the watchdog timeout of {node!n}",
        cause="The node is down, and the group requires the proof 'watchdog'. After the timeout of its watchdog, the "
        "node has stopped the group or was reset. Then the group fails over.",
        remedy="wait {wait}. If the group does not start then: quorate explain group {group!q}",
    ),
    "required_proof_missing": Message(
        "group {group} does not run: it waits for the proof '{proof}' that it has stopped on {node!n}. All "
        "that is known about the node: {known}",
        cause="The property required_proof of the group demands a stronger proof than the cluster has. The "
        "group starts on another node only after the cluster has the required proof.",
        remedy="look at the machine of the node. If the machine is off: quorate node confirm-off {node!q}. Or "
        "start the node, or reboot its machine",
    ),
    "resource_does_not_stop": Message(
        "resource {resource} does not stop, so its group stays on its node: {detail}",
        cause="If the group started on another node now, the resource could run twice.",
        remedy="see what helps to stop the resource: quorate explain group {group!q}. Or reboot {node!n}: "
        "systemctl reboot",
    ),
    "node_daemon_stalled": Message(
        "the daemon of {node!n} does not work, so the states of its groups may be outdated",
        cause="The node keeps its lease, and its resources keep running. But a resource that fails there is neither "
        "reported nor restarted.",
        remedy="see /var/log/quorate/service.log there, or reboot {node!n}: systemctl reboot",
    ),
    "resource_host_missing": Message(
        "the resource host of {node!n} has not started, so no group can start or stop there",
        cause="The resource host is the process that runs resources. The node is a member of the cluster without it, "
        "and groups that are assigned to the node wait.",
        remedy="see /var/log/quorate/host-shared.log on {node!n}; to let other nodes take its groups, stop Quorate "
        "there: systemctl stop quorate",
    ),
    "lost_node_still_runs": Message(
        "{node!n} was confirmed as off for a forced quorum, but may still run groups",
        cause="It uses the cluster database from before. A node gives that up within seconds, unless "
        "a resource does not stop. No new cluster forms meanwhile, because groups would run twice.",
        remedy="power off {node!n}",
    ),
    "node_cannot_stop_resources": Message(
        "{node!n} has lost its lease, and one of its resources does not stop, so it cannot join again",
        cause="The `stop` of an OCF agent or unit fails, or the kernel cannot kill a process. The node keeps trying. "
        "Groups that require more than the proof `lease` wait for it.",
        remedy="see the cause there, in /var/log/quorate/agent-stop.log or with: journalctl -u quorate. "
        "If you cannot fix it, reboot {node!n}: systemctl reboot",
    ),
    "resource_failed_not_critical": Message(
        "resource {resource} failed and has no restarts left: {detail}. It is not critical, so its group keeps "
        "running without it",
        cause="The property critical of the resource is off. If the property were on, the whole group would fail over.",
        remedy="see why the resource failed: quorate resource show {resource!q}. Then start the resource again: "
        "quorate resource start {resource!q}",
    ),
    "resource_on_probation": Message(
        "resource {resource} is on probation: it has never worked with its settings, so they may be wrong ({detail})",
        cause="The resource has never been online with its current configuration. So the configuration is probably "
        "wrong. Its group tries other nodes only after a late retry, and never for a new resource in a working group.",
        remedy="check its settings: quorate resource show {resource!q}. Then start "
        "it again: quorate resource start {resource!q}. Or move the group to another node",
    ),
    "resource_found_elsewhere": Message(
        "resource {resource} should not run on {node}, but {found:RESULT}",
        cause="Each node asks the OCF agents if their services run there. The cluster stops only what it has started "
        "itself, and nothing during maintenance. Somebody else may have started this instance, for example a systemd "
        "unit at boot.",
        remedy="stop the service on {node}, and disable its unit there; this warning ends within a minute",
    ),
    "unmanaged_server_runs": Message(
        "{server:SERVER} runs on {node} outside the cluster, with the data of resource {resource}",
        cause="A person or a systemd unit has started it. The cluster starts no second server with these data. It "
        "leaves this one alone during maintenance, while the resource is stopped, and before it has adopted the data.",
        remedy="when your work is done, stop it on {node}: {command:COMMAND}",
    ),
    "server_search_failed": Message(
        "{node} cannot look for servers of type {type:TYPE} that run outside the cluster",
        cause="Usually a file system or the user database hangs. The node does not stop such servers meanwhile.",
        remedy="read the log of {node}, and check its mounts and its user database",
    ),
    "unmanaged_server_stopped": Message(
        "{node} has stopped {server:SERVER}, which ran outside the cluster with the data of resource {resource}",
        cause="A person or a systemd unit had started it. Such a server would keep running after a failover. This "
        "warning ends after 10 minutes.",
        remedy="if a unit has started it, disable the unit. Next time, restart it through the cluster: "
        "quorate resource restart {resource!q}",
    ),
    "unit_requires_proof": Message(
        "{unit:UNIT} requires the proof 'watchdog', because it {reason:REASON}",
        cause="To kill the processes of this unit does not stop it. Only its stop commands do, and a node that has "
        "failed may never run them.",
        remedy="make sure that each node has a watchdog or a fence device: docs/howto/fencing.md",
    ),
    "watchdog_missing": Message(
        "group {group} requires the proof 'watchdog', but no watchdog or fence device can give this proof "
        "for {nodes}. If such a node fails, an operator must confirm that the node is off"
        "{causes:[. On NODES, none can be armed: CAUSE]}",
        cause="The property required_proof of the group demands that a watchdog resets a lost node, or that it is "
        "fenced.",
        remedy=f"let such a node arm a watchdog: docs/howto/watchdog.md. Or {_FENCE_DEVICE}",
    ),
    "disk_needs_fencing": Message(
        "group {group} needs a fence device for {nodes}: a virtual machine can pause with its watchdog, and no SCSI "
        "reservation would then reject the writes of {resources}. If such a node fails, an operator must confirm that "
        "the node is off",
        cause="A virtual machine that resumes after a takeover would write old data over those of the new owner.",
        remedy=f"use a disk with SCSI-3 reservations, or a replicated disk. Or {_FENCE_DEVICE}",
    ),
    "mount_requires_proof": Message(
        "resource {resource} requires the proof 'watchdog', because it writes to {mounts:MOUNTS} on a file server",
        cause="The kernel sends such writes also after the program was killed, when a partition ends.",
        remedy="if late writes do no harm there, add the mount point to the resource's disposable_paths",
    ),
    "vote_change_waits": Message(
        "a change of votes is delayed: {why}",
        cause="The cluster adds or removes a vote only if no majority is lost by that.",
        remedy="solve the reported problem; the cluster then changes the votes by itself",
    ),
}
