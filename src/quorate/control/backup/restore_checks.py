"""Check the objects of a backup by the rules of every other change.

A backup is untrusted input: its author can put any record into it. Custom resource types contain third-party code, so
they are loaded only for a real restore, never for a dry run.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Mapping, Sequence

from quorate.control.backup.restore_contents import BackupContents, read_contents, with_location
from quorate.control.backup.restore_mapping import map_to_cluster
from quorate.control.backup.secrets import restore_secrets
from quorate.control.execution.change import ChangeContext
from quorate.control.execution.resource_types import TypeCatalogue
from quorate.control.planner import Step, plan, with_specs
from quorate.control.rules.resource_types import is_built_in
from quorate.core.view.cluster_view import ClusterView
from quorate.model import keys
from quorate.model.backup.archive import Backup
from quorate.model.base import Value, replace
from quorate.model.cluster.nodes import ClusterSpec, NodeSpec
from quorate.model.cluster.versions import PROTOCOL_RELEASE
from quorate.model.kinds import NODE, RESOURCE, RESOURCE_TYPE, key_of, kind_of
from quorate.model.problems import Problem, Severity, error, has_errors, warning
from quorate.model.resources.resource_type import Manifest
from quorate.model.resources.units import unit_name_of_type
from quorate.ports.secret_keys import SecretKeys


class BackupTypes:
    """The resource types of a backup's resources. They are all loaded at the start, so make this in a thread.

    Without `loads_code`, the custom types in the backup are not loaded, and only installed types are known.
    """

    def __init__(self, wanted: BackupContents, types: TypeCatalogue, *, loads_code: bool) -> None:
        code, installed = {spec.name: spec.code for spec in wanted.of(RESOURCE_TYPE)}, types.names()
        self.why_unusable, self.read_code, self.violation = types.why_unusable, types.read_code, types.violation
        self.names, self.search = types.names, types.search
        used = {spec.type for spec in wanted.of(RESOURCE)}
        self._found: dict[str, Manifest | str | None] = {
            name: types.find(name) for name in used & {*installed} - {*code}
        }
        self._found |= {name: types.find(name.casefold()) for name in code if is_built_in(types, name)}
        self.unloaded = sorted(name for name in used - self._found.keys() if not unit_name_of_type(name))
        for name in used - self._found.keys() if loads_code else ():
            self._found[name] = types.read_code(name, code[name]) if name in code else types.find(name)

    def find(self, type_name: str) -> Manifest | None:
        """Return the manifest of a type that the backup uses, or None if it is unusable or was not loaded."""
        found = self._found.get(type_name)
        return found if isinstance(found, Manifest) else None


def validate_backup(backup: Backup, types: TypeCatalogue, release: int = PROTOCOL_RELEASE) -> list[Problem]:
    """Return what would prevent the restore of a backup into a new cluster with the same nodes. Runs no custom code.

    `release` is the oldest release on these nodes.
    """
    problems = newer_backup_problems(backup, release)
    wanted = read_contents(backup, problems)
    if has_errors(problems):
        return problems
    known = BackupTypes(wanted, types, loads_code=False)
    context = ChangeContext(author="", reason="", at="", at_s=0.0, id="", audit_id="", preview=True, types=known)
    nodes = [NodeSpec(node=spec.node, name=f"{spec.node}") for spec in wanted.of(NODE)]
    level = ClusterSpec(name="", id="", functional_level=backup.manifest.functional_level)
    view = with_specs(ClusterView(), {key_of(spec): spec for spec in (level, *nodes)})
    specs = {key: _as_restored(view, spec) for key, spec in wanted.specs.items() if key != keys.SPEC_QUORUM}
    found = step_problems(wanted, plan(view, specs, context, restores=True))
    return problems + [one for one in found if one.severity is Severity.ERROR]


def newer_backup_problems(backup: Backup, level: int) -> list[Problem]:
    """Return an error if the backup has a higher functional level than `level`."""
    needed = backup.manifest.functional_level
    return [error("backup_newer", where="archive", level=needed, current=level)] if needed > level else []


def validate_rebuild(
    backup: Backup, node_names: Sequence[str], map_nodes: Mapping[str, str], backup_keys: SecretKeys | None
) -> list[Problem]:
    """Return what a new cluster with these nodes would refuse or lose: unknown nodes, and secrets that cannot be read.

    `backup_keys` is derived from the passphrase. Call `validate_backup` first.
    """
    wanted, mapped = read_contents(backup, []), {name.casefold() for name in (*node_names, *map_nodes)}
    missing = (spec.name for spec in wanted.of(NODE) if spec.name.casefold() not in mapped)
    problems = [warning("backup_node_without_machine", where="map_nodes", node=name) for name in missing]
    nodes = [NodeSpec(node=number, name=name) for number, name in enumerate(node_names, 1)]
    view = with_specs(ClusterView(), {key_of(spec): spec for spec in nodes})
    found = map_to_cluster(view, wanted, map_nodes, same_cluster=False)
    problems += (one for one in found if has_errors([one]) or one.code == "fence_left_out")  # `--map-node` can avoid it
    if backup_keys is not None:
        problems += restore_secrets(view, wanted, backup_keys, backup_keys, preview=True)
    elif any(getattr(spec, "secrets", None) for spec in wanted.specs.values()):
        problems.append(warning("rebuild_without_secrets", where="archive"))
    return problems


def _as_restored(view: ClusterView, spec: Value) -> Value:
    """Leave out what a restore leaves out: evicted nodes, the weights of nodes, and the functional level."""
    if isinstance(spec, NodeSpec):
        spec = replace(spec, weight=1)
    elif isinstance(spec, ClusterSpec):
        spec = replace(spec, functional_level=view.cluster_spec.functional_level)
    return kind_of(spec).translated(
        spec, lambda one, own: own if one.to != "node" or one.by_name or int(own) in view.nodes else None
    )


def step_problems(wanted: BackupContents, steps: Iterable[Step]) -> list[Problem]:
    """Return the problems of a restore's steps, each with its object, and with the options that get past an error."""
    found = list[Problem]()
    for step in (one for one in steps if one.problems):
        label = wanted.label(step.spec)
        for one in with_location(label, step.problems):
            options = [f"--skip {shlex.quote(label)}"]
            if one.where.startswith((f"{label}.properties.", f"{label}.common.")) or not step.is_valid:
                options.insert(0, f"--correct {shlex.quote(f'{one.where}=VALUE')}")
            is_correctable = one.severity is Severity.ERROR and step.after is not None
            found.append(
                replace(one, remedy=f"{one.remedy}; or restore with {' or '.join(options)}") if is_correctable else one
            )
    return found
