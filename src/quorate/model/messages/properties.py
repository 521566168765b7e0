"""Messages about values of properties and options."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "more_problems": Message(
        "there are {more} of this kind",
        cause="A response lists only the first ten problems of each kind.",
        remedy="correct the listed problems first",
    ),
    "backup_failing": Message(
        "the last scheduled backup failed on {node!n} at {at}: {reason} (failures in a row: {failures})",
        cause="The coordinator writes scheduled backups. It tries again after at most 5 minutes.",
        remedy="{steps:let the backup directory exist on every node, with enough free space}. Or choose another "
        "directory: quorate cluster set backup_directory=DIRECTORY. The next backup is created after at most 5 minutes",
    ),
    "backup_overdue": Message(
        "the last recorded backup of the schedule is from {at}, but the interval is {interval} min",
        cause="The whole cluster was off, or the cluster database accepts no changes, so the coordinator cannot record "
        "its backups.",
        remedy="wait up to a minute: the coordinator creates a backup after its start. If the message stays, solve "
        "the other reported problems. Or create a backup now: quorate cluster backup --to {directory!q}",
    ),
    "backup_without_directory": Message(
        "scheduled backups need a directory, but backup_directory is not set",
        cause="`backup_interval_min` starts scheduled backups, and `backup_directory` says where they are written.",
        remedy="also set backup_directory to a directory that exists on every node",
    ),
    "command_needs_shell": Message(
        "{word} in property {property} needs a shell, but the command runs without one",
        cause="Without a shell, the program would get this word as an argument.",
        remedy="write /bin/sh -c '...' around the command",
    ),
    "light_address_account": Message(
        "{account} is not a valid name of a storage account",
        cause="Azure does not allow storage accounts with such names, so the light witness could never reach "
        "the account.",
        remedy="give a name of 3 to 24 characters: small letters and digits",
    ),
    "light_address_account_missing": Message(
        "the address of the light witness has no storage account",
        cause="The address of a light witness on Azure consists of a container and a storage account.",
        remedy="add ?account=NAME to the address; NAME has 3 to 24 small letters and digits",
    ),
    "light_address_bucket": Message(
        "{bucket} is not a valid name of a bucket",
        cause="The address of a light witness on S3 begins with the name of its bucket.",
        remedy="give a name of 3 to 63 characters: small letters, digits, dots and hyphens",
    ),
    "light_address_container": Message(
        "{container} is not a valid name of a container",
        cause="The address of a light witness on Azure begins with the name of its container.",
        remedy="give a name of 3 to 63 characters: small letters, digits and single hyphens",
    ),
    "light_address_credentials": Message(
        "the endpoint contains a user name or password, which everybody can read in the cluster database",
        cause="The address of a light witness is in the cluster database. Somebody may have read the credentials "
        "already.",
        remedy="create new credentials, and write them into light-witness.toml on each node "
        "(docs/howto/light-witness.md)",
    ),
    "light_address_endpoint": Message(
        "{endpoint} is not a valid endpoint",
        cause="The endpoint is the address of the server that stores the objects of the light witness.",
        remedy="write the endpoint like https://HOST or https://HOST:PORT/PATH",
    ),
    "light_address_form": Message(
        "{address} does not begin with {scheme}://",
        cause="The address of a light witness must fit its kind: `s3` or `azure`.",
        remedy="write the address like {form}",
    ),
    "light_address_option_twice": Message(
        "option {option} is given twice",
        cause="The options of a light witness are in its address, after the question mark.",
        remedy="give each option only once",
    ),
    "light_address_option_unknown": Message(
        "there is no option {option}",
        cause="The options of a light witness are in its address, after the question mark.",
        remedy="known options: {known}",
    ),
    "light_address_prefix": Message(
        "{prefix} is not a valid prefix of object names",
        cause="The part after the bucket or container is the beginning of the names of all objects. Quorate does not "
        "encode special characters in it.",
        remedy="use at most {maximum} letters, digits, dots, hyphens and _, with / between the words",
    ),
    "light_address_region": Message(
        "{region} is not a valid region",
        cause="Names of regions consist of letters, digits and hyphens.",
        remedy="use the name from the provider, such as eu-central-1, or give only an endpoint",
    ),
    "light_address_region_missing": Message(
        "the address of the light witness has neither a region nor an endpoint",
        cause="Without a region or an endpoint, Quorate does not know which server has the bucket.",
        remedy="add ?region=NAME to the address for Amazon S3, or ?endpoint=https://HOST for other providers",
    ),
    "light_address_relative": Message(
        "{path} is not an absolute path",
        cause="The light witness is a directory on a share. Every node must find it under the same path.",
        remedy="give an absolute path, which must be the same on every node",
    ),
    "light_address_secret": Message(
        "option {option} is not allowed, because everybody can read the address in the cluster database",
        cause="The option looks like a key or a signature. Somebody may have read this secret already.",
        remedy="create a new secret and write it into light-witness.toml on each node (docs/howto/light-witness.md)",
    ),
    "one_property_required": Message(
        "resource type {type} needs property {properties}",
        cause="Resources of this type need at least one of the named properties.",
        remedy="give {properties}",
    ),
    "property_choice": Message(
        "{property} cannot be {value}",
        cause="The property allows only certain values. Upper and lower case letters are different.",
        remedy="choose one of these values: {choices}",
    ),
    "property_form": Message(
        "{value} cannot be the value of property {property}",
        cause="The object that has this property could not work with such a value.",
        remedy="give {form}",
    ),
    "property_given_twice": Message(
        "property {property} is given twice",
        cause="Many properties have two names: that of Quorate and that of Windows Server Failover Clustering. "
        "Both names set the same value.",
        remedy="give the property only once",
    ),
    "property_must_not_differ": Message(
        "property {property} must be the same on all nodes, because {reason}",
        cause="`NAME@NODE=VALUE` gives one node its own value. That is refused if it could endanger data or clients.",
        remedy="set {property} without @NODE. For a disk, use a name that all nodes have, from /dev/disk/by-id",
    ),
    "property_not_used": Message(
        "property {property} is only for {needs}",
        cause="With the other values of the resource, the property would have no effect.",
        remedy="leave it out, or remove it with {property}=",
    ),
    "node_value_empty": Message(
        "property {property} is required, so it cannot be empty on a node",
        cause="The value for a single node replaces the general value there.",
        remedy="give a value, or remove this entry",
    ),
    "property_kind": Message(
        "property {property} must be {kind}, not {value}",
        cause="The value has another type than the property.",
        remedy="give {kind}",
    ),
    "property_range": Message(
        "{property} must be {bounds}, not {value}",
        cause="The number is too small or too large for this property.",
        remedy="give a value {bounds}",
    ),
    "property_name_reserved": Message(
        "property {property} cannot set {names}",
        cause="The resource type decides about these settings, because the promises of the cluster depend on them.",
        remedy="remove {names} from {property}",
    ),
    "property_read_only": Message(
        "property {property} is read-only: {words}",
        cause="The cluster itself determines the value of a read-only property.",
        remedy="remove the property from the request",
    ),
    "property_required": Message(
        "resource type {type} needs property {property}: {words}",
        cause="Resources of this type cannot work without the property, and it has no default.",
        remedy="give {example}",
    ),
    "property_unknown": Message(
        "common property {property} does not exist",
        cause="Common properties are those that every object of a kind has. The properties of a resource type are set "
        "separately. docs/reference/properties.md says what replaces each property of a Windows failover cluster.",
        remedy="list all properties: quorate config show {kind}",
    ),
    "property_too_long": Message(
        "the value of property {property} has more than {maximum} characters",
        cause="The length of paths, commands and other values with a fixed form is limited. The entries of a list "
        "count together.",
        remedy="shorten the value; put a long script into a file",
    ),
    "property_zero_byte": Message(
        "property {property} contains a zero byte, which is not allowed",
        cause="Programs and files cannot get text with a zero byte. It often comes from a script or a damaged file.",
        remedy="remove the zero byte",
    ),
    "quantity_given_twice": Message(
        "property {property} has more than one number for {quantity}",
        cause="Each quantity, such as `memory`, can have only one number.",
        remedy="give each quantity only once",
    ),
    "secret_property_form": Message(
        "property {property} has a wrong form",
        cause="The value is secret. Therefore the message does not say what is wrong with it.",
        remedy="give {kind}: {words}",
    ),
    "setting_required": Message(
        "{property} is missing: {words}",
        cause="The property has no default.",
        remedy="give a value, such as {example}",
    ),
    "too_many_properties": Message(
        "{given} properties are given, but {owner} has only {known}",
        cause="So many properties are not checked one by one, because the check would take too long.",
        remedy="remove the unknown properties",
    ),
    "type_misses_something": Message(
        "{type} has a problem with these properties on this node: {reason}",
        cause="The properties were checked on the node that got the request. A program or a file is missing there, or "
        "an ordinary user can change a path that root uses. Other nodes may differ, so the properties are accepted.",
        remedy="correct the properties, or correct every node that should run the resource",
    ),
    "type_property_unknown": Message(
        "resource type {type} has no property {property}",
        cause="Each resource type has its own properties. All resources also have common properties, which are set "
        "separately.",
        remedy="remove the property from the request; known properties: {known}",
    ),
    "type_refuses_values": Message(
        "{type} refuses these properties: {reason}",
        cause="Before a resource is created or changed, its OCF agent checks the properties on the node that "
        "gets the request.",
        remedy="correct the properties; if they name files on a shared disk, run the command on a node that has "
        "mounted this disk",
    ),
    "nodes_refuse_values": Message(
        "{type} cannot use these properties on {nodes}: {reason}",
        cause="Each node tries new properties before they are stored. Otherwise the next start would fail there, "
        "perhaps in a failover.",
        remedy="correct the value, or put what it names on each node",
    ),
    "values_not_tried": Message(
        "the new properties were not tried on {nodes}",
        cause="These nodes are down.",
        remedy="check later that their replicas work: quorate status",
    ),
    "values_tried_too_slowly": Message(
        "{nodes} could not try the new properties in time",
        cause="The nodes may be very busy, or a disk that the properties name may hang.",
        remedy="repeat the command",
    ),
    "type_values_wrong": Message(
        "resource type {type} cannot use these properties: {reason}",
        cause="The values have the right kind, but not the form that the type needs.",
        remedy="correct the properties",
    ),
    "handle_kinds_wrong": Message(
        "handle_kinds of the resource type is {given}",
        cause="The manifest must list what the type uses on its node, so that the cluster knows what must be stopped "
        "there.",
        remedy="use a tuple with some of these words: {known}",
    ),
    "type_check_needs_clients": Message(
        "the check of {type} needs clients that write and read",
        cause="The type has a replica on each node. The check lets them fail, and looks for every change that was "
        "acknowledged to a client.",
        remedy="add --lab, --write and --read to the command; docs/howto/write-a-replicated-type.md describes them",
    ),
    "type_check_needs_lab": Message(
        "the resource type {type} changes the machine on which it runs",
        cause="Without --lab, the check calls the code of the type on this machine. Only what the type uses through "
        "its context exists in memory.",
        remedy="check the type on a machine that is created for it: add --lab to the command",
    ),
    "type_file_unusable": Message(
        "the file {file} has no resource type that works: {reason}",
        cause="The file does not exist, its code has an error, or other users than root can change it.",
        remedy="correct the path or the file; docs/howto/write-a-resource-type.md shows a type that works",
    ),
    "type_unusable": Message(
        "resource type {type} cannot be used on this node: {reason}",
        cause="The type is not installed on this node, its code does not work, or other users than root can change it.",
        remedy="correct the name, or make the type usable on this node; see the installed types: "
        "quorate resource type list TEXT",
    ),
}
