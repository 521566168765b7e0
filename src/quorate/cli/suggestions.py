"""Find the command that somebody means who has typed a word of another program, such as `pcs`."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from quorate.model.problems import similar_name

_SAME_MEANING: Final = (
    ("delete", "evict", "destroy", "revoke", "unregister", "leave", "remove", "rm", "del"),
    ("list", "show", "ls", "status", "get", "config"),
    ("show", "describe", "info", "inspect"),
    ("create", "add", "new", "setup", "init"),
    ("set", "update", "edit", "modify", "change", "meta"),
    ("start", "run", "online", "enable", "up", "cleanup", "refresh"),
    ("stop", "offline", "disable", "down"),
    ("move", "migrate", "relocate", "switchover", "failover"),
    ("drain", "standby", "cordon"),
    ("resume", "unstandby", "uncordon"),
    ("maintenance", "unmanage", "manage", "unmaintenance"),
    ("restart", "reboot", "reload"),
)
"""Verbs with nearly the same meaning. Of those that a noun has, the first one is suggested."""
ELSEWHERE: Final = {
    **{verb: f"group {verb} GROUP" for verb in ("start", "stop", "restart", "move")},
    **dict.fromkeys(("cluster status", "cluster show", "cluster state", "mon", "list", "show", "info"), "status"),
    **dict.fromkeys(("log", "resource log", "resource logs", "group log", "group logs"), "logs NAME"),
    **dict.fromkeys(("resource move", "resource migrate", "resource relocate"), "group move GROUP --to NODE"),
    **dict.fromkeys(("resource ban", "resource clear"), "resource set RESOURCE --possible-owner NODE,NODE"),
    "constraint": "group set GROUP preferred_owners=NODE,NODE",
    **dict.fromkeys(("node add", "cluster node", "cluster join", "join", "host"), "token create"),
    **dict.fromkeys(("create", "group add"), "add NAME --unit UNIT"),
    **dict.fromkeys(("cluster config", "cluster cib"), "config export"),
    **dict.fromkeys(("drain", "standby", "cluster standby"), "node drain NODE"),
    **dict.fromkeys(("delete", "rm", "destroy"), "remove NAME"),
    "resource group": "group list",
    "resource agents": "resource type list",
    "resource failcount": "explain RESOURCE",
    "cluster report": "cluster support-bundle",
    "cluster verify": "validate",
    "property": "cluster set NAME=VALUE",
    "stonith": "fence list",
    "fence fence": "node fence NODE",
    "fence confirm": "node confirm-off NODE",
    "acl": "user list",
}
"""Commands that do not exist, each with the one that does the same. Both without the first word, `quorate`."""


def suggestion(noun: str, word: str, known: Collection[str], typed: Collection[str]) -> str:
    """Return the command that is meant by an unknown word after `quorate NOUN`; empty if none is similar.

    `noun` is empty for the first word of a command. `known` are the words that may follow it. `typed` are all
    words of the command.
    """
    if word == "property" and (mode := next((one for one in typed if one.startswith("maintenance-mode=")), "")):
        return "quorate cluster maintenance" + " --off" * mode.endswith(("=", "=false"))
    if meant := ELSEWHERE.get(f"{noun} {word}".strip()):
        return f"quorate {meant}"
    same = (verb for verbs in _SAME_MEANING if noun and word in verbs for verb in verbs if verb in known)
    found = next(same, "") or similar_name(word, known)
    return " ".join(filter(None, ("quorate", noun, found))) if found else ""
