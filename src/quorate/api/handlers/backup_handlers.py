"""Handlers for backup, restore and history."""

from __future__ import annotations

from quorate.adapters.encryption import keyring_from_text
from quorate.api.call import ApiCall, to_response
from quorate.control.backup import backup
from quorate.control.backup import restore as restoring
from quorate.control.execution.executor import execute
from quorate.control.history import past_changes as history_reading
from quorate.control.history import revert as reverting
from quorate.model.backup.archive import BackupArchive, BackupRequest
from quorate.model.backup.restore import RestoreRequest, RestoreResult
from quorate.model.history.changes import ConfigurationDiff, RevertRequest
from quorate.schema.api_operation import NoInput
from quorate.schema.changes import ChangeResponse
from quorate.schema.history import PastChanges


async def take_backup(call: ApiCall[BackupRequest]) -> BackupArchive:
    """Return the whole cluster database as an archive, at one revision.

    Secrets are included only if the request has a key derived from a passphrase.
    """
    await execute(call.context, backup.build_backup_audit_entry, call.change_context())
    keys = keyring_from_text(call.body.key) if call.body.passphrase is not None else None
    reason = call.query.get("reason", "")
    return await backup.take_backup(call.context, call.author, reason, call.body.passphrase, keys)


async def restore_backup(call: ApiCall[RestoreRequest]) -> RestoreResult:
    """Restore the configuration from a backup. With `preview`, only show what would change."""
    keys = keyring_from_text(call.body.key) if call.body.key else None
    return await restoring.restore(call.context, call.body, call.author, call.query.get("reason", ""), keys)


async def list_history(call: ApiCall[NoInput]) -> PastChanges:
    """List past changes, newest first. `object` is the name or id of an object.

    With `text`, list only changes whose author, object, reason or values contain all of its words.
    """
    about, text = call.query.get("object", ""), call.query.get("text", "")
    return await history_reading.list_history(call.context, call.page, about, text)


async def diff_configuration(call: ApiCall[NoInput]) -> ConfigurationDiff:
    """Return the differences between the configurations at `since` and at `until` (default: now).

    `object` is the name or id of an object.
    """
    query = call.query
    about = query.get("object", "")
    return await history_reading.diff_revisions(call.context, query.get("since", ""), query.get("until", ""), about)


async def revert_change(call: ApiCall[RevertRequest]) -> ChangeResponse:
    """Revert one change. The path contains the id or revision of the change."""
    if call.committed is not None:
        done = call.committed.result
    else:
        verify = call.write_check(override=None)
        done = await reverting.revert_change(
            call.context, call.name, call.change_context(), force=call.body.force, verify=verify
        )
    return to_response(done, "done")
