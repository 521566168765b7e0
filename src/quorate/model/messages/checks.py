"""Error and warning messages about node checks and node labels."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "check_command_user": Message(
        "a check with a command needs a user",
        cause="A program that root runs could do everything on every node.",
        remedy="name the user of the operating system as whom the command runs: --user NAME",
    ),
    "check_fails": Message(
        "check {check} has failed on {nodes}: {why}",
        cause="Groups that need the check leave these nodes if another node passes it. Otherwise they keep running.",
        remedy="fix the cause; this shows the result of each node: quorate node check list {check!q}",
    ),
    "check_name_form": Message(
        "the name {name} has a space",
        cause="The property `needs_checks` is a list of single words.",
        remedy="use a hyphen instead of the space",
    ),
    "check_target_count": Message(
        "a check needs from 1 to {maximum} targets",
        cause="Every node tries all targets at the same time. One target that succeeds is enough.",
        remedy="give such a number of targets, for example ping://192.0.2.1",
    ),
    "check_target_form": Message(
        "{target} is not a target of a check",
        cause="The target has none of the known forms. `ping://` takes only an address, because a name would make the "
        "check fail with the name server.",
        remedy="write ping://ADDRESS, link:INTERFACE, free:/PATH:10%, tcp://ADDRESS:PORT, http://ADDRESS/PATH or "
        "command:/PATH",
    ),
    "check_text_form": Message(
        "{setting} of a check must be one line of at most {maximum} characters",
        cause="Every node keeps the settings of all checks in its memory.",
        remedy="give a shorter text, without control characters",
    ),
    "label_in_use": Message(
        "group {group} runs on {node}, and needs its label {label}",
        cause="A group runs only on nodes with all labels in its `needs_labels`.",
        remedy="first move the group, stop it, or change its needs_labels: quorate group move {group!q} --wait",
    ),
    "too_many_checks": Message(
        "the cluster already has {maximum} checks",
        cause="Every node runs every check.",
        remedy="delete a check, or let one command test several things",
    ),
}
