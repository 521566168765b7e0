"""Messages about resources and resource types."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "backups_need_restart": Message(
        "backups of group {group} begin only after a restart, unless archive_mode is on already",
        cause="PostgreSQL turns on the archiving of its WAL only when it starts.",
        remedy="restart the replicas, and then move the primary: quorate replica restart {group!q}",
    ),
    "cannot_adopt": Message(
        "{type} cannot adopt a running program, because the program would not stop when the node's lease expires",
        cause="With `already_running_action` `adopt`, a resource takes over a program that already runs. Then the "
        "program must stop when the node loses the cluster, and this type cannot ensure that.",
        remedy="set already_running_action to restart or fail",
    ),
    "cannot_recover": Message(
        "a failure inside a resource of the type {type} never restarts the resource",
        cause="The resource works without the part that failed. With `embedded_failure_action` `recover`, such a "
        "failure would stop other resources of the group, too.",
        remedy="set embedded_failure_action to log or none",
    ),
    "checkpoint_exists": Message(
        "resource {resource} already has the checkpoint {path}",
        cause="A file or directory can be a checkpoint of the same resource only once.",
        remedy="to change the encryption of the checkpoint, remove the checkpoint first and add it again",
    ),
    "checkpoint_not_saved": Message(
        "checkpoint {path} of resource {resource} is not saved: {reason}",
        cause="If the group starts again on another node now, this node gets the files as they were last saved, "
        "without the later changes.",
        remedy="{steps:solve the problem on the owner of the resource, or raise the limit: quorate cluster set "
        "checkpoint_limit_kib=KIB}",
    ),
    "checkpoint_of_quorate": Message(
        "{path} contains files of Quorate itself",
        cause="Each node needs its own copy of the files of Quorate. Copies from another node would damage the node.",
        remedy="choose files of the resource; Quorate manages its own files",
    ),
    "checkpoint_of_system": Message(
        "{path} belongs to the operating system: a checkpoint would overwrite files of other programs",
        cause="A checkpoint replaces the whole file or directory on the next node before the resource comes online.",
        remedy="choose files that only the resource uses",
    ),
    "checkpoint_overlaps": Message(
        "the checkpoints {path} and {other} contain the same files",
        cause="The files would be saved and restored twice, perhaps with different content.",
        remedy="use only the outer directory as a checkpoint",
    ),
    "checkpoint_path": Message(
        "{path} is not a simple absolute path",
        cause="Two different texts must not mean the same file. Therefore only the shortest form of a path is allowed.",
        remedy="give a path that begins with /, does not contain . or .. as a part, and does not end with /",
    ),
    "checkpoint_shared": Message(
        "resource {resource} also has the checkpoint {path}: the two resources overwrite each other's files",
        cause="The resources overwrite the files when they come online on the same node, one after the other.",
        remedy="use different paths, or only one resource for these files",
    ),
    "checkpoint_unknown": Message(
        "resource {resource} has no checkpoint {path}",
        cause="The path must be written exactly as it was when the checkpoint was added.",
        remedy="the checkpoints of the resource are: {checkpoints}",
    ),
    "checkpoints_too_many": Message(
        "a resource can have at most {maximum} checkpoints",
        cause="All checkpoints are stored in the cluster database, which must stay small.",
        remedy="add a whole directory instead of its single files",
    ),
    "default_useless": Message(
        "property {property} is required, so its default is never used",
        cause="The manifest of the resource type is wrong, and the author of the type must correct it.",
        remedy="remove the default of the property",
    ),
    "dependency_already_exists": Message(
        "resource {resource} already depends on resource {on}",
        cause="The other resource is already part of the dependency, perhaps as one of several alternatives.",
        remedy="see the dependencies of the resource: quorate resource dependencies {resource!q}",
    ),
    "data_directory_in_use": Message(
        "resource {resource} already keeps its data in {directory}",
        cause="Each of the two resources has a replica on the same nodes, so they would use the same files.",
        remedy="choose another directory: {property}=DIRECTORY",
        status=409,
    ),
    "database_port_in_use": Message(
        "resource {resource} already uses port {port}",
        cause="Each of the two resources has a replica on the same nodes, so the second one could not listen.",
        remedy="choose another port: port=NUMBER",
        status=409,
    ),
    "dependency_form": Message(
        "{expected} is expected at character {place} of the dependency, not {found}",
        cause="A dependency consists of names, which are joined by `and` or by commas. Alternatives are joined by "
        "`or`, in parentheses. A name with spaces needs brackets: [web site].",
        remedy="write the dependency like this: a and (b or c)",
    ),
    "dependency_in_other_group": Message(
        "resource {resource} is in another group",
        cause="Groups run on different nodes. Therefore dependencies between their resources are not possible.",
        remedy="name a resource of the same group, or let the whole group depend on the other one: "
        "quorate group depends-on GROUP OTHER_GROUP",
    ),
    "dependency_not_found": Message(
        "resource {resource} does not depend on resource {on}",
        cause="Only direct dependencies can be removed.",
        remedy="see the dependencies of the resource: quorate resource dependencies {resource!q}",
    ),
    "dependent_resource_exists": Message(
        "other resources depend on resource {resource}: {dependents}",
        cause="Without the deleted resource, the dependent resources would start too early, or would not work.",
        remedy="remove the dependencies on the resource first, or delete them together with the resource",
        status=409,
    ),
    "host_node_not_available": Message(
        "resource {resource} can be deleted only if all nodes are up; not up: {nodes}",
        cause="Resources of this type leave something on every node, which is removed when they are deleted.",
        remedy="start the nodes that are not up, or evict them",
        status=409,
    ),
    "maintenance_not_supported": Message(
        "{type} does not support maintenance, because its health checks cannot be ignored",
        cause="During maintenance of a single resource, the cluster ignores its failed health checks.",
        remedy="put the whole group into maintenance: quorate group maintenance {group!q} --reason TEXT",
    ),
    "moving_resource_not_offline": Message(
        "resource {resource} would move to the other group, but is not offline "
        "(state: {state}, desired state: {desired_state})",
        cause="Resources that are connected by dependencies or by the start order move together. All of them must be "
        "offline.",
        remedy="take the resource offline first: quorate resource stop {resource!q} --wait",
        status=409,
    ),
    "new_dependency_offline": Message(
        "resource {resource} is online, but its new dependency is not: {dependency}",
        cause="A resource can be online only if everything that it depends on is online.",
        remedy="bring the dependency online first, or take the resource offline: quorate resource stop {resource!q}",
        status=409,
    ),
    "address_of_node": Message(
        "{address} is the address of {node!n}",
        cause="The address of a resource moves between the nodes, so no machine may use it for itself.",
        remedy="give an address that no machine uses",
    ),
    "address_of_subnet": Message(
        "{address} is {use}",
        cause="The first address of a subnet, and with IPv4 also the last one, cannot belong to one machine.",
        remedy="give another address of the subnet, or correct the prefix length",
    ),
    "address_on_no_node": Message(
        "nothing was changed, because {finding}",
        cause="A node can have a virtual IP only if one of its network interfaces is in the same subnet.",
        remedy="give an address in a subnet of the nodes: quorate network list and ip address show them. If the "
        "interface comes later, use quorate resource create or set with --ignore-agent",
    ),
    "reload_failed": Message(
        "resource {resource} has not reloaded: {why}",
        cause="The reload command of the unit has failed or timed out, or the unit has none. The service usually "
        "keeps its previous configuration.",
        remedy="correct the configuration, and reload again; for the output, run: quorate logs {resource!q}",
    ),
    "reload_needs_unit": Message(
        "resource {resource} has the type {type}, and only systemd units can reload",
        cause="The cluster knows no way to make this type read its configuration again.",
        remedy="restart it: quorate resource restart {resource!q} --wait",
        status=409,
    ),
    "runs_already": Message(
        "the resource already runs on {nodes}, and the cluster could start it a second time on another node",
        cause="Before a start, only the chosen node looks for an instance that the cluster has not started.",
        remedy="shut it down first. To take it over instead, set already_running_action=adopt, and put its group on "
        "that node: --preferred NODE for a new group, quorate group move for an existing one",
    ),
    "may_run_already": Message(
        "the resource may be running already: there was no response from {nodes}",
        cause="A virtual machine that runs twice can destroy its disks. A busy node can need too long for its "
        "response.",
        remedy="try again",
    ),
    "node_check_failed": Message(
        "the resource may fail to start: {finding}",
        cause="Before a resource is created or changed, its type checks on each possible owner if everything is there "
        "that it needs. The command runs anyway, because something can be missing on purpose: for example, "
        "a program on a disk that moves with the group. If the resource is one of several alternatives, such as one "
        "address for each subnet, keep it, and give --possible-owner only to the resource that depends on them.",
        remedy="correct the property, install what is missing, or choose the other nodes with --possible-owner",
    ),
    "node_check_late": Message(
        "{node!n} did not find out in time if it could run a resource of the type {type}",
        cause="The resource type checks what the resource needs on the node. The node may be busy, or a disk or a "
        "server does not respond.",
        remedy="try again in a minute; if the node is still late, check its load and its disks",
    ),
    "listens_only_on_loopback": Message(
        "resource {resource} would listen only on loopback on {nodes}, so neither clients nor replicas could connect",
        cause="Replicas connect to the fabric address of the primary's node, and clients to the virtual IP.",
        remedy="before its next start, add these addresses, or use all: quorate resource set {resource!q} "
        "listen_addresses=",
    ),
    "nodes_not_checked": Message(
        "these nodes were not checked, because they took too long: {nodes}",
        cause="Before a resource is created, the possible owners that are up are asked if they could run it. The "
        "command waits 8 s for them. The node may be overloaded, or a disk or a server does not respond.",
        remedy="nothing to do now; if a node lacks something, the resource says so when it starts there",
    ),
    "not_copied": Message(
        "resource {resource} is not copied, so it cannot get a new name",
        cause="The request has new names for the resources that are copied together with another one.",
        remedy="give new names only to the resources that are copied, too: {copied}",
    ),
    "path_unsafe": Message(
        "on this node, {reason}",
        cause="Root uses no path that an ordinary user can change, because this user could become root. Other nodes "
        "may differ, so the setting is accepted.",
        remedy="correct the path or its directories on every node (docs/reference/paths.md)",
    ),
    "path_unsafe_on_nodes": Message(
        "{finding:RESULT}",
        cause="An ordinary user can change a file or directory that root uses for the resource, and could become root. "
        "The command runs anyway, because you can correct the directories before the resource starts.",
        remedy="to see who can change each directory, run on such a node: namei -l PATH (docs/reference/paths.md)",
    ),
    "path_use_missing": Message(
        "property {property} is a path, but has no path_use",
        cause="The manifest of a resource type must say who uses each path, and how. Otherwise an ordinary user of a "
        "node could lead root to another file.",
        remedy="add path_use to the definition of the property, for example path_use=PathUse.USER_ONLY",
    ),
    "possible_owner_in_use": Message(
        "resource {resource} is online on {node!n}, which would no longer be a possible owner",
        cause="The resource would have to stop, because its node could not run it any more. A change of the "
        "possible owners never stops a resource.",
        remedy="move the group of the resource to another node first: quorate group move {group!q}",
        status=409,
    ),
    "property_defined_twice": Message(
        "the manifest of the resource type defines property {property} twice",
        cause="The manifest of the resource type is wrong, and the author of the type must correct it.",
        remedy="rename one of the two properties",
    ),
    "property_name_form": Message(
        "the name of property {property} is not snake_case",
        cause="The manifest of the resource type is wrong, and the author of the type must correct it.",
        remedy="give the property a name in snake_case, such as command_line",
    ),
    "required_dependency_missing": Message(
        "resource {resource} must depend on a resource of {needed}",
        cause="The resource type cannot work without such a resource.",
        remedy="add such a resource to the group, and let resource {resource} depend on it",
    ),
    "resource_leaves_node": Message(
        "resource {resource} is leaving its node together with its group",
        cause="The group of the resource is moving. The resource will come online on another node.",
        remedy="wait until the resource is online; if that takes over a minute, find the reason: quorate explain "
        "resource {resource!q}",
    ),
    "resource_locked": Message(
        "resource {resource} is locked, so it must not stop or move now: {reason}",
        cause="The resource type has locked the resource, because it is doing something that must not be interrupted.",
        remedy="wait until the resource is unlocked; if it stays locked, see what it does: quorate logs {resource!q}",
    ),
    "resource_not_offline": Message(
        "resource {resource} must be stopped first (state: {state}, desired state: {desired_state})",
        cause="A resource can be deleted only if it is offline and should stay offline.",
        remedy="take the resource offline first: quorate resource stop {resource!q} --wait",
        status=409,
    ),
    "resource_not_online": Message(
        "resource {resource} is {state}, but must be online",
        cause="Only a resource that is online can fail, or be in maintenance.",
        remedy="see its state: quorate resource show {resource!q}",
    ),
    "resource_without_runs": Message(
        "resource {resource} is not a scheduled job, so it has no runs",
        cause="Only resources of the type scheduled_job run at certain times.",
        remedy="give the name of a scheduled job; `quorate resource list` shows the type of each resource",
    ),
    "secret_in_value": Message(
        "{setting} of {name} seems to contain a secret ({secret}), which every viewer can read",
        cause="Ordinary values are not encrypted. They appear in the status, in exports and in the history.",
        remedy="choose a new secret, remove the old one from {setting}, and set a secret property with --secret-file "
        "NAME=FILE, for example secret_environment of a program, or backup_secrets of PostgreSQL",
    ),
    "password_in_value": Message(
        "{property} of resource {resource} contains a password, which every viewer could read",
        cause="Ordinary values are not encrypted. They appear in the status, in exports, backups and the history.",
        remedy="leave the password out of {property}, and give it with --secret-file {secret}=FILE",
    ),
    "take_over_without_access": Message(
        "take_over needs the property access, because the cluster does not read the previous pg_hba.conf",
        cause="With the default of `access`, every user with a password could log in from every address.",
        remedy="add the lines of pg_hba.conf, separated by commas: 'access=host app app 10.0.0.0/24 scram-sha-256'",
    ),
    "image_without_version": Message(
        "the image {image} has no version, so each node could run another one",
        cause="A node pulls an image only once. After a failover, older code could work on newer data.",
        remedy="give a tag other than latest, as in shop:1.4, or a digest, as in shop@sha256:…",
    ),
    "property_not_secret": Message(
        "property {property} of resource type {type} cannot be secret",
        cause="Only secret properties and the parameters of OCF agents are stored encrypted.",
        remedy="give the value with --set if every viewer may read it; this type has these secrets: {secrets}",
    ),
    "secret_in_clear": Message(
        "{property} of resource {resource} is not encrypted, because it was set before its type made it secret",
        cause="Everybody who can read the cluster database can read the value.",
        remedy="choose a new value and set it: quorate resource set {resource!q} --secret-file {property}=FILE",
    ),
    "acceptable_loss_unused": Message(
        "acceptable_loss has no effect for {type}: the group waits for a primary that ran alone",
        cause="The value was stored. This type can always lose its newest changes in a failover. To lose more needs "
        "another property.",
        remedy="if the data are only a cache, set disposable_data=true",
    ),
    "commits_cannot_wait": Message(
        "{type} acknowledges changes before a replica has them, so it cannot keep `{property}`",
        cause="This property chooses the replicas for which a commit waits. This type never waits for a replica.",
        remedy="leave the property out",
    ),
    "disk_refused": Message(
        "{finding}",
        cause="A new Replicated Disk writes to a disk on each of its two nodes. So both nodes check first that DRBD "
        "works, and that their disks have no data, are not in use, and have the same size.",
        remedy="correct that, and try again; nothing was written to the disks",
    ),
    "disk_user_must_change": Message(
        "resource {resource} still names the previous device or nodes, so it cannot start with the new ones",
        cause="A change of a Replicated Disk does not change the other resources of its group.",
        remedy="change it, too: quorate resource set {resource!q} {change}",
    ),
    "disk_with_data_given_up": Message(
        "{device} on {node!n} has the data, but the resource will no longer use this disk",
        cause="The data stay on this disk. The new disk must be empty, and is resynced from the other node. Until "
        "then, the group cannot fail over. If only the path has changed, no resync is needed.",
        remedy="erase no disk until the new one is in sync: quorate group show {group!q}",
    ),
    "take_over_from_no_owner": Message(
        "take_over_from is {name}, but no possible owner has this name",
        cause="The data of a Replicated Disk come from one of its two nodes.",
        remedy="name the node with the valid data: {owners}",
    ),
    "minor_in_use": Message(
        "{device} is already the device of {resource}",
        cause="Each Replicated Disk needs its own number, which is 0 if none is given.",
        remedy="choose a free number: minor={free}",
    ),
    "pair_has_no_choice": Message(
        "a {type} always has one standby, and continues without it if it is lost, so it cannot keep `{property}`",
        cause="This property chooses among several replicas, or lets writes wait. This type has exactly two replicas.",
        remedy="leave the property out",
    ),
    "pair_needs_two_owners": Message(
        "a {type} needs exactly two possible owners",
        cause="The type copies its data from one node to one other node. Only these two nodes can run its group.",
        remedy="name the two nodes that have the disk: `--possible-owner NODE --possible-owner NODE`",
    ),
    "more_required_than_synchronous": Message(
        "required_standbys is {required}, but a commit waits for only {wanted} (synchronous_standbys)",
        cause="`synchronous_standbys` is the usual number of replicas that have each commit. `required_standbys` is "
        "the lowest number.",
        remedy="also set synchronous_standbys={required}",
    ),
    "property_needs_level": Message(
        "`{property}` needs functional level {level}",
        cause="A node with an older release would ignore or refuse the property.",
        remedy="upgrade all nodes, then run: quorate cluster upgrade-level",
    ),
    "too_few_standbys": Message(
        "standbys is {standbys}, but each commit should wait for {needed}",
        cause="`standbys` limits the number of replicas. `synchronous_standbys` or `required_standbys` needs more.",
        remedy="set standbys={needed} or more, or lower synchronous_standbys and required_standbys",
    ),
    "commits_would_always_wait": Message(
        "commits would wait forever: required_standbys is {required}, but only {can} can be synchronous",
        cause="The primary and the nodes in `asynchronous_nodes` and `never_primary_nodes` do not count.",
        remedy="lower required_standbys, add possible owners, or name fewer nodes in asynchronous_nodes and "
        "never_primary_nodes",
    ),
    "fewer_synchronous": Message(
        "synchronous_standbys is {wanted}, but only {can} can be synchronous",
        cause="The value was stored. The primary and the nodes in `asynchronous_nodes` and `never_primary_nodes` do "
        "not count.",
        remedy="add possible owners, or name fewer nodes in asynchronous_nodes and never_primary_nodes",
    ),
    "commits_will_wait": Message(
        "commits in group {group} will wait until enough replicas follow the primary",
        cause="The property `required_standbys` forbids commits with fewer replicas. Clients can still read.",
        remedy="see the replicas: quorate replica list {group!q}",
    ),
    "no_node_for_primary": Message(
        "never_primary_nodes names every possible owner, so the database could run nowhere",
        cause="At least one node must be able to have the primary.",
        remedy="name fewer nodes",
    ),
    "never_primary_is_primary": Message(
        "{node!n} has the primary now, so it cannot be in never_primary_nodes",
        cause="The change would interrupt the clients of the database.",
        remedy="move the primary first: quorate group move {group!q} --wait",
    ),
    "type_without_replicas": Message(
        "{type} has no replicas, so `{property}` has no effect",
        cause="The value was stored. But only types with a replica on several nodes use it, for example PostgreSQL.",
        remedy="set the property on the resource that has replicas, or leave the property out",
    ),
    "second_replicated_resource": Message(
        "the group already has resource {resource}, which has replicas on other nodes",
        cause="The best owner of a group is the node whose replica has every change. For two such resources, these can "
        "be different nodes.",
        remedy="create another group for this resource",
    ),
    "single_instance": Message(
        "a {scope} can have only one {type}, and there is already resource {resource}",
        cause="The resource type does not allow a second resource, because the two resources would disturb each other.",
        remedy="use resource {resource}, or delete it first",
    ),
    "takes_effect_at_next_online": Message(
        "resource {resource} uses the new values only after its next start: {properties}",
        cause="The resource keeps running with the old values, so that the change does not interrupt it.",
        remedy="to use the new values now: quorate resource restart {resource!q} --wait",
    ),
    "type_not_installed": Message(
        "resource {resource} has the type {type}, which is not installed on this node",
        cause="The node that handles the request cannot check the resource without its type.",
        remedy="install the resource type on every node that can run the resource",
    ),
    "unit_node_down": Message(
        "the systemd unit {unit} cannot be blocked on the nodes that are down: {nodes}",
        cause="A node that is down cannot block the unit. If the unit is enabled there, it starts at the next boot, "
        "and the service runs twice.",
        remedy="first start or evict every node that is down, or make sure that the unit is disabled there",
    ),
    "unit_on_absent_nodes": Message(
        "{nodes:NODES} can start {unit:UNIT} at the next boot without the cluster",
        cause="On all nodes that are up, only the cluster can start the unit. A machine that is off does not know this "
        "yet. It starts the unit at its next boot, if the unit is enabled there.",
        remedy="before these machines join their networks, run on them: systemctl disable {unit}",
    ),
    "unit_on_no_node": Message(
        "the systemd unit {unit} does not exist on any node that is up",
        cause="No possible owner of the resource has the unit. So the resource could not start, and its group would "
        "stay offline.",
        remedy="correct the name of the unit, or install its service on the nodes that should run it. The resource "
        "types of this node: quorate resource type list systemd:",
    ),
    "unit_refused": Message(
        "{unit:UNIT} cannot be a resource: it {reason:REASON}",
        cause="The cluster runs a unit only if it can start the unit and stop all of it. Otherwise the service could "
        "run on two nodes.",
        remedy="see which forms of units can be resources: docs/howto/services.md",
    ),
    "unit_stays_blocked": Message(
        "this machine does not start {unit:UNIT}, because it was a resource of its previous cluster",
        cause="The service may still run in the cluster, or on another of its previous nodes. If this machine started "
        "the unit at boot, the service would run twice.",
        remedy="if the unit should run here: sudo rm {file:FILE}; sudo systemctl daemon-reload",
    ),
    "units_stay_blocked": Message(
        "{machines:MACHINES} will not start {units:UNITS} any more, not even by hand",
        cause="A machine that leaves its cluster keeps the systemd units of the cluster blocked. Otherwise its next "
        "boot would start a second instance of each service.",
        remedy="to see how to lift the block, run on such a machine: quorate node state",
    ),
    "unit_usable_on_no_node": Message(
        "{found:RESULT}",
        cause="Each possible owner that has the systemd unit has a reason why it cannot run it. So the resource could "
        "not start, and its group would stay offline.",
        remedy="correct the unit on the nodes that should run it, and repeat this command",
    ),
    "description_missing": Message(
        "property {property} has no description",
        cause="The manifest of a resource type is incomplete. Administrators would not know what the property does.",
        remedy="add a description of the property to the manifest",
    ),
    "value_in_use": Message(
        "resource {resource} has the same {property}: {value}",
        cause="Only one of these resources can work at a time.",
        remedy="give another value, or keep one of the resources offline",
    ),
    "value_taken": Message(
        "resource {resource} has the same {property}, {value}, and should be online",
        cause="Only one of these resources can work at a time. The second could take the value during a failover.",
        remedy="give another value, or first run: quorate resource stop {resource}",
    ),
    "value_twice_in_group": Message(
        "resource {resource} in the same group already has this {property}: {value}",
        cause="The resources of a group start together, but only one of these two can work at a time.",
        remedy="give another value, or use the resource that exists",
    ),
}
