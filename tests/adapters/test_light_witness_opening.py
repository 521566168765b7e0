"""A light witness is opened with an address and a credentials file; errors in the file are reported."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from quorate.adapters.pki import create_ca
from quorate.adapters.quorum_storage.light_witnesses import open_light_witness
from quorate.adapters.quorum_storage.witness_credentials import ObjectStoreCredentials, read_credentials
from quorate.adapters.quorum_storage.witness_objects import ObjectStoreWitness
from quorate.adapters.quorum_storage.witness_share import FileShareWitness
from quorate.model.problems import Problem, Refused

BOTH_KINDS = """
[s3]
access_key_id = "id"
secret_access_key = "secret"

[azure]
account_key = "a2V5"
"""


@pytest.fixture
def path(tmp_path: Path) -> Path:
    return write(tmp_path / "light-witness.toml", BOTH_KINDS)


def write(path: Path, content: str) -> Path:
    path.touch(mode=0o600)
    path.write_text(content)
    return path


def problems(path: Path) -> list[Problem]:
    with pytest.raises(Refused) as caught:
        read_credentials(path, "s3")
    return list(caught.value.problems)


def codes(path: Path) -> list[str]:
    found = problems(path)
    assert all(problem.remedy and problem.where == str(path) for problem in found)
    return [problem.code for problem in found]


def test_each_kind_of_light_witness_reads_its_own_credentials(path: Path) -> None:
    assert read_credentials(path, "s3") == ObjectStoreCredentials(access_key_id="id", secret_access_key="secret")
    assert read_credentials(path, "azure") == ObjectStoreCredentials(account_key="a2V5")


@pytest.mark.parametrize("content", ["", "[s3]\n", "# the machine has a role of its own\n"])
def test_credentials_are_empty_if_the_file_names_none(path: Path, content: str) -> None:
    assert read_credentials(write(path, content), "s3") == ObjectStoreCredentials()


def test_credentials_include_the_certificates_of_the_named_ca_file(path: Path) -> None:
    authority = path.with_name("authority.pem")
    authority.write_bytes(certificate := create_ca("a store").certificate)
    write(path, f'[s3]\nca_file = "{authority}"')
    assert read_credentials(path, "s3") == ObjectStoreCredentials(ca=certificate)


def test_secret_key_is_not_shown_in_the_text_form_of_credentials() -> None:
    assert "hunter2" not in repr(ObjectStoreCredentials(secret_access_key="hunter2"))


def test_missing_credentials_file_is_reported(tmp_path: Path) -> None:
    assert codes(tmp_path / "nowhere.toml") == ["light_credentials_missing"]


@pytest.mark.parametrize("mode", [0o640, 0o604, 0o620, 0o602, 0o644, 0o666, 0o610])
def test_credentials_file_is_refused_if_other_users_have_any_right_to_it(path: Path, mode: int) -> None:
    path.chmod(mode)
    (problem,) = problems(path)
    assert problem.code == "light_credentials_open"
    assert f"{mode:04o}" in problem.what
    assert f"chmod 600 {path}" in problem.remedy


@pytest.mark.parametrize("mode", [0o600, 0o400])
def test_credentials_file_is_read_if_only_its_owner_has_access(path: Path, mode: int) -> None:
    path.chmod(mode)
    assert read_credentials(path, "azure").account_key == "a2V5"


@pytest.mark.root
def test_credentials_file_of_another_owner_is_refused(path: Path) -> None:
    os.chown(path, 65534, 65534)
    assert codes(path) == ["light_credentials_owner"]


def test_directory_or_pipe_instead_of_a_credentials_file_is_reported(tmp_path: Path) -> None:
    directory = tmp_path / "folder.toml"
    directory.mkdir(mode=0o700)
    assert codes(directory) == ["light_credentials_not_a_file"]
    pipe = tmp_path / "pipe.toml"
    os.mkfifo(pipe, 0o600)
    assert codes(pipe) == ["light_credentials_not_a_file"]
    assert codes(tmp_path / "folder.toml" / "below" / "it") == ["light_credentials_missing"]


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        ("[s3", ["light_credentials_not_toml"]),
        pytest.param(f"s3 = {'9' * 5000}", ["light_credentials_not_toml"], id="long number"),
        pytest.param(f"s3 = {'[' * 3000}", ["light_credentials_not_toml"], id="many levels"),
        ("s3 = 1", ["light_credentials_not_a_table"]),
        ("[s4]\naccess_key_id = 'x'", ["light_credentials_unknown"]),
        (
            "[s3]\naccess_key_id = 'x'\nsecret_acess_key = 'y'",
            ["light_credentials_unknown", "light_credentials_incomplete"],
        ),
        ("[s3]\naccess_key_id = 'x'", ["light_credentials_incomplete"]),
        ("[s3]\naccess_key_id = 1\nsecret_access_key = ' '", ["light_credentials_empty", "light_credentials_empty"]),
        ("[azure]\naccount_key = 'a2V5'\nsas_token = 'sv=1&sig=y%3D'", ["light_credentials_ambiguous"]),
        ("[s3]\naccess_key_id = 'a b'\nsecret_access_key = 'ä b'", ["light_credentials_form"]),
        ("[s3]\naccess_key_id = \"a\\nb\"\nsecret_access_key = 'x'", ["light_credentials_form"]),
        ("[azure]\naccount_key = 'hunter2'", ["light_credentials_form"]),
        ("[azure]\nsas_token = 'hunter2'", ["light_credentials_form"]),
        ("[azure]\nsas_token = 'sv=1&sig=a b'", ["light_credentials_form"]),
        ("[s3]\nca_file = '/nowhere/authority.pem'", ["light_credentials_ca_unreadable"]),
        ("[s3]\nca_file = '/dev/null'", ["light_credentials_ca"]),
        (
            "[other]\n[s3]\nsecret_access_key = 'x'\n[azure]\nkey = 'y'",
            ["light_credentials_unknown", "light_credentials_incomplete", "light_credentials_unknown"],
        ),
    ],
)
def test_all_errors_of_a_credentials_file_are_reported_together(path: Path, content: str, expected: list[str]) -> None:
    assert codes(write(path, content)) == expected


def test_error_about_an_unknown_key_suggests_the_nearest_known_key(path: Path) -> None:
    found = problems(write(path, "[s3]\naccess_key_id = 'x'\nsecret_acess_key = 'hunter2'"))
    assert found[0].remedy == "did you mean secret_access_key?"
    assert "hunter2" not in repr(found)


@pytest.mark.parametrize(
    "content", ["[s3]\nsecret_access_key = hunter2", "hunter2", "[s3]\nsecret_access_key = 'hunter2"]
)
def test_error_about_invalid_toml_does_not_repeat_the_secret(path: Path, content: str) -> None:
    assert "hunter2" not in repr(problems(write(path, content)))


def test_credentials_file_that_is_not_utf_8_is_reported(path: Path) -> None:
    path.write_bytes(b"[s3]\naccess_key_id = '\xe4'")
    assert codes(path) == ["light_credentials_not_utf8"]
    assert problems(path)[0].what.startswith(f"line 2 of {path} ")


def test_credentials_file_can_begin_with_a_byte_order_mark(path: Path) -> None:
    assert read_credentials(write(path, f"\ufeff{BOTH_KINDS}"), "s3").access_key_id == "id"


def test_light_witness_opens_for_share_s3_and_azure(path: Path, tmp_path: Path) -> None:
    nowhere = tmp_path / "nowhere.toml"
    assert isinstance(open_light_witness("share", "/mnt", "c-1", credentials=nowhere, timeout_s=1.0), FileShareWitness)
    address = "s3://witnesses?region=eu-central-1"
    assert isinstance(open_light_witness("s3", address, "c-1", credentials=path, timeout_s=1.0), ObjectStoreWitness)
    address = "azure://witnesses?account=contoso"
    assert isinstance(open_light_witness("azure", address, "c-1", credentials=path, timeout_s=1.0), ObjectStoreWitness)


def test_errors_of_address_and_credentials_are_reported_together(tmp_path: Path) -> None:
    with pytest.raises(Refused) as caught:
        open_light_witness("s3", "s3://W", "c-1", credentials=tmp_path / "nowhere.toml", timeout_s=1.0)
    assert [p.code for p in caught.value.problems] == [
        "light_address_bucket",
        "light_address_region_missing",
        "light_credentials_missing",
    ]


def test_importing_the_light_witnesses_does_not_load_the_object_store_library() -> None:
    program = "import quorate.adapters.quorum_storage.light_witnesses, sys; print('obstore' in sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], check=True, capture_output=True, text=True)
    assert done.stdout == "False\n"
