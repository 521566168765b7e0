"""Messages about requests to the API, and connections to it."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

_SET_CLOCK: Final = "set the clock that is wrong, for example with: timedatectl set-ntp true. Then try again"

PROBLEMS: Final[Messages] = {
    "response_lost": Message(
        "{receiver} received the request, but its response was lost: {problem}",
        cause="The connection closed before the response arrived, so it is not known if the change was made.",
        remedy="check whether the change was made; if not, send the request again",
    ),
    "response_late": Message(
        "{receiver} was reached, but did not respond to this request within {seconds} s",
        cause="Dry runs, forecasts and comparisons have a low priority, so they are slow on a busy machine. The node "
        "may also have failed meanwhile. Nothing was changed.",
        remedy="try again, or send the request to another node. To see if the node is up: quorate status",
    ),
    "body_not_json": Message(
        "the body of the request is not JSON: {problem}",
        cause="The API reads the body of every request as JSON. An empty body counts as a request without fields.",
        remedy="send the fields as a JSON object",
    ),
    "body_not_object": Message(
        "the body of the request is not a JSON object",
        cause="The fields of a request have names, so a list or a single value is not enough.",
        remedy="send the fields as a JSON object",
    ),
    "url_too_long": Message(
        "the path and the query of the request are longer than {maximum} bytes",
        cause="No name and no parameter of the API is so long.",
        remedy="check the names and parameters in the request",
    ),
    "too_many_values": Message(
        "the body of the request has more than {maximum} values",
        cause="The number is limited, so that no request can keep the daemon busy.",
        remedy="send several requests, or put the changes into a file for `quorate apply`",
    ),
    "worker_limit": Message(
        "the request was stopped, because it needs more than {limit}",
        cause="Previews, comparisons, forecasts and searches run in a worker process with low priority and with "
        "limits, so that they cannot delay a failover. Nothing was changed.",
        remedy="ask for less in one request, or send it to a node that is less busy",
    ),
    "worker_busy": Message(
        "the request has waited {seconds} s for the worker process of this node",
        cause="A worker process runs one request at a time, and other requests came first. Nothing was changed.",
        remedy="try again, or send the request to another node",
        status=503,
    ),
    "preview_late": Message(
        "nothing was changed, because this node could not check the preview within {seconds} s",
        cause="Before a confirmed change, a worker process checks that its preview is still true. This worker is busy.",
        remedy="try again, or make the change on the command line",
        status=503,
    ),
    "worker_failed": Message(
        "the worker process of this node {problem}",
        cause="If the machine has too little memory, the kernel kills this process first. Nothing was changed.",
        remedy="try again, or send the request to another node",
        status=503,
    ),
    "body_too_large": Message(
        "the body of the request is larger than {maximum} bytes",
        cause="The size limit protects the memory of the daemon. Each route of the API has its own limit.",
        remedy="split the request; docs/reference/input.md lists the limits",
        status=413,
    ),
    "cannot_listen": Message(
        "the API cannot listen on {address}: {problem}",
        cause="The node keeps running, but commands and other nodes cannot reach it at this address. If another "
        "program uses the port, the node tries again.",
        remedy="find the program that uses this address, or change it in node.toml",
    ),
    "change_id_form": Message(
        "{id} is not an id for a change",
        cause="A client chooses the id of a change, so that it can send the request again. The id is a ULID.",
        remedy="send a ULID as change_id, or leave change_id and follow out",
    ),
    "change_id_in_use": Message(
        "another user has made the change {id}",
        cause="Only the user who made a change can send its request again.",
        remedy="send the request with a new change_id",
    ),
    "change_id_time": Message(
        "the time in the change id {id} differs by more than {limit_s} s from the clock of the node",
        cause="The id of a change contains its time, by which the history is sorted. The response to GET /v1/me has "
        "the time of the node.",
        remedy="send the request with a new change_id",
    ),
    "change_not_finished": Message(
        "{name}: the change has not taken effect within {timeout_s} s",
        cause="The change was made, and the cluster continues with it.",
        remedy="wait again, or ask for the reason: quorate explain group NAME (or node, or resource)",
    ),
    "deleted_meanwhile": Message(
        "{name} no longer exists",
        cause="The change was made. But somebody deleted the object while the command waited for the effect of "
        "the change.",
        remedy="see what happened: quorate events",
        status=409,
    ),
    "drain_cancelled": Message(
        "the drain or eviction of {node!n} was cancelled",
        cause="Another request cancelled the drain or eviction before all groups had left the node.",
        remedy="see who cancelled the drain or eviction: quorate history list",
    ),
    "endpoint_form": Message(
        "{endpoint} is not a valid endpoint",
        cause="The client connects only with HTTPS, or through the socket of the daemon on this machine.",
        remedy="write the endpoint like https://ADDRESS:7400 or unix:/run/quorate/service.sock",
    ),
    "field_ill_typed": Message(
        "{field}: {problem}",
        cause="The value of this field has another type than the route expects.",
        remedy="correct the value",
    ),
    "field_missing": Message(
        "the field {field} is missing",
        cause="The route needs this field in the body of the request.",
        remedy="add the field {field} to the request",
    ),
    "directory_unusable": Message(
        "directory {directory} cannot be created: {problem}",
        cause="The command writes a certificate and its key only into a new directory. Another user could have "
        "prepared an existing directory to get the key.",
        remedy="choose another directory with --directory, or rename the existing one",
    ),
    "foreign_page": Message(
        "a browser sent this request for a page of another site ({sites})",
        cause="A browser adds the certificate of the administrator to every request, even if a foreign page starts it.",
        remedy="open the address of the node itself in the browser, or use the quorate command",
        status=403,
    ),
    "forwarding_without_certificate": Message(
        "this node has no certificate, so it cannot forward the request to {node!n}",
        cause="Only the other node can execute the request, and it responds only to certificates of the cluster.",
        remedy="run the command on {node!n} itself",
    ),
    "group_cannot_leave": Message(
        "group {group} stays on {node!n}, because no other node can take it: {reasons}",
        cause="The drain or eviction continues by itself as soon as another node can take the group.",
        remedy="to continue the drain or eviction: {steps:start or resume a node that can run the group, or add a "
        "node to the possible owners of its resources}",
    ),
    "group_not_ready": Message(
        "group {group} is not ready yet: {reason}",
        cause="The change was made, but the command timed out before it took effect. The cluster continues.",
        remedy="{steps:see what helps: quorate explain group GROUP}",
    ),
    "group_does_not_run": Message(
        "group {group} does not run: {reason}",
        cause='The change was made, but the group does not run. Under "Reasons", this page explains each '
        "possible REASON.",
        remedy="{steps:see what helps: quorate explain group GROUP}",
    ),
    "group_failed_on_target": Message(
        "group {group} could not start on {tried}; it runs on {node!n}",
        cause="The cluster tried the target of the move first, and then other nodes.",
        remedy="remove the cause of the failure on {target!n}, then move the group again",
    ),
    "group_move_prevented": Message(
        "group {group} did not move: {reason}; it runs on {node!n}",
        cause="Before a move begins, the coordinator checks again if the group can move.",
        remedy="see the reasons: quorate explain group {group!q}",
    ),
    "group_not_deleted": Message(
        "group {group} is still stopping; the cluster deletes it as soon as it is offline",
        cause="The command was interrupted, or it timed out. The cluster finishes the deletion.",
        remedy="if it does not stop, see why: quorate explain group {group!q}; to keep the group: quorate cluster "
        "operations --cancel {id}",
    ),
    "group_not_moved": Message(
        "group {group} did not move; it runs on {node!n}",
        cause="The move was cancelled, or the coordinator refused it.",
        remedy="see the reasons: quorate explain group {group!q}",
    ),
    "input_unknown": Message(
        "there is no {kind} {name}",
        cause="The name is misspelt. With this name, the request would have no effect, so it is refused.",
        remedy="choose one of these: {known}",
    ),
    "internal_fault": Message(
        "an internal error occurred on this node; it is not known if anything was changed",
        cause="This is a fault in Quorate. The log of the daemon on this node shows where it occurred.",
        remedy="check if the change was made before you try again, and report the error with the log of the daemon",
    ),
    "join_response_lost": Message(
        "{host} received the request, but its response was lost",
        cause="The cluster may have added this machine already. If the machine asks again with the same token, "
        "it gets the same response.",
        remedy="run the same command again on this machine",
    ),
    "limit_invalid": Message(
        "limit={limit} is not valid",
        cause="The limit is the largest number of objects in the response.",
        remedy="set limit to a whole number from 1 to {maximum}",
    ),
    "month_form": Message(
        "{month} is not a month",
        cause="A month is a year and a number from 01 to 12.",
        remedy="give the month in the form 2026-12",
    ),
    "name_empty": Message(
        "a name is empty: {path}",
        cause="Names are parts of the path of a request. If a name is empty, the path means something else.",
        remedy="give the missing name, and check that no shell variable is empty",
    ),
    "page_unknown": Message(
        "there is no such page: {path}",
        cause="The address is wrong, or the object has another name now.",
        remedy="open the overview",
    ),
    "daemon_unresponsive": Message(
        "the daemon of this node does not respond: {problem}",
        cause="The console gets everything from the daemon of its node. The daemon is starting, or it has stopped.",
        remedy="try again in a few seconds, or open the console of another node",
    ),
    "no_cluster_here": Message(
        "no daemon runs on this machine ({socket} is missing), and no context is saved",
        cause="A command uses the daemon of this machine, or a context with the address of a cluster.",
        remedy="run the command as root on a node, make this machine a node (quorate cluster create, or quorate node "
        "join), or give the address of a node: --endpoint https://ADDRESS:7400",
    ),
    "clock_outside_certificate": Message(
        "the clock of this machine shows {now}, but the certificates of the cluster are valid from {begin} to {end}",
        cause="A node has responded. This machine cannot trust its certificate, because one of the two clocks is "
        "wrong.",
        remedy=_SET_CLOCK,
    ),
    "clock_differs": Message(
        "the clock of this machine shows {now}, but the clock of the cluster shows {cluster}",
        cause="Nodes sign certificates, and check those of other nodes. That fails if their clocks differ by a day.",
        remedy=_SET_CLOCK,
    ),
    "context_not_valid_now": Message(
        "your certificate is valid from {begin} to {end}, but the clock of this machine shows {now}",
        cause="A node closes the connection if the certificate of the client has expired, or is not valid yet.",
        remedy="if this clock is wrong, set it, and check that a node runs. Otherwise, an administrator can issue a "
        "new certificate: quorate user certificate NAME --role ROLE",
    ),
    "no_connection": Message(
        "no response from {endpoints}: {problem}",
        cause="The client tried these endpoints one after the other. Nothing was changed.",
        remedy="check on these nodes that they run (quorate node state), and that no firewall blocks the port",
    ),
    "daemon_not_responding": Message(
        "the daemon of this node does not respond ({problem}); the other nodes may still work",
        cause="The node is stopped, or its daemon has exited or hangs. Other nodes accept a command from this machine "
        "only with a context and --endpoint. Nothing was changed.",
        remedy="run the command on another node. To see if this node runs: quorate node state. To start it: systemctl "
        "start quorate. If it runs, it restarts its daemon by itself; its log says why: journalctl -u quorate",
    ),
    "server_key_unknown": Message(
        "{endpoint} responds, but the context does not know the key of this machine",
        cause="A context knows the nodes that the cluster had when the context was last used. The context of the user "
        "who created the cluster knows only the first node. A program that connects to a node learns the keys of all "
        "nodes.",
        remedy="use this context once where it reaches a node that it knows; or get a new context: quorate user "
        "certificate NAME --role ROLE. If the machine is no node of your cluster, correct the endpoint",
    ),
    "no_credentials": Message(
        "there is no context with a certificate for {endpoint}",
        cause="A node responds only to a client with a certificate of the cluster.",
        remedy="copy a context with a certificate into {directory}",
    ),
    "no_node_responds": Message(
        "no node responds: {problems}",
        cause="The token contains the addresses that the nodes had when the token was created.",
        remedy="check that a node of the cluster runs, and that this machine can reach it",
    ),
    "no_permission": Message(
        "no access to {file}: {problem}",
        cause="Most files of a node can be read and changed only by root.",
        remedy="run this command as root",
    ),
    "node_keeps_vote": Message(
        "{node!n} cannot be evicted yet, because the cluster database needs its vote: {reason}",
        cause="The eviction continues by itself as soon as the other voters are enough for a majority.",
        remedy="to continue the eviction: {steps:start the other voters, so that one of them can take the vote}",
        status=409,
    ),
    "node_unreachable": Message(
        "{node!n} cannot be reached, and only this node can execute the request ({addresses})",
        cause="The node that got the request tried each address of the other node. Nothing was changed.",
        remedy="run the command on {node!n} itself, or find out why the node does not respond",
    ),
    "parameter_not_flag": Message(
        "{parameter}={value} is not true or false",
        cause="The parameter in the address of the request turns something on or off.",
        remedy="set the parameter to true or false",
    ),
    "parameter_not_seconds": Message(
        "{parameter}={value} is not a number of seconds",
        cause="The parameter in the address of the request is a time in seconds.",
        remedy="set the parameter to 0 or a larger number of seconds",
    ),
    "context_damaged": Message(
        "a context is damaged: {problem}",
        cause="The context has the addresses of a cluster and the certificate of this user.",
        remedy="restore this context from a copy, or delete it",
    ),
    "reason_too_long": Message(
        "the reason has {length} characters, but at most {maximum} are allowed",
        cause="The cluster database keeps the reason of each change in the history.",
        remedy="give a shorter reason",
    ),
    "change_count": Message(
        "one request can make 1 to {maximum} changes, but {given} were given",
        cause="All changes of a request are one transaction of the cluster database, and its size is limited.",
        remedy="use several requests",
    ),
    "change_not_combinable": Message(
        "{method} {path} is no change that can be made together with others",
        cause="The path is wrong, or the change has several steps, so that it cannot be a part of one transaction.",
        remedy="check the method and the path; /v1/openapi.json lists all paths. Or send this change alone",
    ),
    "agent_parameter_form": Message(
        "{word} is not a parameter",
        cause="In the assistant of the console, the parameters of an OCF agent have the form NAME=VALUE, with spaces "
        "between them.",
        remedy="write NAME=VALUE, and put quotation marks around a value that has spaces",
    ),
    "log_unknown": Message(
        "this node has no log {name}",
        cause="A log can have been deleted since its name was read.",
        remedy="read the names again: GET /v1/nodes/NODE/machine",
    ),
    "answer_missing": Message(
        "this field is empty", cause="The console needs an answer to this question.", remedy="fill it in"
    ),
    "field_form": Message(
        "{text} is not a value for this field",
        cause="The field needs a whole number, or a time.",
        remedy="write a value such as {example}",
    ),
    "secret_in_field": Message(
        "{property} looks like a secret, and everybody can read the parameters",
        cause="A dialog of the console has got a secret in a field whose value is not encrypted.",
        remedy="use the field for the password, or --secret-file on the command line",
    ),
    "device_test_failed": Message(
        "{node} cannot use {device}: {why}",
        cause="The test of a fence device in the console has failed.",
        remedy="correct the settings of the device, or let the node reach it",
    ),
    "name_not_typed": Message(
        "nothing was changed, because the name was not typed",
        cause="What this change does cannot be taken back, so the console asks for the name.",
        remedy="type {name} into the field, and press the button again",
    ),
    "no_node_chosen": Message(
        "no node may run the service",
        cause="All nodes were excluded in the assistant of the console.",
        remedy="let at least one node run it",
    ),
    "configuration_changed": Message(
        "nothing was changed, because the configuration has changed since revision {revision}",
        cause="The request has `if_revision`, and somebody else has changed the configuration after that revision.",
        remedy="read the configuration again, and repeat the change",
        status=409,
    ),
    "maintenance_changed": Message(
        "somebody else has changed the maintenance meanwhile, from `{before}` to `{now}`",
        cause="The action would replace or end a maintenance that did not exist when its dialog opened.",
        remedy="to do that anyway, close the dialog, and choose the action again",
    ),
    "preview_outdated": Message(
        "nothing was changed, because the effects would differ from the preview",
        cause="The cluster has changed since the preview was made.",
        remedy="ask for the preview again",
        status=409,
    ),
    "route_unknown": Message(
        "{method} {path}: {problem}",
        cause="The API does not have this path, or does not allow this HTTP method for it.",
        remedy="see all paths and methods of the API in /v1/openapi.json",
    ),
    "context_unknown": Message(
        "there is no context {profile}",
        cause="The variable QUORATE_PROFILE names the context that the client should use.",
        remedy="the contexts are: {known}",
    ),
    "several_contexts": Message(
        "several contexts are saved, and none is chosen",
        cause="A client on a machine without a node needs a context. If several contexts fit, the client "
        "does not choose one.",
        remedy="choose a context with the variable QUORATE_PROFILE: {known}",
    ),
    "text_too_long": Message(
        "the response is too long to be sent as text",
        cause="The daemon refuses to write very long responses as text. Meanwhile it could not do the work that keeps "
        "the node in the cluster.",
        remedy="ask for JSON (Accept: application/json), or use the quorate command",
        status=406,
    ),
    "text_width": Message(
        "{width} is not the width of a terminal",
        cause="The width is the number of columns for which the daemon formats text.",
        remedy="use a number from 1 to {maximum}, or omit the width",
        status=406,
    ),
    "token_must_wait": Message(
        "no token can be created while the keys that all nodes share are being replaced",
        cause="A token names the CA of the cluster, and this CA is about to be replaced.",
        remedy="try again in a few seconds",
    ),
    "token_outdated": Message(
        "the token is for another cluster, or the keys of the cluster have been replaced since the token "
        "was created: {problems}",
        cause="No certificate of the node that responded fits the token, so this machine does not trust the node.",
        remedy="create a new token on a node of the cluster: {command}",
    ),
    "unexpected_response": Message(
        "unexpected response, status {status}: {problem}",
        cause="The client does not understand the response. Perhaps another program responds at this address.",
        remedy="check that client and node have the same version",
    ),
    "view_without_text": Message(
        "the API cannot send this response as text",
        cause="The API formats only some responses as text. The quorate command formats the others itself.",
        remedy="ask for JSON (Accept: application/json), or use the quorate command",
        status=406,
    ),
}
