"""Lists the methods of the Python client, and the operations that code names."""

from __future__ import annotations

import ast
import inspect
import textwrap
from collections.abc import Callable
from typing import Any

from quorate.client import Cluster
from quorate.client.modes import Methods


def subjects_of(cluster: Methods[Any]) -> dict[str, Methods[Any]]:
    """Return the client and its parts, by the prefix of their methods, such as `groups.`."""
    return {"": cluster} | {f"{name}.": one for name, one in vars(cluster).items() if isinstance(one, Methods)}


def own_methods(subject: Methods[Any]) -> dict[str, Callable[..., Any]]:
    """Return the public methods of an object, in the order of the source."""
    names = (name for kind in reversed(type(subject).__mro__) for name in vars(kind) if name[0] != "_")
    return {name: getattr(subject, name) for name in names if inspect.isfunction(getattr(type(subject), name))}


def methods_of(cluster: Methods[Any] | None = None) -> dict[str, Callable[..., Any]]:
    """Return all methods of a client, by names such as `groups.move`."""
    subjects = subjects_of(cluster or Cluster(()))
    return {prefix + name: one for prefix, subject in subjects.items() for name, one in own_methods(subject).items()}


def named_operations(tree: ast.AST) -> set[str]:
    """Return the names of the constants of `schema.api` that code uses."""
    found = (one for one in ast.walk(tree) if isinstance(one, ast.Attribute) and one.attr.isupper())
    return {one.attr for one in found if isinstance(one.value, ast.Name) and one.value.id == "api"}


def source_tree(defined: Callable[..., Any]) -> ast.Module:
    """Parse the source of a class or function."""
    return ast.parse(textwrap.dedent(inspect.getsource(defined)))
