"""Messages about the options and arguments of a command, and about files that a command reads or writes."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "amount_form": Message(
        "{option}: {value} is not a {kind}",
        cause="A time or size is a number with a unit. A time without a unit means seconds.",
        remedy="write for example {example}",
    ),
    "amount_range": Message(
        "{option}: {value} is too small or too large",
        cause="The option has a lower and an upper limit.",
        remedy="choose a value between {minimum} and {maximum}",
    ),
    "amount_too_fine": Message(
        "{option}: {value} is not a multiple of 1 {unit}",
        cause="The cluster keeps this value as a whole number. A time without a unit means seconds.",
        remedy="write a whole number with its unit, such as 2{unit}",
    ),
    "argument_missing": Message(
        "{command} needs the argument {argument}",
        cause="The command cannot run without this argument.",
        remedy="see all arguments: {command} --help",
    ),
    "argument_undecodable": Message(
        "an argument contains characters that the encoding of this terminal does not have",
        cause="The argument was copied from a text with another encoding, or the locale of the terminal is wrong.",
        remedy="type the argument again",
    ),
    "backup_action_form": Message(
        "the command needs exactly one of the options --to and --check",
        cause="The command either writes a backup or checks one.",
        remedy="give either --to DIRECTORY|FILE or --check FILE",
    ),
    "certificate_action_form": Message(
        "the command needs either two files or the option --automatic",
        cause="The cluster uses either the certificate and key that you give, or creates a certificate itself.",
        remedy="give the certificate and then its key, or only --automatic",
    ),
    "cluster_name_differs": Message(
        "{given} is not the name of this cluster, so nothing was changed",
        cause="The name of the cluster confirms that you mean this cluster, and know the consequences.",
        remedy="run the command again, and give exactly this name: {cluster}",
    ),
    "command_unknown": Message(
        "{command} has no command {name}",
        cause="The name of the command is misspelt, or the command belongs to another kind of object.",
        remedy="see all commands: {command} --help",
    ),
    "comparison_incomplete": Message(
        "the comparison is not complete: {gap}",
        cause="The history does not keep the values of a change that is too large, so differences can be missing.",
    ),
    "fence_not_confirmed": Message(
        "{given} is not the name of the node, so nothing was powered off",
        cause="The name confirms that you mean this node.",
        remedy="run the command again, and type {node}",
    ),
    "force_quorum_missing": Message(
        "the option --force-quorum is missing",
        cause="A cluster starts when its nodes start. This command is only for a cluster that has lost its majority "
        "permanently.",
        remedy="start the nodes: quorate node run, or systemctl start quorate. Use --force-quorum only if the majority "
        "is lost permanently",
    ),
    "data_kept": Message(
        "the data of {group} are not deleted: {places}",
        cause="Removing a service deletes its configuration, but no data on disks and no backups.",
        remedy="if you no longer need the data, delete them by hand, on every node that has a copy",
    ),
    "group_deletion_not_confirmed": Message(
        "the command deletes group {group} with all its resources",
        cause="The command needs a confirmation, because the resources are deleted, too.",
        remedy="to delete the group, add --yes",
    ),
    "old_cluster_not_confirmed": Message(
        "nothing was changed, because {given} is not the name of the cluster",
        cause="The command asks for the name, so that nobody confirms by mistake.",
        remedy="make sure that the old machines are off, run the command again, and type: {cluster}",
    ),
    "question_not_answered": Message(
        "the command got no answer to its question, so it has changed nothing",
        cause="The input has ended without an answer. A script, or `ssh` with a command, usually has no terminal.",
        remedy="run the command in a terminal, or use {option:--yes}",
    ),
    "light_witness_record_stays": Message(
        "the light witness is declared lost, so its record does not change",
        cause="With the old record, a lost node that starts again may continue alone.",
        remedy="make sure that this record is deleted before you start a lost node; otherwise, there can be two "
        "clusters",
    ),
    "log_incomplete": Message(
        "the lines from {nodes} are missing",
        cause="Each node keeps its own lines. These nodes are down, or have not responded in time.",
        remedy="see which nodes are up: quorate status",
    ),
    "name_given_twice": Message(
        "{option}: {name} is given twice",
        cause="The option can be repeated, but each name can have only one value.",
        remedy="give {name} only once",
    ),
    "number_form": Message(
        "{option}: {value} is not a number",
        cause="The option needs a whole number after the name.",
        remedy="write {option} {name}=NUMBER",
    ),
    "object_without_values": Message(
        "no new values are given for {objects}",
        cause="The properties of an object stand after the object, and before the next one.",
        remedy="write PROPERTY=VALUE after each object",
    ),
    "option_form": Message(
        "{option} {problem}",
        cause="An option that needs a value has none, or an option that needs no value has one.",
        remedy="see the form of each option: add --help to the command",
    ),
    "option_missing": Message(
        "{command} needs the option {option}",
        cause="The command cannot run without this option.",
        remedy="see all options: {command} --help",
    ),
    "option_unknown": Message(
        "{command} has no option {option}",
        cause="The option is misspelt, or belongs to another command.",
        remedy="see all options: {command} --help",
    ),
    "option_without_effect": Message(
        "{option} has no effect {condition}",
        cause="The command refuses an option that it would ignore, because you may expect an effect.",
        remedy="omit {option}",
    ),
    "pair_form": Message(
        "{option}: {given} does not have the form {form}",
        cause="The value has two parts, with an equals sign between them. The first part cannot be empty.",
        remedy="write {form}",
    ),
    "records_unreadable": Message(
        "{records} of the {source} cannot be read",
        cause="Records of the cluster database are damaged, or were written by a newer release. The command shows only "
        "the other records.",
        remedy="see the keys of these records: run the command with --json",
    ),
    "secret_file_empty": Message(
        "{option}: the first line of {source} is empty",
        cause="The first line must be the secret value.",
        remedy="write the secret value into the first line",
    ),
    "file_not_readable": Message(
        "{source} cannot be read: {problem}",
        cause="The file does not exist, or you have no access to it, or it is not a text in UTF-8.",
        remedy="give the path of a text file that you can read",
    ),
    "secret_in_arguments": Message(
        "property {property} is secret, and every user can read command lines",
        cause="Other users see the arguments of running commands, and shells keep them in their history.",
        remedy="write the value into a file, and repeat the command with --secret-file {property}=FILE",
    ),
    "server_certificate_unusable": Message(
        "the certificate in {file} is not usable: {why}",
        cause="A TLS handshake with this file has failed, so clients and replicas would reject it.",
        remedy="put the unencrypted private key, the certificate and its chain up to the root into one PEM file",
    ),
    "startup_count_form": Message(
        "--count: {count} is not a number",
        cause="A group set is ready when this number of its groups is ready.",
        remedy="write a number, majority or all",
    ),
    "terminal_needed": Message(
        "quorate top needs a terminal for its input and output",
        cause="The command draws on the whole screen and reads keys. Files, pipes and simple terminals cannot do this.",
        remedy="to see the state of the cluster once, run quorate status",
    ),
    "token_not_given_once": Message(
        "the command needs exactly one token",
        cause="No token was given, or both an argument and --token-file.",
        remedy="give the token once: write `-` and type the token when you are asked, or use --token-file FILE",
    ),
    "service_kind_unclear": Message(
        "the command must know what kind of service this is",
        cause="One option chooses the kind of service, and only one.",
        remedy="use one of {options}",
    ),
    "setup_not_confirmed": Message(
        "nothing was changed, because the answer was not yes",
        cause="The command asks once before it changes any machine.",
        remedy="run the command again, and answer yes; --network and --client-network change the proposal",
    ),
    "setup_step_failed": Message(
        "{machine}: `{command}` has failed: {problem}",
        cause="The steps before this one are done, and are not repeated.",
        remedy="remove the cause, and run the same command again: it continues from here",
    ),
    "update_may_be_running": Message(
        "the rolling update by {author} may still be running, as process {pid} on {host}",
        cause="A second command would install on the same node at the same time.",
        remedy="wait for its end. If that process and its command on the node have ended, repeat this command with "
        "--take-over",
        status=409,
    ),
    "upgrade_without_placeholder": Message(
        "the command of {option} has neither {{node}} nor {{address}}, so it would act on this machine for every node",
        cause="The commands run on this machine, and not on the nodes.",
        remedy='name the node in it, as in: {option} "ssh {{node}} sudo {example}"',
    ),
    "usage": Message(
        "{command}: {problem}",
        cause="The command does not have this form.",
        remedy="see the form of the command: {command} --help",
    ),
    "host_is_option": Message(
        "{host} is not the name of a machine",
        cause="ssh would take a name that begins with `-` for an option.",
        remedy="write NAME or USER@NAME. Options of ssh belong in --ssh",
    ),
    "value_empty": Message(
        "{option} has an empty value",
        cause="Usually, the value comes from a variable of a script that is not set.",
        remedy="write a value, or omit the option if it is not required",
    ),
    "value_form": Message(
        "{parameter}: {problem}",
        cause="The option or argument accepts only certain values.",
        remedy="see the possible values: {command} --help",
    ),
    "voters_declared_lost": Message(
        "{node!n} will be the only voter of cluster {cluster}. These voters are declared lost: {voters}. Changes of "
        "the cluster after {at} are lost, and replicated resources may lack their newest writes",
        cause="After `quorate cluster start --force-quorum`, the cluster continues with the data of one node.",
        remedy="first make sure that each other node ({others}) is off, or shows in its status that it has no lease. "
        "Otherwise there will be two clusters, and groups will run twice",
    ),
    "other_update_is_open": Message(
        "{author} has begun a rolling update with other commands or options, and it has not ended",
        cause="Two updates at once could stop two nodes at once.",
        remedy="to continue that update, repeat its command; or end it: quorate cluster operations --cancel {id}",
        status=409,
    ),
    "update_superseded": Message(
        "the rolling update was cancelled, or another command has continued it",
        cause="Only one command at a time may execute its steps.",
        remedy="see who updates the cluster: quorate cluster operations",
        status=409,
    ),
    "update_unfinished": Message(
        "the rolling update by {author} has stopped at {node!n}: {why}",
        cause="The node may still be drained, and the nodes after it are not updated.",
        remedy="to continue, repeat the command `quorate cluster upgrade`; or end the update, and resume the node: "
        "quorate cluster operations --cancel {id}",
    ),
    "upgrade_program_missing": Message(
        "the program {program} of {option} is not installed on this machine",
        cause="The commands run on this machine, and not on the nodes.",
        remedy="install it, or let ssh run it on each node: {option} 'ssh {{node}} ...'",
    ),
    "upgrade_command_failed": Message(
        "the command for {node!n} failed: {why}",
        cause="The update stops here. The nodes before it are done, and a drained node stays drained.",
        remedy="repair the cause, and repeat the command to continue. To change the command, first cancel the "
        "update: quorate cluster operations",
    ),
    "upgrade_command_form": Message(
        "the command of {option} cannot be split into words: {why}",
        cause="The command is split as a shell would do it.",
        remedy="close each quote",
    ),
    "upgrade_placeholder": Message(
        "the command contains {{{placeholder}}}, which stands for nothing",
        cause="`{{node}}` stands for the name of each node, and `{{address}}` for its address.",
        remedy="write {{node}} or {{address}}",
    ),
    "upgrade_without_shell": Message(
        "only a shell understands this part of the command: {operators}",
        cause="The command runs without a shell, which would get this part as plain text.",
        remedy="let a shell run the command: --command \"sh -c '...'\". If the part is plain text, put it in quotes",
    ),
    "upgrade_stopped": Message(
        "the upgrade has stopped at {node!n} after {seconds} s: {why}",
        cause="The next step would have cost the redundancy of the cluster, or the node did not come back.",
        remedy="see the problems: quorate status. Then run the same command again",
    ),
    "support_target_unusable": Message(
        "{path} cannot be written as a new file",
        cause="The file exists already, its directory is missing, or this user may not write there.",
        remedy="name a new file in a directory to which you may write: --to FILE",
    ),
}
