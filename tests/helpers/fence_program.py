"""A fence agent for tests: a real program that uses the protocol of the fence-agents family.

Its plugs are files in the directory given by `directory`, with the content `on` or `off`. Parameter `how` causes an
error:

- `fail`: the device does not respond.
- `hang`: the agent hangs, with a child process.
- `slow`: the action `off` lasts until the file `continue` exists, but at most a minute.
- `echo`: it prints its parameters.
- `encode`: it prints a password as libraries log it.
- `flood`: it prints 32 MiB.
- `far`: it prints a password, then many spaces and `the end`. The limit of 64 KiB from the end cuts the password.
"""

from __future__ import annotations

import sys
from pathlib import Path

TEXT = """#!{python}
import pathlib, subprocess, sys, time
given = dict(line.rstrip("\\n").split("=", 1) for line in sys.stdin if "=" in line)
folder = pathlib.Path(given["folder"])
with (folder / "calls").open("a") as calls:
    print(given.get("action"), given.get("plug", "-"), len(sys.argv), file=calls)
match given.get("how"):
    case "fail":
        print("device does not answer")
        sys.exit(1)
    case "hang":
        child = subprocess.Popen(["sleep", "600"])
        (folder / "child").write_text(str(child.pid))
        time.sleep(600)
    case "slow" if given["action"] == "off":
        for _ in range(600):
            if not (folder / "continue").exists():
                time.sleep(0.1)
    case "echo":
        print(given)
        sys.exit(1)
    case "flood":
        for _ in range(32):
            print("x" * (1 << 20))
        print("the end")
        sys.exit(1)
    case "encode":
        from base64 import b64encode
        from urllib.parse import quote, quote_plus
        print("GET /off?password=" + quote(given["passwd"]), "GET /off?password=" + quote_plus(given["passwd"]))
        print("Authorization: Basic " + b64encode(given["passwd"].encode()).decode())
        print("Authorization: Basic " + b64encode(b"root:" + given["passwd"].encode()).decode())
        sys.exit(1)
    case "far":
        print(given["passwd"] + "\\nthe end".rjust((1 << 16) - 5), end="")
        sys.exit(1)
if given["action"] == "monitor":
    sys.exit(0)
plug = folder / given["plug"]
if not plug.exists():
    print("no such plug")
    sys.exit(1)
if given["action"] == "status":
    sys.exit(0 if plug.read_text() == "on" else 2)
if given["action"] == plug.read_text() == "off":
    print("Success: Already OFF")
plug.write_text("off" if given["action"] == "off" else "on")
"""


def install(directory: Path, name: str = "fence_ipdu") -> str:
    """Write the program into a directory. Return its name, which by default is that of an agent that counts."""
    directory.mkdir(parents=True, exist_ok=True)
    program = directory / name
    program.write_text(TEXT.replace("{python}", sys.executable))
    program.chmod(0o755)
    return name
