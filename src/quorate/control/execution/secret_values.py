"""Encrypt, decrypt and remove the secrets of alert receivers, fence devices and resources."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from typing import Final

from quorate.control.execution.change import ChangeContext
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import replace
from quorate.model.cluster.fencing import FenceDevice
from quorate.model.monitoring.alerts import AlertReceiver
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.resources.properties import PropertyValue
from quorate.model.resources.workload import ResourceSpec
from quorate.model.security.secret import Secret, alert_associated_data, fence_associated_data, resource_associated_data
from quorate.ports.secret_keys import DecryptionError, SecretKeys

SecretHolder = AlertReceiver | FenceDevice | ResourceSpec
_NOUNS: Final[dict[type[SecretHolder], tuple[str, str]]] = {
    AlertReceiver: ("alert receiver", "alert"),
    FenceDevice: ("fence device", "fence"),
    ResourceSpec: ("resource", "resource"),
}


def secret_associated_data(holder: SecretHolder, name: str) -> str:
    """Return the AEAD associated data that binds an encrypted secret to this object and property.

    The secret then cannot be decrypted for any other object or property.
    """
    match holder:
        case AlertReceiver():
            return alert_associated_data(holder.name, name)
        case FenceDevice():
            return fence_associated_data(holder.name, name)
        case ResourceSpec():
            return resource_associated_data(holder.id, name)


def describe_secret(holder: SecretHolder, name: str) -> str:
    """Describe a secret for messages, without its value."""
    return f"{name} of {_NOUNS[type(holder)][0]} {holder.name}"


def command_to_set_secret(view: ClusterView, holder: SecretHolder, name: str) -> str:
    """Return the CLI command that sets this secret."""
    shown = view.resource_name(holder) if isinstance(holder, ResourceSpec) else holder.name
    return f"quorate {_NOUNS[type(holder)][1]} set {shlex.quote(shown)} --secret-file {name}=FILE"


def with_secrets[H: SecretHolder](holder: H, given: Mapping[str, PropertyValue], change_context: ChangeContext) -> H:
    """Return a copy of `holder` with the secrets in `given` encrypted and set. None removes a secret.

    An unchanged secret keeps its ciphertext, except in a dry run. Otherwise a dry run would reveal whether a guessed
    value is correct. Raises Refused if this node cannot encrypt.
    """
    keys, made = change_context.secret_keys, dict(holder.secrets)
    for name, value in given.items():
        binding = secret_associated_data(holder, name)
        if value is None:
            made.pop(name, None)
        else:
            assert keys is not None, "who makes such a change gives it the keys"
            if change_context.preview or not is_same_secret(made.get(name), value, binding, keys):
                made[name] = _encrypt(keys, value, binding, change_context.audit_id)
    return replace(holder, secrets=made)


def reencrypt[H: SecretHolder](holder: H, old: SecretKeys, new: SecretKeys) -> H:
    """Return the object with every secret value decrypted with `old` and encrypted with the newest key of `new`.

    Raises DecryptionError if a value cannot be decrypted.
    """
    made = {}
    for name, secret in holder.secrets.items():
        binding = secret_associated_data(holder, name)
        made[name] = secret if secret.missing else new.seal(old.open(secret, binding), binding, secret.set_by)
    return replace(holder, secrets=made)


def without_secret_values[H: SecretHolder](holder: H) -> H:
    """Return the object with the names of its secrets, but without their values."""
    return replace(holder, secrets={name: Secret(set_by=secret.set_by) for name, secret in holder.secrets.items()})


def decrypt_resource_secrets(
    view: ClusterView, spec: ResourceSpec, change_context: ChangeContext
) -> dict[str, PropertyValue]:
    """Decrypt a resource's secrets, so that they can be re-encrypted for a duplicate of the resource.

    Raises Refused if this node cannot decrypt one of the values.
    """
    made: dict[str, PropertyValue] = {}
    for name, secret in spec.secrets.items():
        try:
            assert change_context.secret_keys is not None, "who makes such a change gives it the keys"
            made[name] = change_context.secret_keys.open(secret, secret_associated_data(spec, name))
        except DecryptionError as problem:
            secret_name, command = describe_secret(spec, name), command_to_set_secret(view, spec, name)
            raise Refused(
                [error("secret_not_copied", where=spec.name, secret=secret_name, why=problem, command=command)]
            ) from problem
    return made


def missing_secret_warnings(view: ClusterView, before: SecretHolder | None, after: SecretHolder) -> list[Problem]:
    """Warn of each new secret without a value, as objects from the history or from a configuration file can have."""
    return [
        warning(
            "secret_missing",
            where=after.name,
            secret=describe_secret(after, name),
            command=command_to_set_secret(view, after, name),
        )
        for name, secret in after.secrets.items()
        if secret.missing and (before is None or name not in before.secrets)
    ]


def decrypt_secrets(device: AlertReceiver | FenceDevice, keys: SecretKeys) -> dict[str, str]:
    """Return the decrypted secrets of a fence device or alert receiver.

    Raises DecryptionError, which names the parameter that cannot be decrypted.
    """
    made = {}
    for name, secret in device.secrets.items():
        try:
            made[name] = str(keys.open(secret, secret_associated_data(device, name)))
        except DecryptionError as problem:
            raise DecryptionError(f"{describe_secret(device, name)} cannot be read: {problem}") from problem
        if not made[name].isprintable():  # a restored value can contain anything, but a fence agent reads one line
            raise DecryptionError(f"{describe_secret(device, name)} must be one line of text")
    return made


def is_same_secret(current: Secret | None, value: PropertyValue, binding: str, keys: SecretKeys) -> bool:
    """Return True if the secret is already set to this value."""
    try:
        return current is not None and keys.open(current, binding) == value
    except DecryptionError:
        return False


def _encrypt(keys: SecretKeys, value: PropertyValue, binding: str, set_by: str) -> Secret:
    try:
        return keys.seal(value, binding, set_by)
    except DecryptionError as problem:
        raise Refused([error("secret_keys_unusable", where="secrets", why=problem)]) from problem
