"""Each built-in type, and each how-to page that adds a service, has a client that writes through faults."""

import re
from pathlib import Path

from histories.services import SERVICES, SHOWN_ELSEWHERE

from quorate.resources import BUILT_IN_TYPES, TYPE_FACTORY_BY_PREFIX

ROOT = Path(__file__).parents[2]
ADDS_A_SERVICE = re.compile(r"^ *(\$ )?(sudo )?quorate (add|resource create|resource checkpoints --add) ", re.MULTILINE)


def test_each_type_and_each_recipe_has_a_scenario():
    pages = {page.name for page in ROOT.glob("docs/howto/*.md") if ADDS_A_SERVICE.search(page.read_text())}
    covered = {name for names in (*(one.covers for one in SERVICES), *SHOWN_ELSEWHERE.values()) for name in names}
    assert covered == {*BUILT_IN_TYPES, *TYPE_FACTORY_BY_PREFIX, *pages}, "correct tests/helpers/histories/services.py"


def test_scenarios_in_other_tests_exist():
    for file, name in (test.split("::") for test in SHOWN_ELSEWHERE):
        assert f"\ndef {name}(" in (ROOT / "tests/lab" / file).read_text()
