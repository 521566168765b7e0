"""Choose the options of `virsh migrate`, so that the memory of a guest never travels in clear.

By default, QEMU sends the memory over a plain connection of its own, whatever the address of libvirt says.
"""

from typing import Final

from quorate.model.text.shell_words import split_words

_ENCRYPTED_SCHEMES: Final = ("qemu", "qemu+tls", "qemu+ssh", "qemu+libssh", "qemu+libssh2")
"""Without a transport, libvirt uses TLS."""
_OPTIONS_WITHOUT_TUNNEL: Final = (
    *("--parallel", "--postcopy", "--copy-storage-all", "--copy-storage-inc", "--zerocopy", "--direct"),
    *("--migrateuri", "--listen-address", "--disks-port", "--disks-uri"),
)
"""libvirt refuses these in a tunnelled migration."""


def migration_options(given: str) -> tuple[str, ...]:
    """Return all options for `virsh migrate`, which refuses an option that is repeated."""
    words = split_words(given)
    needed = ("--live", "--suspend", *(() if "--tls" in words else ("--p2p", "--tunnelled")))
    return *needed, *(word for word in words if word not in needed)


def unencrypted_migration_error(migrate_to: str, given: str) -> str:
    """Return why a migration to this address with these options cannot be encrypted, or "" if it is."""
    try:
        names = [word.partition("=")[0] for word in split_words(given)]
    except ValueError as problem:
        return f"migration_options cannot be read: {problem}"
    if "--tls" in names:
        return ""
    if (scheme := migrate_to.partition(":")[0].lower()) not in _ENCRYPTED_SCHEMES:
        return f"{scheme} does not encrypt; use qemu+ssh or qemu+tls in migrate_to, or add --tls to migration_options"
    if option := next((name for name in names if name in _OPTIONS_WITHOUT_TUNNEL), ""):
        return f"{option} needs a connection beside that of libvirt; remove it from migration_options, or add --tls"
    return ""
