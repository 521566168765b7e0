"""Follow the references between configured objects that `model.kinds` declares."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import assert_never

from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import Value, with_fields
from quorate.model.kinds import KINDS, Reference, Specs, kind_of, kind_of_key, name_of

Target = tuple[str, bool, str]
"""What a reference points at: the kind, whether it goes by name, and the id or the name in lower case."""


def target_of(reference: Reference, value: str) -> Target:
    """Return the target that one value of a reference stands for."""
    return reference.to, reference.by_name, value.casefold() if reference.by_name else value


def targets_of(spec: Value) -> tuple[Target, Target]:
    """Return the two targets that stand for an object: its id, and its name."""
    kind = kind_of(spec)
    return (kind.name, False, kind.id_of(spec)), (kind.name, True, name_of(spec).casefold())


def referrers(view: ClusterView, targets: Collection[Target], wanted: Specs) -> Iterator[tuple[str, Value, Reference]]:
    """Yield the key, the record and the field of each object that refers to one of `targets`.

    The records in `wanted` take the place of the stored ones.
    """
    forms = {target[:2] for target in targets}
    for kind in KINDS:
        if references := [one for one in kind.references if (one.to, one.by_name) in forms]:
            specs = {**view.specs(kind), **{key: spec for key, spec in wanted.items() if kind_of_key(key) is kind}}
            for key, spec in specs.items():
                for one in references:
                    if spec is not None and any(target_of(one, value) in targets for value in one.targets(spec)):
                        yield key, spec, one


def followed_changes(
    view: ClusterView, wanted: Specs, renamed: Mapping[Target, str] = {}, *, force: bool = False
) -> dict[str, Value]:
    """Return the new records of the objects that refer to something that `wanted` renames or deletes.

    All references in `wanted` use the present names. `renamed` has the new names of things without a record of their
    own. With `force`, a reference that would refuse the deletion of its target is removed.
    """
    names, deleted = dict(renamed), set[Target]()
    for key, after in wanted.items():
        if (before := view.spec(key)) is not None and after is None:
            deleted.update(targets_of(before))
        elif before is not None and after is not None and name_of(before) != name_of(after):
            names[targets_of(before)[1]] = name_of(after)
    changed = dict[str, Value]()
    for key, spec, reference in referrers(view, names.keys() | deleted, wanted):
        before = changed.get(key, spec)
        if (after := _followed(before, reference, names, deleted, force=force)) != before:
            changed[key] = after
    return changed


def _followed(
    spec: Value, reference: Reference, names: Mapping[Target, str], deleted: Collection[Target], *, force: bool
) -> Value:
    lost = {value for value in reference.targets(spec) if target_of(reference, value) in deleted}
    match reference.on_delete:
        case "remove_clause":
            clauses = tuple(clause for clause in getattr(spec, reference.field) if lost.isdisjoint(clause))
            return with_fields(spec, {reference.field: clauses})
        case "remove_unless_last":
            stays = len(lost) == len(reference.targets(spec))
        case "refuse":
            stays = not force
        case "keep" | "remove":
            stays = reference.on_delete == "keep"
        case _ as unreachable:
            assert_never(unreachable)
    return reference.translated(
        spec, lambda value: None if value in lost and not stays else names.get(target_of(reference, value), value)
    )
