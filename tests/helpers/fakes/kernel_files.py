"""A directory with the files through which a node sees its kernel. Its watchdog devices are regular files."""

import json
from pathlib import Path

HOST_NAMESPACES = {"pid": 4026531836, "user": 4026531837, "mnt": 4026531841, "net": 4026531840}
RELEASE = "6.1.0-test"
MODPROBE = """#!/bin/sh
echo "$@" >>{root}/modprobe.calls
[ ! -e {root}/modprobe.fails ] || exit 1
mkdir -p {root}/sys/class/watchdog/watchdog7
cd {root}/sys/class/watchdog/watchdog7
echo Software Watchdog >identity
echo inactive >state
: >{root}/dev/watchdog7
"""


class KernelFiles:
    """At first, it shows an installed node on a machine that has no watchdog, but can load softdog."""

    def __init__(self, root):
        self.root = root
        for process in ("self", "1"):
            for kind, number in HOST_NAMESPACES.items():
                self.set_namespace(process, kind, number)
        self.write("proc/self/status", "Name:\tpython\nPPid:\t1\nUid:\t0\n")
        self.write("proc/self/cgroup", "0::/system.slice/quorate.service/node\n")
        self.write("proc/sys/kernel/osrelease", RELEASE)
        self.write(f"lib/modules/{RELEASE}/kernel/drivers/watchdog/softdog.ko.xz", "")
        self.write("sbin/modprobe", MODPROBE.format(root=root)).chmod(0o755)
        for directory in ("dev", "run/quorate", "var/lib/quorate"):
            (root / directory).mkdir(parents=True)

    def write(self, name, text) -> Path:
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def set_namespace(self, process, kind, number):
        link = self.root / "proc" / process / "ns" / kind
        link.parent.mkdir(parents=True, exist_ok=True)
        link.unlink(missing_ok=True)
        link.symlink_to(f"{kind}:[{number}]")

    def add_watchdog(self, number=0, **attributes):
        usual = {"identity": "iTCO_wdt", "state": "inactive", "nowayout": "0", "options": "0x8180", "dev": "247:0"}
        for name, value in (usual | attributes).items():
            self.write(f"sys/class/watchdog/watchdog{number}/{name}", f"{value}\n")
        self.write(f"dev/watchdog{number}", "")

    def add_ipmi(self, **parameters):
        for name, value in ({"action": "reset", "nowayout": "N"} | parameters).items():
            self.write(f"sys/module/ipmi_watchdog/parameters/{name}", f"{value}\n")
        self.write("dev/watchdog", "")

    def devices(self):
        """Return the state of each device that was ever armed."""
        texts = {f"/dev/{path.name}": path.read_text() for path in (self.root / "dev").iterdir()}
        return {name: json.loads(text) for name, text in texts.items() if text}

    def armed(self):
        return [name for name, state in self.devices().items() if state["armed"]]

    def modprobe_calls(self):
        calls = self.root / "modprobe.calls"
        return calls.read_text().splitlines() if calls.exists() else []
