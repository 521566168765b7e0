"""Error messages of the Unix socket API through which a resource's programs call the cluster."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "assignment_over": Message(
        "the resource of this program does not run here any more",
        cause="The group of the resource has another owner now, or the resource was deleted or is stopping.",
        remedy="stop the program; the cluster starts it again where it should run",
    ),
    "group_key_changed": Message(
        "key {key} has version {version}, not {expected}",
        cause="Another program has changed the key since this program has read it. Version 0 means that the key does "
        "not exist.",
        remedy="read the key again, and repeat the change if it is still right",
    ),
    "group_key_name": Message(
        "{name} is not a valid name of a key or lock",
        cause="A name consists of letters, digits and the characters . _ - and can have parts that are separated by /.",
        remedy="choose a name with at most {maximum} characters, such as jobs/last",
    ),
    "group_key_too_large": Message(
        "the value of key {key} has {size} bytes, but a value can have at most {maximum} bytes",
        cause="The keys of programs are stored in the cluster database, which must stay small.",
        remedy="store large data in a file, and let a checkpoint take it to the next node",
    ),
    "group_key_unknown": Message(
        "the group has no key {key}",
        cause="No program of the group has written the key, or a program has deleted it.",
        remedy="list the keys of the group with GET /v1/keys",
    ),
    "group_keys_full": Message(
        "the programs of a group, or the type of a resource, can store at most {keys} keys with {size} bytes together",
        cause="The keys of programs are stored in the cluster database, which must stay small.",
        remedy="delete keys that are not needed any more, or store large data in a file",
    ),
    "group_keys_too_often": Message(
        "keys are written too often",
        cause="On average, a group can write 20 times a second, and less often if its keys are large. Otherwise the "
        "history of the cluster database would grow too fast.",
        remedy="repeat the request after a second, and write less often",
    ),
    "lock_taken": Message(
        "resource {resource} has the lock {lock}",
        cause="A lock belongs to one resource until this resource releases the lock or is offline.",
        remedy="repeat the request after a second, or continue without the lock",
    ),
    "locks_too_many": Message(
        "a resource can have at most {maximum} locks",
        cause="The daemon keeps all locks in memory.",
        remedy="release locks that are not needed any more",
    ),
    "node_attribute_of_primary": Message(
        "a replica that stands by cannot change the node attribute {attribute}",
        cause="The attribute belongs to another node or to the cluster. Only the agent of the primary can set it.",
        remedy="set the attribute for the agent's own node, or let the agent of the primary set it",
    ),
    "node_attribute_unknown": Message(
        "there is no node attribute {attribute}",
        cause="No OCF agent of the group has set the attribute, or the node has restarted since then.",
        remedy="set the attribute first",
    ),
    "node_attributes_full": Message(
        "the OCF agents of a group can have at most {maximum} node attributes with {size} bytes each",
        cause="Node attributes are stored in the cluster database, which must stay small.",
        remedy="delete attributes that are not needed any more",
    ),
    "program_database_silent": Message(
        "the cluster database does not respond: {problem}",
        cause="This node has no connection to the majority of the cluster, or the cluster database has a problem.",
        remedy="repeat the request after a second; the program can continue its work meanwhile. If the error stays "
        "for a minute, see: quorate status",
    ),
    "program_path_unknown": Message(
        "programs cannot send {method} {path} to the cluster",
        cause="The socket in QUORATE_SOCKET accepts only the requests that programs of a resource need.",
        remedy="see the list of all requests in docs/howto/use-the-cluster-from-a-program.md",
    ),
    "program_not_root": Message(
        "only a program of root can send this request",
        cause="Node attributes are for OCF agents, which run as root.",
        remedy="use the keys of the group instead: /v1/keys",
    ),
    "program_request_invalid": Message(
        "the request is not valid HTTP/1.1: {problem}",
        cause="The socket in QUORATE_SOCKET accepts only HTTP/1.1 requests.",
        remedy="use an HTTP client, such as curl --unix-socket",
    ),
    "program_request_too_large": Message(
        "the request has more than {limit} bytes",
        cause="Requests are small, so that a program cannot disturb other resources of its node.",
        remedy="store large data in a file, and let a checkpoint take it to the next node",
    ),
    "program_service_silent": Message(
        "the daemon of this node does not respond",
        cause="The daemon is stopped, is restarting for a long time, or cannot reach the cluster database.",
        remedy="repeat the request after a second; the program can continue its work meanwhile. If the error stays "
        "for a minute, see: quorate status",
    ),
}
