"""The steps that `quorate cluster create --from BACKUP` adds to the creation of a cluster."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Mapping
from pathlib import Path

from quorate.adapters.encryption import keyring_from_text
from quorate.cli.cluster_setup import RunOnMachine, run_checked
from quorate.cli.remote_hosts import echo_progress_line
from quorate.cli.secret_files import read_backup_key
from quorate.cli.session import print_problem
from quorate.cli.terminal import echo
from quorate.client.backups import read_valid_backup, without_unused_entries
from quorate.control.backup.restore_checks import validate_backup, validate_rebuild
from quorate.control.backup.restore_contents import read_contents
from quorate.core.validation.measurements import Measurements
from quorate.core.validation.proposal import shared_subnets
from quorate.model.backup.archive import Backup
from quorate.model.backup.restore import RestoreRequest, RestoreResult
from quorate.model.base import CorruptData, LocalValue, decode, encode, replace
from quorate.model.kinds import CLUSTER
from quorate.model.problems import Problem, Severity, error, has_errors
from quorate.model.text.formatting import pluralize
from quorate.node.daemon.resource_types import InstalledTypes
from quorate.node.setup.local_status import LocalState
from quorate.schema.objects import ClusterStatus


class ClusterRebuild(LocalValue):
    """A backup, and how it is restored into the new cluster."""

    backup: Backup
    request: RestoreRequest

    def problems(self, measured: Measurements) -> list[Problem]:
        """Return everything that the restore would refuse or lose on these machines."""
        releases = (facts.release for facts in measured.machines.values())
        found = validate_backup(
            self.backup, InstalledTypes(), min(releases, default=self.backup.manifest.functional_level)
        )
        if has_errors(found) or measured.unreachable:
            return found
        names = [facts.host_name.partition(".")[0] for facts in measured.machines.values()]
        keys = keyring_from_text(self.request.key) if self.request.key else None
        return found + validate_rebuild(self.backup, names, self.request.map_nodes, keys)

    def used_cluster_problems(self, run: RunOnMachine, machines: Iterable[str]) -> list[Problem]:
        """Return an error for each of these nodes, unless an interrupted rebuild can have created its cluster."""

        def is_used(machine: str) -> bool:
            with contextlib.suppress(CorruptData):  # the setup reports a node that does not respond
                state = decode(run(machine, ("quorate", "node", "state", "--json"), b"").output, LocalState, machine)
                if state.cluster_id == self.backup.manifest.cluster_id:
                    return True
                status = decode(run(machine, ("quorate", "status", "--json"), b"").output, ClusterStatus, machine)
                return bool(status.groups) and all(one.code != "rebuild_unconfirmed" for one in status.problems)
            return False

        return [error("rebuild_on_used_machine", machine=machine) for machine in machines if is_used(machine)]

    def networks(self, measured: Measurements) -> tuple[dict[str, str], dict[str, str]]:
        """Return the subnets of the backup's cluster networks and client networks that all machines have, by name."""
        (cluster,) = read_contents(self.backup, []).of(CLUSTER)
        common = shared_subnets(measured, next(iter(measured.machines)))
        for_nodes, for_clients = (
            {name: subnet for name, subnet in networks.items() if subnet in common}
            for networks in (cluster.networks, cluster.client_networks)
        )
        return for_nodes, for_clients

    def restore(self, run: RunOnMachine, machine: str) -> ClusterStatus:
        """Restore the backup through a node of the new cluster, and return the status. May raise SetupStepFailed."""
        echo_progress_line(f"restoring the backup of {self.backup.manifest.at}")
        words = ("quorate", "cluster", "restore", "-", "--request", "--reason", "rebuild")
        # Errors are easier to read as text, so a dry run shows them first.
        run_checked(run, machine, words, encode(replace(self.request, preview=True)))
        result = decode(run_checked(run, machine, (*words, "--json"), encode(self.request)), RestoreResult, machine)
        for problem in result.problems:
            print_problem(problem)
        return decode(run_checked(run, machine, ("quorate", "status", "--json")), ClusterStatus, machine)

    def print_next_steps(self, status: ClusterStatus) -> None:
        """Say what the rebuilt cluster waits for."""
        for problem in (one for one in status.problems if one.code == "rebuild_unconfirmed"):
            print_problem(replace(problem, severity=Severity.WARNING, remedy=""))
        nodes = ", ".join(node.name for node in status.nodes)
        echo(f"cluster {status.name} is rebuilt on {nodes}, with {pluralize(len(status.groups), 'group')}")
        echo("next, when the old machines are off for good, on a node: quorate node confirm-off --old-cluster")


def read_rebuild(file: str, map_nodes: Mapping[str, str], passphrase_file: str | None, *, ask: bool) -> ClusterRebuild:
    """Read a backup and its passphrase. Raise Refused if either cannot be read."""
    backup = read_valid_backup(Path(file))
    key = read_backup_key(backup, passphrase_file, ask=ask)
    request = RestoreRequest(archive=without_unused_entries(backup), key=key, map_nodes=dict(map_nodes), rebuild=True)
    return ClusterRebuild(backup, request)
