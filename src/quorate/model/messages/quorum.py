"""Messages about quorum, votes, witnesses, and the coordinator (the cluster's leader node)."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "fenced_pair_trouble": Message(
        "the fenced pair may need an operator if a node fails now: {why}",
        cause="A node continues alone only if it was paired before, and can fence the other one. Pairing takes a "
        "few seconds.",
        remedy="if this lasts for a minute, check the devices with quorate fence test. For details: quorate quorum "
        "show",
    ),
    "kept_running_not_named": Message(
        "--without must also name {nodes}",
        cause="Any node may keep its groups running without a majority, also one that has no vote or was down.",
        remedy="make sure that each of these machines is off, and add --without for it",
    ),
    "light_witness_missing": Message(
        "the model light_witness needs a light witness",
        cause="The light witness keeps a record on a share or in an object store. The record decides which of two "
        "nodes may continue alone.",
        remedy="name the light witness with --share, --s3 or --azure",
    ),
    "light_witness_not_two": Message(
        "a light witness needs exactly 2 nodes that may vote (now: {count})",
        cause="A light witness has no vote. It only lets one of two nodes continue alone.",
        remedy="with 3 or more voters, no witness is needed; to remove a vote: quorate node set NODE weight=0",
    ),
    "light_witness_trouble": Message(
        "the light witness cannot help now: {why}",
        cause="Nothing happens while both nodes are up. If one node fails now, the other node cannot continue alone.",
        remedy="make sure that both nodes reach the light witness. For details: quorate quorum show",
    ),
    "light_witness_voter_down": Message(
        "both voters must be up to copy all data; down: {nodes}",
        cause="With a light witness, either node may have to continue alone, so both nodes need all data.",
        remedy="start every voter first",
        status=409,
    ),
    "lost_nodes_may_serve": Message(
        "{nodes} may still serve clients, however long ago the contact was lost",
        cause="The nodes of this cluster keep their groups running without a majority.",
        remedy="power off each of these machines before you continue",
    ),
    "no_coordinator": Message(
        "the cluster has no coordinator, so no group fails over",
        cause="The coordinator is the node that decides where groups run. If the coordinator fails, the nodes "
        "choose another one, but only with a majority of the voters.",
        remedy="{steps:start the nodes that are down: systemctl start quorate}",
    ),
    "no_node_may_vote": Message(
        "no node may vote",
        cause="Every node has the weight 0, but the new model needs votes of nodes.",
        remedy="let nodes vote first: quorate node set NODE weight=1",
    ),
    "no_quorum_resource": Message(
        "the cluster has no quorum storage and no witness host",
        cause="The request is about the loss of the quorum resource, but in this cluster only nodes vote.",
        remedy="see all voters: quorate quorum show",
    ),
    "node_name_empty": Message(
        "the name of a voter is empty",
        cause="The request names the voters that could be lost.",
        remedy="give the name of a node, or the word quorum",
    ),
    "pair_cannot_continue": Message(
        "this node may continue alone, but has no cluster database yet: {why}",
        cause="The node must write to its disk, and start a temporary etcd member. It keeps trying.",
        remedy="if this lasts for a minute, check the disk of this node, and see /var/log/quorate/service.log",
    ),
    "pair_is_full": Message(
        "a fenced pair cannot have a third node",
        cause="With three nodes, a majority decides, and no tie-breaker is needed.",
        remedy="first run on a node of the cluster: quorate quorum set node_majority --wait",
    ),
    "pair_member_down": Message(
        "the etcd member of {node!n} does not run, so this node cannot continue alone",
        cause="The node that continues needs its own copy of the cluster database.",
        remedy="see the cause in quorate status, or run the command on the other node",
    ),
    "pair_needs_both": Message(
        "a fenced pair can begin only while both nodes are up and vote, but not {nodes}",
        cause="Both nodes must have all changes of the cluster database.",
        remedy="start the node, and see its vote: quorate quorum show",
    ),
    "pair_not_two": Message(
        "a fenced pair needs exactly 2 nodes (now: {count})",
        cause="Each node of a pair continues alone after it has fenced the other one.",
        remedy="with 3 or more nodes, keep node_majority. With 1, add a node: quorate node add HOST",
    ),
    "pair_other_node": Message(
        "{given} is not the other node of this fenced pair",
        cause="Without the cluster database, a node can only act on its peer.",
        remedy="name {node}. To act on this node, run the command on {node}",
    ),
    "pair_peer_may_continue": Message(
        "if {node} has continued alone before, it does so again at its next boot, and groups run twice",
        cause="The survivor of a fenced pair keeps that right on its disk.",
        remedy="before Quorate starts on that machine again, delete /var/lib/quorate/pair-survivor.json there",
    ),
    "pair_still_in_use": Message(
        "the nodes may still act as a fenced pair",
        cause="Both nodes must give up their right to continue alone before the cluster gets another vote.",
        remedy="first run: quorate quorum set node_majority --wait",
    ),
    "pair_waits_for_fencing": Message(
        "{node!n} is unreachable, and is not fenced yet: {why}",
        cause="One node of a fenced pair continues alone only after the other one is off.",
        remedy="{when:if this lasts for a minute}, power the machine off, and then run here: quorate node confirm-off "
        "{node!q}",
    ),
    "pair_would_continue": Message(
        "{node!n} would count as off, and this node would continue alone with all groups",
        cause="Without the cluster database, a preview cannot list the steps of the groups.",
        remedy="to do that, run the command without --dry-run",
    ),
    "pair_with_storage": Message(
        "a fenced pair uses no quorum storage or witness",
        cause="Its fence devices are the tie-breaker.",
        remedy="leave the option out, or choose another model",
    ),
    "pair_without_store": Message(
        "{node!n} sends heartbeats, but the cluster database has no majority, so no failover is possible",
        cause="A firewall or a hanging disk can cause this. A node that sends heartbeats is not fenced automatically.",
        remedy="repair the cause. Or power that node off, so that this one takes all groups: quorate node fence "
        "{node!q}",
    ),
    "pair_without_ticket": Message(
        "{node!n} is not paired with {peer}, so it may lack changes, and cannot continue alone",
        cause="A node loses its ticket when it reboots or stops. The other node may have continued alone since then.",
        remedy="start {peer}. If it is lost, make sure that it is off, and run here: systemctl stop quorate; quorate"
        " cluster start --force-quorum --without {peer!q}; systemctl start quorate",
    ),
    "quorum_forced": Message(
        "{author} forced the quorum at {at}. The cluster continues with the data of {node!n}, without {lost}",
        cause="A majority of the voters was lost. This warning is shown until the lost nodes are back or evicted.",
        remedy="start the lost nodes, and they get the current data. Or evict them: quorate node evict NODE",
    ),
    "quorum_path_relative": Message(
        "{path} is not an absolute path",
        cause="Every node opens the quorum storage under the same path.",
        remedy="give an absolute path that is the same on every node",
    ),
    "quorum_resource_needed": Message(
        "with node_majority, only {up} of {voters} would be up",
        cause="The new model has no quorum resource or tie-breaker, and the nodes that are up would have no majority.",
        remedy="start the nodes that are down first",
    ),
    "quorum_resource_waits": Message(
        "the quorum resource has no vote yet: {why}",
        cause="The quorum resource gets its vote when all nodes can use it.",
        remedy="make sure that every node reaches the storage. For details: quorate quorum show",
    ),
    "quorum_storage_in_use": Message(
        "the cluster already uses the quorum storage {path}",
        cause="Two quorum storages cannot be used at the same time.",
        remedy="change to node_majority first, because the old storage must lose its vote before a new one gets a vote",
    ),
    "quorum_storage_missing": Message(
        "the model {model} needs a quorum storage",
        cause="In this model, a storage or a witness host votes, too.",
        remedy="add --directory or --device with a path that every node can reach, or add --witness",
    ),
    "quorum_storage_twice": Message(
        "more than one quorum storage is given",
        cause="A cluster has only one quorum storage or witness host.",
        remedy="give only the storage that every node can reach",
    ),
    "quorum_storage_unfit": Message(
        "the model {model} cannot use a quorum storage of kind {kind}",
        cause="Each quorum model needs its own kind of storage. A light witness has no vote, and the other "
        "kinds of storage have one.",
        remedy="light_witness needs --share, --s3 or --azure; other models need --directory, --device or --witness",
    ),
    "quorum_storage_unreachable": Message(
        "the vote of the quorum resource is at risk: {why}",
        cause="The quorum resource has a vote, but not every node can use it now.",
        remedy="make sure that every node reaches the storage. For details: quorate quorum show",
    ),
    "quorum_storage_unused": Message(
        "the model node_majority uses no quorum storage",
        cause="In this model, only nodes vote.",
        remedy="give no storage, or choose node_and_disk_majority",
    ),
    "other_site_silent": Message(
        "the cluster does not start or accept changes, because it hears nothing from the site of {nodes}",
        cause="All voters that run have rebooted. If quorum was forced at the other site meanwhile, groups would run "
        "twice, and all changes here would be lost when the sites meet.",
        remedy="start {nodes}, or repair the link. If you know that nobody has forced quorum there, run on a node of "
        "this site: quorate cluster start --without-other-sites",
        status=503,
    ),
    "site_option_not_alone": Message(
        "--without-other-sites cannot be combined with --force-quorum, --without or --cluster",
        cause="It only ends the wait for a silent site. The other options force quorum.",
        remedy="use only --without-other-sites if the nodes that run have a majority",
    ),
    "site_wait_not_ended": Message(
        "{file} cannot be written: {problem}",
        cause="The command leaves this file for the node that runs on this machine.",
        remedy="run the command as root, on a node that runs: systemctl start quorate",
    ),
    "store_no_further_loss": Message(
        "the cluster does not survive the loss of another voter (voters up: {up} of {voters})",
        cause="If another node with a vote is lost, the others cannot renew their leases. All groups are then "
        "suspended, or stop. On nodes that keep running without a majority, they only cannot restart or fail over.",
        remedy="{steps:start the voters that are down, or add a node or a witness host}",
    ),
    "store_without_majority": Message(
        "too few voters are up ({up} of {voters}, needed: {needed}): the cluster cannot be changed, and all groups "
        "stop unless all nodes still hear each other",
        cause="The cluster database accepts changes only if a majority of the voters is up.",
        remedy="{steps:start the nodes that are down: systemctl start quorate}",
    ),
    "voters_down": Message(
        "these nodes are down, so their votes cannot be removed safely: {nodes}",
        cause="In the model disk_only, only the quorum storage votes, so the nodes lose their votes.",
        remedy="first start or evict the nodes that are down",
    ),
    "witness_endpoint_form": Message(
        "{endpoint} is not an address and a port",
        cause="The nodes connect to the witness host at this address.",
        remedy="write the address and port like 10.77.1.9:7422, as quorate witness join printed them",
    ),
    "witness_not_alone": Message(
        "a witness host cannot have the only vote",
        cause="In the model disk_only, the nodes do not vote. But the witness host works only together with nodes that "
        "vote.",
        remedy="choose node_and_disk_majority: in this model, the nodes vote, too",
    ),
}
