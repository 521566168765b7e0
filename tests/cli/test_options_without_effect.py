"""A command refuses an option that would have no effect together with the other options."""

from __future__ import annotations

import pytest
from click.testing import CliRunner

from quorate.cli.main import main


@pytest.mark.parametrize(
    ("words", "option"),
    [
        ("cluster backup --check FILE --reason x", "--reason"),
        ("cluster backup --check FILE --passphrase", "--passphrase"),
        ("cluster backup --check FILE --passphrase-file FILE", "--passphrase-file"),
        ("cluster backup --to FILE --passphrase --passphrase-file FILE", "--passphrase"),
        ("group maintenance web --off --for 2h", "--for"),
        ("token create --quiet --json", "--json"),
    ],
)
def test_option_that_has_no_effect_is_refused(words: str, option: str) -> None:
    told = CliRunner().invoke(main, words.split())
    assert told.exit_code == 2
    assert f"{option} has no effect with" in told.output
