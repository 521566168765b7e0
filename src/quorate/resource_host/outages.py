"""Detect brief network outages, so that a health check that fails during one does not fail the resource.

During an outage, healthy programs block if they use replicated or network disks. This module treats an unusually long
gap between two renewals of the node's lease as an outage.
"""

from __future__ import annotations

import math
from collections import deque
from typing import Final

from quorate.wire.lease_page import LeaseReader

MIN_OUTAGE_GAP_S: Final = 1.0
MISSED_RENEWALS_FOR_OUTAGE: Final = 3
"""A gap between lease renewals is a network outage if it exceeds this many usual gaps, and `MIN_OUTAGE_GAP_S`."""
RENEWAL_GAP_SAMPLE_COUNT: Final = 9
OUTAGE_RECOVERY_GRACE_S: Final = 5.0
"""Extra seconds after a network outage for an election, a new iSCSI session, or a primary to drop its standbys."""
MAX_TCP_BACKOFF_S: Final = 120.0
"""The longest retransmission timeout of Linux (`TCP_RTO_MAX`)."""


class OutageDetector:
    """Detects brief network outages from gaps between lease renewals, to excuse health checks that fail meanwhile.

    Times are seconds since boot.
    """

    def __init__(self) -> None:
        self._gaps_s = deque([math.inf] * RENEWAL_GAP_SAMPLE_COUNT, RENEWAL_GAP_SAMPLE_COUNT)
        self._outage_gap_s = math.inf
        self._renewed_s = self._lease_until_s = 0.0
        self._recovered_s = self._deadline_s = -math.inf

    def record_lease(self, now_s: float, left_s: float) -> None:
        """Record the remaining lease time. The watchdog thread calls this several times a second."""
        gap_s, lease_s = now_s - self._renewed_s, self._lease_until_s - self._renewed_s
        if gap_s > self._outage_gap_s:
            if self._renewed_s > self._recovered_s:  # outages in quick succession share one deadline
                self._deadline_s = self._renewed_s + 2 * lease_s + OUTAGE_RECOVERY_GRACE_S
            # TCP backs off exponentially, so a connection can stay stalled for as long again.
            self._recovered_s = max(self._recovered_s, now_s + min(gap_s, lease_s) + OUTAGE_RECOVERY_GRACE_S)
        if left_s and abs(now_s + left_s - self._lease_until_s) > 0.001:
            self._gaps_s.append(gap_s)
            self._outage_gap_s = max(
                MIN_OUTAGE_GAP_S, MISSED_RENEWALS_FOR_OUTAGE * sorted(self._gaps_s)[RENEWAL_GAP_SAMPLE_COUNT // 2]
            )
            self._renewed_s, self._lease_until_s = now_s, now_s + left_s

    def watch_lease(self, page: LeaseReader | None, now_s: float, left_s: float) -> None:
        """Record the lease that the cluster has granted. `left_s` is longer if the node keeps running (rule 18)."""
        granted_s = page.granted_until_s() - now_s if page is not None and left_s else left_s
        self.record_lease(now_s, max(0.0, granted_s))
        if granted_s < 0.0:  # the node cannot restart anything, so a failure would only do harm
            self._recovered_s = self._deadline_s = now_s + min(-granted_s, MAX_TCP_BACKOFF_S) + OUTAGE_RECOVERY_GRACE_S

    def may_have_affected(self, began_s: float) -> bool:
        """Return True if a network outage may have caused the failure of a health check started at `began_s`."""
        return began_s < min(self._recovered_s, self._deadline_s)
