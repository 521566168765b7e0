"""Messages about forced quorum, and about a machine's access to a witness or quorum disk."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "forced_quorum_changed": Message(
        "the cluster database was changed by another command at the same time",
        cause="The lost voters are already removed. Only the record of the forced quorum is missing.",
        remedy="run the same command again",
    ),
    "forced_quorum_not_written": Message(
        "the cluster database did not accept the change: {problem}",
        cause="The lost voters are already removed. Only the record of the forced quorum is missing.",
        remedy="run the command again; it continues where it stopped",
    ),
    "forcing_data_unusable": Message(
        "no etcd member can be created from the data in {path}: {problem}",
        cause="The previous member of this node cannot be elected, so quorum is forced with a copy of its data file.",
        remedy="if the disk is full, free some space and run the command again. Otherwise, run it on another node, or "
        "restore a backup",
    ),
    "forcing_member_exited": Message(
        "etcd member {member} exited: {line}",
        cause="To force quorum, this machine starts its own etcd member, and temporary members for lost "
        "nodes. LINE is the last line of the member's log.",
        remedy="nothing was changed; make sure that the machines of all lost nodes are off, then run the command again",
    ),
    "light_witness_busy": Message(
        "another node has just written the record at {path}, so that node still runs",
        cause="Quorum may be forced only if all other voters are lost. Otherwise two nodes could run the same groups.",
        remedy="check that every lost node is off",
    ),
    "light_witness_empty": Message(
        "the record at {path} is missing, although it existed before; perhaps the share is not mounted",
        cause="The record must name this node before quorum is forced, so that a lost node cannot start alone.",
        remedy="check that this node can reach the light witness; or declare the light witness lost, too: "
        "--without quorum",
    ),
    "light_witness_in_use": Message(
        "{path} is already the light witness of cluster {cluster}",
        cause="Each cluster needs its own record of a light witness.",
        remedy="use another path for the light witness",
    ),
    "light_witness_unresponsive": Message(
        "the light witness at {path} does not respond: {problem}",
        cause="Before quorum is forced, the light witness must name this node, so that a lost node cannot start alone.",
        remedy="check that this node can reach the light witness; or declare the light witness lost, too: "
        "--without quorum",
    ),
    "light_witness_unreachable": Message(
        "light witness {path} cannot be used: {problem}",
        cause="The light witness is tested from this node before it is configured.",
        remedy="check that the light witness exists, and that every node can reach it",
    ),
    "light_witness_waits": Message(
        "this node does not continue alone: {reason}",
        cause="The other node does not respond. Only one of the two nodes may continue, and it is not certain that "
        "this node may.",
        remedy="start the other node, or check that this node can reach the light witness",
    ),
    "lost_node_is_this_node": Message(
        "{node!n} is this node, whose data are kept",
        cause="The option --without names the voters that are lost, and this node is not lost.",
        remedy="name only other nodes with --without",
    ),
    "no_store_member": Message(
        "{node!n} has no etcd member, so quorum cannot be forced with its data",
        cause="Quorum is forced with the data of the etcd member on the node on which the command runs.",
        remedy="run this command on a node that had a vote",
    ),
    "no_leader": Message(
        "the cluster database had no leader after {limit_s} s",
        cause="The etcd member of this node was not elected. A lost node that still runs can prevent this.",
        remedy="nothing was changed; make sure that the machines of all lost nodes are off, then run the command again",
    ),
    "nothing_to_force": Message(
        "{node!n} is the only voter, so quorum does not have to be forced",
        cause="A single voter is a majority by itself.",
        remedy="start the node on its machine: systemctl start quorate",
    ),
    "only_quorum_resource_left": Message(
        "quorum cannot be forced: the quorum resource, which is lost, had the only other votes",
        cause="To force quorum, this machine replaces lost nodes for a moment, but it cannot replace the quorum "
        "resource.",
        remedy="restore the cluster from a backup",
    ),
    "quorum_storage_unusable": Message(
        "quorum storage {path} cannot be used: {problem}",
        cause="The storage is tested from this node before it is configured.",
        remedy="check that the quorum storage exists, and that every node can reach it",
    ),
    "voter_not_named": Message(
        "every other voter must be named as lost; not named: {voters}",
        cause="The named voters lose their votes permanently. So the command never assumes that a voter is lost.",
        remedy="if these voters can be started, start them instead: with a majority, you do not have to force quorum",
    ),
    "voters_not_removed": Message(
        "some of the lost voters could not be removed",
        cause="The cluster database did not accept a removal within one minute.",
        remedy="run the command again; it continues where it stopped",
    ),
    "voters_not_reported": Message(
        "the etcd member of {node!n} did not report its voters within {limit_s} s",
        cause="The etcd member of this node was started to force quorum, but it did not respond in time.",
        remedy="nothing was changed; run the command again",
    ),
    "witness_already": Message(
        "this machine is already a witness host of cluster {cluster}",
        cause="A machine can give a vote to several clusters, but only one vote to each.",
        remedy="leave the cluster first: quorate witness leave {cluster_id}",
    ),
    "witness_response_invalid": Message(
        "the response of cluster {cluster} is not valid; nothing was changed",
        cause="The id, the name or the profile of the cluster has an unknown form.",
        remedy="check that both machines have the same release of Quorate, and that the token is from your cluster",
    ),
    "witness_certificate_expires": Message(
        "the certificate of the witness host expires on {at}",
        cause="The witness host tries to renew its certificate in the last 60 days, but this has failed until now. "
        "With an expired certificate, the witness host has no vote.",
        remedy="make sure that the witness host can reach TCP port 7400 of a node, and that its disk is not full; it "
        "then renews its certificate within a minute",
    ),
    "witness_cluster_unknown": Message(
        "this machine is not a witness host of cluster {cluster}",
        cause="The command finds a cluster by its name or its id. If the files of the cluster are damaged, only "
        "the id works.",
        remedy="the clusters of this witness host are: {clusters}",
    ),
    "witness_port_taken": Message(
        "port {port} or {next_port} is already used for cluster {cluster}",
        cause="A witness host uses two successive ports for each cluster.",
        remedy="omit --port, so that a free port is found",
    ),
    "witness_record_damaged": Message(
        "the record of cluster {cluster_id} on this witness host is damaged: {problem}",
        cause="The record names the cluster and its nodes. Without it, the cluster does not get the vote of this "
        "machine. Other clusters are not affected.",
        remedy="run quorate witness leave {cluster_id} --force, then join again with a new token",
    ),
    "witness_unreachable": Message(
        "no witness host of this cluster responds at {address}: {problem}",
        cause="The witness host is tested from this node before it is configured.",
        remedy="on the witness host: quorate witness join - --address ..., then quorate witness serve",
    ),
    "witness_vote_unchecked": Message(
        "this witness host cannot ask cluster {cluster} if it still counts its vote: {problem}",
        cause="This witness host cannot read the file that names the nodes, or the keys with which it connects "
        "to them.",
        remedy="check on a node that the cluster does not count this vote (quorate quorum show), then add --force",
    ),
    "witness_vote_unknown": Message(
        "it is not known if cluster {cluster} still counts the vote of this witness host: no response from {nodes}",
        cause="A witness host leaves a cluster only if a majority of the nodes confirms that the witness host "
        "has no vote.",
        remedy="check that the nodes of the cluster run, and that quorate witness serve runs here. Then try "
        "again; if the cluster no longer exists: --force",
    ),
    "witness_votes": Message(
        "cluster {cluster} still counts the vote of this witness host",
        cause="If the witness host left now, the cluster could lose its majority.",
        remedy="remove the vote first, on a node: quorate quorum set node_majority --wait",
    ),
}
