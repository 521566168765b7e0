"""Warn if a change stores a password as plaintext in an ordinary value, which every viewer can read.

Every transaction passes through this check, whatever its command and kind of object.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TypeVar

from quorate.control.execution.change import ChangeResult, Transaction
from quorate.control.execution.specs import cached_spec_dict, flatten_spec, spec_class_of, spec_name, spec_to_dict
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import Value, decode, replace
from quorate.model.problems import MAX_REPORTED_PROBLEMS, Problem, warning
from quorate.model.records import Put
from quorate.model.security.secret_rule import secrets_in_text

A = TypeVar("A", bound=Value)


def with_plaintext_warnings(view: ClusterView, change: Transaction[A]) -> Transaction[A]:
    """Return the transaction with a warning for each new value that seems to contain a secret."""
    result = change.result
    if not isinstance(result, ChangeResult):
        return change
    found = [problem for write in change.writes if isinstance(write, Put) for problem in _warnings(view, write)]
    if not found:
        return change
    return replace(change, result=replace(result, warnings=(*result.warnings, *found[:MAX_REPORTED_PROBLEMS])))


def _warnings(view: ClusterView, write: Put) -> Iterator[Problem]:
    kind = spec_class_of(write.key)
    if kind is None or not (b"=" in write.value or b"@" in write.value):
        return
    record = spec_to_dict(decode(write.value, kind[1], write.key))
    before, name = flatten_spec(write.key, cached_spec_dict(view, write.key)), spec_name(write.key, None, record)
    for field, value in flatten_spec(write.key, record).items():
        if value != before.get(field):
            texts = [one for one in (value if isinstance(value, list) else [value]) if isinstance(one, str)]
            for secret in dict.fromkeys(secret for text in texts for secret, _ in secrets_in_text(text)):
                setting = field.rpartition(".")[2]
                yield warning("secret_in_value", where=field, setting=setting, name=name, secret=secret)
