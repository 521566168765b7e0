""" "Did you mean" suggestions for unknown commands, including those of other tools such as `pcs`."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from quorate.model.problems import suggest_name

_SYNONYMS: Final = (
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
"""Groups of synonymous subcommand names. The first one that exists is suggested."""
EQUIVALENT_COMMANDS: Final = {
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
"""Maps commands that do not exist to their equivalents, both without the leading `quorate`."""


def suggest_command(noun: str, word: str, known: Collection[str], typed: Collection[str]) -> str:
    """Suggest a command for the unknown subcommand `word` of `quorate NOUN`, or return "".

    `noun` is empty at the top level. `known` are the valid subcommands, and `typed` is the whole command line.
    """
    if word == "property" and (mode := next((one for one in typed if one.startswith("maintenance-mode=")), "")):
        return "quorate cluster maintenance" + " --off" * mode.endswith(("=", "=false"))
    if meant := EQUIVALENT_COMMANDS.get(f"{noun} {word}".strip()):
        return f"quorate {meant}"
    same = (verb for verbs in _SYNONYMS if noun and word in verbs for verb in verbs if verb in known)
    found = next(same, "") or suggest_name(word, known)
    return " ".join(filter(None, ("quorate", noun, found))) if found else ""
