"""Error and warning messages about node checks, node labels and readiness."""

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
    "config_drift": Message(
        "{difference}{more:[; GROUP has N more differences]}",
        cause="After a failover, the service would run with other files or another version than now.",
        remedy="make the nodes equal, and see all differences: quorate validate --group {group!q}; or accept them: "
        "quorate group set {group!q} --accept-drift",
    ),
    "failed_on_standby": Message(
        "{group} may not start on {nodes}, where resource {resource} failed{at:[ at TIME]}: {detail}",
        cause="The group has left the node after this failure, and nothing that Quorate compares has changed there.",
        remedy="fix that, and test the node: quorate group move {group!q} --to {node!q} --wait; or forget the failure: "
        "quorate group start {group!q}",
    ),
    "label_in_use": Message(
        "group {group} runs on {node}, and needs its label {label}",
        cause="A group runs only on nodes with all labels in its `needs_labels`.",
        remedy="first move the group, stop it, or change its needs_labels: quorate group move {group!q} --wait",
    ),
    "more_not_ready": Message(
        "there are unready nodes or drift for {count:N more groups}",
        cause="The status lists only the first groups.",
        remedy="fix the listed problems first; they often have one cause",
    ),
    "node_not_ready": Message(
        "{subject:GROUP} would not start on {nodes}: {why}",
        cause="Each possible owner checks a group without starting it. A node that fails gets the group only if no "
        "other node can take it.",
        remedy="fix that, or leave the node out of the possible owners; then check again: quorate validate --group "
        "{group!q}",
    ),
    "readiness_check_failed": Message(
        "{finding}",
        cause="A check that was requested in the console has found a fault, or has not finished in time.",
        remedy="correct that, and check again: quorate validate --group {group!q}",
    ),
    "readiness_not_renewed": Message(
        "the readiness check of {group} got no result from {nodes}, so the previous result is used",
        cause="The node is busy, or its API does not respond. A rolling restart still stops at "
        "the first instance that fails.",
        remedy="if you have changed the configuration there, test it by hand, or check again: quorate validate "
        "--group {group!q}",
    ),
    "replicas_cannot_connect": Message(
        "the replicas of {group} could not follow a primary on {nodes}: {why}",
        cause="Replicas connect from and to the fabric addresses of the nodes. An open connection survives a new "
        "firewall rule, so the fault would show only after the next restart or failover.",
        remedy="see there if the server listens at the fabric address (ss -ltn), and if a firewall passes this port "
        "between all fabric addresses; then check again: quorate validate --group {group!q}",
    ),
    "move_drops_slots": Message(
        "a move of group {group} would drop the logical slots {slots}",
        cause="Only the primary has these slots. Their subscribers would miss the changes that they have not read.",
        remedy="from PostgreSQL 17, give the slots the option failover; otherwise stop all writes, let the subscribers "
        "catch up, and create the slots again after: {command}",
    ),
    "target_not_ready": Message(
        "group {group} would not start on {node}: {why}",
        cause="The move would stop a group that works, and the node has failed a readiness check for it.",
        remedy="see what each node lacks: quorate validate --group {group!q}; to move the group anyway: {command}",
    ),
    "too_many_checks": Message(
        "the cluster already has {maximum} checks",
        cause="Every node runs every check.",
        remedy="delete a check, or let one command test several things",
    ),
}
