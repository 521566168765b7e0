"""Every command reads a file in the same way, however an editor has saved it."""

from __future__ import annotations

import codecs
from pathlib import Path

import pytest
from click.testing import CliRunner
from in_memory.command_line import CommandLine

from quorate.adapters.passwords import verify_password
from quorate.cli.main import main
from quorate.cli.secret_files import read_secret_entries
from quorate.control.execution.secret_values import secret_associated_data
from quorate.model.problems import Refused
from quorate.node.config import settings
from quorate.node.config.paths import FilePaths
from quorate.node.sentinel import sentinel

BOM = codecs.BOM_UTF8
PROGRAM = """
groups:
  app:
    resources:
      site:
        type: generic_application
        properties: {command_line: /bin/sleep 9, user: root}
        secrets: [secret_environment]
"""
READERS = {
    "apply -f FILE": "groups: {web: {}}",
    "diff -f FILE": "{}",
    "config import keepalived FILE": "vrrp_instance a {\nvirtual_ipaddress {\n192.0.2.1/24\n}\n}",
    "config import pacemaker FILE": "<cib><configuration/></cib>",
    "cluster fault-domain set --from-file FILE": '{"domains": []}',
    "user password ann --role viewer --password-file FILE": "correct horse battery",
    "fence create pdu --agent fence_ipdu --node node1=1 --secret-file password=FILE": "hunter2",
    "alert create hook --webhook https://example.org/ --secret-file token=FILE": "abc",
    "resource set site --secret-file secret_environment=FILE": "A=b",
    "cluster backup --to OUT --passphrase-file FILE": "correct horse battery",
}
"""Commands that read a file, each with a content that it accepts."""
MORE_READERS = ("resource type register FILE", "cluster certificate --replace FILE FILE", "node join --token-file FILE")


def words(command: str, file: Path | str, directory: Path) -> list[str]:
    return command.replace("FILE", str(file)).replace("OUT", str(directory / "out.tar")).split()


def saved(line: CommandLine, content: bytes, name: str = "saved.py") -> Path:
    (line.root / name).write_bytes(content)
    return line.root / name


def create_program(line: CommandLine, *more: str) -> None:
    line.run("apply", "-f", str(saved(line, PROGRAM.encode(), "app.yaml")), *more)


def stored_environment(line: CommandLine) -> object:
    (spec,) = (one.record for one in line.world.view.resources.values() if one.record.name == "site")
    name = "secret_environment"
    return line.world.secret_keys.open(spec.secrets[name], secret_associated_data(spec, name))


def test_byte_order_mark_and_line_ends_of_windows_are_no_part_of_the_text(line: CommandLine) -> None:
    create_program(line)
    for command, text in READERS.items():
        file = saved(line, BOM + f"{text}\n".replace("\n", "\r\n").encode())
        assert "feff" not in line.run(*words(command, file, line.root)), command
        assert "feff" not in line.printed[-1], command
    assert verify_password("correct horse battery", line.world.view.passwords["ann"].record.hash)
    assert stored_environment(line) == ["A=b"]
    line.run("alert", "test", "hook")


def test_file_that_is_not_utf_8_is_refused_with_its_name_and_line(line: CommandLine) -> None:
    create_program(line)
    file = saved(line, BOM + "a\r\nb\r\nfür\r\n".encode("latin-1"))
    for command in (*READERS, *MORE_READERS):
        assert f"line 3 of file {file} is not UTF-8" in line.run(*words(command, file, line.root), status=2), command
    for command in READERS:
        environment = {"QUORATE_ROOT": str(line.root)}
        done = CliRunner().invoke(main, words(command, "-", line.root), input=file.read_bytes(), env=environment)
        assert (done.exit_code, "line 3 of standard input is not UTF-8" in done.output) == (2, True), command


def test_file_without_an_end_is_refused(line: CommandLine) -> None:
    create_program(line)
    (endless := line.root / "endless.py").symlink_to("/dev/zero")
    for command in (*READERS, *MORE_READERS):
        assert "[file_too_large]" in line.run(*words(command, endless, line.root), status=2), command


def test_empty_file_is_refused(line: CommandLine) -> None:
    create_program(line)
    for command in (*READERS, *MORE_READERS):
        line.run(*words(command, saved(line, b""), line.root), status=2)


def test_daemon_and_sentinel_read_node_toml_alike(tmp_path: Path) -> None:
    paths = FilePaths(tmp_path)
    paths.settings.parent.mkdir(parents=True)
    paths.settings.write_bytes(BOM + b"api_port = 7777\r\n")
    assert settings.load(paths.settings).api_port == sentinel._read_options(paths)["api_port"] == 7777
    paths.settings.write_bytes(b"api_port = 7777\n# f\xfcr\n")
    with pytest.raises(Refused, match=r"node\.toml.*line 2 is not UTF-8"):
        settings.load(paths.settings)


ENVIRONMENT = """
# keys of the shop
export PW=a$b${HOME}c
TOKEN="two words"  # a comment

HASH='x #y'
PLAIN=a#b=c\\d
EMPTY=
KEY="first
second"
"""


def test_environment_file_means_the_same_to_apply_and_to_resource_set(line: CommandLine) -> None:
    wanted = ["PW=a$b${HOME}c", "TOKEN=two words", "HASH=x #y", "PLAIN=a#b=c\\d", "EMPTY=", "KEY=first\nsecond"]
    option = f"secret_environment={saved(line, ENVIRONMENT.encode())}"
    create_program(line, "--secret-file", f"site/{option}")
    assert stored_environment(line) == wanted
    assert "no change needed" in line.run("resource", "set", "site", "--secret-file", option)


def test_other_lists_of_secrets_keep_every_character(tmp_path: Path) -> None:
    """A repository of backups does not open with a passphrase that has lost its quotation marks."""
    (file := tmp_path / "secrets").write_text('repo1-cipher-pass="a" #b \n\n  \nother=c\n')
    assert read_secret_entries("backup_secrets", str(file)) == ['repo1-cipher-pass="a" #b ', "other=c"]


@pytest.mark.parametrize("wrong", ["hunter2", "PW hunter2", 'PW="hunter2', "=hunter2"])
def test_wrong_line_of_an_environment_file_is_named_but_not_shown(line: CommandLine, wrong: str) -> None:
    create_program(line)
    file = saved(line, f"A=b\n\n{wrong}\n".encode())
    told = line.run("resource", "set", "site", "--secret-file", f"secret_environment={file}", status=2)
    assert f"line 3 of file {file}" in told
    assert "hunter2" not in told


@pytest.mark.slow
@pytest.mark.parametrize("made_with", [BOM, BOM * 2], ids=["mark", "mark as a part of the passphrase"])
def test_backup_opens_with_its_passphrase_with_and_without_a_mark(line: CommandLine, made_with: bytes) -> None:
    """With two marks, one is a part of the passphrase, as the only one was up to 2.0.1."""
    create_program(line, "--secret-file", f"site/secret_environment={saved(line, b'A=old')}")
    backup = str(line.root / "backup.tar")
    line.run("cluster", "backup", "--to", backup, "--passphrase-file", str(saved(line, made_with + b"open sesame\n")))
    restore = ("cluster", "restore", backup, "--yes", "--passphrase-file")
    assert "passphrase_wrong" in line.run(*restore, str(saved(line, b"another\n")), status=2)
    for mark in (b"", BOM):
        line.run("resource", "set", "site", "--secret-file", f"secret_environment={saved(line, b'A=new')}")
        line.run(*restore, str(saved(line, mark + b"open sesame\n")))
        assert stored_environment(line) == ["A=old"]


def test_secret_with_which_no_alert_could_be_sent_is_refused(line: CommandLine) -> None:
    for receiver, secret in {
        "--webhook https://example.org/": "token=schl\u00fcssel",
        "--webhook -": "url=example.org/hunter2",
        "--mail ops@example.org --user ops": "password=hunter2\x1b",
    }.items():
        name, _, value = secret.partition("=")
        option = f"{name}={saved(line, value.encode())}"
        told = line.run("alert", "create", "ops", *receiver.split(), "--secret-file", option, status=2)
        assert ("alert_secret_form" in told, value in told) == (True, False), told
