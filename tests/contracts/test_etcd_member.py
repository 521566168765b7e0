"""The options with which a member of etcd starts, and the search for the binary."""

from __future__ import annotations

from pathlib import Path

import pytest

from quorate.adapters.etcd.member_config import (
    BUNDLED_BINARY,
    ETCD_BINARY_ENV_VAR,
    EtcdBinaryNotFound,
    MemberSettings,
    MemberTls,
    etcd_argv,
    find_binary,
)
from quorate.model.base import replace

SETTINGS = MemberSettings(
    name="n1",
    data_dir=Path("/data/n1"),
    client="[fd00::1]:7402",
    peer="[fd00::1]:7403",
    initial_cluster=(("n1", "[fd00::1]:7403"), ("n2", "[fd00::2]:7403")),
    token="cluster",
)


def flags(settings: MemberSettings, version: str = "3.4.23") -> dict[str, str]:
    return dict(flag.removeprefix("--").split("=", 1) for flag in etcd_argv(settings, BUNDLED_BINARY, version)[1:])


def test_etcd_without_experimental_flags_gets_their_new_names() -> None:
    settings = replace(SETTINGS, peers_from_anywhere=True)
    old, new = flags(settings, "3.6.14"), flags(settings, "3.7.0")
    assert old == flags(settings) == flags(settings, "")
    assert all(flag.startswith("experimental-") for flag in old.keys() - new.keys())
    assert {flag: new[flag] for flag in new.keys() - old.keys()} == {
        "feature-gates": "InitialCorruptCheck=true",
        "watch-progress-notify-interval": "400ms",
        "peer-skip-client-san-verification": "true",
    }


def test_member_addresses_become_https_urls_only_with_certificates() -> None:
    plain = flags(SETTINGS)
    assert plain["listen-client-urls"] == "http://[fd00::1]:7402"
    assert plain["initial-cluster"] == "n1=http://[fd00::1]:7403,n2=http://[fd00::2]:7403"
    assert not any("cert" in flag for flag in plain)
    secret = flags(replace(SETTINGS, tls=MemberTls(Path("/c"), Path("/k"), Path("/a"))))
    assert secret["advertise-client-urls"] == "https://[fd00::1]:7402"
    assert secret["client-cert-auth"] == secret["peer-client-cert-auth"] == "true"
    assert (secret["cert-file"], secret["peer-key-file"], secret["peer-trusted-ca-file"]) == ("/c", "/k", "/a")


def test_timings_and_state_of_a_member_become_options_of_etcd() -> None:
    passed = flags(replace(SETTINGS, heartbeat_ms=10, election_ms=90, state="existing"))
    assert (passed["heartbeat-interval"], passed["election-timeout"]) == ("10", "90")
    assert passed["initial-cluster-state"] == "existing"
    assert passed["max-txn-ops"] == "2048"


def test_member_settings_that_etcd_would_refuse_are_refused_earlier() -> None:
    with pytest.raises(ValueError, match="heartbeats"):
        replace(SETTINGS, heartbeat_ms=100, election_ms=400)
    with pytest.raises(ValueError, match="initial cluster"):
        replace(SETTINGS, name="n3")


def test_configured_etcd_binary_is_preferred_and_a_missing_one_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Without root, the set-up unpacks etcd to where a package has its own.
    monkeypatch.setattr(f"{find_binary.__module__}.BUNDLED_BINARY", tmp_path / "bundled")
    for name in ("etcd", "other"):
        (tmp_path / name).write_text("#!/bin/sh\n")
        (tmp_path / name).chmod(0o755)
    path = {"PATH": str(tmp_path)}
    assert find_binary(path) == tmp_path / "etcd"
    assert find_binary({**path, ETCD_BINARY_ENV_VAR: str(tmp_path / "other")}) == tmp_path / "other"
    with pytest.raises(EtcdBinaryNotFound, match="install etcd"):
        find_binary({**path, ETCD_BINARY_ENV_VAR: str(tmp_path / "none")})
