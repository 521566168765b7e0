"""No value makes the check of a property slow. Only CPU time counts, so a busy machine does not fail this test."""

from __future__ import annotations

import time

import pytest
from hostile_texts import hostile_texts
from in_every_process.loop_watch import slowdown

from quorate.model.resources.properties import (
    PropertyDefinition,
    PropertyForm,
    PropertyKind,
    check_property_value,
    parse_property_value,
)

LONGEST = 32_768
CPU_TIMEOUT_S = 0.4


@pytest.mark.slow
@pytest.mark.no_cover
@pytest.mark.parametrize("form", PropertyForm)
def test_every_form_checks_hostile_values_quickly(form: PropertyForm) -> None:
    text, texts = (
        PropertyDefinition(name="p", kind=kind, words="", form=form)
        for kind in (PropertyKind.STRING, PropertyKind.STRINGS)
    )
    for value in (*hostile_texts(LONGEST), *hostile_texts(1 << 20)):
        began_s = time.thread_time()
        check_property_value(text, parse_property_value(text, value), "p")
        assert time.thread_time() - began_s < CPU_TIMEOUT_S * slowdown(), (len(value), value[:20])
    if form not in {PropertyForm.ANY, PropertyForm.ENVIRONMENT}:
        too_long = (
            *check_property_value(text, "/" * (LONGEST + 1), "p"),
            *check_property_value(texts, ["/"] * LONGEST, "p"),
        )
        assert [problem.code for problem in too_long] == ["property_too_long"] * 2
