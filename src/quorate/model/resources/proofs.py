"""The levels of evidence that a lost node has stopped: lease expiry, watchdog reset, or fencing.

Each group requires one of these levels before it may fail over (design §4, `core.fencing.required_proof`).
"""

from __future__ import annotations

from typing import Final, Literal

ProofLevel = Literal["lease", "watchdog", "fenced"]

PROOF_LEVELS: Final[tuple[ProofLevel, ...]] = ("lease", "watchdog", "fenced")
"""The levels of evidence that a lost node has stopped, weakest first.

- *lease*: the lease of the lost node has certainly expired.
- *watchdog*: in addition, the watchdog has reset the machine.
- *fenced*: a fence agent, an operator or the node itself confirmed that nothing runs on the lost node."""
