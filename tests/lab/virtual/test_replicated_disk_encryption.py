"""The blocks of a Replicated Disk travel only encrypted, and with keys that were never used before."""

import re
from collections.abc import Iterator

import pytest
from real_nodes.captures import captured
from real_nodes.replicated_disks import FAILURES, WrittenDisk, check_nothing_in_clear, written_disk
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES

from quorate.lab.plan import SWITCH_MACHINE_NAME

pytestmark = ON_VIRTUAL_MACHINES

SKIP_SEQUENCE_NUMBERS = """
import socket, struct, sys
target, spi = socket.inet_aton(sys.argv[1]), bytes.fromhex(sys.argv[2])
counters = struct.pack("=2H6I512x", 540, 23, 128, 2**32 - 5000, 0, 0, 0, 4096)
body = struct.pack("=16s4sHB25x", target, spi, socket.AF_INET, 50) + counters
kernel = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, 6)
kernel.send(struct.pack("=IHH8x", 16 + len(body), 30, 0x105) + body)
sys.exit(struct.unpack_from("=i", kernel.recv(9999), 16)[0])
"""
"""Lets an association send its next packet with the number 2**32 - 4999 (XFRM_MSG_NEWAE)."""


@pytest.fixture(scope="module")
def disk() -> Iterator[WrittenDisk]:
    with written_disk() as made:
        yield made


def keys_of(disk, number) -> set[str]:
    return set(re.findall(r"aead \S+ 0x(\w{72}) 128", disk.machines.run(number, "ip xfrm state")))


def test_blocks_are_encrypted_and_no_log_has_a_key(disk) -> None:
    primary = disk.until_protected()

    with captured(disk.lab, SWITCH_MACHINE_NAME) as packets:
        disk.until_writing(primary)

    check_nothing_in_clear(packets)
    keys = keys_of(disk, 1)
    assert (len(keys), keys_of(disk, 2)) == (2, keys)
    logs = disk.machines.run(primary, "journalctl; find /var/log/quorate -type f -exec cat {} +")
    assert not [key for key in keys if key[:32] in logs]


def test_connection_outlasts_the_end_of_32_bit_sequence_numbers(disk) -> None:
    machines, primary = disk.machines, disk.until_protected()
    target = machines.run(primary, "cat /run/quorate/drbd/minor-0/addresses").split(":")[-2]
    (spi,) = re.findall(r"spi 0x(\w{8})", machines.run(primary, f"ip xfrm state list dst {target}"))
    keys, connections = keys_of(disk, primary), machines.run(primary, "dmesg | grep -c 'conn('")

    machines.run(primary, f"python3 -IS - {target} {spi}", text=SKIP_SEQUENCE_NUMBERS)
    machines.run(primary, "for n in 1 2; do dd if=/dev/zero of=/srv/data/big bs=1M count=4 conv=fsync; done")
    machines.run(primary, "rm /srv/data/big; sync")

    assert re.search(r"seq-hi 0x1\b", machines.run(3 - primary, f"ip xfrm state list dst {target}"))
    assert (keys_of(disk, primary), machines.run(primary, "dmesg | grep -c 'conn('")) == (keys, connections)


def test_keys_that_the_kernel_has_lost_are_not_installed_again(disk) -> None:
    primary = disk.until_protected()
    before = keys_of(disk, primary)

    disk.machines.run(primary, "ip xfrm state flush")

    disk.machines.until("both nodes have keys", lambda: keys_of(disk, 1) == keys_of(disk, 2) != set())
    assert not before & keys_of(disk, primary)
    assert disk.check_nothing_lost()


def test_firewall_that_drops_esp_is_named_and_nothing_travels_in_clear(disk) -> None:
    machines, primary = disk.machines, disk.until_protected()
    rules = "add table ip wall; add chain ip wall in { type filter hook input priority 0; }"

    with captured(disk.lab, SWITCH_MACHINE_NAME) as packets:
        machines.run(3 - primary, f"nft '{rules}; add rule ip wall in ip protocol esp drop'")
        machines.until(
            "the status names ESP",
            lambda: "ESP (IP protocol 50)" in " ".join(machines.try_quorate("status").stdout.split()),
            every_s=3.0,
        )
        assert disk.is_alone(primary)
        machines.run(3 - primary, "nft delete table ip wall")
        assert disk.check_nothing_lost()

    check_nothing_in_clear(packets)


def test_keys_are_new_after_a_reboot(disk) -> None:
    primary = disk.until_protected()
    before = keys_of(disk, primary)

    with captured(disk.lab, SWITCH_MACHINE_NAME) as packets:
        FAILURES["power of the standby"](disk, primary)
        assert disk.check_nothing_lost()

    check_nothing_in_clear(packets)
    assert not before & keys_of(disk, primary)
