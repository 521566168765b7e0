"""List and revoke tokens: no machine joins with a revoked token, and a secret is never shown again."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner
from in_memory.command_line import CommandLine

from quorate.cli.main import main
from quorate.control.execution.executor import execute_with_snapshot, new_change_context
from quorate.control.nodes.join import check_token, enroll_node, token_key
from quorate.model import keys
from quorate.model.base import decode, encode
from quorate.model.cluster.enrolment import EnrolmentRequest, TokenRecord
from quorate.model.cluster.versions import MIN_COMPATIBLE_RELEASE, PROTOCOL_RELEASE
from quorate.model.problems import Refused
from quorate.model.records import Put
from quorate.model.security.shared_keys import KeyRotation
from quorate.wire.join_token import decode_token, secret_hash


def listed(line: CommandLine) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = json.loads(line.run("token", "list", "--json"))["tokens"]
    return found


def use(line: CommandLine, word: str, **values: object) -> None:
    """Write into the record of a token, as a join does."""
    secret = decode_token(word).secret
    key = keys.TOKEN + secret_hash(secret)
    (item,) = line.do(line.world.store.read(keys=(key,))).items
    fields = {**json.loads(item.value), **values}
    record = decode(json.dumps(fields).encode(), TokenRecord, key)
    line.do(line.world.store.commit((), (Put(key, encode(record)),)))


def test_tokens_are_listed_without_their_secrets(line: CommandLine) -> None:
    assert listed(line) == []
    word = line.run("token", "create", "--quiet").strip()
    made = json.loads(line.run("token", "create", "--witness", "--valid-for", "2h", "--json"))
    shown = {token["id"]: token for token in listed(line)}
    assert {token["state"] for token in shown.values()} == {"open"}
    assert shown[made["id"]]["use"] == "witness"
    plain = line.run("token", "list") + line.run("token", "list", "--json")
    for each in (word, made["token"]):
        assert each not in plain
        assert decode_token(each).secret.hex() not in plain


def test_machine_cannot_join_with_a_revoked_token(line: CommandLine) -> None:
    word = line.run("token", "create", "--quiet").strip()
    (token,) = listed(line)
    assert "revoked" in line.run("token", "revoke", token["id"][:6], "--reason", "sent to the wrong person")
    (after,) = listed(line)
    assert (after["state"], bool(after["revoked_at"])) == ("revoked", True)
    assert "revoke token" in line.run("history", "list")
    assert json.loads(line.run("token", "revoke", token["id"], "--json"))["changed"] is False
    key = token_key(decode_token(word).secret.hex())
    stored = line.do(line.world.store.read(keys=(key,))).get(key)
    with pytest.raises(Refused) as caught:
        check_token(line.world.view, stored, "node", "a-hash")
    assert "revoked at" in caught.value.problems[0].what


def test_used_or_unknown_token_cannot_be_revoked(line: CommandLine) -> None:
    assert "[name_unknown at token]" in line.run("token", "revoke", "abc", status=2)
    word = line.run("token", "create", "--quiet").strip()
    use(line, word, used_by="somebody", used_at="2026-11-22T12:00:00Z", node=2)
    (token,) = listed(line)
    assert (token["state"], token["node"]) == ("used", "node2")
    refused = line.run("token", "revoke", token["id"], status=2)
    assert "[token_used at token]" in refused
    assert "quorate node evict node2" in refused
    assert "existing names: " in line.run("token", "revoke", "zz", status=2)
    use(line, word, node=9)  # this node was evicted, so its token lets nobody join
    assert "no change needed" in line.run("token", "revoke", token["id"])


def test_revoke_is_refused_if_several_tokens_match_the_id(line: CommandLine) -> None:
    for ending in "01":
        line.do(line.world.store.commit((), (Put(keys.TOKEN + "ab" + ending * 62, b"{"),)))
    assert "[token_ambiguous at token]" in line.run("token", "revoke", "ab", status=2)


def test_expired_and_damaged_tokens_are_listed_with_their_state(line: CommandLine) -> None:
    word = line.run("token", "create", "--quiet").strip()
    use(line, word, expires_s=1)
    line.do(line.world.store.commit((), (Put(keys.TOKEN + "f" * 64, b"{"),)))
    assert {token["state"] for token in listed(line)} == {"expired", "damaged"}
    assert "[token_damaged at token]" in line.run("token", "revoke", "f" * 12, status=2)


@pytest.mark.parametrize("command", [("node", "join", "--node-name", "n4"), ("witness", "join", "--address", "::1")])
def test_token_is_read_from_standard_input_or_a_file(tmp_path: Path, command: tuple[str, ...]) -> None:
    """All users of a machine can see command lines, and an unused token gives access to the whole cluster."""
    mistyped = "a" * 24 + "\n"
    (tmp_path / "token").write_text(mistyped)

    def refused(*words: str, typed: str = "") -> str:
        result = CliRunner().invoke(main, (*command, *words), input=typed, env={"QUORATE_ROOT": str(tmp_path)})
        assert result.exit_code == 2, result.output
        return result.output

    assert "its checksum does not match" in refused("-", typed=mistyped)
    assert "its checksum does not match" in refused("--token-file", str(tmp_path / "token"))
    assert "the first line of standard input is empty" in refused("-")
    assert "give the token once" in refused()
    assert "give the token once" in refused("word", "--token-file", str(tmp_path / "token"))


def test_token_is_outdated_after_the_shared_keys_were_replaced(line: CommandLine) -> None:
    """The token names a certificate authority that the nodes no longer have."""
    line.run("token", "create", "--quiet")
    line.do(line.world.put((keys.KEY_ROTATION, KeyRotation(number=2, step="done"))))
    line.run("token", "create", "--quiet")
    assert sorted(token["state"] for token in listed(line)) == ["open", "outdated"]


def test_repeated_request_to_join_gets_no_keys_that_were_made_after_the_token(line: CommandLine) -> None:
    """The node that handled the request knows it, and may have been evicted since. The response contains all keys."""
    secret = decode_token(line.run("token", "create", "--quiet").strip()).secret.hex()
    key, world = token_key(secret), line.world
    request = EnrolmentRequest(
        secret=secret,
        version="",
        release=PROTOCOL_RELEASE,
        lowest_release=MIN_COMPATIBLE_RELEASE,
        name="node4",
        certificate_request="",
        networks={"a": "127.0.1.4/24", "b": "127.0.2.4/24"},
    )

    def join() -> int:
        joining = execute_with_snapshot(
            world,
            (key,),
            lambda view, read, context: enroll_node(view, request, read.get(key), "a-hash", context),
            new_change_context(world, "machine", "join"),
        )
        return line.do(joining).node.node

    assert join() == join() == 4, "a machine asks again if the answer was lost"
    line.do(world.put((keys.KEY_ROTATION, KeyRotation(number=2))))
    with pytest.raises(Refused, match="already used"):
        join()


def test_nobody_can_join_with_an_outdated_token(line: CommandLine) -> None:
    """The evicted machine can have made the token, and can send any request."""
    word = line.run("token", "create", "--quiet").strip()
    key = token_key(decode_token(word).secret.hex())
    stored = line.do(line.world.store.read(keys=(key,))).get(key)
    check_token(line.world.view, stored, "node", "a-hash")
    line.do(line.world.put((keys.KEY_ROTATION, KeyRotation(number=2))))
    with pytest.raises(Refused) as caught:
        check_token(line.world.view, stored, "node", "a-hash")
    assert [problem.code for problem in caught.value.problems] == ["token_older_than_keys"]
