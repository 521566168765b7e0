"""Messages about the data of services, and about quorum storage: the disk, directory or bucket that breaks ties."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

_WAYS_OUT: Final = (
    "put the data on a shared or replicated disk of the group; or use PostgreSQL or Redis with replicas "
    "(docs/howto/local-data.md); or, if the service may lose these data, say so"
)

PROBLEMS: Final[Messages] = {
    "data_disk_nearly_full": Message(
        "the disk of resource {resource} on {node!n} has used {percent} % of its {what}",
        cause="With a full disk, the programs that keep their data there cannot write any more.",
        remedy="delete files that you do not need, or enlarge the disk. To check on {node!n}: df {option} {directory}",
    ),
    "disk_has_other_name": Message(
        "on {node!n}, this is the same disk as {other:DISK}, which belongs to {user:USER}",
        cause="Both names lead to one block device. A volume group stands for all of its disks. Two users of one "
        "disk could mount it on two nodes, and destroy its data.",
        remedy="give another disk; `lsblk --fs` on {node} shows the names and UUIDs",
    ),
    "disk_of_quorum": Message(
        "{disk} is the quorum disk",
        cause="The quorum disk moves between the nodes by itself. A second mount would destroy its data.",
        remedy="give the resource another disk",
    ),
    "disk_of_resource": Message(
        "the disk {disk} belongs to resource {resource}",
        cause="Two users of one disk could mount it on two nodes, and destroy its data. A disk belongs to a resource "
        "that names it, or that has used a disk with this UUID at its last start.",
        remedy="give another disk, or delete {resource} first",
    ),
    "group_has_local_state": Message(
        "group {group} can run only on {node!n}: resource {resource} keeps data in {paths}, which no other node has",
        cause="The data are on the own disk of this node. On another node, the service would start with other data, so "
        "the group does not move or fail over.",
        remedy=f"{{steps:[if that node is no possible owner, make it one again; ]}}{_WAYS_OUT}: quorate resource set "
        "{resource!q} {setting:disposable_paths=PATHS}",
    ),
    "local_state_refused": Message(
        "resource {resource} would keep data in {paths} on its node's own disk, and a failover would leave them behind",
        cause="The unit, the agent's parameters, a writable volume or the virtual machine names these "
        "paths, or the service has them open. After a failover, clients would get the other data of the next node.",
        remedy=f"{_WAYS_OUT}: {{setting:disposable_paths=PATHS}}",
    ),
    "redis_not_durable": Message(
        "the Redis of resource {resource} has no append-only file on {nodes}, so a crash can undo an hour of writes",
        cause="The writes since the last snapshot are only in memory. A disk of the group does not have them, and a "
        "replica has them only while it follows.",
        remedy="use the type redis; or run `CONFIG SET appendonly yes` on the running servers, and add that to their "
        "configuration; or, if the data are only a cache, set {setting:disposable_data=true}",
    ),
    "light_credentials_ambiguous": Message(
        "the table [azure] has both account_key and sas_token",
        cause="A node uses either the key of the account or a signature for the container.",
        remedy="remove one of these two keys from the table",
    ),
    "light_credentials_ca": Message(
        "ca_file: {ca_file} has no certificates, or damaged ones",
        cause="The node checks the certificate of the object store with the certificates in this file and those "
        "of the system.",
        remedy="give a file that has only certificates in PEM format",
    ),
    "light_credentials_ca_unreadable": Message(
        "ca_file: {ca_file} cannot be read: {problem}",
        cause="The file does not exist, or the user of the node has no access to it.",
        remedy="set ca_file to the path of a file that the node can read",
    ),
    "light_credentials_empty": Message(
        "{key} in [{table}] has no value, or is not a text",
        cause="An empty value is not the same as a missing line, and no object store accepts an empty value.",
        remedy='write {key} = "…", or remove the line',
    ),
    "light_credentials_form": Message(
        "the value of {key} in [{table}] is not valid",
        cause="The value contains characters that are not allowed, or a part of it is missing. The message does "
        "not repeat the value, because the value is secret.",
        remedy="copy the complete value again, without other characters before or after it",
    ),
    "light_credentials_incomplete": Message(
        "the table [s3] has only one of the keys access_key_id and secret_access_key",
        cause="The object store accepts access_key_id and secret_access_key only together.",
        remedy="write both keys, or none if this machine has a cloud role",
    ),
    "light_credentials_missing": Message(
        "the credentials file {file} does not exist",
        cause="Every node needs its own file with the credentials for the light witness.",
        remedy="create the file with mode 0600; the file can be empty if this machine has a cloud role "
        "(docs/howto/light-witness.md)",
    ),
    "light_credentials_not_a_file": Message(
        "{file} is not a file",
        cause="The credentials cannot be in a directory, a pipe or a device.",
        remedy="put a normal file with the credentials at this path",
    ),
    "light_credentials_not_a_table": Message(
        "{table} is not a table",
        cause="In the credentials file, each kind of object store has its own table.",
        remedy="write [{table}] on its own line, and the keys of the table below this line",
    ),
    "light_credentials_not_toml": Message(
        "{file} is not valid TOML: {problem}",
        cause="The node does not use any part of a credentials file with a mistake.",
        remedy="correct the line that the error message names",
    ),
    "light_credentials_not_utf8": Message(
        "{file} is not encoded in UTF-8", cause="TOML files always have this encoding.", remedy="save the file as UTF-8"
    ),
    "light_credentials_open": Message(
        "other users can access {file} (mode {mode})",
        cause="Anybody who can read the file can write to the light witness, and so decide which node continues.",
        remedy="chmod 600 {file!q}; if another user may have read the file, create new credentials",
    ),
    "light_credentials_owner": Message(
        "{file} belongs to user {owner}, who could change the credentials of the node",
        cause="The owner of the file can change the credentials of the node.",
        remedy="make root or the user of the node the owner of the file",
    ),
    "light_credentials_unknown": Message(
        "{name} is not a known name in the credentials file",
        cause="A misspelled name would have no effect, so the node refuses the credentials file.",
        remedy="the known names are: {known}",
    ),
    "light_credentials_unreadable": Message(
        "{file} cannot be read: {problem}",
        cause="Without its credentials, the node cannot use the light witness.",
        remedy="check that the user of the node can read the credentials file",
    ),
    "quorum_directory_missing": Message(
        "{path} is not a directory",
        cause="If Quorate created the directory itself, a node could use its own disk while the shared storage "
        "is not mounted.",
        remedy="create the directory, or mount the storage first",
    ),
    "quorum_directory_unsafe": Message(
        "{path} is not safe as quorum storage: {reason}",
        cause="The directory gets a copy of the cluster database. Whoever can change this copy controls the cluster.",
        remedy="use a directory that only root can change, also in the directories above it",
    ),
    "quorum_disk_in_use": Message(
        "{problem}",
        cause="Only the cluster may mount a quorum disk. Another mount would destroy the data on it.",
        remedy="use a disk that nothing else uses; or unmount it on every node, and remove it from /etc/fstab",
    ),
    "quorum_disk_not_mounted": Message(
        "{problem}",
        cause="The node has reserved the quorum disk, but the kernel does not mount its file system.",
        remedy="see the cause with dmesg. If the file system is damaged, create it again (docs/howto/quorum-disk.md)",
    ),
    "quorum_disk_not_whole": Message(
        "{problem}",
        cause="A reservation covers a whole disk, with all its partitions and paths.",
        remedy="use a whole disk, a directory, or a witness host",
    ),
    "quorum_disk_reserved": Message(
        "another system has reserved the quorum disk, with the key {key}",
        cause="The disk belongs to another cluster or to a resource, or a previous cluster has left its reservation.",
        remedy="use another disk. If nothing uses this one, remove the reservation with sg_persist "
        "(docs/howto/quorum-disk.md)",
    ),
    "quorum_disk_without_file_system": Message(
        "a quorum disk needs the file system ext4 or XFS, but {path} has {found}",
        cause="The etcd member on the quorum disk keeps its data in files. Quorate never formats a disk.",
        remedy="if the disk has no data that you need, format it on one node: mkfs.ext4 {path}",
    ),
    "quorum_member_missing": Message(
        "the data of the quorum resource are missing on {path}, or incomplete, so it cannot vote",
        cause="The node controls the quorum storage, but the directory of the etcd member is not there, or "
        "it was copied while the member ran. A member that has voted never starts again without all its data.",
        remedy="start all nodes. If they have a majority, the cluster creates the data again. If a node is lost "
        "permanently: quorate cluster start --force-quorum",
    ),
    "quorum_storage_blocks": Message(
        "this node cannot use the quorum storage: {why}",
        cause="The cluster database does not respond, and the vote of the quorum resource may be what it lacks.",
        remedy="{steps:check that this node can reach the storage}",
    ),
    "quorum_storage_claim_moves": Message(
        "{node!n} may still control the quorum storage: this node has not watched the claim of that node "
        "for long enough",
        cause="A node that controls the storage renews its claim all the time. Another node can take over only if the "
        "claim has not changed for longer than a lease.",
        remedy="wait for longer than a lease, then try again; if the message stays, stop {node!n} first",
    ),
    "quorum_storage_damaged": Message(
        "the file system of the quorum storage may be damaged: {problem}",
        cause="The record that names the cluster and the age of the data cannot be read.",
        remedy="restore a complete copy of the device, or remove its vote (quorate quorum set node_majority) and "
        "use another device",
    ),
    "quorum_storage_empty": Message(
        "the quorum storage has no data of this cluster",
        cause="The cluster has used its quorum storage before, so this is another storage, or it is not mounted.",
        remedy="if the storage is not mounted, mount it; otherwise connect the storage that this cluster used before",
    ),
    "quorum_storage_foreign": Message(
        "the quorum storage belongs to another cluster (id: {cluster})",
        cause="Two clusters on one storage would overwrite the data of each other.",
        remedy="use a separate storage for each cluster",
    ),
    "quorum_storage_held": Message(
        "{holder} controls the quorum storage",
        cause="Only one node at a time can run the etcd member on the quorum storage.",
        remedy="wait until the storage is released, or stop the node or process that controls it",
    ),
    "quorum_storage_lock_fails": Message(
        "{path} does not support locks of open file descriptions",
        cause="In a test of the storage, two processes got the same lock, or none did. So two nodes could use "
        "the storage at once.",
        remedy="use another storage for the quorum resource",
    ),
    "quorum_storage_not_writable": Message(
        "this node cannot use {path}: {problem}",
        cause="The node tried to create a file in the directory, but did not succeed.",
        remedy="give this node write access to the directory",
    ),
    "quorum_storage_older": Message(
        "the quorum storage has an older copy of the data ({found}) than this node has seen before ({seen})",
        cause="Somebody has restored an old snapshot or copy of the storage. With the older data, the cluster "
        "would forget changes.",
        remedy="restore the newest copy of the storage; never use an old snapshot",
    ),
    "quorum_storage_without_locks": Message(
        "{path} is on a file system of type {type}, and its locks do not exclude other machines",
        cause="Two nodes could use the storage at the same time and destroy its data.",
        remedy="use NFS version 4, a cluster file system, a block device with reservations, or a witness host",
    ),
    "quorum_storage_without_reservations": Message(
        "the device does not support persistent reservations: {problem}",
        cause="A reservation makes the device refuse the writes of a node that has lost control of the storage.",
        remedy="use a shared device with SCSI-3 persistent reservations, a directory, or a witness host",
    ),
    "witness_share_missing": Message(
        "{share} is not a directory",
        cause="If Quorate created the directory itself, a node could use its own disk while the share is not mounted.",
        remedy="create the directory, or mount the share first",
    ),
    "witness_share_unfit": Message(
        "{share} lets two writers create the same version of the record",
        cause="If the nodes lose contact, both could replace the record of the witness and continue alone.",
        remedy="use another share for the light witness",
    ),
    "witness_share_unusable": Message(
        "this node cannot use the share: {problem}",
        cause="The node tests the share: it creates some directories and removes them.",
        remedy="check that the share is mounted, and that this node can write to it",
    ),
    "witness_store_cannot_remove": Message(
        "the node cannot delete an object in the object store: {problem}",
        cause="The node tests the object store: it creates an object, and deletes the object at the end of the test.",
        remedy="give this node the right to delete objects; then delete {object} if it still exists",
    ),
    "witness_store_denied": Message(
        "the object store denies access to this node: {problem}",
        cause="The credentials are wrong, lack a right, or are missing on a machine that has no cloud role. Object "
        "stores also refuse a machine whose clock is wrong by 15 minutes.",
        remedy="use credentials in light-witness.toml on this node that can read, write, list and delete objects "
        "there, and check the clock of this node",
    ),
    "witness_store_unfit": Message(
        "the object store does not reliably refuse a second writer. The store failed this test: {test}",
        cause="If the nodes lose contact, both could replace the record of the witness and continue alone.",
        remedy="use an object store that supports conditional writes",
    ),
    "witness_store_unusable": Message(
        "this node cannot use the object store: {problem}",
        cause="The object store does not respond, or the bucket or container does not exist.",
        remedy="check that the bucket or container exists, and that this node can reach the endpoint of the "
        "object store",
    ),
}
