"""API responses for what-if queries: the effects of a planned change, or of a possible failure (design §5).

`control.queries.forecast` computes the responses.
"""

from __future__ import annotations

from typing import Literal

from quorate.model.base import Value
from quorate.model.cluster.fault_domains import FaultDomainKind
from quorate.schema.objects import Freshness, ReasonView

ForecastStepKind = Literal["place", "move", "hold", "stay", "stop", "start"]
LossKind = Literal["node", FaultDomainKind, "quorum"]


class PredictedStepView(Value, frozen=True, kw_only=True):
    """One predicted step for a group in a dry run."""

    group: str
    """The name of the group that the step concerns."""
    what: ForecastStepKind
    """`place`: the group gets its first owner. `move`: it goes from `source` to `target`. `hold`: it is put on hold.
    `stay`: it keeps its owner. `stop`, `start`: resources stop or start on `target`."""
    source: str = ""
    """The name of the node that the group leaves. Empty if the step has none."""
    target: str = ""
    """The name of the node that the group goes to, or on which the step happens. Empty if there is none."""
    why: tuple[str, ...] = ()
    """The cause of the step and the reasons for the chosen node, as sentences."""
    reason_data: tuple[ReasonView, ...] = ()
    """The reasons in `why` as data. A forecast leaves them out, because it has very many steps."""
    resources: tuple[str, ...] = ()
    """The names of the resources that would stop or start, in this order."""
    anyway: bool = False
    """True if this step would also happen without the previewed change."""
    downtime_ms: int = 0
    """The estimated downtime of the group because of this step in milliseconds, or 0 if unknown.

    This is the time that its resources took to stop and to start last time. Only a step that moves a group, or that
    starts stopped resources again, has it."""
    delays: tuple[str, ...] = ()
    """What the clients of a replicated database would wait for, such as a replica that is far behind."""
    not_ready: str = ""
    """Why the group would probably not start on `target`, by a readiness check. Usually empty."""


class UnavailableGroupView(Value, frozen=True, kw_only=True):
    """A group that should be online, but would be offline after the simulated change or failure."""

    group: str
    """The name of the group."""
    node: str = ""
    """The name of the node that would own the group. Empty if it would have no owner."""
    why: tuple[str, ...] = ()
    """What the group would wait for, as sentences."""
    reason_data: tuple[ReasonView, ...] = ()
    """The reasons in `why` as data. A forecast leaves them out."""
    before: bool = False
    """True if the group is not online now either."""


class Preview(Value, frozen=True, kw_only=True):
    """The result of a dry run: what the cluster would do after a change or a failure, step by step.

    A preview cannot predict that a resource fails to start.
    """

    as_of: Freshness
    """The revision and the age of the data in this response."""
    of: str
    """The previewed change or failure, as text such as `the loss of node n2`."""
    digest: str = ""
    """A digest of this preview.

    With `if_preview=DIGEST`, the change is made only if its preview is still the same."""
    has_changes: bool = True
    """False if the cluster is in the requested state already, so that the command would write nothing."""
    steps: tuple[PredictedStepView, ...] = ()
    """What the cluster would do, in this order. Empty if no group would be affected."""
    unserved: tuple[UnavailableGroupView, ...] = ()
    """The groups that should be online, but would be offline at the end."""
    waiting: tuple[UnavailableGroupView, ...] = ()
    """The groups that are in their desired state, but wait to move to another node.

    A drain is not complete until these groups have moved.
    """
    settled: bool = True
    """False if the previewed steps would never converge."""
    keeps_majority: bool = True
    """False if the cluster would lose its quorum, and could no longer make decisions.

    Groups on the remaining nodes stop if their nodes cannot renew their leases. `steps` names these groups."""
    further_losses: int | None = None
    """The number of voters, no matter which, that could still be lost after the previewed loss.

    The number is negative if the majority would be missing. `further_losses` is None if the preview is not about a
    loss.
    """
    keeps_running: bool = False
    """True if the remaining nodes would keep their groups running without a majority."""
    needs_proof: tuple[str, ...] = ()
    """The groups that could not fail over until it is confirmed that a lost node is powered off."""
    fence_problems: tuple[str, ...] = ()
    """Why fence devices of the lost nodes fail their regular checks. The preview does not rely on these devices."""
    commits_wait: tuple[str, ...] = ()
    """The groups that would stay online, but whose commits would wait, because too few replicas are left."""


class FailureImpactView(Value, frozen=True, kw_only=True):
    """The predicted effects of losing one node, one site, or the quorum storage or witness."""

    lost: str
    """The name of the lost node or fault domain, or what kind of quorum resource or witness is lost."""
    kind: LossKind
    """The kind of the lost object. `quorum` means the quorum resource or the witness."""
    keeps_majority: bool
    """False if the cluster would lose its quorum, and could no longer make decisions."""
    further_losses: int
    """The number of voters, no matter which, that could still be lost after this loss.

    The number is negative if the majority would be missing.
    """
    moves: tuple[PredictedStepView, ...] = ()
    """One step for each group that the loss would move, put on hold, stop or start.

    Each step leads from the group's current state to its final state. Three kinds of step leave the group on its
    node:

    - *stop*: the group goes offline.
    - *start*: the group comes online.
    - *stay*: the group goes offline and then comes online again."""
    unserved: tuple[UnavailableGroupView, ...] = ()
    """The groups that would go offline because of the loss and stay offline.

    Groups that are offline already are not included.
    """
    keeps_running: bool = False
    """True if the remaining nodes would keep their groups running without a majority."""
    needs_proof: tuple[str, ...] = ()
    """The groups that could not fail over until it is confirmed that a lost node is powered off."""
    commits_wait: tuple[str, ...] = ()
    """The groups that would stay online, but whose commits would wait, because too few replicas are left."""


class Forecast(Value, frozen=True, kw_only=True):
    """The predicted effects of each single failure: of a node, a site, or the quorum storage or witness."""

    as_of: Freshness
    """The revision and the age of the data in this response."""
    losses: tuple[FailureImpactView, ...]
    """One entry for each node that is up, each fault domain with its own set of nodes, and the quorum resource."""
