"""Which change of its version etcd survives, and which version the refusal names."""

from __future__ import annotations

import pytest

from quorate.model.quorum.etcd_versions import EtcdVersions, check_etcd_upgrade


@pytest.mark.parametrize(
    ("data", "members", "offered", "install"),
    [
        ("3.4", "3.4.23 3.4.23", "3.4.45", None),
        ("3.4", "3.4.23 3.4.23", "3.5.16", None),
        ("3.4", "3.5.30 3.4.23", "3.4.23", None),  # a way back, as long as one member has the previous series
        ("3.4", "3.4.23 3.4.23", "3.6.14", "3.5.26 or a later 3.5"),
        ("3.4", "3.5.30 3.5.30", "3.6.14", "3.5.26 or a later 3.5"),  # a witness host still runs 3.4
        ("3.5", "3.5.16 3.5.16", "3.4.23", "3.5.26 or a later 3.5"),
        ("3.5", "3.5.30 3.5.30", "3.5.16", None),
        ("3.5", "3.5.30 3.5.25", "3.6.14", "3.5.26 or a later 3.5"),
        ("3.5", "3.5.26 3.6.14", "3.6.14", None),
        ("3.6", "3.6.10 3.6.14", "3.7.0", "3.6.11 or a later 3.6"),
        ("3.6", "3.6.11 3.6.14", "3.7.0", None),
        ("3.7", "3.7.1", "3.6.14", "3.7"),
        ("3.7", "3.7.1", "4.0.0", "3.8"),
        ("", "", "3.6.14", None),
        ("3.4", "3.4.23", "", None),
    ],
)
def test_step_is_allowed_or_names_the_version_to_install(
    data: str, members: str, offered: str, install: str | None
) -> None:
    known = EtcdVersions(data=data, members={f"n{number}": one for number, one in enumerate(members.split())})
    step = check_etcd_upgrade(known, offered)
    assert (step.install if step is not None else None) == install
