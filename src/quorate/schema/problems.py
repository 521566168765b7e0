"""The error response of the API."""

from __future__ import annotations

from quorate.model.base import Value
from quorate.model.problems import Problem


class ProblemDocument(Value, frozen=True, kw_only=True):
    """The body of every error response of the API: a list of problems."""

    problems: tuple[Problem, ...]
    """Everything that is wrong with the request, not only the first problem."""
