"""Messages about custom resource types whose code is registered in the cluster database."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "control_body_form": Message(
        "the value for the verb is not valid {problem}",
        cause="The method `control` of a resource type gets one JSON value.",
        remedy="write a text in double quotation marks, and protect them from the shell: '\"text\"'",
    ),
    "control_failed": Message(
        "the verb {verb} of resource {resource} has not succeeded: {why}",
        cause="The code of the resource type has refused the call, has failed, or has not returned in time.",
        remedy="the call can have had an effect; before you repeat it, run: quorate logs {resource!q}",
        status=409,
    ),
    "control_of_built_in_type": Message(
        "{type} is not a custom resource type, so its verbs cannot be called",
        cause="The operations of built-in types have their own commands, which check that they are safe.",
        remedy="use one of these commands, such as: quorate resource restart RESOURCE",
    ),
    "too_many_types": Message(
        "a cluster can have at most {maximum} registered resource types",
        cause="Every node keeps the code of all registered types in its memory.",
        remedy="remove a type that you do not need: quorate resource type unregister TYPE",
        status=409,
    ),
    "type_built_in": Message(
        "{type} is the name of a built-in resource type",
        cause="A registered type cannot replace a type that is a part of Quorate.",
        remedy="give the file and the manifest of your type another name",
    ),
    "type_not_removable": Message(
        "the resource type {type} is built in, and cannot be removed",
        cause="Only a type that somebody has registered can be removed.",
        remedy="see the types and where they come from: quorate resource type list",
    ),
    "type_code_not_run": Message(
        "the code of resource type {type} was not checked, because a preview runs no code",
        cause="The code would run as root, and a preview leaves no record.",
        remedy="check the file on this machine: quorate resource type check FILE",
    ),
    "type_code_too_large": Message(
        "the code of the resource type is larger than {maximum} KiB",
        cause="The cluster database and its history store the code of a registered type.",
        remedy="install the type on every node as a Python package; see docs/howto/write-a-resource-type.md",
    ),
    "type_code_unusable": Message(
        "resource type {type} cannot be registered: {reason}",
        cause="The node that got the request has loaded the code as a test. The code has an error, or needs a module "
        "that this node lacks.",
        remedy="correct the file, or install the modules that it needs on every node",
    ),
    "type_does_not_fit": Message(
        "resource {resource} cannot use the new version of its type: {reason}",
        cause="A new version must accept the properties of the existing resources. It also cannot change which proof "
        "a failover needs, or if the resources have replicas.",
        remedy="change or delete the resource first, or register the new version under another name",
        status=409,
    ),
    "type_file_name": Message(
        "{file} is not the name of a Python file",
        cause="The name of the file without its ending is the name of the resource type.",
        remedy="give the path of the file with the type, such as ./static_site.py",
    ),
    "type_name_form": Message(
        "{name} is not a valid name for a resource type",
        cause="The name of a registered type is also the name of its file on each node.",
        remedy="begin with a letter, and use at most 64 letters, digits and . _ -",
    ),
    "type_outdated_here": Message(
        "resource type {type} was registered or removed, but this node still has its previous code",
        cause="A node usually needs less than a second for such a change. It needs longer if its disk is full.",
        remedy="repeat the command; if it fails again, run: quorate resource type show {type!q}",
        status=409,
    ),
    "type_unusable_there": Message(
        "{node!n} cannot use the resource type {type}: {reason}",
        cause="The type is registered, but its code does not work on this node. So the node cannot own its groups.",
        remedy="install what the type needs on this node, or register a corrected version",
    ),
}
