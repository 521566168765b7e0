"""Messages about nodes that create or join a cluster, and their local files."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "address_not_here": Message(
        "this machine does not have the address {address}",
        cause="Quorate tries to use the address before it changes anything. An address also counts as missing while "
        "its network interface is down.",
        remedy="give an address of this machine that the nodes can reach, or activate its network interface first",
    ),
    "already_a_node": Message(
        "this machine is already {node!n} of cluster {cluster}",
        cause="A machine belongs to one cluster at most.",
        remedy="start the node: systemctl start quorate. Or, to join another cluster, first: quorate node evict "
        "{node!q} (if its cluster no longer exists: quorate node cleanup --yes)",
    ),
    "certificate_damaged": Message(
        "{file} and {key} cannot be used together: {problem}",
        cause="The node does not start, because the other nodes would reject its connections.",
        remedy="restore both files from a backup of this node; nothing was changed or deleted",
    ),
    "certificate_mismatch": Message(
        "the cluster signed a different key, not the key of this machine",
        cause="The certificate in the response of the cluster does not fit the request, so this machine rejects it.",
        remedy="report this fault to the developers of Quorate; nothing was changed",
    ),
    "certificate_not_renewed": Message(
        "the certificate in {directory} cannot be renewed: {problem}",
        cause="The key that signs the new certificate is in the same directory. A file in the directory is missing or "
        "damaged, or the disk is not writable.",
        remedy="restore this directory from a backup of this node; nothing was changed",
    ),
    "cleanup_not_confirmed": Message(
        "this machine is {node!n} of cluster {cluster}; after the cleanup it belongs to no cluster",
        cause="A cleanup needs a confirmation, because the node cannot start again afterwards.",
        remedy="to confirm the cleanup, add --yes; the files are kept under another name. If the cluster still "
        "exists, evict the node there: quorate node evict {node!q}",
    ),
    "cleanup_of_unknown_node": Message(
        "this machine has the files of an unknown node; after the cleanup it belongs to no cluster",
        cause="The file with the name of the node is missing or damaged. A cleanup needs a confirmation, because the "
        "files may still be needed.",
        remedy="to confirm the cleanup, add --yes; the files are kept under another name. If the cluster still "
        "exists, evict the node there: quorate node evict NODE",
    ),
    "fabric_contradiction": Message(
        "--no-fabric and --fabric-prefix exclude each other",
        cause="The fabric prefix is for the fabric addresses of the nodes, and --no-fabric creates a cluster without "
        "such addresses.",
        remedy="give only one of these two options",
    ),
    "fabric_overlaps": Message(
        "the fabric prefix {prefix} and network {network} have addresses in common ({subnet})",
        cause="The nodes could not tell fabric addresses from addresses of the network.",
        remedy="use --fabric-prefix with a prefix that is not used anywhere else",
    ),
    "fabric_prefix_form": Message(
        "{given} is not a valid prefix: {problem}",
        cause="The fabric prefix is the subnet for the fabric addresses of the nodes.",
        remedy="write the prefix like 100.100.7.0/24",
    ),
    "fabric_ranges_claimed": Message(
        "no default fabric prefix is free, because routes or Tailscale claim {claimed}",
        cause="The default is a /24 in 100.64.0.0/10, or else in 198.18.0.0/15.",
        remedy="use --fabric-prefix with a prefix that is not used anywhere else",
    ),
    "fabric_too_small": Message(
        "the fabric prefix {prefix} is too small, because node numbers are never used again",
        cause="Each node gets the fabric address with its number. A node that is replaced gets a new number.",
        remedy="use a prefix with the length /24, or at least /29",
    ),
    "foreign_data": Message(
        "{file} belongs to cluster {other}, but this node belongs to cluster {cluster}",
        cause="Files of two machines or of two clusters were mixed, for example by a restore.",
        remedy="restore the files of this node from a backup; nothing was changed or deleted",
    ),
    "heartbeat_key_damaged": Message(
        "{file} is damaged: it has {size} bytes, but each key needs {key_size}",
        cause="Without the heartbeat key, the other nodes ignore the heartbeats of this node. So the node does "
        "not start.",
        remedy="restore the file from a backup of this node; nothing was changed or deleted",
    ),
    "identity_damaged": Message(
        "the identity of this node is damaged: {problem}",
        cause="The identity file says which node of which cluster this machine is. Without this file, the node "
        "does not start.",
        remedy="restore the identity file from a backup of this node; nothing was changed or deleted",
    ),
    "identity_unreadable": Message(
        "{file} cannot be read: {problem}",
        cause="Only root may read the files of a node.",
        remedy="run this command as root",
    ),
    "key_damaged": Message(
        "{file} is damaged: {problem}",
        cause="The node checks its keys and certificates before it starts, and does not start if one of them is "
        "damaged.",
        remedy="restore the file from a backup of this node; nothing was changed or deleted",
    ),
    "log_level_unknown": Message(
        "log_level = {level} is not a known level",
        cause="The setting log_level in node.toml is the lowest level that is logged.",
        remedy="set log_level to debug, info, warning or error",
    ),
    "proxy_bypass_form": Message(
        "{entry} in no_proxy is not a host, a domain or a subnet",
        cause="Programs disagree about wildcards and ports in this list. A domain includes its subdomains.",
        remedy='write it like this: no_proxy = "example.org,10.0.0.0/8"',
    ),
    "proxy_password_readable": Message(
        "every user of {node!n} can read the password of the proxy",
        cause="The setting `proxy` has a password. The node could not change the mode of node.toml at its start, or "
        "the mode has changed since.",
        remedy="run there: chmod 600 {file!q}",
    ),
    "proxy_form": Message(
        "the setting proxy is not the URL of an HTTP proxy",
        cause="The URL has the form `http://HOST:PORT` or `http://USER:PASSWORD@HOST:PORT`.",
        remedy='write it like this, and percent-encode a password: proxy = "http://proxy.example.org:3128"',
    ),
    "network_prefix_missing": Message(
        "{given} has no prefix length of a network",
        cause="The prefix length says which other addresses belong to the same network.",
        remedy="write the address with its prefix length: {address}/{length}",
    ),
    "networks_overlap": Message(
        "networks {first} and {second} have addresses in common ({first_subnet}, {second_subnet})",
        cause="Two networks protect against a failure only if they are separate.",
        remedy="use a different subnet for each network, so that they do not fail together",
    ),
    "no_network_given": Message(
        "no network is given",
        cause="A new cluster needs at least one network for the heartbeats and the data of its nodes.",
        remedy="add --network NAME=ADDRESS/PREFIX for each network between the nodes; two are recommended",
    ),
    "node_not_listed": Message(
        "{identity} is for node {number}, but {replica} does not list this node",
        cause="Files of two machines were mixed, for example by a restore.",
        remedy="restore the files of this node from a backup; nothing was changed or deleted",
    ),
    "node_partly_installed": Message(
        "directory {directory} cannot be used: {problem}; this machine is only partly set up",
        cause="The disk failed when the last file was written, and the change could not be undone.",
        remedy="check that the disk is writable; then run quorate node cleanup --yes, and run this command again",
    ),
    "machine_in_other_cluster": Message(
        "{machine} is a node of cluster {cluster}",
        cause="A machine can belong to only one cluster.",
        remedy="leave the machine out, or evict it from its cluster first",
    ),
    "subnet_not_common": Message(
        "not all machines have an address in {given}",
        cause="Every node needs an address on each network of the cluster.",
        remedy="choose one of these subnets: {known}",
    ),
    "node_runs": Message(
        "the daemon of this machine is running",
        cause="The command changes files that the running daemon uses.",
        remedy="stop the node first: quorate node stop NAME, or systemctl stop quorate",
    ),
    "not_a_node": Message(
        "this machine is not a node of a cluster",
        cause="The command needs the files that `quorate cluster create` or `quorate node join` writes.",
        remedy="run this command on a node of the cluster, as root",
    ),
    "port_contradicts_settings": Message(
        "{file} has another value for this port: {setting} = {port}",
        cause="Quorate does not change a node.toml that exists.",
        remedy="omit --port, or change the port in that file first",
    ),
    "port_range": Message(
        "{port} is not a valid port number",
        cause="Each of the four ports of a node needs a fixed number.",
        remedy="use a port number from 1 to 65535",
    ),
    "port_twice": Message(
        "two ports have the same number: {ports}",
        cause="The numbers come from --port, from node.toml, or from the defaults.",
        remedy="give each port a different number",
    ),
    "port_unknown": Message(
        "port name {name} does not exist",
        cause="The option --port needs the name of a port and its number, such as api=7400.",
        remedy="use one of these names: {names}",
    ),
    "context_not_saved": Message(
        "the administrator's context could not be saved: {problem}",
        cause="With this context, an administrator can use the cluster from another machine.",
        remedy="the cluster was created anyway; use it from this machine as root",
    ),
    "replica_damaged": Message(
        "this node's list of the nodes cannot be read: {problem}",
        cause="A node needs the addresses of the other nodes to find the cluster database when it starts.",
        remedy="copy the file from another node of this cluster; nothing was changed or deleted",
    ),
    "setting_ill_typed": Message(
        "setting {setting} has a wrong value: {problem}",
        cause="In node.toml, numbers and true or false have no quotes, and texts have quotes.",
        remedy="give a value like {example}",
    ),
    "setting_out_of_range": Message(
        "setting {setting} = {value} is out of range",
        cause="The node does not start with a wrong setting in node.toml, because it would have to use a value "
        "that nobody chose.",
        remedy="use a number from {minimum} to {maximum}",
    ),
    "settings_not_toml": Message(
        "{file} is not valid TOML: {problem}",
        cause="The node does not start without its settings, because the defaults could be wrong for it.",
        remedy="correct the line that the error message names",
    ),
    "settings_unreadable": Message(
        "{file} cannot be read: {problem}",
        cause="The node does not start without its settings, because the defaults could be wrong for it.",
        remedy="run this command as root, and check that the path is a file",
    ),
    "state_directory_in_use": Message(
        "directory {directory} is not empty: {names}",
        cause="The files in the directory may belong to a previous node, so a new node does not overwrite them.",
        remedy="if you do not need the files, move them to another directory; Quorate never deletes anything from "
        "this directory",
    ),
    "state_directory_not_renamed": Message(
        "directory {directory} cannot be renamed: {problem}",
        cause="A cleanup deletes nothing, but renames the directory with the files of the node.",
        remedy="run this command as root, and check that the disk is writable",
    ),
    "state_directory_unusable": Message(
        "directory {directory} cannot be used: {problem}",
        cause="Quorate writes the files of a node into this directory.",
        remedy="run this command as root, and check that the disk is writable; nothing was changed",
    ),
    "token_form": Message(
        "this is not a valid join token: {problem}",
        cause="A character was changed or lost when the token was copied, or the text is no token.",
        remedy="copy the complete token that `quorate token create` printed",
    ),
    "unknown_setting": Message(
        "setting {setting} does not exist",
        cause="The node does not ignore unknown settings in node.toml, because they are usually typing errors.",
        remedy="the settings are: {settings}",
    ),
}
