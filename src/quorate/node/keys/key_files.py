"""Read and write the files with the keys that all nodes share, and rotate the keys.

Each rotation step is idempotent. After a crash in a step, the node works with a mix of old and new files and repeats
the step. The cryptography library is imported lazily, because it uses 10 MB of memory.
"""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import Final

from quorate.files import key_names
from quorate.model.base import decode, encode, replace
from quorate.model.cluster.nodes import NodeSpec
from quorate.model.security.shared_keys import KeyRotationProgress, NodeKeys, SharedKeys, split_pem_bundle
from quorate.node.config.identity import write_file_atomically
from quorate.node.keys.node_certificate import issue_node_certificate
from quorate.runtime import file_status

ROTATION_STATUS_FILE: Final = "key_progress.json"
PENDING_KEYS_FILE: Final = "coming.json"
INITIAL_ROTATION_STATUS: Final = KeyRotationProgress(number=1, step="done")


def generate_keys(cluster_id: str, number: int) -> SharedKeys:
    """Generate a new set of the keys that all nodes share."""
    import os

    from quorate.adapters import encryption, pki

    short = f"{cluster_id[:8]} {number}"
    nodes, users = pki.create_ca(f"Quorate nodes {short}"), pki.create_ca(f"Quorate users {short}")
    return SharedKeys(
        number=number,
        node_ca=nodes.certificate.decode(),
        node_ca_key=nodes.key.decode(),
        user_ca=users.certificate.decode(),
        user_ca_key=users.key.decode(),
        heartbeat_key=os.urandom(key_names.HEARTBEAT_KEY_BYTES).hex(),
        secret_key=encryption.generate_key().decode(),
    )


def initial_keys(made: SharedKeys) -> NodeKeys:
    """Convert a new cluster's freshly generated keys to the form in which a node stores them."""
    return NodeKeys(
        key_progress=INITIAL_ROTATION_STATUS,
        node_cas=made.node_ca,
        node_ca_key=made.node_ca_key,
        user_cas=made.user_ca,
        user_ca_key=made.user_ca_key,
        heartbeat_keys=made.heartbeat_key,
        secret_keys=made.secret_key,
    )


def key_progress(pki_directory: Path) -> KeyRotationProgress:
    """Read this node's key generation and last completed rotation step. May raise OSError and CorruptData."""
    return decode(
        (pki_directory / ROTATION_STATUS_FILE).read_bytes(),
        KeyRotationProgress,
        str(pki_directory / ROTATION_STATUS_FILE),
    )


def read_keys(directory: Path) -> NodeKeys:
    """Return the shared keys of this node. May raise OSError and CorruptData."""

    def text(name: str) -> str:
        return (directory / name).read_text()

    return NodeKeys(
        key_progress=key_progress(directory),
        node_cas=text(key_names.NODE_CA_CERT_FILE),
        node_ca_key=text(key_names.NODE_CA_KEY_FILE),
        user_cas=text(key_names.USER_CA_CERT_FILE),
        user_ca_key=text(key_names.USER_CA_KEY_FILE),
        heartbeat_keys=(directory / key_names.HEARTBEAT_KEY_FILE).read_bytes().hex(),
        secret_keys=text(key_names.SECRETS_KEY_FILE),
        coming=_read_pending_keys(directory),
    )


def key_file_contents(held: NodeKeys) -> dict[str, bytes]:
    """Return the content of every file with shared keys, by file name."""
    files = {
        # The last step moves the previous CAs from NODE_CA_CERT_FILE to USER_CA_CERT_FILE. If it is interrupted between
        # the two files, NODE_CA_CERT_FILE must still have them.
        key_names.USER_CA_CERT_FILE: held.user_cas.encode(),
        key_names.NODE_CA_CERT_FILE: held.node_cas.encode(),
        key_names.NODE_CA_KEY_FILE: held.node_ca_key.encode(),
        key_names.USER_CA_KEY_FILE: held.user_ca_key.encode(),
        key_names.HEARTBEAT_KEY_FILE: bytes.fromhex(held.heartbeat_keys),
        key_names.SECRETS_KEY_FILE: held.secret_keys.encode(),
    }
    coming = {PENDING_KEYS_FILE: encode(held.coming)} if held.coming is not None else {}
    return {**files, **coming, ROTATION_STATUS_FILE: encode(held.key_progress)}  # written last: it commits the step


def accept_new_keys(held: NodeKeys, new: SharedKeys) -> NodeKeys:
    """Return the key set after step 1 of a key rotation: new keys are trusted, but not used yet."""
    return replace(
        held,
        key_progress=KeyRotationProgress(number=new.number, step="accept"),
        node_cas=_merged_certificates(held.node_cas, new.node_ca),
        user_cas=_merged_certificates(held.user_cas, new.user_ca),
        heartbeat_keys="".join(_without_duplicates([*_heartbeat_keys(held), new.heartbeat_key])),
        secret_keys="".join(_without_duplicates([new.secret_key, *held.secret_keys.splitlines(keepends=True)])),
        coming=new,
    )


def use_new_keys(held: NodeKeys) -> NodeKeys:
    """Return the key set after step 2 of a key rotation: new keys are used, old ones are still trusted."""
    new = held.coming
    if new is None:
        return held
    secret_keys = [line for line in held.secret_keys.splitlines(keepends=True) if line != new.secret_key]
    return NodeKeys(
        key_progress=KeyRotationProgress(number=new.number, step="send"),
        node_cas=_merged_certificates(new.node_ca, held.node_cas),
        node_ca_key=new.node_ca_key,
        user_cas=_merged_certificates(new.user_ca, held.user_cas),
        user_ca_key=new.user_ca_key,
        heartbeat_keys="".join(_without_duplicates([new.heartbeat_key, *_heartbeat_keys(held)])),
        secret_keys="".join([*secret_keys, new.secret_key]),
    )


def reject_old_keys(held: NodeKeys) -> NodeKeys:
    """Return the key set after the last step of a key rotation: the old keys are no longer trusted.

    Secrets encrypted with an old key remain readable. The API also keeps accepting certificates from the old CAs. That
    is safe, because the API checks each client's public key against etcd.
    """
    used, *previous = split_pem_bundle(held.node_cas)
    return replace(
        held,
        key_progress=KeyRotationProgress(number=held.key_progress.number, step="refuse"),
        node_cas=used,
        user_cas=_merged_certificates(held.user_cas, *previous),
        heartbeat_keys=_heartbeat_keys(held)[0],
        coming=None,
    )


def has_matching_ca_keys(held: NodeKeys) -> bool:
    """Return True if both CA private keys in `held` match their CA certificates."""
    from quorate.adapters import pki

    try:
        pki.select_signing_ca(held.node_cas, held.node_ca_key.encode())
        pki.select_signing_ca(held.user_cas, held.user_ca_key.encode())
    except ValueError:
        return False
    return True


def write_keys(directory: Path, held: NodeKeys, own: NodeSpec) -> None:
    """Write the cluster's shared keys to disk, and reissue this node's TLS certificate. May raise OSError."""
    from quorate.adapters import pki

    ca = pki.select_signing_ca(held.node_cas, held.node_ca_key.encode())
    request = pki.create_csr((directory / key_names.NODE_KEY_FILE).read_bytes(), own.name)
    certificate = issue_node_certificate(ca, request, own)
    files = {
        key_names.API_CERT_FILE: certificate + ca.certificate,
        key_names.NODE_CERT_FILE: certificate,
        **key_file_contents(held),
    }
    for name, content in files.items():
        path = directory / name
        if not file_status.exists(path) or path.read_bytes() != content:
            write_file_atomically(path, content, mode=0o644 if name.endswith(".pem") else 0o600)
    if held.coming is None:
        (directory / PENDING_KEYS_FILE).unlink(missing_ok=True)


def _read_pending_keys(directory: Path) -> SharedKeys | None:
    path = directory / PENDING_KEYS_FILE
    return decode(path.read_bytes(), SharedKeys, str(path)) if file_status.exists(path) else None


def _merged_certificates(*bundles: str) -> str:
    return "".join(_without_duplicates(one for bundle in bundles for one in split_pem_bundle(bundle)))


def _heartbeat_keys(held: NodeKeys) -> list[str]:

    size = 2 * key_names.HEARTBEAT_KEY_BYTES
    return [held.heartbeat_keys[at : at + size] for at in range(0, len(held.heartbeat_keys), size)]


def _without_duplicates(values: Iterable[str]) -> list[str]:
    return list(dict.fromkeys(values))
