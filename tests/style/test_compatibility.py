"""No name goes away that a release has promised (docs/reference/compatibility.md)."""

from __future__ import annotations

from pages.promised_names import broken, current, promised, renamed


def test_every_promised_name_still_exists() -> None:
    assert broken(renamed(promised()), current()) == [], "keep the old name, or add it to model/old_names.py"


def test_loss_of_a_command_or_an_option_is_noticed() -> None:
    now = promised()
    del now["quorate node drain"]
    now["quorate group move"] ^= {"--to", "--towards"}
    assert broken(promised(), now) == ["quorate group move: --to", "quorate node drain"]
