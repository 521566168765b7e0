"""The rule for what is secret, and the mask that hides secrets in texts and in output."""

from __future__ import annotations

import json
import random
import shlex
from base64 import b64encode, urlsafe_b64encode
from urllib.parse import quote, quote_plus

import pytest

from quorate.model.security.secret_mask import MaskedStream, SecretMask, decode_complete_lines
from quorate.model.security.secret_rule import URL_PASSWORD_LABEL, is_secret_name, secrets_in_text, substrings_to_mask


def test_names_of_secrets_are_told_from_names_of_their_files() -> None:
    secret = "passwd test_pass monpassword secret API_TOKEN apikey community hexadecimal_kg MYSQL_PWD client-secret sig"
    plain = "password_script key_file keyfile bypass port_hairpin smb_passdb_backend max_tokens password_encryption"
    assert [name for name in secret.split() if not is_secret_name(name)] == []
    assert [name for name in plain.split() if is_secret_name(name)] == []


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("vers=3,username=a,password=hush,ro", [("password", "hush")]),
        ("serve --db-password='two words'", [("db-password", "two words")]),
        ("username=files%hush,ro", [("the password in username", "hush")]),
        ("user=%i https://example.org/?user=anna%40example.org", []),
        ("DSN=password=hush", [("password", "hush")]),
        ("DB=postgres://app:p@ss@db:5432/x", [(URL_PASSWORD_LABEL, "p@ss")]),
        ("https://example.org:8443/a@b?token=hush&x=1", [("token", "hush")]),
        ("credentials=/etc/smb password=$PASSWORD use_password=true ssh://anna@server password=", []),
    ],
)
def test_secrets_are_found_in_options_and_addresses(text: str, found: list[tuple[str, str]]) -> None:
    assert list(secrets_in_text(text)) == found


def test_each_part_of_a_secret_is_hidden_alone() -> None:
    entries = ["API_TOKEN=value", "DB=postgres://app:p%40ss@db/x", "HOOK=https://chat.example/T0/B1/xyz", "K=one\ntwo2"]
    mask = SecretMask(substrings_to_mask(entries, has_names=True))
    assert mask.mask("API_TOKEN=value value p%40ss p@ss /T0/B1/xyz two2") == "API_TOKEN=*** *** *** *** /*** ***"


def test_short_secret_is_hidden_as_a_word_and_one_character_with_its_name() -> None:
    mask = SecretMask(substrings_to_mask(["PIN=123", "DEBUG=1", "EMPTY="], has_names=True))
    assert mask.mask("pin 123, port 41234, code 1, DEBUG=1") == "pin ***, port 41234, code 1, ***"


def test_secret_is_hidden_in_the_forms_that_libraries_print() -> None:
    secret = "k9?>  it's/\"ü\\>>?zq"
    mask, data = SecretMask(substrings_to_mask(secret)), secret.encode()
    for form in (quote(secret), quote(secret, safe=""), quote_plus(secret), " ".join(secret.split())):
        assert mask.mask(form) == "***"
    for form in (repr(secret), json.dumps(secret), shlex.quote(secret)):
        assert mask.mask(form)[1:-1] == "***"
    for user in (b"", b"a:", b"abc:", b"ab:"):
        for encode in (b64encode, urlsafe_b64encode):
            assert len(mask.mask(encode(user + data).decode())) <= len(b64encode(user) + b"***")


@pytest.mark.parametrize("limit", range(5, 25))
def test_cut_neither_shows_a_piece_of_a_secret_nor_confirms_a_guess(limit: int) -> None:
    mask, other = SecretMask(["CORRECT HORSE"]), SecretMask(["another secret"])
    assert mask.mask_and_truncate("sent CORRECT HORSE today", limit).islower()
    data = b"one\nsent CORRECT HORSE today\ntwo"
    assert decode_complete_lines(data[:limit], limit) == "one\n…"
    assert decode_complete_lines(data[-limit:], limit, keep_tail=True) == "…two"
    for guess in ("sent CORRECT… today", "sent …HORSE today", "sent CORRECT HORS? today"):
        assert mask.mask_and_truncate(guess, limit) == other.mask_and_truncate(guess, limit)


def test_output_is_the_same_however_it_is_divided() -> None:
    chance = random.Random(1)
    for _ in range(3000):
        mask = SecretMask("".join(chance.choices("ab-", k=chance.randint(2, 6))) for _ in range(3))
        text = "".join(chance.choices("aab-\n", k=30))
        stream, cuts = MaskedStream(mask), sorted(chance.choices(range(31), k=chance.randint(1, 20)))
        pieces = [stream.feed(text[a:b].encode()) for a, b in zip([0, *cuts], [*cuts, 30], strict=True)]
        shown = b"".join((*pieces, stream.feed(b"", is_last=True))).decode()
        assert shown == mask.mask(text)
        assert not any(part in shown for part in mask.parts if len(part) >= 4)


def test_whole_lines_are_never_held_back() -> None:
    stream = MaskedStream(SecretMask(["correct-horse"]))
    assert [stream.feed(data) for data in (b"all correct\n", b"is corr", b"ect\n")] == [
        b"all correct\n",
        b"is ",
        b"correct\n",
    ]
