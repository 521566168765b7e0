"""Messages about backups, restores and past changes."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "backup_damaged": Message(
        "the backup is damaged: {problem}",
        cause="Quorate checks the whole archive before it changes anything. The archive was changed, or was "
        "copied only in part.",
        remedy="use another backup; nothing was changed",
    ),
    "backup_file_too_large": Message(
        "{file} is larger than {maximum} bytes",
        cause="No backup is larger than this limit, so the file is something else.",
        remedy="give the path of a complete backup",
    ),
    "backup_directory_missing": Message(
        "{directory} is not a directory (267)",
        cause="Quorate writes a backup only into a directory that exists, and checks this before it reads the cluster "
        "database.",
        remedy="create the directory, or give the path of another one",
    ),
    "backup_directory_read_only": Message(
        "you cannot write to directory {directory}",
        cause="The user who runs the command has no write access to the directory.",
        remedy="choose a directory that you can write to",
    ),
    "backup_format_newer": Message(
        "the backup has format {format}, but this release reads only formats up to {current}",
        cause="The backup comes from a newer release.",
        remedy="upgrade Quorate, or use an older backup; nothing was changed",
    ),
    "backup_newer": Message(
        "the backup has functional level {level}, but only level {current} is available here",
        cause="The backup comes from a newer release and can contain settings that this cluster does not know.",
        remedy="first upgrade Quorate on all nodes, and run: quorate cluster upgrade-level",
    ),
    "backup_node_without_machine": Message(
        "no machine has the name of {node!n} of the backup, so its settings are left out",
        cause="A rebuild finds the nodes of the backup by their names. A new node gets the host name of its machine.",
        remedy="if a machine replaces it, add --map-node {node}=NAME",
    ),
    "backup_older": Message(
        "the backup has functional level {level}, but this release reads only backups from level {lowest} on",
        cause="The backup comes from an older release, whose records had other names.",
        remedy="use a newer backup",
    ),
    "backup_node_unknown": Message(
        "the backup has no {node!n}",
        cause="The option --map-node names a node of the backup, then the node of this cluster that replaces it.",
        remedy="use one of the nodes in the backup: {known}",
    ),
    "backup_not_written": Message(
        "backup {file} cannot be written: {problem}",
        cause="The disk may be full or read-only. No incomplete file remains, and existing files were not changed.",
        remedy="free disk space, or write the backup to another directory",
    ),
    "backup_target_unusable": Message(
        "{target} is neither a directory nor a file",
        cause="A backup cannot be written to a device, a pipe or a socket.",
        remedy="write the backup to a directory or to a file",
    ),
    "backup_too_large": Message(
        "the backup has {objects} objects, but at most {maximum} can be restored",
        cause="The limit protects the cluster from archives that somebody crafted to overload it.",
        remedy="use another backup",
    ),
    "backup_unreadable": Message(
        "{file} cannot be read: {problem}",
        cause="The file does not exist, or the user who runs the command has no access to it.",
        remedy="give the path of a complete backup",
    ),
    "backup_without_cluster": Message(
        "the backup does not contain the properties of a cluster",
        cause="Every backup has the properties of its cluster, so this archive is damaged or was changed.",
        remedy="use another backup",
    ),
    "cannot_revert": Message(
        "{part} of {kind} {name} cannot be reverted",
        cause="Only the cluster sets this part, or it is a secret, whose value the history does not keep.",
        remedy="use the commands for a {kind}, or restore a backup: quorate cluster restore FILE",
    ),
    "change_not_kept": Message(
        "the change of revision {revision} cannot be reverted: it was too large to keep its values",
        cause="The history keeps the previous values of a change only up to a limit, because they fill the cluster "
        "database.",
        remedy="make the opposite change with a command, or restore a backup: quorate cluster restore FILE",
    ),
    "change_unknown": Message(
        "there is no change {change}",
        cause="A change is named by its revision or by its id, and no change in the history has the given one.",
        remedy="see all changes: quorate history list",
    ),
    "changed_since": Message(
        "{kind} {name} was changed later: {fields} ({changes})",
        cause="If the earlier change were reverted, the later change of the same fields would be lost, too.",
        remedy="revert the later change first, or accept that the later change is lost",
        status=409,
    ),
    "checkpoint_incomplete": Message(
        "the saved files of checkpoint {path} are not complete",
        cause="Parts of the saved files are missing in the backup, or their size is wrong.",
        remedy="use another backup",
    ),
    "checkpoint_not_kept": Message(
        "the files of checkpoint {path} are missing: snapshots of the cluster database do not have them",
        cause="The restore uses a snapshot, and not a backup.",
        remedy="copy the files yourself to the node where the resource comes online first, or restore a backup",
    ),
    "checkpoint_sealed": Message(
        "checkpoint {path} of resource {resource} is not restored: this cluster cannot decrypt it",
        cause="The files are secret or private. A backup has them encrypted with its passphrase, or else with a key of "
        "the cluster that made it.",
        remedy="restore a backup that has a passphrase, and give it; or copy the files yourself to the node where the "
        "resource comes online first",
    ),
    "cluster_node_up": Message(
        "the restore must be confirmed, because it also changes the other nodes: {nodes}",
        cause="These nodes use the restored data immediately, and their users may not know about the restore.",
        remedy="make sure that you want each change that --dry-run lists",
        status=409,
    ),
    "node_replaced": Message(
        "{field} of {kind} {name} is restored with other nodes: {nodes}",
        cause="`--map-node` replaces a node wherever the backup names it.",
        remedy="if that is wrong for this {kind}, change it after the restore",
    ),
    "passphrases_differ": Message(
        "the two passphrases differ",
        cause="A backup with a mistyped passphrase could not restore its secrets.",
        remedy="type the same passphrase in both fields",
        status=422,
    ),
    "rebuild_needs_new_cluster": Message(
        "this cluster already has groups, fence devices or alert receivers",
        cause="Only a new cluster can be rebuilt from a backup. Its rebuild is over when a person has confirmed the "
        "old machines off.",
        remedy="to restore the backup into this cluster, run: quorate cluster restore FILE --dry-run",
        status=409,
    ),
    "rebuild_on_used_machine": Message(
        "{machine} is a node of a cluster that is in use, or of the cluster in the backup",
        cause="A rebuild creates a new cluster, on machines that belong to none.",
        remedy="leave the machine out. If its cluster still works, restore the backup there: quorate cluster "
        "restore FILE --dry-run",
    ),
    "rebuild_unconfirmed": Message(
        "groups, fence devices, alerts and backups are disabled, because the old machines may still run: {machines}",
        cause="The cluster was rebuilt from a backup. If the original still runs, every group would run twice "
        "(split brain).",
        remedy="power the old machines off for good, then run: quorate node confirm-off --old-cluster",
        status=409,
    ),
    "rebuild_without_secrets": Message(
        "the passwords and other secrets of the backup will not be restored",
        cause="Only a backup with a passphrase contains secrets, and the rebuild needs that passphrase.",
        remedy="if the backup has a passphrase, add --passphrase; otherwise set the secrets again afterwards",
    ),
    "rebuilt_without_data": Message(
        "group {group} stays stopped, because a cluster backup does not contain its data",
        cause="A replicated database or disk would start empty on the new machines, and its clients would write to it.",
        remedy="restore PostgreSQL with `quorate postgresql restore {group!q}`; or start it empty: quorate group "
        "start {group!q}",
    ),
    "snapshot_missing": Message(
        "this machine has no snapshot of the cluster database: {file} does not exist",
        cause="A node writes its snapshot of the cluster database while it runs in a cluster.",
        remedy="show another snapshot or a backup: quorate cluster backup --show-snapshot --file FILE",
    ),
    "snapshot_time_damaged": Message(
        "{file}: the time of the snapshot is not valid: {time}",
        cause="Without the time, Quorate cannot say how old the snapshot is. The file was probably changed.",
        remedy="use another snapshot",
    ),
    "deleted_since": Message(
        "{kind} {name} was deleted later ({changes})",
        cause="The change can be reverted only while its object exists.",
        remedy="revert the deletion first",
        status=409,
    ),
    "fence_device_unused": Message(
        "fence device {device} can power off only {node}, so it will have no use",
        cause="An eviction does not delete a device, which has settings and secrets that you may need again.",
        remedy="after the eviction, give it another node, or delete it: quorate fence delete {device!q}",
    ),
    "fence_left_out": Message(
        "fence device {device} is not restored: it cannot power off any node of this cluster",
        cause="All nodes that the device can power off in the backup are missing in this cluster.",
        remedy="if the device can power off a node of this cluster, name the nodes that replace those of the "
        "backup: --map-node OLD=NEW",
    ),
    "group_did_not_stop": Message(
        "group {group} did not go offline within {limit} s, so nothing was restored",
        cause="With --force, a restore first takes the groups offline that it must change. If one of them does not "
        "stop, the restore starts the others again.",
        remedy="see why the group does not stop: quorate explain group {group!q}; then run the restore command again",
    ),
    "group_goes_offline": Message(
        "the restore takes group {group} offline first, because the group differs from the backup",
        cause="The option --force allows a restore to take groups offline. The users of the group notice an "
        "interruption.",
    ),
    "group_left_offline": Message(
        "group {group} is offline after the restore",
        cause="A restore does not start the groups that it has changed, even if the restore itself took them offline. "
        "If the restore fails, other groups that it took offline can stay offline, too.",
        remedy="check the group, then start it: quorate group start {group!q}",
    ),
    "history_damaged": Message(
        "the history of changes is damaged: {problem}",
        cause="A record in the cluster database cannot be read. The configuration itself can be undamaged.",
        remedy="see which records are damaged: quorate status. You can still restore a backup",
    ),
    "history_compacted": Message(
        "revision {revision} is too old: its part of the history was deleted",
        cause="The cluster deletes old history, so that the cluster database does not grow without limit.",
        remedy="choose a change after revision {floor}. To keep more history in future, raise the cluster properties "
        "history_keep_days and history_keep_number",
    ),
    "compared_object_unknown": Message(
        "there was no object {name} at revision {since}, and none at revision {until}",
        cause="The name is misspelt, or the object existed only at another time.",
        remedy="see the names of the changed objects: quorate history list",
        status=404,
    ),
    "history_start_missing": Message(
        "the field 'since' is missing",
        cause="The request compares the configurations at two times, and the field 'since' names the earlier "
        "one. Without a later time, the current configuration is used.",
        remedy="set 'since' to a revision or to the id of a change: quorate history list shows both",
    ),
    "later_change_lost": Message(
        "the reversal discards a later change of {kind} {name}: {fields} ({changes})",
        cause="The option --force allows a reversal that discards later changes.",
        remedy="see the later change: quorate history show REVISION",
    ),
    "network_left_out": Message(
        "network {network} is not restored, because this cluster does not have it",
        cause="A cluster finds its networks itself. A restore changes only the properties of networks that the "
        "cluster already has.",
        remedy="connect two nodes to this network. The cluster then finds the network automatically",
    ),
    "network_role_kept": Message(
        "network {network} keeps its role {role}. Its role in the backup is {previous}",
        cause="The role decides which networks carry heartbeats, so a restore never changes it.",
        remedy="to use the role of the backup: quorate network set {network!q} --role {previous}",
    ),
    "no_object_given": Message(
        "no object was given",
        cause="The request sets properties of several objects at once, but its list of objects is empty.",
        remedy="give an object and its properties, for example: quorate config set group/web priority=3000",
    ),
    "node_properties_left_out": Message(
        "no node of this cluster gets these properties of node {node}: {properties}",
        cause="The restore finds the nodes of the backup by their names.",
        remedy="if another node replaces it, add --map-node {node}=NEW. If it joins later, restore again then",
    ),
    "node_weight_kept": Message(
        "node {node} keeps its weight. Its weight in the backup is {weight}",
        cause="The weight decides if a node votes, so a restore never changes it.",
        remedy="to use the weight of the backup: quorate node set {node!q} weight={weight}",
    ),
    "quorum_settings_kept": Message(
        "the cluster keeps its quorum settings. The backup has {settings}",
        cause="These settings decide who votes, so a restore never changes them.",
        remedy="to use the settings of the backup, give them to `quorate quorum set`",
    ),
    "access_not_restored": Message(
        "users, their passwords and the certificate of the cluster address are not restored",
        cause="The backup is from another cluster, which had other keys.",
        remedy="give each person access again: quorate user password PERSON. For your own certificate: "
        "quorate cluster certificate --replace CERTIFICATE KEY",
    ),
    "node_left_out": Message(
        "{field} of {kind} {name} is restored without nodes that this cluster does not have: {nodes}",
        cause="The restore finds the nodes of the backup by their names, and this cluster has no nodes with "
        "these names.",
        remedy="if other nodes replace the missing nodes, name them: --map-node OLD=NEW",
    ),
    "nothing_to_revert": Message(
        "the change of revision {revision} cannot be reverted: it did not change the configuration",
        cause="The history also lists actions, for example a backup or the start of a group.",
        remedy="undo the action with the opposite command, if there is one",
    ),
    "owners_unknown": Message(
        "none of the possible owners of resource {resource} is a node of this cluster",
        cause="No node could run the resource after the restore.",
        remedy="name the nodes that replace the possible owners: --map-node OLD=NEW",
    ),
    "passphrase_unusable": Message(
        "the passphrase cannot be used: {problem}",
        cause="Quorate derives the key for the secrets from the passphrase and from data in the archive. These "
        "data in the archive are damaged.",
        remedy="use another backup, or restore it without its secrets",
    ),
    "passphrase_wrong": Message(
        "{secret} cannot be decrypted with this passphrase: {problem}",
        cause="The backup was created with another passphrase, or it is damaged.",
        remedy="give the passphrase of the backup. Without a passphrase, the secrets are not restored",
    ),
    "resource_type_form": Message(
        "{type} is not a valid resource type",
        cause="The backup was changed by hand, because no command accepts such a resource type.",
        remedy="use one of {known}, or module:Class for another type",
    ),
    "restore_needs_group_offline": Message(
        "group {group} is not offline, but the restore must change it",
        cause="The group differs from the backup. A restore changes a group only while nothing of it runs.",
        remedy="take the group offline first: quorate group stop {group!q} --wait",
        status=409,
    ),
    "restore_unfinished": Message(
        "the restore is not complete, because the cluster was changed at the same time",
        cause="Some objects are already as in the backup, and the others are not yet restored.",
        remedy="run the restore command again: it restores the remaining objects",
    ),
    "revision_unknown": Message(
        "there is no revision {revision} yet",
        cause="Each change of the cluster database creates a new revision.",
        remedy="give a revision of at most {newest}, which is the newest one",
    ),
    "secret_kept": Message(
        "{secret} keeps its current value",
        cause="The value in the backup was not read, because the passphrase is missing, or the backup has no secrets.",
        remedy="if the backup has another value, set that value again: {command}",
    ),
    "secret_not_restored": Message(
        "{secret} has no value after the restore",
        cause="The value in the backup was not read. If the restore changes the agent or parameters of a fence "
        "device, its passwords are deleted, because they could reach a wrong address.",
        remedy="set the value again: {command}",
    ),
    "type_not_here": Message(
        "resource type {type} of resource {resource} is not installed on this node",
        cause="Without the type, the restore cannot check the resource.",
        remedy="install the resource type before you bring the resource online",
    ),
    "type_not_loaded": Message(
        "resource type {type} is not built in, so only the restore itself checks its resources",
        cause="A preview does not run code that a backup names.",
        remedy="make sure that the resource type is installed on every node and that you trust it: the restore "
        "runs its code",
    ),
}
