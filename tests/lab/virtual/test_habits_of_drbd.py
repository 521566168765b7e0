"""What DRBD 8.4 does by itself, on which the type and the fake of the simulation rely."""

from __future__ import annotations

import json
from collections.abc import Iterator

import pytest
from real_nodes.virtual_labs import ON_VIRTUAL_MACHINES, Machines, virtual_machines

pytestmark = ON_VIRTUAL_MACHINES

PREPARATION = """
modprobe -a drbd loop
for n in 0 1; do truncate -s 16M /run/disk$n; losetup /dev/loop$n /run/disk$n; done
printf '#!/bin/sh\\n[ $1 != fence-peer ]\\n' >/root/handler; chmod +x /root/handler
printf /root/handler >/sys/module/drbd/parameters/usermode_helper
"""
"""Two devices on one machine. The handler never lets the primary go on alone."""
PAIR = """
import json, mmap, os, subprocess, threading, time
def sh(words, check=True): subprocess.run(words, shell=True, check=check, capture_output=True)
def ends(n): return f"ipv4:127.0.0.1:{7000 + n} ipv4:127.0.0.1:{7001 - n}"
def connect(n, more=""):
    sh(f"drbdsetup connect r{n} {ends(n)} --connect-int=1 --ping-int=1 --cram-hmac-alg=sha256 --shared-secret=a {more}")
def disconnect(n, how="--force"): sh(f"drbdsetup disconnect {ends(n)} {how}", False)
def until(holds):
    while not holds(): time.sleep(0.01)
def state(): return open("/proc/drbd").read().split(" 0: ")[1].split("\\n")[0]
def in_sync(): until(lambda: "UpToDate/UpToDate" in state())
def up(n):
    sh(f"drbdmeta {n} v08 /dev/loop{n} internal apply-al; drbdsetup new-resource r{n}; drbdsetup new-minor r{n} {n} 0")
    sh(f"drbdsetup attach {n} /dev/loop{n} /dev/loop{n} internal --fencing=resource-and-stonith")
def write(value):
    def run():
        with mmap.mmap(-1, 4096) as block, open(os.open("/dev/drbd0", os.O_RDWR | os.O_DIRECT), "wb", 0) as device:
            block[:1] = value.encode()
            os.pwrite(device.fileno(), block, 900 * 4096)
            acknowledged.append(value)
    (writer := threading.Thread(target=run)).start()
    return writer
def on_standby(flags=os.O_DIRECT):
    with mmap.mmap(-1, 4096) as block, open(os.open("/dev/loop1", flags), "rb", 0) as disk:
        os.preadv(disk.fileno(), [block], 900 * 4096)
        return block[:1].decode().strip("\\0")
def frozen_write():
    sh("nft 'add table ip t; add chain ip t c { type filter hook input priority 0; }; add rule ip t c iif lo drop'")
    writer = write("w")
    until(lambda: " s-" in state() and "WFConnection" in state())
    disconnect(1)
    sh("nft delete table ip t")
    assert not acknowledged
    return writer
acknowledged = []
for n in (0, 1):
    disconnect(n)
    sh(f"drbdsetup resume-io {n}; drbdsetup down r{n}", False)
    sh(f"blkdiscard -zf /dev/loop{n}; drbdmeta --force {n} v08 /dev/loop{n} internal create-md")
    up(n)
sh("drbdsetup primary 0 --force")
connect(0), connect(1), in_sync()
"""


@pytest.fixture(scope="module")
def machine() -> Iterator[Machines]:
    with virtual_machines(1) as made:
        made.run(1, PREPARATION)
        yield made


def outcome(machine: Machines, steps: str, *shown: str) -> object:
    """Take steps with a new pair of devices. Return the acknowledged writes, and the values of `shown`."""
    program = f"{PAIR}{steps}\nprint(json.dumps([acknowledged, {', '.join(shown)}]))"
    return json.loads(machine.run(1, "python3 -", text=program))


def test_primary_goes_on_alone_after_a_plain_disconnect(machine: Machines) -> None:
    assert outcome(machine, 'disconnect(1, ""); write("w").join()', "on_standby()") == [["w"], ""]


def test_primary_goes_on_alone_without_the_disk_of_the_standby(machine: Machines) -> None:
    assert outcome(machine, 'sh("drbdsetup detach 1"); write("w").join()', "on_standby()") == [["w"], ""]


def test_frozen_write_succeeds_although_the_primary_was_taken_from_its_disk(machine: Machines) -> None:
    steps = 'w = frozen_write(); disconnect(0); sh("drbdsetup detach 0 --force; drbdsetup resume-io 0"); w.join()'
    assert outcome(machine, steps, "on_standby()") == [["w"], ""]


def test_frozen_write_succeeds_when_a_restarted_standby_is_refused(machine: Machines) -> None:
    steps = 'w = frozen_write(); sh("drbdsetup down r1"); up(1); connect(1); w.join()'
    assert outcome(machine, steps, "on_standby()") == [["w"], ""]


def test_frozen_write_stays_frozen_if_the_secret_was_replaced(machine: Machines) -> None:
    steps = 'sh(f"drbdsetup net-options {ends(0)} --shared-secret=b"); w = frozen_write(); connect(1)\n'
    steps += 'until(lambda: "StandAlone" in state()); before = [*acknowledged]; sh("drbdsetup resume-io 0"); w.join()'
    assert outcome(machine, steps, "before") == [["w"], []]


def test_write_seems_lost_to_who_has_read_the_standby_in_an_earlier_round(machine: Machines) -> None:
    earlier = 'disconnect(1); w = write("a"); disconnect(0); sh("drbdsetup resume-io 0"); w.join()\n'
    earlier += "connect(0); connect(1); in_sync(); os.posix_fadvise(os.open('/dev/loop1', 0), 0, 0, 4); on_standby(0)\n"
    later = 'disconnect(1); w = write("b"); connect(1); w.join(); in_sync()'
    assert outcome(machine, earlier + later, "on_standby(0)", "on_standby()") == [["a", "b"], "a", "b"]


def test_no_block_is_out_of_sync_after_a_demotion_and_a_forced_disconnect(machine: Machines) -> None:
    """Otherwise each switchover would return to the previous primary."""
    steps = 'write("w").join(); sh("drbdsetup secondary 0"); disconnect(0)'
    out_of_sync = 'open("/proc/drbd").read().split("oos:")[1].split()[0]'
    assert outcome(machine, steps, out_of_sync, "state().split()[0]") == [["w"], "0", "cs:StandAlone"]
