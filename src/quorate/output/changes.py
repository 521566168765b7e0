"""Formats past changes and incidents as one-line entries."""

from __future__ import annotations

import re
from typing import Final

from quorate.model.base import LocalValue, replace
from quorate.model.cluster.enrolment import AuditRecord
from quorate.model.text.formatting import humanize_identifier, join_names, pluralize
from quorate.output.incidents import incident_headline, incident_outcome
from quorate.output.times import DisplayClock
from quorate.schema.history import PastChange, PastChanges
from quorate.schema.incidents import IncidentSummary

MAX_RECENT_ENTRIES: Final = 6


class ActivityEntry(LocalValue):
    """A one-line summary of a configuration change or an incident, for lists of recent activity."""

    at: str
    what: str
    details: str
    link: str


_VERBS: Final = {
    "accept drift": "accepted the drift of",
    "add dependency": "added a dependency to",
    "adopt": "replaced the data of",
    "back up": "created a backup of",
    "begin maintenance": "began the maintenance of",
    "cancel update": "cancelled the rolling update of",
    "cancel move": "cancelled the move of",
    "apply": "applied the configuration file of",
    "change": "changed",
    "checkpoint": "changed the checkpoints of",
    "clear quarantine": "ended the quarantine of",
    "confirm off": "confirmed that this machine is off:",
    "confirm old cluster off": "confirmed that the old machines are off, and released",
    "control": "called a verb of",
    "copy": "copied",
    "create": "created",
    "delete": "deleted",
    "destroy": "destroyed",
    "drain": "drained",
    "drill crash": "killed the processes of {} as a drill",
    "drill drain": "drained {} as a drill",
    "drill isolate": "isolated {} as a drill",
    "drill kill": "killed all processes of {} as a drill",
    "end session": "signed out",
    "end maintenance": "ended the maintenance of",
    "evict": "evicted",
    "fail": "simulated a failure of",
    "fence": "fenced",
    "give up": "left a change of {} unfinished",
    "join": "added",
    "maintenance": "began the maintenance of",
    "move": "moved",
    "move to group": "moved {} to another group",
    "note": "wrote a note about incident",
    "offline": "stopped",
    "online": "started",
    "pause": "paused",
    "rebuild": "began the rebuild of",
    "rebuild member": "rebuilt the etcd member of",
    "rebuild replica": "rebuilt a replica of",
    "register": "registered",
    "reload": "reloaded",
    "remove dependency": "removed a dependency of",
    "rename": "renamed",
    "renew": "renewed the certificate of",
    "replace keys": "replaced the keys of",
    "replace": "replaced the machine of",
    "restart": "restarted",
    "restart replica": "restarted a replica of",
    "restore": "restored",
    "resume": "resumed",
    "resume failover": "resumed the failover of",
    "revert": "took back a change of",
    "revoke": "revoked the access of",
    "rolling update": "recorded a step of the rolling update of",
    "set": "changed",
    "set dependency": "changed the dependencies of",
    "set password": "set the password of",
    "stop": "stopped",
    "test": "tested fence device",
    "unregister": "unregistered",
    "upgrade": "upgraded",
    "upgrade level": "raised the functional level of",
}

_BATCH_PART: Final = re.compile(rf"(?P<verb>{'|'.join(sorted(_VERBS, key=len, reverse=True))}) \S+ (?P<name>.+)")
MAX_NAMED_OBJECTS: Final = 4


def _action_text(record: AuditRecord) -> str:
    verb, name = _VERBS.get(record.verb.replace("-", " "), f"ran {record.verb} on"), record.object_name or record.kind
    if record.kind == "several":  # such as `group/web`
        name = ", ".join(one.replace("/", " ", 1) for one in name.split(", "))
    elif record.verb in {"create", "delete", "set"} and record.object_name:
        name = f"{humanize_identifier(record.kind)} {name}"
    return verb.replace("{}", name) if "{}" in verb else f"{verb} {name}"


def batch_text(record: AuditRecord) -> str:
    """Describe a batch of changes, such as `added service web`.

    Its `object_name` is a free title, and its `detail` lists each change as VERB KIND NAME.
    """
    if record.detail.startswith(f"create group {record.object_name},"):  # the title of `quorate add`
        return f"added service {record.object_name}"
    parts = [found for part in record.detail.split(", ") if (found := _BATCH_PART.fullmatch(part))]
    if len({found["verb"] for found in parts}) != 1 or len(parts) != record.detail.count(", ") + 1:
        return f"made {pluralize(record.detail.count(', ') + 1, 'change')}, titled {record.object_name!r}"
    names = [found["name"] for found in parts]
    listed = join_names(names) if len(names) <= MAX_NAMED_OBJECTS else pluralize(len(names), "object")
    return _action_text(replace(record, verb=parts[0]["verb"], kind="", object_name=listed)).replace("  ", " ")


def change_entry(clock: DisplayClock, change: PastChange) -> ActivityEntry:
    """Format an entry of the configuration history as one line."""
    record = change.record
    what = f"{record.author or 'The cluster'} {_action_text(record)}"
    if record.verb == "join":
        what = f"{record.object_name} joined the cluster"
    if record.objects:
        what = f"{record.author} {batch_text(record)}"
    values = record.detail if record.verb.startswith(("set", "change")) else ""
    more = "; ".join(filter(None, (values, record.reason, change.result)))
    return ActivityEntry(clock.when(record.at), what, more or record.detail, f"/changes/{change.revision}")


def taken_offline_text(clock: DisplayClock, changes: PastChanges, group: str) -> str:
    """Return who took a group offline and when, such as `taken offline by ann, 14:02`.

    Return "" if the changes do not show it, or if the group was brought online later.
    """
    for change in changes.changes:
        record = change.record
        alone = f"{record.verb} {record.kind} {record.object_name}"
        done = set(record.detail.split(", ")) if record.objects else {alone}
        if f"online group {group}" in done:
            return ""
        if f"offline group {group}" in done:
            return f"taken offline by {record.author}, {clock.when(record.at)}"
    return ""


def change_entries(clock: DisplayClock, changes: PastChanges) -> tuple[ActivityEntry, ...]:
    """Format the entries of the configuration history as one line each."""
    return tuple(change_entry(clock, change) for change in changes.changes)


def recent_activity(
    clock: DisplayClock, changes: PastChanges, incidents: tuple[IncidentSummary, ...]
) -> list[ActivityEntry]:
    """Return the latest changes and incidents, merged, newest first."""
    found = [(one.record.at, change_entry(clock, one)) for one in changes.changes]
    found += [(one.at, incident_entry(clock, one)) for one in incidents[:MAX_RECENT_ENTRIES]]
    return [line for _, line in sorted(found, key=lambda pair: pair[0], reverse=True)[:MAX_RECENT_ENTRIES]]


def incident_entry(clock: DisplayClock, one: IncidentSummary) -> ActivityEntry:
    """Format an incident as a one-line entry."""
    return ActivityEntry(clock.when(one.at), incident_headline(one), incident_outcome(one), f"/incidents/{one.id}")
