"""Establish that this process may reset its machine, or load a module into its kernel.

A container, a lab machine and a test share their kernel with a host, which a watchdog would reset. So the code that
opens a device or loads a module needs an `OwnKernel`, and only `find_own_kernel` returns one.

The evidence is read below the node's root directory, and all paths come from `OwnKernel.path`. So a test that forges
the evidence in a directory reaches nothing outside of that directory.
"""

from dataclasses import dataclass
from pathlib import Path
from typing import Final

NODE_UNIT: Final = "quorate.service"
_INITIAL_NAMESPACES: Final = {"pid": "pid:[4026531836]", "user": "user:[4026531837]"}
"""The kernel gives these numbers to the namespaces with which it boots, and to no others."""
_NAMESPACES_OF_INIT: Final = ("mnt", "net")


class SharedKernel(Exception):
    """Raised if this node does not have its machine to itself. The message says why."""


@dataclass(frozen=True, slots=True)
class OwnKernel:
    """The proof that this process runs directly on the machine whose root directory is `root`."""

    root: Path
    is_installed: bool
    """True if this process is the main process of the package's unit."""

    def path(self, name: str | Path) -> Path:
        """Return an absolute path of the machine, with its symlinks resolved. Raises SharedKernel if it leads out."""
        found = (self.root / Path(name).relative_to("/")).resolve()
        if not found.is_relative_to(self.root.resolve()):
            raise SharedKernel(f"{name} is outside of this node's root directory")
        return found


def find_own_kernel(root: Path) -> OwnKernel:
    """Return the proof for the node whose root directory is `root`. Raises SharedKernel, also in any doubt."""
    own, init = root / "proc/self", root / "proc/1"
    try:
        wanted = _INITIAL_NAMESPACES | {kind: str((init / "ns" / kind).readlink()) for kind in _NAMESPACES_OF_INIT}
        if any(str((own / "ns" / kind).readlink()) != name for kind, name in wanted.items()):
            raise SharedKernel("it runs in a container, which shares the kernel of its host")
        is_child_of_init = b"\nPPid:\t1\n" in (own / "status").read_bytes()
        cgroups = (own / "cgroup").read_bytes().splitlines()
    except OSError as problem:
        raise SharedKernel("it does not have the machine to itself") from problem
    return OwnKernel(root, is_child_of_init and any(NODE_UNIT.encode() in line.split(b"/") for line in cgroups))
