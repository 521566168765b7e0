"""Stop a systemd unit by running its `ExecStop` commands, for units that must not just be killed.

Normally the resource host calls `stop_and_verify_unit`. After a failure such as a lease expiry, the node's supervisor
process (the sentinel) runs this module as a script instead. The script retries until the unit has stopped.
"""

from __future__ import annotations

import asyncio
import sys
from typing import Final

from quorate.adapters import systemd
from quorate.adapters.systemd import SystemdFailed
from quorate.files.unit_permissions import forbid_start, stop_list_path
from quorate.runtime import file_status

UNIT_STOP_RETRY_INTERVAL_S: Final = 1.0


async def stop_and_verify_unit(unit: str) -> None:
    """Stop a systemd unit and its related units, as listed in the file `stop_list_path(unit)`. May raise OSError.

    Delete the file afterwards, and do nothing if it is missing. If a running unit fails to stop cleanly, every call
    raises SystemdFailed until the administrator runs `systemctl reset-failed`.
    """
    path = stop_list_path(unit)
    try:
        members = path.read_text().split()
    except FileNotFoundError:
        return
    forbid_start(unit)
    for member in members:
        was_running = path.with_name(f"{member}.was-running")  # the sentinel may have to finish what the host started
        if (await systemd.unit_status(member)).runs:
            was_running.touch()
            await systemd.stop_units(member)
        status = await systemd.unit_status(member)
        if status.runs or (status.stop_has_failed and file_status.exists(was_running)):
            raise SystemdFailed(
                f"the stop of {member} has failed; see journalctl -u {member}, remove what the unit has left, "
                f"and then run: systemctl reset-failed {member}"
            )
        await systemd.kill_unit(status.cgroup)
        was_running.unlink(missing_ok=True)
    path.unlink(missing_ok=True)


async def _stop_with_retry(unit: str) -> None:
    reported = ""
    while True:
        try:
            return await stop_and_verify_unit(unit)
        except (OSError, SystemdFailed) as problem:
            if str(problem) != reported:
                reported = str(problem)
                sys.stderr.write(f"quorate: this node waits for the stop of {unit}: {reported}\n")
        await asyncio.sleep(UNIT_STOP_RETRY_INTERVAL_S)


if __name__ == "__main__":
    asyncio.run(_stop_with_retry(sys.argv[1]))
