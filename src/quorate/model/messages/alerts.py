"""Error and warning messages about alert receivers."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "alert_command_form": Message(
        "{path} is not the path of a program",
        cause="Every node runs its own program, so the path must be complete.",
        remedy="give the whole path, such as /usr/local/bin/tell-me",
    ),
    "alert_command_user": Message(
        "a command for alerts needs a user",
        cause="A program that root runs could do everything on the node that sends the alert.",
        remedy="name the user of the operating system as whom the command runs: --user NAME",
    ),
    "alert_kind_unknown": Message(
        "there are no alerts of the kind {kind}",
        cause="The kind of an alert is `incident`, or the code of a problem.",
        remedy="choose `incident` or a code of docs/reference/messages.md, such as group_not_online",
    ),
    "alert_not_sent": Message(
        "{node} cannot reach {receiver}: {why}",
        cause="The settings of the receiver are wrong, or the way to it is blocked.",
        remedy="correct the settings of the receiver, or let the node reach it",
    ),
    "alert_receiver_fails": Message(
        "alerts do not reach {receiver}: {why}",
        cause="The last message to this receiver has failed, or the regular check, which sends nothing.",
        remedy="repair the receiver, or correct it with `quorate alert set {receiver!q}`; then run: quorate alert test "
        "{receiver!q}",
    ),
    "alert_secret_form": Message(
        "the secret {secret} must be {form}",
        cause="No alert could be sent with this value. It is secret, so it is not shown.",
        remedy="correct the first line of its file",
    ),
    "alert_secret_unreadable": Message(
        "the secrets of alert receiver {receiver} cannot be read: {why}",
        cause="The message needs the secrets, and this node cannot decrypt one of them.",
        remedy="set the secrets again: quorate alert set {receiver!q} --secret-file NAME=FILE",
    ),
    "alert_mode_missing": Message(
        "the way to this receiver is not clear",
        cause="A receiver gets its alerts in one way.",
        remedy="give exactly one of --mail, --webhook and --command",
    ),
    "alerts_only_heartbeats": Message(
        "nobody gets alerts: each alert receiver gets only a heartbeat",
        cause="A receiver with `--alive-every` learns that the cluster runs, but not that a group has failed.",
        remedy="add a receiver without --alive-every: quorate alert create ops --mail ADDRESS",
    ),
    "alerts_miss_outage": Message(
        "no alert receiver is told if the cluster loses its majority",
        cause="Such an alert has the kind node_cannot_report, and the filters of all receivers leave it out.",
        remedy="add this kind: quorate alert set {receiver!q} {kinds:--kind incident} --kind node_cannot_report",
    ),
    "alive_interval": Message(
        "a monitor cannot get a heartbeat every {given} s",
        cause="Each heartbeat needs a write to the cluster database, and a rare one reveals an outage too late.",
        remedy="choose between {minimum} s and {maximum} s, such as --alive-every 1min",
    ),
    "alive_needs_webhook": Message(
        "only a webhook can get heartbeats",
        cause="A monitor outside the cluster must notice when the heartbeats stop.",
        remedy="use the webhook of a monitor, or turn the heartbeats off: --alive-every 0",
    ),
    "alive_with_filters": Message(
        "a receiver of heartbeats gets no alerts, so it cannot have filters",
        cause="The monitor would take an alert for a sign of life.",
        remedy="leave out --kind and --severity, and use separate receivers for alerts and for heartbeats",
    ),
    "mail_address_form": Message(
        "{address} is no mail address",
        cause="Mail goes to addresses such as ops@example.org. Several addresses are separated by commas.",
        remedy="correct the address",
    ),
    "mail_server_form": Message(
        "{server} is no mail server",
        cause="The mail server has the form HOST or HOST:PORT.",
        remedy="give the mail server as HOST:PORT, such as mail.example.org:587",
    ),
    "node_cannot_report": Message(
        "{node} {trouble} since {since}",
        cause="Ordinary alerts need a coordinator and a cluster database that accepts writes. Without them, a node "
        "sends this alert by itself. It knows only its own side: the other nodes may be working.",
        remedy="{steps:see the cause on this node: quorate status}",
    ),
    "webhook_form": Message(
        "{url} is no address of a webhook",
        cause="The cluster calls webhooks by HTTP.",
        remedy="give an address that begins with https://; if the address itself is a secret: --secret-file url=FILE",
    ),
    "webhook_token_in_clear": Message(
        "the token would go to {host} without encryption",
        cause="With http://, everybody on the network path can read the token.",
        remedy="give an address that begins with https://, or leave the token out",
    ),
    "webhook_given_twice": Message(
        "the address of the webhook is given twice: openly and as a secret",
        cause="It is not clear which address is right.",
        remedy="give only one of them",
    ),
}
