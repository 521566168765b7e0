"""The client's methods for backups of the cluster, rolling upgrades and support bundles.

Some import slow modules when they run, because every command loads this module.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from pathlib import Path
from typing import Literal

from quorate.client.changes import Subject
from quorate.client.modes import Mode, method
from quorate.model.backup.archive import BackupRequest
from quorate.model.backup.restore import RestoreRequest, RestoreResult
from quorate.model.problems import Refused
from quorate.schema import api
from quorate.schema.objects import NodeView


class Administration[M: Mode](Subject[M]):
    """The commands of `quorate cluster` that use files or programs of the caller's machine."""

    @method
    async def backup(self, to: Path, *, passphrase: str | None = None, reason: str = "") -> Path:
        """Back up the cluster database to the file `to`, or to a new file in this directory. Return the file's path.

        An existing file is replaced. Secrets are included only with a `passphrase`, which is never sent. Raise Refused
        if the file cannot be written.
        """
        from quorate.adapters.backup_files import check_backup_target, write_backup
        from quorate.adapters.encryption import new_scrypt_parameters
        from quorate.client.backups import derive_key

        if problems := check_backup_target(to):
            raise Refused(problems)
        form = new_scrypt_parameters()
        request = (
            BackupRequest() if passphrase is None else BackupRequest(passphrase=form, key=derive_key(passphrase, form))
        )
        found = await self._connection.send(api.TAKE_BACKUP(body=request, reason=reason))
        return write_backup(to, found.manifest, found.archive)

    @method
    async def restore(
        self,
        file: Path,
        *,
        passphrase: str | None = None,
        yes: bool = False,
        force: bool = False,
        as_they_were: bool = False,
        map_nodes: Mapping[str, str] | None = None,
        corrections: Mapping[str, str] | None = None,
        skip: Collection[str] = (),
        dry_run: bool = False,
        reason: str = "",
    ) -> RestoreResult:
        """Make the configuration what it was in a backup. `items` lists what is added, changed and removed.

        Raise Refused if the file is corrupt, if other nodes are up and `yes` is missing, or if a group that changes is
        online. `force` stops such groups, and includes `yes`. They stay offline, except with `as_they_were`.
        `map_nodes` maps names of nodes in the backup to current ones. Without `passphrase`, secrets are not restored.

        `corrections` replaces refused values of the backup. Each key is the `where` of a problem. `skip` names objects
        that stay as they are, such as `group/web`.

        A dry run does not raise for what the restore would refuse: read `problems`.
        """
        from quorate.client import backups

        backup = backups.read_valid_backup(file)
        request = RestoreRequest(
            archive=backups.without_unused_entries(backup),
            key=backups.key_for_restore(backup, passphrase),
            preview=dry_run,
            confirmed=yes,
            force=force,
            restore_group_states=as_they_were,
            map_nodes={**(map_nodes or {})},
            corrections={**(corrections or {})},
            skip=tuple(skip),
        )
        return await self._connection.send(api.RESTORE_BACKUP(body=request, reason=reason))

    @method
    async def upgrade(
        self,
        install: Callable[[NodeView], object],
        *,
        reboot: Callable[[NodeView], object] | None = None,
        needs_reboot: Callable[[NodeView], bool] | None = None,
        in_place: bool = False,
        no_restart: bool = False,
        nodes: Collection[str] = (),
        take_over: bool = False,
        accept_outage: bool = False,
        failback: bool = True,
        trial_s: float = 30.0,
        key: str = "",
        own_boot_id: str = "",
        timeout_s: float = 900.0,
        progress: Callable[[str], None] = lambda _: None,
    ) -> list[str]:
        """Do a rolling update of `nodes`, or of all nodes. Return their names in the order of the update.

        For each node, wait until the cluster can do without it, drain it, and call `install`. Then restart the node, or
        call `reboot` unless `needs_reboot` returns False, and wait until it is up. With `failback`, its groups return.
        On the first node, they must stay online for `trial_s` seconds. With `in_place`, the groups keep running
        instead. With `no_restart`, only `install` is called. The functions are ordinary ones, also with asyncio.

        The cluster records each step. After an interruption, a call with the same `key` and options continues there.
        Raise Refused if the previous call may still be running. Set `take_over` if you know that it has ended.
        If the program runs on a node, give that node's `boot_id` as `own_boot_id`, so that it comes last.

        Raise Refused if a step fails or takes more than `timeout_s` seconds, or if groups would be offline.
        `accept_outage` accepts that. Open the cluster with a `retry_for_s` of at least 20, because nodes restart.
        """
        import hashlib

        from quorate.client.rolling_upgrade import RollingUpgrade, UpgradeOptions

        if (reboot is not None) + in_place + no_restart > 1 or (needs_reboot is not None and reboot is None):
            raise ValueError("reboot, in_place and no_restart exclude each other, and needs_reboot needs reboot")
        then: Literal["restart", "reboot", "in_place", "nothing"] = (
            "nothing" if no_restart else "in_place" if in_place else "restart" if reboot is None else "reboot"
        )
        options = UpgradeOptions(
            install=install,
            then=then,
            reboot=reboot,
            needs_reboot=needs_reboot,
            digest=hashlib.sha256(repr((key, then, sorted(nodes))).encode()).hexdigest(),
            own_boot_id=own_boot_id,
            takes_over=take_over,
            accepts_outage=accept_outage,
            fails_back=failback,
            trial_s=trial_s,
            timeout_s=timeout_s,
            say=progress,
        )
        return await RollingUpgrade(self._connection, options).run(nodes)

    @method
    async def support_bundle(self, to: Path, *, since_s: float = 86_400.0, limit_bytes: int = 50 << 20) -> list[str]:
        """Write the states, settings and logs of all nodes to the new tar.gz file `to`. Return what is missing in it.

        The logs cover the last `since_s` seconds, and take at most `limit_bytes`. Stored secrets are masked. Raise
        Refused if the file exists or cannot be written. Only an administrator gets the logs.
        """
        from quorate.client.support_archive import SupportArchive, now_s

        archive = SupportArchive(self._connection, limit_bytes, now_s() - since_s, lambda _: None)
        await archive.create(to)
        return archive.missing
