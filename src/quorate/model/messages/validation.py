"""Messages of `quorate validate` about machines that are or will be the nodes of a cluster."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "joined_without_fabric": Message(
        "{node} has joined, but reaches no voter from its fabric address: {failure}",
        cause="A node connects to the cluster database from its fabric address, and cannot come up without that. "
        "Firewalls, Tailscale and clouds can drop such packets.",
        remedy="let the firewalls of all nodes accept {prefix}, for example: nft insert rule inet filter input ip "
        "saddr {prefix} accept. Then start the node, or repeat `quorate cluster create`. It need not join again",
    ),
    "validation_address_twice": Message(
        "another machine also uses the address {address} of {machine}: {hardware}",
        cause="A machine on the same network has responded for this address. Packets to the address reach one of the "
        "two machines by chance. The message shows the hardware address of the other machine.",
        remedy="find the other machine by its hardware address, and give one of the two machines another address. To "
        "remove the address here: ip address del {address}/PREFIX dev {interface}",
    ),
    "validation_cannot_wait": Message(
        "this machine cannot wait for others at TCP port {port}: {problem}",
        cause="Another program uses the port, for example a node of a cluster.",
        remedy="stop this program, or use ssh instead: quorate validate HOST...",
    ),
    "validation_clock_not_synchronised": Message(
        "NTP is not running on {machine}",
        cause="The kernel reports that NTP has not synchronized the clock. In the end, certificates and tokens would "
        "seem to be invalid, and the times in logs would not fit together.",
        remedy="install an NTP client on {machine}: apt install systemd-timesyncd; in a virtual machine, the host can "
        "set the clock instead. `timedatectl` shows if the clock is synchronised",
    ),
    "validation_clocks_differ": Message(
        "the clock of {ahead} is {seconds} s ahead of the clock of {behind}",
        cause="The two clocks were read at the same time. Leases do not depend on the time of day. But a machine "
        "cannot join if its clock is wrong by a day, and the times in logs do not fit together.",
        remedy="synchronize both clocks with NTP: timedatectl set-ntp true",
    ),
    "validation_disk_slow": Message(
        "the disk of {machine} needs {time_ms} ms until a small write is durable; more than {limit_ms} ms is too slow",
        cause="Every change of the cluster waits until a majority of the voters has written it to the disk. A slow "
        "disk also causes elections in the cluster database.",
        remedy="put /var/lib/quorate on a faster disk, or stop the programs that keep this disk busy",
    ),
    "validation_disk_not_shared": Message(
        "{machine} does not see the reservation of {disk} that {holder} has made",
        cause="The name leads to different disks on the two machines, or the storage system keeps reservations for "
        "each path separately.",
        remedy="use a name that is the same on all machines: ls -l /dev/disk/by-id",
    ),
    "validation_directory_not_shared": Message(
        "{machine} does not see the files that another machine creates in {path}",
        cause="The directory is not the same one on both machines, or it is not mounted on one of them.",
        remedy="mount the same shared directory at {path} on all machines: findmnt --target {path}",
    ),
    "validation_fabric_blocked": Message(
        "{sender} reaches {machine} over network {network}, but not from its fabric address: {failure}",
        cause="The cluster database and the replicas connect from fabric addresses, and not from the addresses of the "
        "networks. Firewalls, Tailscale and clouds can drop such packets.",
        remedy="let the firewalls accept {prefix}, for example on {machine}: nft insert rule inet filter input ip "
        "saddr {prefix} accept. A new cluster can also have another --fabric-prefix, or --no-fabric in a cloud",
    ),
    "validation_fabric_not_tried": Message(
        "fabric addresses were not tried on {machine}: {why}",
        cause="For the test, each machine takes a fabric address for a few seconds. Only root can do that.",
        remedy="log in as root or add --sudo; if the address is in use, choose another --fabric-prefix",
    ),
    "validation_host_name_twice": Message(
        "several machines have the host name {host_name}: {machines}",
        cause="People and programs could not tell these machines apart.",
        remedy="give each machine a name of its own: hostnamectl set-hostname NAME",
    ),
    "validation_large_packets_lost": Message(
        "packets of {size} bytes from {sender} do not reach {receiver} over network {network}, but small packets do",
        cause="A switch or an interface on the way accepts only smaller packets. Connections of the cluster database "
        "would hang.",
        remedy="give all interfaces and switches of the network the same MTU, for example: "
        "ip link set dev INTERFACE mtu 1500",
    ),
    "validation_lock_not_shared": Message(
        "{machine} gets a lock in {path} although another machine holds it",
        cause="Each machine keeps its locks for itself, for example with the mount option nolock or local_lock. As a "
        "quorum storage, this directory would let two halves of a cluster work at the same time.",
        remedy="mount the directory without the options nolock and local_lock: findmnt --target {path}",
    ),
    "validation_machine_id_twice": Message(
        "these machines have the same machine id: {machines}",
        cause="One of the machines is a copy of the other, with the same /etc/machine-id. For example, a DHCP server "
        "can give both the same address.",
        remedy="on each copy: rm -f /etc/machine-id /var/lib/dbus/machine-id; systemd-machine-id-setup; then restart "
        "the machine",
    ),
    "validation_machine_is_node": Message(
        "{machine} is already a node of cluster {cluster}",
        cause="A machine belongs to one cluster at most. Its ports are in use, so the paths to it are not tested.",
        remedy="validate the machines of a running cluster on one of its nodes, without names: quorate validate",
    ),
    "validation_machine_unreachable": Message(
        "{machine} cannot be validated: {problem}",
        cause="The command did not get a response from `quorate validate` on this machine.",
        remedy="{step}. This must work without a question: ssh {login!q} quorate --version",
    ),
    "validation_name_is_loopback": Message(
        "{machine} resolves its own name {host_name} to {address}",
        cause="Debian writes such a line into /etc/hosts. A program that listens at its own host name is then not "
        "reachable from other machines.",
        remedy="in /etc/hosts of {machine}, replace {address} by the address at which other machines reach {machine}",
    ),
    "validation_names_not_found": Message(
        "{machine} does not find the right addresses of these host names: {names}",
        cause="The name has no address, or an address that the other machine does not have. Nodes reach each other by "
        "addresses. But people and programs in groups use names.",
        remedy="write the address and the name of every machine into /etc/hosts of {machine}, or correct the DNS "
        "server",
    ),
    "validation_network_down": Message(
        "nothing arrives over network {network}, although {machines} have addresses in it",
        cause="Another network connects these machines. So this one may be a virtual network inside each machine, such "
        "as that of containers, or a cable is not connected.",
        remedy="if the network should connect the machines, check its cables and switches; otherwise, ignore this "
        "warning",
    ),
    "validation_no_common_network": Message(
        "no network connects the machines {machines}",
        cause="The machines have no subnet in common in which packets arrive at all needed ports.",
        remedy="give each machine an address in the same subnet, and open the ports that docs/howto/three-machines.md "
        "lists. If routers connect the machines, docs/reference/networks.md says how to create the cluster",
    ),
    "validation_no_realtime_priority": Message(
        "the sentinel has no real-time priority, so its heartbeats can be late if the machine is busy",
        cause="The kernel has refused it. The node lacks CAP_SYS_NICE, or its cgroup has no real-time budget.",
        remedy="give quorate.service CAP_SYS_NICE; or, to accept this, set realtime_priority = 0 in node.toml",
    ),
    "validation_nobody_waits": Message(
        "no machine waits for this one ({problems})",
        cause="The machine with `quorate validate --wait-for` was interrupted, has enough machines, or cannot be "
        "reached.",
        remedy="start `quorate validate --wait-for N` again, and use the new word. If it cannot be reached, open its "
        "TCP port 7404, or 7401 with --join",
    ),
    "validation_not_on_a_node": Message(
        "this machine has no heartbeat key of a cluster: {problem}",
        cause="The nodes respond to test packets of new machines only if a node has signed them with this key, which "
        "only root can read.",
        remedy="run the command on a node of the cluster, as root: sudo quorate validate --join HOST",
    ),
    "validation_node_unreachable": Message(
        "{node!n} has not responded, so its machine is not checked",
        cause="The node is down, is busy, or has a release without this question.",
        remedy="`quorate node show {node!q}` shows the state and the release of the node. When it is up, run the "
        "same command again",
    ),
    "validation_one_network": Message(
        "only network {network} connects the machines",
        cause="If this network fails, the nodes cannot reach each other, and groups stop.",
        remedy="connect the machines by a second network, with other cables and another switch",
    ),
    "validation_packets_lost": Message(
        "{lost} of {sent} packets from {sender} did not reach {receiver} over network {network}",
        cause="Lost heartbeats can cause failovers without a reason.",
        remedy="check the cables and switches of the network, and look for errors of the interfaces: ip -s link",
    ),
    "validation_port_in_use": Message(
        "another program uses port {port}: {program}",
        cause="The node needs this port. The message shows the name and the number of the process, if it can be seen.",
        remedy="stop this program, or choose another port with the option --port when you create the cluster",
    ),
    "validation_ports_blocked": Message(
        "packets from {senders} do not reach {machine} over network {network} at these ports: {ports}",
        cause="A firewall on one of the machines or between them blocks these ports. The opposite direction is tested "
        "separately.",
        remedy="open the ports on {machine}, for example: "
        "nft insert rule inet filter input {family} saddr {network} accept",
    ),
    "validation_program_missing": Message(
        "{program} is installed on {machines}, but not on {missing}",
        cause="Some resource types need this program. A group with such a resource cannot run on machines that do not "
        "have the program.",
        remedy="if such groups should run there, too, install the program on {missing}",
    ),
    "validation_report_not_written": Message(
        "report {file} cannot be written: {problem}",
        cause="The checks have run, but the HTML file cannot be written.",
        remedy="choose another file with --html",
    ),
    "validation_reservation_not_tried": Message(
        "reservations of {disk} were not tried ({why})",
        cause="While a disk is reserved, other machines cannot write to it. So only a disk that no machine uses is "
        "reserved for the trial. A trial that was interrupted can also leave a key.",
        remedy="unmount the disk on all machines, and try again. If a key is left and no machine uses the disk: "
        "sg_persist --out --register-ignore --param-sark=1 {disk}; sg_persist --out --clear --param-rk=1 {disk}",
    ),
    "validation_reservation_taken": Message(
        "{machine} can reserve {disk} although {holder} has reserved it",
        cause="The storage system takes both machines for one, because they have the same initiator name, or it "
        "ignores reservations. As a quorum storage, this disk would let two halves of a cluster work at the same time.",
        remedy="give each machine an initiator name of its own, for iSCSI in /etc/iscsi/initiatorname.iscsi; then "
        "connect the disk again",
    ),
    "validation_round_trip_long": Message(
        "a round trip between {sender} and {receiver} takes {time_ms} ms over network {network}; more than {limit_ms} "
        "ms is too long for the profile `default`",
        cause="The profile of a cluster says how often the etcd members exchange messages.",
        remedy="use a faster network, or the profile wide: add --profile wide for a new cluster, or run: quorate "
        "cluster set profile=wide",
    ),
    "validation_storage_not_checked": Message(
        "{machine} has not checked {path}",
        cause="Each machine checks only the paths that were given there, and a node of a cluster checks none. So it is "
        "not known if all machines see the same directory or disk.",
        remedy="give `--storage {path}` on each machine, or copy the whole command that --wait-for prints",
    ),
    "validation_strict_source_check": Message(
        "{machine} drops packets that arrive over an unexpected network (strict reverse path filter): {interfaces}",
        cause="Packets to the fabric address of a node arrive over any network that works. With rp_filter = 1, the "
        "kernel drops some of them.",
        remedy="on {machine}: sysctl -w net.ipv4.conf.all.rp_filter=2; write the setting into a file in /etc/sysctl.d, "
        "too",
    ),
    "validation_two_machines": Message(
        "a cluster of two machines stops if one of them fails, because one of two votes is no majority",
        cause="A cluster runs as long as a majority of its votes can be reached.",
        remedy="add a third machine, a witness, or a fence device for each machine: docs/howto/two-nodes.md",
    ),
    "validation_two_sites": Message(
        "the machines are at two sites, as the round trips show: {one}; and {other}",
        cause="If the site with more machines fails, the other one has no majority, and its groups go offline, too.",
        remedy="put a witness host at a third site: docs/howto/witness.md",
    ),
    "validation_versions_differ": Message(
        "the machines have different versions of {program}: {versions}",
        cause="The machines have different packages, or not all of them were upgraded. A group can then behave "
        "differently after a failover.",
        remedy="install the same packages on all machines: apt update; apt full-upgrade",
    ),
    "validation_word_wrong": Message(
        "the word after --meet is wrong: {problem}",
        cause="The word has a checksum, so a missing or changed character is noticed.",
        remedy="copy the whole word that `quorate validate --wait-for` has printed",
    ),
}
