"""A real node starts from the files of each release, runs its group, and takes changes."""

import shutil
from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from real_nodes.built_packages import execute
from real_nodes.made_labs import group_names, machine_alone, quorate_output, seen_from_here, shown
from real_nodes.under_watch import until

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.needs("procps")]

TIMEOUT_S = 120.0


def extend_certificates(pki):
    """Sign each certificate again with its issuer's key, so that it is valid today. Only the dates change."""
    private = [serialization.load_pem_private_key(path.read_bytes(), None) for path in pki.glob("*-ca.key")]
    files = {path: x509.load_pem_x509_certificates(path.read_bytes()) for path in pki.glob("*.pem")}
    signers = {
        one.subject: key
        for found in files.values()
        for one in found
        for key in private
        if key.public_key() == one.public_key()
    }

    def extended(old):
        now = datetime.now(UTC)
        dates = now - timedelta(days=1), now + timedelta(days=3000)
        new = x509.CertificateBuilder(
            old.issuer, old.subject, old.public_key(), old.serial_number, *dates, list(old.extensions)
        )
        return new.sign(signers[old.issuer], hashes.SHA256()) if old.issuer in signers else old

    for path, found in files.items():
        path.write_bytes(b"".join(extended(one).public_bytes(serialization.Encoding.PEM) for one in found))


def test_node_runs_its_program_with_its_secret_and_takes_changes(release):
    groups = {spec["name"] for key, spec in release.read["keys"].items() if key.startswith("spec/group/")}
    with machine_alone("stored", systemd=False) as lab:
        for part in ("etc/quorate", "var/lib/quorate"):
            shutil.copytree(release.directory / part, seen_from_here(lab, 1, f"/{part}"), dirs_exist_ok=True)
        extend_certificates(seen_from_here(lab, 1) / "pki")
        lab.bootstrap(lambda _: None).run(lab.machine(1))
        until("the program runs", lambda: execute(lab, 1, "pgrep -xf '/bin/sleep infinity'; true"), TIMEOUT_S)
        assert "TOKEN=hush" in execute(lab, 1, "tr '\\0' ' ' </proc/$(pgrep -xf '/bin/sleep infinity')/environ")
        if any(key.startswith("checkpoint/") for key in release.read["keys"]):
            assert execute(lab, 1, "cat /var/lib/frozen/state") == "count=7\n"
        if "spec/node/2" not in release.read["keys"]:  # the level rises only while all nodes are up
            quorate_output(lab, 1, "cluster", "upgrade-level")
        quorate_output(lab, 1, "group", "create", "new")
        assert group_names(shown(lab, "group", "list")) == groups | {"new"}
