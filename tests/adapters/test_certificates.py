"""The fields of certificates are read strictly."""

from __future__ import annotations

import random
import ssl

import pytest

from quorate.adapters import pki
from quorate.certificates import parse_certificate


def signed_for(*places: str, common_name: str = "node1") -> bytes:
    request = pki.create_csr(pki.generate_key(), common_name)
    certificate = pki.issue_node_certificate(pki.create_ca("authority"), request, common_name, places)
    return ssl.PEM_cert_to_DER_cert(certificate.decode())


def test_public_key_and_expiry_are_those_that_were_signed() -> None:
    request = pki.create_csr(pki.generate_key(), "anna")
    certificate = pki.issue_user_certificate(pki.create_ca("authority"), request, "anna", 2_000_000_000)
    read = parse_certificate(ssl.PEM_cert_to_DER_cert(certificate.decode()))
    assert read.key_hash == pki.csr_key_hash(request)
    assert read.validity_period[1] == "2033-05-18T03:33:20Z"


def test_certificate_is_valid_only_for_its_own_addresses_and_names() -> None:
    read = parse_certificate(signed_for("192.0.2.1", "2001:db8::1", "DB.example.org", "*.web.example.org"))
    assert all(map(read.is_valid_for, ("192.0.2.1", "2001:db8:0::1", "db.example.org", "a.web.example.org")))
    assert not any(map(read.is_valid_for, ("192.0.2.2", "example.org", "web.example.org", "a.b.web.example.org")))


def test_certificate_with_further_bytes_is_refused() -> None:
    with pytest.raises(ValueError, match="not a valid certificate"):
        parse_certificate(signed_for("node1") + b"more")


@pytest.mark.filterwarnings("ignore::cryptography.utils.CryptographyDeprecationWarning")
def test_damaged_certificate_causes_no_error_except_a_refusal() -> None:
    """Any error except a ValueError would end the connection with a traceback."""
    content, chance, refused = signed_for("192.0.2.1", "node1"), random.Random(1), 0
    for _ in range(2000):
        changed = bytearray(content)
        changed[chance.randrange(len(content))] = chance.randrange(256)
        try:
            parse_certificate(bytes(changed))
        except ValueError:
            refused += 1
    assert refused > 200
