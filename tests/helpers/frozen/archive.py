"""Packs and unpacks the frozen data of a release, and reads its etcd data directory with a real etcd.

An archive has the files of node1 below `etc` and `var`, `backup.tar`, the files that types keep beside their data,
`store.json` with the keys that etcd had, and `read.json` with what the release itself read from all that.
"""

import base64
import io
import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
import time
from compression import zstd
from pathlib import Path

import httpx2
from free_ports import free_port

from quorate.adapters.etcd.member_config import find_binary

RELEASES = sorted((Path(__file__).parents[2] / "stored/releases").iterdir())
PASSPHRASE = "hush-ünï"
PASSWORD = "correct horse battery"
ETCD_TIMEOUT_S = 120.0


def pack(directory, target):
    def anonymous(member):
        return member.replace(uid=0, gid=0, uname="", gname="", mtime=0, deep=False)

    plain = io.BytesIO()
    with tarfile.open(fileobj=plain, mode="w") as archive:
        archive.add(directory, ".", filter=anonymous)
    target.write_bytes(zstd.compress(plain.getvalue(), level=19))


def unpack(release, directory):
    with tarfile.open(release / "data.tar.zst") as archive:
        archive.extractall(directory, filter="data")
    return directory


def keys_in_etcd(directory):
    """Start etcd on a copy of the node's data directory. Return its keys, with their values in base64."""
    (data,) = directory.glob("var/lib/quorate/store/*/member/wal")
    client, peer = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
    with tempfile.TemporaryDirectory() as copy, Path(copy, "log").open("w+") as log:
        shutil.copytree(data.parent, f"{copy}/data/member")
        urls = ("--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer)
        # The WAL names earlier members. This option removes them, so that etcd connects to nobody.
        words = (find_binary(os.environ), "--data-dir", f"{copy}/data", "--force-new-cluster", *urls)
        with subprocess.Popen(words, stderr=log) as etcd:
            try:
                found = _all_keys(client, etcd)
            finally:
                etcd.kill()
        assert found, Path(log.name).read_text()[-3000:]
    return {base64.b64decode(one["key"]).decode().split("/", 3)[3]: one.get("value", "") for one in found}


def _all_keys(url, etcd):
    deadline_s = time.monotonic() + ETCD_TIMEOUT_S
    everything = dict.fromkeys(("key", "range_end"), base64.b64encode(b"\0").decode())
    while etcd.poll() is None and time.monotonic() < deadline_s:
        try:
            response = httpx2.post(f"{url}/v3/kv/range", json=everything, timeout=10, trust_env=False)
            return response.raise_for_status().json()["kvs"]
        except httpx2.HTTPError:
            time.sleep(0.1)
    return None


if __name__ == "__main__":
    verb, work, *rest = sys.argv[1:]
    if verb == "dump":
        Path(work, "store.json").write_text(json.dumps(keys_in_etcd(Path(work))))
    else:
        pack(Path(work), Path(*rest))
