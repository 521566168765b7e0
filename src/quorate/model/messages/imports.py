"""Messages about the import of configurations of Pacemaker and keepalived."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "import_alert_data": Message(
        "the program {program} of alert receiver {name} gets other data than from Pacemaker",
        cause="Quorate gives an alert to the program as JSON on standard input, and not in environment variables.",
        remedy="change the program, and check that each node has its user {user}. Then try it on each node: quorate "
        "alert test {name!q}",
    ),
    "import_apart": Message(
        "{name} no longer says which group gives way",
        cause="In Pacemaker, the resource in with-rsc keeps its node. In Quorate, the group that is there first keeps "
        "it.",
        remedy="check that both groups may be the one that waits if only one node is left",
    ),
    "import_attribute_rule": Message(
        "{name} depends on a rule, and was not carried over",
        cause="Pacemaker can choose values by time, or by attributes that agents set. Quorate has no such rules.",
        remedy="use checks, labels, preferred_owners, possible_owners, sites or failback windows",
    ),
    "import_check": Message(
        "script {name} runs as user {user} on every node, and no longer removes the address if it fails everywhere",
        cause="A check moves a group only to a node that passes it. If the script asks for a service that runs only "
        "beside the address, no other node passes.",
        remedy="check the user and the script. If the script checks a service, consider making this service a "
        "resource, in a cloned group or beside the address",
    ),
    "import_cycle": Message(
        "{name} was not carried over for {first} and {then}, because they would wait for each other",
        cause="Other constraints, or the order of a group, already demand the opposite order. Resources that must run "
        "together are one group now.",
        remedy="decide which one starts first, and correct depends_on in the file",
    ),
    "import_collective_unit": Message(
        "on Debian, the unit {unit} of resource {name} only starts other units, so the cluster will refuse it",
        cause="The cluster must control the unit that has the processes of the service.",
        remedy="write this unit as the type, for example systemd:{real}",
    ),
    "import_constraint_form": Message(
        "{name} was not carried over, because it uses {feature}",
        cause="Quorate has no rule with the same meaning.",
        remedy="if the constraint is still necessary, use dependencies, possible_owners or affinity classes in the "
        "file",
    ),
    "import_constraint_unclear": Message(
        "{name} was not carried over, because it needs {missing}",
        cause="It names something that was not carried over itself, or that is not in the file.",
        remedy="if it is still necessary, add the missing part and a dependency in the file",
    ),
    "import_clone": Message(
        "{name} runs on several nodes at the same time, and was not carried over",
        cause="A clone becomes a cloned group only if all its instances are equal, and if this machine has its types "
        "and they allow instances. Bundles, Galera and cluster file systems have no equal.",
        remedy="if it is only a program, add its systemd unit to a cloned group; if one instance is enough, add it as "
        "a resource. Do not start groups that need a cluster file system",
    ),
    "import_disk_nodes": Message(
        "resource {name} is a Replicated Disk, but the rules do not keep it on exactly two nodes",
        cause="A Replicated Disk has one replica on each of two nodes.",
        remedy="let possible_owners of the resource name the two nodes that have the disk",
    ),
    "import_drbd": Message(
        "resource {name} takes the place of the DRBD resource {resource}, and needs the properties device and "
        "take_over_from",
        cause="The type Replicated Disk sets DRBD 8.4 up by itself, and does not read the files in /etc/drbd.d. It "
        "needs internal metadata.",
        remedy="set device to what `drbdadm sh-ll-dev` prints for it, and take_over_from to the node that is primary. "
        "Before you apply the file, stop the resource in Pacemaker, and move its file out of /etc/drbd.d",
    ),
    "import_drbd_form": Message(
        "{name} was not carried over, because only a DRBD resource with one primary can be imported",
        cause="The agent must be alone in a promotable clone with promoted-max=1, and must have drbd_resource.",
        remedy="check promotable, promoted-max and drbd_resource. Do not start groups that need two primaries",
    ),
    "import_drbd_outdated": Message(
        "DRBD has created {name}, because only the node that it names has the newest data",
        cause="DRBD adds this constraint when it loses its peer, and removes it after the next resync.",
        remedy="let both sides become UpToDate first, or set take_over_from to this node",
    ),
    "import_several_disks": Message(
        "group {group} uses more devices of DRBD than the one of resource {name}",
        cause="A group can have one Replicated Disk, and that has one volume.",
        remedy="put the data on one device, or create a group for each device",
    ),
    "import_domain": Message(
        "virtual machine {name} got the name {domain}, which is only the name of its file",
        cause="The agent VirtualDomain reads the name from the definition of the machine. An import reads only the "
        "CIB.",
        remedy="compare the property domain with <name> in {file}",
    ),
    "import_failback": Message(
        "group {name} will not return to a better node by itself, although it sometimes did",
        cause="In Pacemaker, the scores and the stickiness let the group return from some nodes, but not from others.",
        remedy="to let it always return to the best preferred owner, add auto_failback_type: 1",
    ),
    "import_fence_agent": Message(
        "fence device {name} was not carried over, because {agent} does not belong to the fence-agents family",
        cause="Quorate uses the programs named fence_... of the package fence-agents.",
        remedy="look for an agent for the same device: ls /usr/sbin/fence_*",
    ),
    "import_fence_level": Message(
        "{name} was not carried over, because its node, its number or one of its devices cannot be used",
        cause="A level needs the name of one node, a number from 1 to 9, and devices that were all carried over for "
        "this node. A part of a level would not prove that the node is off.",
        remedy="add the devices of this level to the file, each with its plugs and the same level",
    ),
    "import_fence_needs_pacemaker": Message(
        "fence device {name} was not carried over, because {agent} needs more of Pacemaker",
        cause="Pacemaker lets nodes in again after such a fencing (unfencing), or runs other services for the agent.",
        remedy="use a device that switches the power, a watchdog, or the property reservation of file_system",
    ),
    "import_fence_no_power": Message(
        "fence device {name} was not carried over, because {agent} does not power off a machine",
        cause="The agent only waits for a crash dump, tests something, closes a port, or guesses. Quorate takes the "
        "success of a device as proof that the node is off.",
        remedy="use a device that switches the power, or a watchdog. Such a device can interrupt a crash dump",
    ),
    "import_fence_off": Message(
        "fence device {name} was not carried over, because Pacemaker does not use it",
        cause="The device is stopped, or the options of the cluster disable fencing. Quorate would use every "
        "device in the file.",
        remedy="if you want the device, create it and test it: quorate fence create NAME --agent AGENT ...",
    ),
    "import_fence_plugs": Message(
        "fence device {name} was not carried over, because the file does not say clearly which plug belongs to "
        "which node",
        cause="Without pcmk_host_list or pcmk_host_map, Pacemaker asks the device. A guessed plug could power off "
        "the wrong machine.",
        remedy="add pcmk_host_map=NODE:PLUG to the device and import again, or create the device: quorate fence create "
        "{name!q} --agent {agent} --node NODE=PLUG",
    ),
    "import_fence_unused": Message(
        "{name} will not fence {nodes}, because no level that was carried over names it",
        cause="If a node has fencing levels, Pacemaker uses only the devices in them.",
        remedy="if the device should fence these nodes, add their plugs and a level to the file",
    ),
    "import_fewer_replicas": Message(
        "resource {name} will have no replica on {nodes}, because another resource of its group may not run there",
        cause="In Pacemaker, such a ban only kept the primary away. In Quorate, replicas run on the possible owners.",
        remedy="to keep these replicas, delete possible_owners, and name the other nodes as preferred_owners",
    ),
    "import_group_order": Message(
        "{name} is weaker or stricter now: group {group} waits for group {other} when it starts, and does nothing else",
        cause="A group waits for the other one until group_dependency_timeout_s has passed, and then starts anyway, "
        "unless the other one mounts a file system. It does not stop or restart with the other group.",
        remedy="if {group} cannot work without {other}, put their resources into one group, with depends_on",
    ),
    "import_include": Message(
        "the included files {files} were not read",
        cause="An import reads one file, and the other files may be on another machine.",
        remedy="put their contents into one file, and import it again",
    ),
    "import_init_script": Message(
        "resource {name} uses the systemd unit {unit} instead of the service {script}",
        cause="Quorate does not run init scripts. systemd generates a unit for each of them, but does not call its "
        "status action.",
        remedy="check on each node that the unit exists and knows its process: systemctl status {unit!q}",
    ),
    "import_mac_address": Message(
        "the addresses of {name} will not have a virtual MAC address",
        cause="With use_vmac, the MAC address moves, too. Quorate uses that of the node, and announces it after each "
        "move.",
        remedy="check that your routers and firewalls accept a new MAC address (gratuitous ARP)",
    ),
    "import_mail": Message(
        "the mail setting {setting} was not carried over",
        cause="keepalived sends a mail for each change. Quorate sends alerts about problems that last.",
        remedy="create a receiver of alerts: quorate alert create NAME --mail ADDRESS",
    ),
    "import_majority": Message(
        "the addresses will run only while a majority of the nodes is up",
        cause="With keepalived, the last machine takes the addresses, even if it is only partitioned from the others.",
        remedy="give two nodes a witness, or run them as a fenced pair: docs/howto/two-nodes.md",
    ),
    "import_migration": Message(
        "resource {name} will be stopped and started when it moves, without live migration",
        cause="Quorate does not call migrate_to and migrate_from of agents. Only the type Virtual Machine migrates, "
        "with QEMU.",
        remedy="plan for an interruption at each move",
    ),
    "import_monitor": Message(
        "this monitor operation of resource {name} was not carried over",
        cause="A resource has one quick and one thorough health check, on the node on which it is online.",
        remedy="check looks_alive_poll_interval_ms and is_alive_poll_interval_ms of the resource",
    ),
    "import_monitor_timeout": Message(
        "the timeout of the monitor operation of resource {name} was not carried over",
        cause="Only OCF agents have a timeout for monitor. The other types run their health checks themselves.",
        remedy="usually nothing is necessary. To check the service with a timeout, add health_check and "
        "health_check_timeout_ms",
    ),
    "import_mount_options": Message(
        "file system {name} will be mounted with {added}",
        cause="Pacemaker allows setuid programs and device files on a file system. Quorate does not, because such a "
        "file can make any user root. Databases, shares and disk images need neither.",
        remedy="if the file system holds a whole system, such as images of containers, add {previous} to its options",
    ),
    "import_no_instances": Message(
        "the file has no vrrp_instance",
        cause="Quorate takes over addresses that move between machines. Everything else stays with keepalived.",
        remedy="give the file that has the addresses",
    ),
    "import_no_type": Message(
        "{name} was not carried over, because Quorate cannot run {agent}",
        cause="Quorate runs OCF agents and systemd services. It has no remote nodes, and does not use the node "
        "attributes that agents such as ocf:pacemaker:ping set.",
        remedy="choose another type, or write a unit for the service: quorate resource type list",
    ),
    "import_not_cib": Message(
        "the file has no configuration of Pacemaker",
        cause="The XML file has no element named configuration.",
        remedy="write the configuration on a machine with Pacemaker: cibadmin --query > cib.xml",
    ),
    "import_not_keepalived": Message(
        "the file is no configuration of keepalived: {problem}",
        cause="A bracket or a quotation mark has no partner, or the file exceeds a limit.",
        remedy="check the file with keepalived --config-test",
    ),
    "import_not_xml": Message(
        "the file cannot be read as XML: {problem}",
        cause="The file is damaged or incomplete, or it contains parts that no configuration of Pacemaker has.",
        remedy="write the configuration again: cibadmin --query > cib.xml",
    ),
    "import_notify": Message(
        "the program in {setting} of {name} was not carried over",
        cause="keepalived runs this program when an address comes or goes.",
        remedy="add a resource that runs the service itself, such as systemd:haproxy, and let it depend on the address",
    ),
    "import_nowhere": Message(
        "the constraints forbid every node for group {name}, but the file allows every node",
        cause="Pacemaker does not start these resources. A list of possible owners cannot be empty.",
        remedy="set possible_owners before you start the group, or delete the group from the file",
    ),
    "import_one_way": Message(
        "{name} now also applies when resources stop, in the reverse order",
        cause="The order has symmetrical=false. A dependency of Quorate always applies to both start and stop.",
        remedy="check that the later resource may stop whenever the earlier one stops",
    ),
    "import_parameter": Message(
        "{parameter} of resource {name} was not carried over, because the type {type} has no such property",
        cause="Pacemaker passes every parameter to an agent. Quorate accepts only those that the agent declares.",
        remedy="look for the current name of the parameter: quorate resource type show {type!q}",
    ),
    "import_postgresql": Message(
        "resource {name} uses the type PostgreSQL, which does not read postgresql.conf and pg_hba.conf, and "
        "needs version 15",
        cause="The type replaces the agent, and manages the replication itself.",
        remedy="fill in access, which admits no client yet; set settings and preload, and check data_directory. Until "
        "the group is online, let the node of the current primary be the only possible owner",
    ),
    "import_priorities": Message(
        "the best machine for {name} is not in the file",
        cause="keepalived compares the priorities in the files of all machines.",
        remedy="name the nodes in the file, the best one first: preferred_owners: [node1, node2]",
    ),
    "import_proof_needed": Message(
        "Pacemaker did not fence, but some groups may wait for proof that a lost node is off",
        cause="Disks, virtual machines, and some units and agents can stay active after the lease of their node has "
        "expired.",
        remedy="add fence devices or watchdogs. This command names the groups that need them: quorate status",
    ),
    "import_property_missing": Message(
        "resource {name} needs the property {property}, which the file does not have",
        cause="The type requires it. In the CIB, it is missing, not usable, or depends on a rule.",
        remedy="add it to the properties of the resource",
    ),
    "import_fenced_pair": Message(
        "this cluster has two nodes with fence devices: two_node needs a witness, or the quorum model fenced_pair",
        cause="The file cannot set this model, because each device must first pass a power-off test.",
        remedy="prefer a witness. Or apply the file, and follow docs/howto/two-nodes.md up to `quorate quorum set "
        "fenced_pair --wait`. A fenced pair needs no pcmk_delay_base or pcmk_delay_max",
    ),
    "import_freeze": Message(
        "no-quorum-policy=freeze corresponds to without_majority=keep_running, which you must set later",
        cause="The file cannot set this property, because each fence device must first pass a power-off test.",
        remedy="apply the file, test each node with `quorate fence test DEVICE --power-off NODE`, and run: quorate "
        "cluster set without_majority=keep_running",
    ),
    "import_quorum_policy": Message(
        "no-quorum-policy={policy} was not carried over: nodes without a majority never start or take over groups",
        cause="Otherwise, a group could run on both sides of a broken network.",
        remedy="use three nodes, or add a witness to two nodes: docs/howto/witness.md",
    ),
    "import_ping": Message(
        "{name} has become the check {check}: one response is enough, and the group keeps running if no node gets one",
        cause="Pacemaker counts the hosts that respond, and can stop a resource everywhere. A check only moves groups.",
        remedy="if all hosts must respond, create one check for each host",
    ),
    "import_ping_names": Message(
        "{name} was not carried over, because its host_list is not a list of IP addresses",
        cause="A check takes no names, because it would fail with the name server.",
        remedy="write the addresses into host_list, and import the file again",
    ),
    "import_route": Message(
        "route {name} uses the OCF agent Route, so its group needs a watchdog or a fence device to fail over",
        cause="Quorate has no type of its own for routes, and cannot know what an agent leaves on a lost node.",
        remedy="install resource-agents. If the route may exist on all nodes, put it there and delete the resource",
    ),
    "import_routed": Message(
        "the addresses of group {name} are routed: they are on lo, and the cloud directs the traffic to them",
        cause="The group has a resource for a cloud or its load balancer, where ARP does not work.",
        remedy="check the rights of the nodes in the cloud, and try a move before you rely on it",
    ),
    "import_rule_nodes": Message(
        "{name} asks for the node attributes {attributes}, and has become a fixed list of nodes",
        cause="A label can only say that a group needs one value of an attribute.",
        remedy="if you add a node later, check possible_owners and preferred_owners",
    ),
    "import_recipient": Message(
        "the recipient {recipient} of alert receiver {name} was not carried over",
        cause="Quorate does not tell the program of a receiver who should get the alert.",
        remedy="write the recipient into the program. To send mail without a program: quorate alert create NAME --mail "
        "ADDRESS",
    ),
    "import_redis": Message(
        "resource {name} uses the type Redis, which does not read redis.conf or the current data, and needs a password",
        cause="The type replaces the agent, because it knows how old each replica is. A failover can still lose the "
        "newest changes.",
        remedy="set settings, and copy the data. To keep the agent and its files instead, write the type "
        "ocf-replicated:heartbeat:redis, and delete the secret",
    ),
    "import_refused": Message(
        "{name} was not carried over: {why}",
        cause="This agent or unit cannot be a resource in Quorate.",
        remedy="add a resource of another type to the file, and let the others depend on it: quorate resource type "
        "list",
    ),
    "import_renamed": Message(
        "{source} has the new name {name}",
        cause="Names have at most 63 letters, digits, dots, hyphens and underscores, and begin and end with a letter "
        "or digit. They must differ in more than upper and lower case.",
        remedy="use the new name in your scripts, or choose another one in the file",
    ),
    "import_replicated_agent": Message(
        "the agent of resource {name} gets fewer notices than from Pacemaker, and a failover can lose changes",
        cause="A replica gets only the notice that another one was promoted. The cluster chooses the primary.",
        remedy="try a failover before you rely on it. For Redis, prefer the type redis",
    ),
    "import_score": Message(
        "{name} has become a class of groups, without its score {score}",
        cause="Pacemaker adds up scores. In Quorate, a class takes precedence over preferred owners, and never moves "
        "a group that runs.",
        remedy="check where the groups would run: quorate explain group NAME",
    ),
    "import_script_processes": Message(
        "script {name} looks for processes, and may fail where it passed before",
        cause="In a shell of keepalived, `pgrep -f` and `ps` can find this shell, so that the script always passes. "
        "Now they do not find it. `ps | grep NAME` still finds its own grep.",
        remedy="try the command of the check by hand, both while the service runs and while it is stopped",
    ),
    "import_script_shell": Message(
        "script {name} uses the syntax of a shell, and Bash will run it",
        cause="Some versions of keepalived give such a command to /bin/sh, and others do not use a shell.",
        remedy="try the command of the check by hand",
    ),
    "import_secret": Message(
        "secret {secret} of {name} was not written to the file",
        cause="A configuration file has the names of secrets, but not their values.",
        remedy="give the value when you apply the file: --secret-file {name!q}/{secret}=FILE",
    ),
    "import_setting": Message(
        "{setting} of {name} was not carried over",
        cause="Quorate has no setting with the same meaning, or sets this by itself.",
        remedy="if you need the setting, look for a similar one: quorate config show",
    ),
    "import_stopped": Message(
        "resource {name} is stopped in Pacemaker, but will start with its group",
        cause="A configuration file does not say what is online. All new groups are offline.",
        remedy="leave its group offline, or delete the resource from the file",
    ),
    "import_sync_failback": Message(
        "the instances of group {name} differ in nopreempt or preempt_delay, but a group has one setting",
        cause="The imported group fails back if keepalived let at least one of these instances fail back.",
        remedy="check auto_failback_type and failback_stable_s of the group",
    ),
    "import_twice": Message(
        "resource {name} was not carried over, because another resource has the type {type}",
        cause="A cluster can have only one resource of this type.",
        remedy="give each resource a unit of its own, for example an instance of a template",
    ),
    "import_type_unusable": Message(
        "resource {name} was not checked, because this machine cannot use the type {type}: {why}",
        cause="The import asks the agents of this machine for their parameters. The cluster refuses a type that its "
        "nodes cannot use.",
        remedy="install the agent here and import again, or choose another type",
    ),
    "import_unfenced": Message(
        "Pacemaker fenced a lost node before a failover, but no fence device was carried over for {nodes}",
        cause="Without a device, groups start elsewhere when the lease has expired. Groups with disks, for example, "
        "wait for a watchdog or a person.",
        remedy="add fence devices, and give groups that must wait for them required_proof: fenced",
    ),
    "import_value": Message(
        "{setting} of resource {name} was not carried over: {why}",
        cause="The cluster would refuse this value.",
        remedy="write an allowed value into the file",
    ),
    "import_virtual_server": Message(
        "the load balancing of {name} was not carried over",
        cause="Quorate moves services, and does not distribute connections.",
        remedy="run a load balancer such as HAProxy as a resource that depends on the address",
    ),
    "import_weight": Message(
        "a failure of {name} now moves the address, and does not only change the priority by {weight}",
        cause="Checks have no weights. The address moves to a node that passes all checks, and stays if none does.",
        remedy="if this failure alone must not move the address, delete the check from needs_checks",
    ),
    "import_wider_ban": Message(
        "resource {name} can no longer run on {nodes}, because another resource of its group may not run there",
        cause="In Pacemaker, a resource can run without those that are colocated with it, or that follow it in its "
        "group. In Quorate, a group runs only on nodes that all its resources may use.",
        remedy="if {name} must be able to run there, delete possible_owners, or give the other resource its own group",
    ),
    "import_witness": Message(
        "this cluster has two nodes: without a witness, the loss of one node can stop all groups",
        cause="Corosync can let one of two nodes continue alone. Quorate needs a witness or fence devices for that.",
        remedy="add a witness, or a fence device for each node: docs/howto/two-nodes.md",
    ),
}
