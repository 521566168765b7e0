"""No name goes away by accident (docs/reference/compatibility.md)."""

from __future__ import annotations

from pages.promised_names import broken, current, promised


def test_every_promised_name_still_exists() -> None:
    assert broken(promised(), current()) == [], (
        "keep the name; or, if the break helps users, write its upgrade step into CHANGELOG.md, and delete the name "
        "from promised_names.json. A field that is stored needs a migration."
    )


def test_loss_of_a_command_or_an_option_is_noticed() -> None:
    now = promised()
    del now["quorate node drain"]
    now["quorate group move"] ^= {"--to", "--towards"}
    assert broken(promised(), now) == ["quorate group move: --to", "quorate node drain"]
