"""The options with which a virtual machine migrates. tests/lab/test_virtual_machines.py captures the packets."""

import pytest

from quorate.resources.live_migration import migration_options, unencrypted_migration_error


@pytest.mark.parametrize(
    ("given", "options"),
    [
        ("", "--live --suspend --p2p --tunnelled"),
        ("--tunnelled --p2p --live --timeout 9", "--live --suspend --p2p --tunnelled --timeout 9"),
        ("--tls --parallel", "--live --suspend --tls --parallel"),
    ],
)
def test_memory_goes_through_the_connection_of_libvirt_unless_qemu_uses_tls(given, options) -> None:
    assert migration_options(given) == tuple(options.split())


@pytest.mark.parametrize(
    ("address", "given", "error"),
    [
        ("qemu+ssh://{node}/system", "--auto-converge", ""),
        ("qemu://{node}/system", "", ""),
        ("qemu+tcp://{node}/system", "--tls --parallel", ""),
        ("qemu+tcp://{node}/system", "--p2p --tunnelled", "qemu+tcp does not encrypt"),
        ("qemu+ssh://{node}/system", "--migrateuri=tcp://a", "--migrateuri needs a connection"),
        ("qemu+ssh://{node}/system", "--dname 'a", "migration_options cannot be read"),
    ],
)
def test_migration_that_would_be_in_clear_is_refused(address, given, error) -> None:
    assert unencrypted_migration_error(address, given)[: len(error) or None] == error
