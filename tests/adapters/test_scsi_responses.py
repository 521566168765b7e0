"""What people read when a SCSI disk refuses a command."""

from __future__ import annotations

import pytest

from quorate.adapters.scsi.commands import ScsiError, ScsiResponse, ScsiStatus, check_scsi_status


def test_refusal_of_debians_iscsi_target_names_the_missing_directory() -> None:
    with pytest.raises(ScsiError, match="create the directory /etc/rtslib-fb-target/pr"):
        check_scsi_status(ScsiResponse(ScsiStatus.CHECK_CONDITION, sense_key=0x2, sense_code=0x0800), "register")


def test_command_with_a_recovered_error_has_succeeded() -> None:
    assert check_scsi_status(ScsiResponse(ScsiStatus.CHECK_CONDITION, sense_key=0x1, sense_code=0x5D00), "register")
