"""How the kit for types (`quorate resource type check`) runs each built-in type and each family of types.

A test compares `CASES` with the tables `BUILT_IN_TYPES` and `TYPE_FACTORY_BY_PREFIX`, so a new type cannot be left out.
"""

from __future__ import annotations

import contextlib
import subprocess
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from quorate.lab import backends
from quorate.lab.cluster import Lab
from quorate.lab.plan import SHARED_MOUNT_POINT, Machine
from quorate.lab.type_check.replicas import ClientCommands
from quorate.model.resources.properties import PropertyValue
from quorate.resources import find_manifest


@dataclass(frozen=True, kw_only=True)
class Case:
    """A resource with which a type is checked."""

    member: str = ""
    """For a family: the rest of the name of one of its types."""
    properties: Mapping[str, PropertyValue] = field(default_factory=dict)
    options: tuple[str, ...] = ()
    """More options of `resource create`."""
    in_memory: bool = False
    """True if the type reaches its node only through facilities whose fakes can respond to it."""
    preparation: str = ""
    """Shell commands that prepare the machine of `--lab`."""
    clients: ClientCommands | None = None
    """For a replicated type: how clients write and read."""


DISK: Final = f"{SHARED_MOUNT_POINT}/disk"
"""A link to a loop device with an empty disk, which the test provides."""
MOUNTED_DISK: Final = f"mkfs.ext4 -q {DISK}; mkdir /run/disk; mount {DISK} /run/disk; mkdir /run/disk/files"

SCRIPT: Final = """cat >/run/service <<'END'
#!/bin/sh
case $1 in
  start) start-stop-daemon --start --oknodo --background --make-pidfile --pidfile /run/pid --exec /bin/sleep -- 9999
    until "$0" status; do :; done ;;
  stop) start-stop-daemon --stop --oknodo --retry 5 --remove-pidfile --pidfile /run/pid --exec /bin/sleep ;;
  status) start-stop-daemon --status --pidfile /run/pid --exec /bin/sleep ;;
esac
END
chmod 755 /run/service"""

IMAGE: Final = """mkdir -p /run/image/bin /etc/containers; cp /bin/busybox /run/image/bin/sleep
printf '[storage]\\ndriver="vfs"\\nrunroot="/run/podman"\\ngraphroot="/run/images"\\n' >/etc/containers/storage.conf
mount --make-rshared /
cat >/run/own-crun <<'END'
#!/bin/sh
exec unshare --mount sh -c 'mount -t cgroup2 none /sys/fs/cgroup && exec /usr/bin/crun "$@"' crun "$@"
END
chmod 755 /run/own-crun; printf '[engine.runtimes]\\ncrun=["/run/own-crun"]\\n' >/etc/containers/containers.conf
tar --create --directory /run/image . | podman import --quiet - localhost/box:1"""
"""crun refuses cgroups of version 1 beside version 2, so it gets a view with version 2 alone."""

GUEST: Final = """cat >/run/guest.xml <<END
<domain type="qemu"><name>guest</name><memory unit="MiB">32</memory><os><type arch="x86_64">hvm</type></os></domain>
END"""

PSQL: Final = "psql -h $ADDRESS -U postgres -XAtqc"
POSTGRESQL_CLIENTS: Final = ClientCommands(
    write=f'{PSQL} "CREATE TABLE IF NOT EXISTS written (number int PRIMARY KEY); INSERT INTO written VALUES ($NUMBER)"',
    read=f'{PSQL} "SELECT number FROM written"',
)
REDIS: Final = "redis-cli -e -h $ADDRESS"
PASSWORD: Final = "hush"


def _redis_clients(command: str) -> ClientCommands:
    return ClientCommands(write=f"{command} sadd written $NUMBER", read=f"{command} smembers written")


REDIS_DIRECTORY: Final = "/var/lib/quorate/redis"
DIRECTORY_FOR_REDIS: Final = (
    f"chmod 755 /var/lib/quorate; install -d -o redis {REDIS_DIRECTORY}; sync -f {REDIS_DIRECTORY}"
)
REDIS_FOR_AGENT: Final = f"""
mkdir -p {REDIS_DIRECTORY}/data
cd {REDIS_DIRECTORY}
printf 'port 6379\\nbind *\\nprotected-mode no\\nappendonly yes\\ndir {REDIS_DIRECTORY}/data\\n' > redis.conf
chmod 755 /var/lib/quorate
chown -R redis {REDIS_DIRECTORY}/data
sync --file-system {REDIS_DIRECTORY}
printf '10.77.1.%s\\n' '1 node1' '2 node2' '3 node3' > /etc/hosts
printf '%s: files\\n' hosts passwd group > /etc/nsswitch.conf # no name server answers on these machines
"""

LIBVIRT: Final = """
echo libvirt-qemu:x:64055:64055::/:/bin/false >> /etc/passwd
echo libvirt-qemu:x:64055: >> /etc/group
echo "$2" >> /etc/hosts
mkdir -p /etc/libvirt /run/libvirt
cat > /etc/libvirt/qemu.conf <<END
user = "root"
group = "root"
swtpm_user = "root"
swtpm_group = "root"
security_driver = "none"
stdio_handler = "file"
cgroup_controllers = []
namespaces = []
remember_owner = 0
END
cat > /etc/libvirt/libvirtd.conf <<END
listen_tls = 0
listen_tcp = 1
auth_tcp = "none"
host_uuid = "4c2b3c1e-0000-4000-8000-00000000000$1"
END
setsid libvirtd --listen > /run/libvirtd.log 2>&1 &
until virsh --connect qemu:///system list > /dev/null 2>&1; do sleep 0.1; done
"""
"""Configures and starts libvirt on node $1. $2 contains the addresses of the nodes."""

CASES: Final = {
    # tests/lab/test_routed_addresses.py has a cloud.
    "cloud_address": Case(
        properties={"provider": "command", "address": "192.0.2.7", "command_line": "/bin/true", "start_wait_ms": 1000}
    ),
    "probe_port": Case(properties={"port": 61000}),
    # Podman's own mounts stay after a kill (docs/howto/containers.md). With vfs and this option, it makes none.
    "container": Case(
        properties={
            "image": "localhost/box:1",
            "command": "/bin/sleep 9999",
            "stop_grace_s": 0,
            "options": "--tmpfs /dev/shm",
        },
        preparation=IMAGE,
    ),
    "file_system": Case(
        properties={"device": DISK, "mount_point": "/run/data"}, in_memory=True, preparation=f"mkfs.ext4 -q {DISK}"
    ),
    "generic_application": Case(properties={"command_line": "/bin/sleep 9999", "user": "nobody"}, in_memory=True),
    "generic_script": Case(properties={"script": "/run/service", "user": "root"}, in_memory=True, preparation=SCRIPT),
    "ip_address": Case(properties={"address": "10.77.9.120", "prefix_length": 24}, in_memory=True),
    # Without logical volumes, because the kernel of a test machine may have no device mapper.
    "lvm_volume_group": Case(properties={"volume_group": "kit"}, preparation=f"vgcreate kit $(realpath {DISK})"),
    # No DNS server responds. tests/resource_host/test_network_names.py has a real one.
    "network_name": Case(
        properties={"name": "a.test", "address": "192.0.2.7", "server": "127.0.0.1", "key_name": "k", "key": "a2V5"}
    ),
    "nfs_share": Case(
        properties={"directory": "/run/disk/files", "clients": ["127.0.0.0/8"]}, preparation=MOUNTED_DISK
    ),
    "samba_share": Case(
        properties={"directory": "/run/disk/files", "share_name": "files", "guests": True}, preparation=MOUNTED_DISK
    ),
    "scheduled_job": Case(properties={"schedule": "0 0 29 2 *", "command_line": "/bin/true", "user": "nobody"}),
    "virtual_machine": Case(
        properties={"domain": "guest", "definition": "/run/guest.xml", "stop_grace_s": 0},
        preparation=f"{GUEST}\nset -- 1 ''\n{LIBVIRT}",
    ),
    "postgresql": Case(
        properties={"access": "host all all all trust", "data_directory": "/var/lib/quorate/database/data"},
        clients=POSTGRESQL_CLIENTS,
    ),
    "redis": Case(
        properties={"password": PASSWORD, "data_directory": f"{REDIS_DIRECTORY}/data"},
        preparation=DIRECTORY_FOR_REDIS,
        clients=_redis_clients(f"env REDISCLI_AUTH={PASSWORD} {REDIS}"),
    ),
    "systemd:": Case(
        member="kit",
        in_memory=True,
        preparation="printf '[Service]\\nExecStart=/bin/sleep 9999\\n' >/etc/systemd/system/kit.service",
    ),
    "ocf:": Case(
        member="heartbeat:anything",
        properties={"binfile": "/bin/sleep", "cmdline_options": "9999", "user": "kit"},
        # The agent starts a login shell, and the kit kills it. Root's shell would read the developer's own profile:
        # a killed `pyenv init` leaves a lock, for which each later login waits a minute.
        preparation="useradd --no-log-init --home-dir / --shell /bin/sh kit",
    ),
    "ocf-replicated:": Case(
        member="heartbeat:redis",
        properties={"config": f"{REDIS_DIRECTORY}/redis.conf"},
        # A power loss can leave zeros in an append-only file. The agent does not remove them, so Redis would not start.
        preparation=REDIS_FOR_AGENT.replace("appendonly yes", "appendonly no"),
        options=("--set", "disposable_data=true"),
        clients=_redis_clients(REDIS),
    ),
}
"""The case of each name in `BUILT_IN_TYPES` and `TYPE_FACTORY_BY_PREFIX`."""

BY_TYPE: Final = {name + case.member: case for name, case in CASES.items()}
"""The same cases, by the full name of their type."""


@contextlib.contextmanager
def empty_disk(image: Path) -> Iterator[str]:
    """Offer a loop device with an empty disk."""
    with image.open("wb") as file:
        file.truncate(32 << 20)
    device = subprocess.run(("losetup", "--find", "--show", image), check=True, capture_output=True, text=True)
    try:
        yield device.stdout.strip()
    finally:
        subprocess.run(("losetup", "--detach", device.stdout.strip()), check=True)


def prepare(lab: Lab, machine: Machine, commands: str) -> None:
    """Run the preparation of a case on a machine."""
    done = backends.run(lab.backend, machine, ("sh", "-ec", commands), timeout_s=120.0, capture=True)
    assert done.returncode == 0, done.stderr


def options_of(name: str, directory: Path) -> list[str]:
    """Return the options that set the properties of a case."""
    options = list(BY_TYPE[name].options)
    for key, value in BY_TYPE[name].properties.items():
        definition = find_manifest(name).find(key)
        assert definition is not None
        text = ",".join(map(str, value)) if isinstance(value, list) else value
        if definition.secret:
            (directory / key).write_text(str(value))
        options += ("--secret-file", f"{key}={directory / key}") if definition.secret else ("--set", f"{key}={text}")
    return options
