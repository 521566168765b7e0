"""What the client of one service has seen, read from the record of its prober."""

from __future__ import annotations

import math
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from quorate.lab import outages

REQUEST_TIMEOUT_MS: Final = 3000
"""A request without a response fails after this time. It is twice the default lease, far more than load causes."""

TIMEOUT_OPTION: Final = ("--limit-ms", str(REQUEST_TIMEOUT_MS))


@dataclass(frozen=True, slots=True)
class Client:
    """The client of the service that one group runs."""

    group: str
    what: str
    record: Path
    threshold_ms: float = outages.OUTAGE_THRESHOLD_MS
    """Gaps between two responses up to this length do not count as an outage."""

    @property
    def can_see_two_owners(self) -> bool:
        """True if the client sends its requests often enough for `outages.find_split_brain`."""
        return self.threshold_ms <= outages.SPLIT_BRAIN_WINDOW_MS

    def probes(self) -> list[outages.Probe]:
        """Return all completed requests, in the order sent."""
        return outages.read_probes(self.record)

    def is_served_since(self, moment_s: float) -> bool:
        """Return True if the latest request was sent after this moment, and succeeded."""
        return any(probe.ok and probe.sent_ms >= moment_s * 1000 for probe in self.probes()[-1:])

    def failures_since(self, began_s: float) -> Counter[str]:
        """Count the failed requests by their result.

        An overloaded server lets some requests time out while it answers later ones. That is slowness, and no failure.
        """
        failures = Counter[str]()
        next_response_ms = math.inf
        for probe in reversed(outages.probes_between(self.probes(), began_s * 1000, math.inf)):
            if probe.ok:
                next_response_ms = min(next_response_ms, probe.completed_ms)
            elif probe.result != "limit" or probe.completed_ms < next_response_ms:
                failures[probe.result] += 1
        return failures

    def describe_interruption(self, began_s: float, bound_ms: float) -> str:
        """Describe the longest interruption since `began_s`, beside its bound."""
        probes = outages.probes_since(self.probes(), began_s * 1000)
        length_ms = outages.longest_outage_ms(probes, self.threshold_ms, only_certain=True)
        nodes = [probe.node for probe in probes if probe.ok and probe.node]
        moved = f" ({nodes[0]} → {nodes[-1]})" if nodes else ""
        relation = "over" if round(length_ms) > round(bound_ms) else "within"
        return f"{self.what}: interrupted for {length_ms:.0f} ms{moved}, {relation} the bound of {bound_ms:.0f} ms"
