"""Messages about the whole cluster: its settings, keys, upgrades and fence devices."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

_NEW_CERTIFICATE: Final = "an administrator can issue a new certificate: quorate user certificate NAME --role ROLE"

PROBLEMS: Final[Messages] = {
    "ca_certificates_expire": Message(
        "the CA certificates of the cluster expire on {at}",
        cause="After this day, nodes and users could not connect any more. The CAs must be replaced some years "
        "earlier, because the certificates that they have signed expire with them.",
        remedy="replace the CAs; the groups continue to run: quorate cluster replace-keys --wait",
    ),
    "certificate_days": Message(
        "a certificate cannot be valid for {days} days",
        cause="Everybody who has the private key can use the certificate until it expires, so its lifetime is limited.",
        remedy="choose a validity of 1 to {maximum} days",
    ),
    "certificate_not_renewable": Message(
        "this certificate was issued for {validity} and cannot be renewed",
        cause="Only certificates with a long validity are renewed. A short one is for temporary access.",
        remedy=_NEW_CERTIFICATE,
    ),
    "chassis_without_rack": Message(
        "chassis {name} is in no rack",
        cause="A site contains racks, and a rack contains chassis.",
        remedy="give the rack that contains the chassis: --in RACK",
    ),
    "core_address_elsewhere": Message(
        "address {address} belongs to no network of the cluster (networks: {networks})",
        cause="The cluster gives the address to a network interface of the node that owns the core group.",
        remedy="give an address of one of these networks that no machine uses",
    ),
    "core_address_in_use": Message(
        "the cluster's own address cannot be removed in this way",
        cause="A resource of group {group} has the address, and clients may use it.",
        remedy="take the group offline and delete it: quorate group stop {group!q} --wait; quorate group delete "
        "{group!q} --force",
    ),
    "core_address_of_node": Message(
        "{address} is the address of {node!n}",
        cause="The cluster's own address moves between the nodes, so no machine may use it for itself.",
        remedy="give an address that no machine uses",
    ),
    "destruction_not_confirmed": Message(
        "the command deletes cluster {cluster} with {nodes} and {groups}; all groups are taken offline",
        cause="The cluster cannot be started again after the command, so the command must be confirmed.",
        remedy="to delete the cluster, add --yes; every machine keeps its files under another name",
        status=409,
    ),
    "failback_window_half": Message(
        "{property} is not set, so there is no failback window and the group can fail back at any hour",
        cause="A failback window needs a first and a last hour.",
        remedy="set both hours of the failback window, or none of them",
    ),
    "fault_domain_elsewhere": Message(
        "fault domain {name} is {place}",
        cause="The node would be in a fault domain whose other nodes are in another place.",
        remedy="give the node another fault domain as well, or move {name} with all its nodes: quorate cluster "
        "fault-domain set {name!q} --to {to!q}",
    ),
    "fault_domain_empty": Message(
        "{kind} {name} contains no node",
        cause="The request asks what happens if all nodes of a fault domain are lost.",
        remedy="put nodes into the fault domain: quorate node set NODE fault_domain={name!q}",
    ),
    "fault_domain_in_use": Message(
        "{kind} {name} is not empty: {contents}",
        cause="Only a fault domain without nodes and without other fault domains can be deleted.",
        remedy="move its nodes first: quorate node set NODE fault_domain=NAME; move its fault domains with: quorate "
        "cluster fault-domain set NAME --to OTHER",
        status=409,
    ),
    "fault_domain_parent": Message(
        "{kind} {name} cannot be in {parent_kind} {parent}",
        cause="A site contains racks, and a rack contains chassis.",
        remedy="choose a site as the parent of a rack, a rack as the parent of a chassis, and no parent for a site",
    ),
    "fault_domains_deleted": Message(
        "the import deletes these fault domains: {names}",
        cause="An import replaces all fault domains, and the file does not contain these.",
        remedy="to keep them, add them to the file: quorate cluster fault-domain list --json shows them",
    ),
    "fault_domains_too_deep": Message(
        "a node cannot be in all of these fault domains: {names}",
        cause="Within its site, a node is in at most one rack and one chassis.",
        remedy="give the rack and the chassis of the node, in this order: fault_domain=RACK,CHASSIS",
    ),
    "fault_domains_unreadable": Message(
        "the fault domains in {file} cannot be read: {problem}",
        cause="The command expects a file in the form that `quorate cluster fault-domain list --json` prints.",
        remedy="export the fault domains again, and change only the copy: quorate cluster fault-domain list --json",
    ),
    "fence_agent_form": Message(
        "{agent} is not a valid name of a fence agent",
        cause="Fence agents are programs of the package fence-agents. Their names begin with fence_.",
        remedy="give the name of the program without its directory, for example fence_ipmilan",
    ),
    "fence_agent_no_proof": Message(
        "{agent} can report success while the node still runs",
        cause="Quorate takes the success of a fence agent as proof that the node is off. This agent only closes the "
        "way to a disk or a network, tests something, calls a machine off that it cannot find, or needs services of "
        "Pacemaker. So a group could run on two nodes.",
        remedy="leave out the parameter, if one is named; else use an agent that switches the power, or a watchdog; to "
        "let a disk refuse other nodes, set reservation=required for its resource",
    ),
    "fence_agent_missing": Message(
        "the fence agent {agent} is not installed on the node that handles this request",
        cause="The device was created, but this node cannot use it yet. Other nodes were not checked.",
        remedy="install the package fence-agents on every node, because any node may have to fence another",
    ),
    "fence_method_unsafe": Message(
        "with method=cycle, the fence agent can report success while the node still runs",
        cause="The agent does not wait until the machine is off. So a group could run on two nodes.",
        remedy="leave this parameter out, or give method=onoff",
    ),
    "fence_parameter_form": Message(
        "{parameter} is not a valid parameter name",
        cause="The parameters go to the fence agent as lines of the form name=value.",
        remedy="use a name that begins with a letter and has only letters, digits, - and _; see the metadata of "
        "the agent",
    ),
    "fence_parameter_reserved": Message(
        "the cluster itself sets the parameter {parameter}",
        cause="This parameter is different for each node and each action.",
        remedy="leave this parameter out; set plugs with --node NAME=PLUG, and the action with --action",
    ),
    "fence_parameter_twice": Message(
        "these parameters are given both in clear text and as secrets: {parameters}",
        cause="A secret is stored in encrypted form and never shown. A parameter is shown to everybody.",
        remedy="give each parameter only once",
    ),
    "fence_plug_form": Message(
        "{plug} is not a valid plug",
        cause="The plug tells the fence device which machine to power off.",
        remedy="give one line: the plug number or machine name on the device; if the device has neither, the "
        "name of the node",
    ),
    "fence_call_failed": Message(
        "fence device {device} did not power off {node!n}: {why}",
        cause="The fence agent has failed, or has not responded in time. The machine may still run.",
        remedy="test the device: quorate fence test {device!q}",
    ),
    "fence_power_on_failed": Message(
        "fence device {device} did not power {node!n} on again: {why}",
        cause="The device has the action reboot. It has powered the node off, and then its agent has failed.",
        remedy="power the machine on yourself",
    ),
    "fence_level_disabled": Message(
        "fence device {device} cannot be tested, because its level does not count for {node!n}",
        cause="A device of this level can report success while the node runs, or calls the running node off.",
        remedy="see which device it is: quorate status",
    ),
    "fence_of_own_node": Message(
        "{node!n} cannot fence itself",
        cause="The node that gets the request calls the fence device, and could not report the result.",
        remedy="run the command on another node",
    ),
    "fence_without_device": Message(
        "no fence device can power off {node!n}",
        cause="A fence device names the nodes that it can power off.",
        remedy="create one with quorate fence create; or power off the machine yourself. To test a failover, use: "
        "quorate drill kill {node!q}",
    ),
    "fence_secret_unreadable": Message(
        "fence device {device} cannot be tested: {why}",
        cause="The fence agent needs the secret parameters, and this node cannot decrypt one of them.",
        remedy="set the secret parameter again: quorate fence set {device!q} --secret-file NAME=FILE",
    ),
    "fence_value_form": Message(
        "the value of {parameter} has more than one line",
        cause="A fence agent reads one parameter from each line. Other characters that cannot be printed are refused, "
        "too.",
        remedy="give the value in one line",
    ),
    "fence_without_nodes": Message(
        "no node is given for the fence device",
        cause="A fence device is used only for the nodes that it has a plug for.",
        remedy="give at least one node with its plug: --node NAME=PLUG",
    ),
    "groups_restart_with_new_keys": Message(
        "the groups on {node!n} may be interrupted for some seconds, because no other node is up",
        cause="All nodes get new shared keys. The etcd member of each node must restart for that. If another node "
        "is up, it renews the lease of the node meanwhile. A node that is alone takes a longer lease instead, "
        "but this node has not done so.",
        remedy="if the groups must not be interrupted, first start another node",
    ),
    "heartbeat_delay_small": Message(
        "{property} must be 0 or at least {minimum}, not {value}",
        cause="More frequent heartbeats would not detect failures faster.",
        remedy="give at least {minimum} ms, or 0 for the default",
    ),
    "heartbeat_threshold_small": Message(
        "{property} must be 0 or at least {minimum}, not {value}",
        cause="If fewer lost heartbeats were enough, short disturbances would look like failures.",
        remedy="give at least {minimum} heartbeats, or 0 for the default",
    ),
    "keep_running_not_applied": Message(
        "{nodes} did not apply --keep-running in time, so the change was taken back",
        cause="Such a node would stop its groups in a network outage.",
        remedy="solve the problems that quorate status shows, then run the command again",
    ),
    "key_in_use": Message(
        "another certificate already uses this key",
        cause="The cluster identifies users and nodes by their keys, so each certificate needs a key of its own.",
        remedy="create the certificate request with a new key",
    ),
    "keys_being_replaced": Message(
        "the keys that all nodes share are being replaced: step {step} of 3 ({place})",
        cause="An administrator requested new keys, or a node was evicted. The groups continue to run while the "
        "keys are replaced.",
        remedy="wait up to a minute; if the step does not end, see the log of the daemon on the named node",
    ),
    "level_would_rise": Message(
        "the functional level would rise from {level} to {target}; nodes of release {level} could not take part",
        cause="The command ran with --dry-run, so nothing was changed. A functional level cannot be lowered again.",
        remedy="to make the change, run the command without --dry-run",
    ),
    "metric_contradiction": Message(
        "a metric and auto_metric=yes are given together",
        cause="With auto_metric, the cluster chooses the metric of the network itself.",
        remedy="give either a metric or auto_metric=yes; a metric turns auto_metric off",
    ),
    "name_being_published": Message(
        "the new name is stored; clients can use {names} within a few seconds",
        cause="The DNS names of the cluster follow its name. Clients that remember the previous name cannot use it any "
        "more.",
        remedy="if `quorate status` reports that DNS refuses the new name, allow it on the DNS server",
    ),
    "network_in_use": Message(
        "resource {resource} has its address on network {network}",
        cause="With the new role of the network, clients could not reach the address of the resource any more.",
        remedy="first change the address of the resource; clients need a network with role client or both",
        status=409,
    ),
    "network_is_needed": Message(
        "the nodes need network {network} for their heartbeats, because no other network between them is up",
        cause="With the new role, the network would not carry heartbeats, and the nodes would lose contact with "
        "each other.",
        remedy="first bring up another network with role cluster or both",
        status=409,
    ),
    "nodes_leave_fault_domains": Message(
        "after the import, these nodes are in no fault domain: {nodes}",
        cause="An import gives each node the place that the file names, and the file does not name these nodes.",
        remedy="to keep their places, add them to the file: quorate cluster fault-domain list --json shows them",
    ),
    "node_down_during_upgrade": Message(
        "{node!n} is down, but every node must be up when the functional level rises",
        cause="The functional level rises only if all nodes run the newest release. The release of a node that is down "
        "is not certain.",
        remedy="start the node, or evict it: quorate node evict {node!q}",
        status=409,
    ),
    "node_in_two_places": Message(
        "{node!n} is listed in {one} and in {other}",
        cause="The imported list of fault domains names each node at most once, in the smallest one that contains it.",
        remedy="remove the name of the node from one of the two lists",
    ),
    "node_not_reached": Message(
        "{node!n} is down and does not know that the cluster is deleted",
        cause="When the machine starts, it looks for the other nodes, but does not find them.",
        remedy="run on the machine of this node: quorate node cleanup --yes",
    ),
    "node_of_previous_release": Message(
        "{node!n} has release {release} ({version}), but another node already has release {newest}",
        cause="The functional level rises only if all nodes run the newest release.",
        remedy="install the newer release on {node!n} and restart the node",
        status=409,
    ),
    "node_still_up": Message(
        "{node!n} has not left the cluster yet, so its groups may still run",
        cause="The command stopped waiting, because it timed out. The node continues to stop.",
        remedy="check on the machine of this node if it still runs: quorate node state",
    ),
    "not_own_certificate": Message(
        "you can renew only your own certificate, and only with the same key",
        cause="The certificate request contains another key than the certificate that was used to send it.",
        remedy=_NEW_CERTIFICATE,
    ),
    "preemption_priorities_crossed": Message(
        "groups with a priority from {never} to {below} cannot preempt other groups or be preempted",
        cause="minimum_preemptor_priority is greater than minimum_never_preempt_priority.",
        remedy="set minimum_preemptor_priority to at most {never}",
    ),
    "preferred_site_unknown": Message(
        "no node is at site {site} (known sites: {known})",
        cause="The preferred site was stored, but has no effect until a node is at this site.",
        remedy="correct the name, or set the site of a node: quorate node set NODE site={site!q}",
    ),
    "rule_broken": Message(
        "group {group} runs on a node that its rules do not allow: {reason}",
        cause="The rules or the nodes changed while the group was running. The cluster does not move a running "
        "group only because it breaks a rule.",
        remedy="change the rule, or move the group: quorate group move {group!q}",
    ),
    "shared_keys_refused": Message(
        "only nodes of this cluster can get the shared keys",
        cause="A machine with an unknown certificate asked for the keys that all nodes share.",
        remedy="no action is needed: other machines do not need these keys",
        status=403,
    ),
    "site_certificate_expired": Message(
        "this certificate expired at {at}",
        cause="Clients would refuse it.",
        remedy="give a certificate that is still valid",
    ),
    "site_certificate_expires": Message(
        "the site's certificate at the cluster's own address expires at {at}",
        cause="An administrator gave this certificate, so the cluster does not renew it.",
        remedy="give a new one: quorate cluster certificate --replace CERTIFICATE KEY; or let the cluster create one: "
        "quorate cluster certificate --replace --automatic",
    ),
    "scraper_lacks_node": Message(
        "Prometheus (user {user}) does not monitor {nodes}: it needs a new nodes.pem and targets.json",
        cause="After the files were issued, a node was added or replaced, or got another address or metrics port. The "
        "other nodes are still scraped.",
        remedy="quorate user certificate {user!q} --role viewer --valid-for 1095d; then copy the new files to the "
        "Prometheus server",
    ),
    "scraper_trusts_evicted_node": Message(
        "Prometheus (user {user}) still trusts the evicted machine of {nodes}: it needs a new nodes.pem and "
        "targets.json",
        cause="The other nodes are still scraped. The evicted machine could send metrics, but only at its own address.",
        remedy="quorate user certificate {user!q} --role viewer --valid-for 1095d; then copy the new files to the "
        "Prometheus server",
    ),
    "scraper_trusts_old_ca": Message(
        "Prometheus (user {user}) cannot verify any node after the replacement of the keys: it needs a new ca_file",
        cause="It trusts node-ca.pem, and the CA is replaced after each eviction. The metrics port uses no CA.",
        remedy="quorate user certificate {user!q} --role viewer --valid-for 1095d; then copy the new files to the "
        "Prometheus server, and use nodes.pem and targets.json, which survive new keys",
    ),
    "site_certificate_known": Message(
        "an evicted machine knows the private key of the site's certificate",
        cause="All nodes have this key. After an eviction, the cluster replaces its own keys, but not this one.",
        remedy="revoke the certificate where it was issued, and give a new one: quorate cluster certificate --replace "
        "CERTIFICATE KEY",
    ),
    "site_certificate_names": Message(
        "the site's certificate is not valid for {names}",
        cause="Clients that check the certificate refuse it if they use this address or name.",
        remedy="give a certificate that is valid for all addresses and names of the cluster, or let the clients use "
        "another one",
    ),
    "site_certificate_too_new": Message(
        "this certificate is not valid before {at}",
        cause="Clients would refuse it until then.",
        remedy="give a certificate that is valid now, or check the clock of this node",
    ),
    "site_certificate_unusable": Message(
        "the certificate and the private key do not belong together, or cannot be read",
        cause="Both must be in the form PEM, and the private key must not have a passphrase. The first certificate in "
        "the file must be that of the cluster.",
        remedy="give the files that belong together",
    ),
    "suspicion_too_short": Message(
        "the suspicion time would be {suspicion_ms} ms, but a round trip between {nodes} takes {trip_ms} ms",
        cause="A heartbeat counts only if its acknowledgement arrives within the suspicion time.",
        remedy="choose a higher threshold or delay, or a slower profile",
    ),
    "time_zone_unknown": Message(
        "this node does not know the time zone {time_zone}",
        cause="The hours of failback windows are in the time zone of the cluster.",
        remedy="use a name from `timedatectl list-timezones`, such as Europe/Berlin, or install the package tzdata",
    ),
    "lease_too_short": Message(
        "a lease of {value} ms is too short for profile {profile}",
        cause="The lease must outlast several elections of the cluster database. Otherwise healthy resources would "
        "stop.",
        remedy="set lease_ms to at least {min_ms}, or to 0 for the lease of the profile",
    ),
    "takeover_changes": Message(
        "the takeover of a lost node's groups then takes up to {new} s instead of {previous} s",
        cause="Other nodes wait until the lease of a lost node expires. The change stops and moves no group.",
        remedy="see the timings in force: quorate status",
    ),
    "timings_impossible": Message(
        "profile {profile} does not allow a heartbeat every {heartbeat_ms} ms and a suspicion after {suspicion_ms} ms",
        cause="A lost node must be suspected before leases expire. Otherwise a short network failure would stop "
        "healthy resources.",
        remedy="profile {profile} needs a delay of at most {max_ms} ms, and delay x threshold below {lease_ms} "
        "ms (the lease); these limits apply within a subnet, across subnets and between sites",
    ),
    "user_certificate_expired": Message(
        "the certificate of user {user} has expired",
        cause="The user has no other valid certificate, and cannot use the cluster over the network.",
        remedy="if {user} still needs access: quorate user certificate {user!q} --role {role}; if not: quorate user "
        "revoke {user!q}",
    ),
    "user_certificate_expires": Message(
        "the certificate of user {user} expires at {at}",
        cause="Certificates with a long validity are renewed when they are used. The certificate of this user "
        "was not used for some time.",
        remedy="the next quorate command of {user} over the network renews it",
    ),
    "user_certificate_not_renewable": Message(
        "the certificate of user {user} expires at {at}",
        cause="The certificate was issued for a short time, so it is not renewed automatically.",
        remedy="if {user} needs access after that time: quorate user certificate {user!q} --role {role}",
    ),
    "witness_keys_being_replaced": Message(
        "the keys that all nodes share are being replaced: step {step} of 3 (witness host)",
        cause="The witness host gets the new keys from a node, after all nodes have them.",
        remedy="wait up to a minute; if the step does not end, check that the witness host can reach TCP port 7400 "
        "of a node",
    ),
}
