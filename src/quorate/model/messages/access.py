"""Messages about users, certificates, tokens, permissions, secrets, and commands in general."""

from __future__ import annotations

from typing import Final

from quorate.model.messages.message import Message, Messages

_JOIN_AGAIN: Final = "create a new token on a node of the cluster: quorate token create (for a witness host: --witness)"

PROBLEMS: Final[Messages] = {
    "link_used_up": Message(
        "this link does not work any more",
        cause="A link signs in once, and only within a minute.",
        remedy="create a new link: quorate console",
        status=403,
    ),
    "only_for_console": Message(
        "only the console of this node can sign people in",
        cause="Sessions belong to browsers. Other programs identify themselves with a certificate.",
        remedy="use a certificate: quorate user certificate PERSON --role viewer",
        status=403,
    ),
    "password_short": Message(
        "the password has fewer than {minimum} characters",
        cause="Short passwords can be guessed.",
        remedy="choose a longer password, for example several words",
    ),
    "role_needed": Message(
        "the role of {name} is not clear",
        cause="Without a role, a person keeps that of the current password or certificates. But this person is new, or "
        "has certificates with different roles.",
        remedy="add --role viewer, --role operator or --role administrator",
    ),
    "too_many_certificates": Message(
        "{name} has {maximum} valid certificates already",
        cause="The number is limited, so that one transaction can always revoke all certificates of a person.",
        remedy="choose another name, or revoke the current certificates: quorate user revoke {name}",
    ),
    "access_ended": Message(
        "the access of {caller} has ended while this request was under way",
        cause="The certificate or password was revoked or replaced, or has expired. From then on, a request changes "
        "nothing more.",
        remedy="sign in again, or ask an administrator for new access",
        status=403,
    ),
    "given_access_remains": Message(
        "{user} may have given access to other names or let machines join, and this access remains",
        cause="A revocation ends only the certificates, password, sessions and unused join tokens of this name.",
        remedy="see who has access and who gave it: quorate user list; see what the person did: quorate history list",
    ),
    "revocation_unfinished": Message(
        "the access of {user} was revoked, but the person may have got a new certificate at the same moment",
        cause="The cluster database stopped responding before this was checked, or new certificates came again and "
        "again.",
        remedy="run the command again, until it succeeds or does not know the name: quorate user revoke {user!q}",
    ),
    "certificate_has_higher_role": Message(
        "{user} still has a certificate with the role {role}",
        cause="The role of a password counts only for sessions that begin with this password.",
        remedy="to lower the role, take all access away and then give new access: quorate user revoke {user!q}",
    ),
    "sign_in_delayed": Message(
        "too many wrong passwords came from this address",
        cause="Each further wrong password makes the wait longer, so that nobody can try many passwords.",
        remedy="try again in {seconds} s, or create a link: quorate console",
        status=429,
    ),
    "too_many_links": Message(
        "{caller} has created {maximum} links for the console within a minute",
        cause="Each link is a write in the cluster database, so the number is limited.",
        remedy="try again in a minute",
        status=429,
    ),
    "too_many_requests": Message(
        "{caller} already has {maximum} open requests on this node",
        cause="The number is limited, so that one caller cannot keep the node from responding to others.",
        remedy="wait for the responses, or stop programs that follow events, and try again",
        status=429,
    ),
    "sign_in_refused": Message(
        "the name or the password is wrong",
        cause="The response does not say which of them is wrong, so that nobody learns the names of users.",
        remedy="try again; an administrator can set a new password: quorate user password PERSON",
        status=403,
    ),
    "certificate_request_bad": Message(
        "the certificate request cannot be read",
        cause="The command that sent the request belongs to another version of Quorate, or the request was damaged on "
        "its way.",
        remedy="run the command again with the same version of Quorate as the cluster",
    ),
    "certificate_unknown": Message(
        "this request needs the role {role}, but the cluster does not know your certificate",
        cause="The certificate was revoked, belongs to an evicted node, or comes from another cluster. On a node, only "
        "root can send requests without a certificate.",
        remedy="an administrator can issue a certificate: quorate user certificate NAME --role ROLE",
        status=403,
    ),
    "change_too_large": Message(
        "the cluster database refuses the change: {why}",
        cause="A command makes all its changes in one transaction of the cluster database, and the size of a "
        "transaction is limited.",
        remedy="change fewer objects with one command",
    ),
    "cluster_not_formed": Message(
        "this node has not read the cluster database yet",
        cause="The node has just started, or the cluster database has no majority. Until the node has read the cluster "
        "database, it knows neither the objects of the cluster nor the other nodes.",
        remedy="start the other nodes, because a majority of the voters must be up; then wait up to a minute. If "
        "`quorate status` still does not respond, run: quorate node state",
        status=503,
    ),
    "name_form": Message(
        "{name} is not a valid name",
        cause="Names appear in commands, paths and addresses. Names of nodes and sites must also be valid host names.",
        remedy="give a name of 1 to {maximum} {allowed}; begin and end with a letter or digit",
    ),
    "name_ambiguous": Message(
        "several groups have a resource {name}",
        cause="The name of a resource is unique only in its group.",
        remedy="name the group, too: {candidates}",
        status=409,
    ),
    "name_in_use": Message(
        "there is already a {kind} {name}",
        cause="Two objects of the same kind cannot have the same name, except resources in different groups.",
        remedy="{steps:choose another name}; names that differ only in upper and lower case count as the same name",
        status=409,
    ),
    "name_of_a_group": Message(
        "{name} is a group, not a resource",
        cause="The command needs one resource. A group has several.",
        remedy="name one of its resources: {resources}",
        status=404,
    ),
    "name_unknown": Message(
        "there is no {kind} {name}",
        cause="The name is misspelt, or the object was renamed or deleted.",
        remedy="existing names: {known}",
        status=404,
    ),
    "not_allowed": Message(
        "this request needs the role {role}, but {caller} has the role {current}",
        cause="A viewer can only read, an operator can also manage groups and nodes, and an administrator can "
        "do everything.",
        remedy="ask an administrator to do this, or to give you the role {role}. Root on a node may do everything",
        status=403,
    ),
    "not_forwardable": Message(
        "a node cannot send this request on behalf of somebody else",
        cause="Nodes forward only requests that a certain node must execute, such as the stop of this node.",
        remedy="send the request directly, with your own certificate",
        status=403,
    ),
    "outcome_unknown": Message(
        "the cluster database did not respond: the change may have been made, or may still be made",
        cause="The connection to the cluster database broke while the change was being written. The change is never "
        "made twice.",
        remedy="check whether the change was made; if not, run the command again",
    ),
    "replica_behind": Message(
        "this node's cache of the cluster database is not up to date",
        cause="The node could not receive the newest changes. A decision based on old data could be wrong, so nothing "
        "was changed.",
        remedy="send the request to another node, or see `quorate status` on this node",
    ),
    "secret_keys_unusable": Message(
        "the secret value cannot be encrypted: {why}",
        cause="The secret values of resources and fence devices are stored only in encrypted form. This node "
        "has no usable key to encrypt the value, so nothing was changed.",
        remedy="copy pki/secrets.key from another node, or send the request to another node",
    ),
    "secret_missing": Message(
        "{secret} has no value",
        cause="The history contains no secret values, and a backup contains them only if it was created with a "
        "passphrase. So a restored or reverted object can lack its secret values.",
        remedy="set the missing value: {command}",
    ),
    "secret_not_copied": Message(
        "{secret} cannot be copied: {why}",
        cause="A copied resource gets the secret values of the original, and this node cannot decrypt them.",
        remedy="set the secret value of the copy: {command}",
    ),
    "store_alarm": Message(
        "the cluster database has the alarm {alarm}, so changes are not possible",
        cause="etcd, the cluster database, refuses all writes until the alarm is over.",
        remedy="see `quorate status` for the cause of the alarm; running groups are not affected",
    ),
    "store_full": Message(
        "the cluster database is full, so changes are not possible",
        cause="The history of many or large changes has filled the cluster database.",
        remedy="wait up to 15 minutes until old history is deleted automatically; running groups are not affected",
    ),
    "store_unavailable": Message(
        "the cluster database cannot be reached, so nothing was changed",
        cause="Without a majority of the voters, the cluster database accepts no changes.",
        remedy="repair the network, or start more nodes; `quorate status` says what is missing. Only if too "
        "many nodes are lost permanently, continue without them: quorate cluster start --force-quorum --without NODE",
    ),
    "store_with_damaged_member": Message(
        "an etcd member is damaged, so changes are not possible",
        cause="The cluster database compares the data of its members, and refuses all writes if these data differ.",
        remedy="run `quorate status`, which names the damaged member and the next step; running groups "
        "are not affected",
    ),
    "token_ambiguous": Message(
        "the ids of {count} tokens begin with {token}",
        cause="A token can be named by the beginning of its id, if no other id begins with the same characters.",
        remedy="give more characters of the token's id",
    ),
    "token_damaged": Message(
        "the record of token {token} cannot be read, so no machine can join with it",
        cause="The record in the cluster database was damaged, or a newer version of Quorate wrote it.",
    ),
    "token_older_than_keys": Message(
        "the token is outdated: the shared keys of the nodes were replaced after it was created",
        cause="After an eviction, the cluster replaces the keys that all nodes share. The evicted machine may know the "
        "older tokens, so nobody can join with them.",
        remedy="create a new token on a node of the cluster: quorate token create",
    ),
    "token_expired": Message(
        "this token has expired: it was valid until {at}, and the clock of the cluster shows {now}",
        cause="A token is valid for a limited time, because everybody who knows it can add a machine to the cluster.",
        remedy=_JOIN_AGAIN,
    ),
    "token_for_node": Message(
        "this token is for a node, and not for a witness host",
        cause="A token lets one machine join the cluster, either as a node or as a witness host. `quorate token "
        "create` decides which of the two.",
        remedy="to make this machine a node, use the token with `quorate node join`; for a witness host, create "
        "another token on a node of the cluster: quorate token create --witness",
    ),
    "token_for_witness": Message(
        "this token is for a witness host, and not for a node",
        cause="A token lets one machine join the cluster, either as a node or as a witness host. `quorate token "
        "create` decides which of the two.",
        remedy="to make this machine a witness host, use the token with `quorate witness join`; for a node, create "
        "another token on a node of the cluster: quorate token create",
    ),
    "token_hours": Message(
        "a token cannot be valid for {hours} hours",
        cause="Everybody who knows a token can add a machine to the cluster, so the lifetime of a token is limited.",
        remedy="choose a lifetime of 1 to {maximum} hours",
    ),
    "token_of_previous_witness": Message(
        "this token was used, and the keys of the cluster have been replaced since then",
        cause="The machine joined as a witness host, but was not the witness host of the cluster when the "
        "shared keys were replaced. Therefore the machine has lost its access to the cluster.",
        remedy=_JOIN_AGAIN,
    ),
    "token_of_removed_node": Message(
        "the node that used this token was evicted",
        cause="The machine joined the cluster with this token before, but was evicted later.",
        remedy=_JOIN_AGAIN,
    ),
    "token_refused": Message(
        "this token is unknown or already used",
        cause="Each token lets one machine join. The response is the same for unknown and for used tokens, so "
        "that nobody can find out tokens by trying.",
        remedy=_JOIN_AGAIN,
    ),
    "token_author_without_access": Message(
        "this token was revoked with the access of the user who created it",
        cause="The certificate or password with which the token was created was revoked or replaced, or has expired.",
        remedy=_JOIN_AGAIN,
    ),
    "token_revoked": Message(
        "this token was revoked at {at}",
        cause="An administrator revoked the token, for example because it became known to others.",
        remedy=_JOIN_AGAIN,
    ),
    "token_unknown": Message(
        "this token no longer exists",
        cause="The record of the token was deleted while the command ran.",
        remedy="see the existing tokens: quorate token list",
    ),
    "token_used": Message(
        "{node!n} joined with token {token} at {at}",
        cause="Revoking a used token would have no effect, because the node that joined with the token has its "
        "own certificate now.",
        remedy="to remove the node again: quorate node evict {node!q}",
    ),
    "token_used_by_witness": Message(
        "a witness host joined with token {token} at {at}",
        cause="Revoking a used token would have no effect, because the witness host that joined with the token "
        "has its own certificate now.",
        remedy="to remove the vote of the witness host, choose another quorum model: quorate quorum set MODEL",
    ),
    "too_many_collisions": Message(
        "nothing was changed, because other commands changed the same objects at the same time",
        cause="The command was tried several times, but each time another command changed the same objects first.",
        remedy="run the command again",
    ),
    "witness_outdated": Message(
        "{witness} is not the witness host of this cluster, and the shared keys have been replaced since it joined",
        cause="When the shared keys are replaced, only the nodes and the current witness host get the new keys.",
        remedy="to make the machine the witness host, run on it: quorate witness leave CLUSTER. Then join again "
        "with a new token",
        status=403,
    ),
    "witness_unknown": Message(
        "the cluster has no witness host with the key of this machine",
        cause="Another witness host with the same address has replaced this machine, or the machine has lost its key.",
        remedy="create a token on a node of the cluster: quorate token create --witness. Then let this machine join "
        "again: quorate witness join - --address ADDRESS",
        status=403,
    ),
}
