"""Messages about cloned groups, which run on several nodes concurrently."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

PROBLEMS: Final[Messages] = {
    "instance_not_ready": Message(
        "{instance} would not start again: {why}",
        cause="A readiness check has failed on this node. A restart or reload could stop a service that works.",
        remedy="correct that, and repeat the command",
        status=409,
    ),
    "name_of_an_instance": Message(
        "{name:NAME} belongs to one instance, but this command applies to all instances",
        remedy="name {stored:NAME} instead. A single instance can be started, stopped, restarted, shown and explained",
        cause="The instances of a group share their settings. `NAME@NODE=VALUE` sets a property for one node.",
    ),
    "instance_does_not_run": Message(
        "group {group:GROUP} has no instance on {node}",
        remedy="see why: quorate explain group {group!q}",
        cause="An instance exists only while it runs, starts, stops or has failed.",
        status=404,
    ),
    "name_one_instance": Message(
        "group {group:GROUP} is cloned, and this command is for one instance at a time",
        remedy="name one instance after the other, such as {example:NAME}",
        cause="The command acts on a program that runs, and each node runs one of its own.",
        status=409,
    ),
    "instances_do_not_move": Message(
        "group {group:GROUP} is cloned, and an instance does not move",
        remedy="stop one instance: quorate group stop {group:GROUP}@NODE. A node without an instance then gets one",
        cause="Each instance of a group belongs to one node.",
        status=409,
    ),
    "instances_needed": Message(
        "{group:GROUP} cannot stop while other groups need it: {needing:GROUPS}",
        remedy="stop these groups first. Or let them run without it: quorate group stop {stored!q} --force",
        cause="The groups name it in `needs_instance_of`, and should be online.",
        status=409,
    ),
    "cannot_be_cloned": Message(
        "resource {resource:RESOURCE} cannot be in a cloned group: {why:REASON}",
        remedy="let group {group:GROUP} run once; or put the resource into another group, with needs_instance_of",
        cause="An address, a disk, a database or a scheduled job must be active on one node only.",
        status=409,
    ),
    "needed_group_not_cloned": Message(
        "group {group:GROUP} needs an instance of {needed:NAME}, but {why:REASON}",
        remedy="name a cloned group in needs_instance_of of {group:GROUP} ({known:NAMES}), or remove the name there",
        cause="`needs_instance_of` can name only groups whose property `instances` is more than 1.",
        status=409,
    ),
    "clones_need_each_other": Message(
        "groups would need instances of each other in a circle: {cycle:NAMES}",
        remedy="remove one of these names from needs_instance_of",
        cause="An instance starts after the instances that it needs, so none of these could start.",
        status=409,
    ),
    "cloning_restarts_group": Message(
        "group {group:GROUP} stops and starts again, because it changes between running once and running cloned",
        remedy="watch it: quorate group show {group!q}",
        cause="Other changes of `instances` only start or stop single instances.",
    ),
    "instance_unchanged": Message(
        "{name:NAME} runs, but not yet as requested: {reason:REASON}",
        remedy="the request still holds. See what would help: quorate explain group {group!q}",
        cause="An instance has failed, or other groups need it, or it is the last one that works.",
        status=409,
    ),
    "rolling_restart_stopped": Message(
        "the {verb:VERB} of group {group} has stopped at {step:STEP}; not begun: {left:NAMES}",
        cause="A step has failed or timed out, or the command was interrupted. The instances that are named have "
        "not been touched.",
        remedy="{steps:correct the cause, and repeat the command}",
    ),
    "service_cannot_be_cloned": Message(
        "a service created with {option:OPTION} must be active on one node only, so it cannot be cloned",
        remedy="leave out --instances. It goes with --unit, --program, --agent and --container",
        cause="Disks, shares, virtual machines and addresses exist once. Databases have replicas instead.",
    ),
    "health_check_names_one_node": Message(
        "the health check of resource {resource:RESOURCE} names {address:ADDRESS}, which only one node has",
        remedy="name 127.0.0.1 instead, so that each instance checks itself",
        cause="All instances would check the same node, and would all be restarted if that one hangs.",
    ),
    "instance_cannot_start": Message(
        "group {group:GROUP} can have no instance on {node}: {reason:REASON}",
        remedy="{steps:what lets the node take the group}",
        cause="The node currently takes no groups, or lacks something that the group needs.",
        status=409,
    ),
    "instances_missing": Message(
        "group {group:GROUP} works on {place:PLACE}: {why:REASON}",
        remedy="see what would help: quorate explain group {name!q}; read its log: quorate logs {name!q}",
        cause="The group is served, but has fewer instances than it should. Nodes that are down or drained do not "
        "count.",
    ),
}
