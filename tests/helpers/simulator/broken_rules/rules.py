"""List the rules that can be broken on purpose, and the classes that a simulated node is made of."""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum

from quorate.core.authority.admission import AdmissionController
from quorate.core.authority.cluster_formation import ClusterFormation
from quorate.core.authority.coordinator_handover import CoordinatorHandover
from quorate.core.authority.failure_detection import FailureDetector
from quorate.core.authority.keep_running import KeepRunningSwitch
from quorate.core.authority.lease import Lease
from quorate.core.authority.lease_change import LeaseTimeAdjuster
from quorate.core.authority.membership import Membership
from quorate.core.authority.suspicion_delay import SuspicionDelay
from quorate.core.fencing import targets
from quorate.core.fencing.schedule import FenceSchedule
from quorate.core.network.sessions import PeerSessions
from quorate.core.view.cluster_view import ClusterView
from quorate.model.base import LocalValue
from quorate.node.daemon.decisions.loop import DaemonStateMachine
from quorate.node.sentinel.loop import SentinelLoop
from simulator.broken_rules import in_the_daemon as service
from simulator.broken_rules import in_the_sentinel as sentinel
from simulator.broken_rules import keep_running as kept
from simulator.broken_rules import pauses
from simulator.member_disk import MemberDisk


class Parts(LocalValue):
    """Holds the classes that a simulated node is made of.

    By default a simulated node is made of the classes of a real node. A broken rule replaces some of these classes.
    """

    sentinel: type[SentinelLoop] = SentinelLoop
    lease: type[Lease] = Lease
    sessions: type[PeerSessions] = PeerSessions
    service: type[DaemonStateMachine] = DaemonStateMachine
    membership: type[Membership] = Membership
    suspicions: type[FailureDetector] = FailureDetector
    admissions: type[AdmissionController] = AdmissionController
    formation: type[ClusterFormation] = ClusterFormation
    handover: type[CoordinatorHandover] = CoordinatorHandover
    patience: type[SuspicionDelay] = SuspicionDelay
    lease_change: type[LeaseTimeAdjuster] = LeaseTimeAdjuster
    disk: type[MemberDisk] = MemberDisk
    keep_running: type[KeepRunningSwitch] = KeepRunningSwitch
    fence_schedule: type[FenceSchedule] = FenceSchedule
    fence_levels: Callable[[ClusterView, int], tuple[targets.FenceLevel, ...]] = targets.fence_levels


class BrokenRule(Enum):
    """Names a rule that the simulation can break.

    Each entry has the number of the rule in design §4, what is wrong, and the parts that are replaced in every node.
    """

    LEASE_FROM_RECEIPT = (
        "1: a renewal counts from the moment when its answer arrives",
        Parts(lease=sentinel.LeaseFromReceipt),
    )
    LEASE_FROM_NEXT_PROGRAM = (
        "1: the next program of a sentinel begins a new lease",
        Parts(sentinel=sentinel.LeaseFromNextProgram),
    )
    ACK_WITHOUT_AUTHORITY = (
        "2: the coordinator acknowledges although it has no authority itself",
        Parts(lease=sentinel.AcknowledgesWithoutAuthority),
    )
    RENEW_WHILE_SUSPECTED = (
        "3: a suspected node renews its lease by reading, and does not clear the suspicion",
        Parts(membership=service.RenewsWhileSuspected),
    )
    AUTHORITY_BY_ANY_ACK = (
        "4: one acknowledgement is enough, whatever votes the other nodes have",
        Parts(lease=sentinel.AuthorityByAnyAcknowledgement),
    )
    SUSPECT_WHILE_ACKNOWLEDGED = (
        "5: a suspicion is recorded while the node is still acknowledged",
        Parts(suspicions=service.RecordsSuspicionTooEarly),
    )
    HEARD_MEANS_WORKING = (
        "5: a node that does not finish ending its resources is never suspected",
        Parts(patience=service.TakesHeardForWorking),
    )
    WAIT_WITHOUT_EXIT = (
        "13: after a cold start, a group waits for its node without a timeout",
        Parts(service=service.ForgetsWaitingGroups),
    )
    FIRST_CONTACT_REPLACES = (
        "5: an old first heartbeat that is sent again replaces the living sender for good",
        Parts(sessions=sentinel.FirstContactReplaces),
    )
    DELAYED_IS_ALIVE = (
        "5: a heartbeat counts as a sign of life however late it arrives",
        Parts(sessions=sentinel.DelayedIsAlive),
    )
    COMPARE_CLOCKS = (
        "5: the age of a heartbeat is judged by the clock of its sender",
        Parts(sessions=sentinel.ComparesClocks),
    )
    ACK_DURING_DECLARATION = (
        "6: a node that is heard again is acknowledged although the request to declare it down was sent",
        Parts(suspicions=service.AcknowledgesTooEarly),
    )
    SHORT_WAIT = (
        "7: a node is declared down after half of the wait",
        Parts(membership=service.WaitsHalf),
    )
    SHORT_RESET = (
        "7: the time-out of a watchdog counts as half as long",
        Parts(service=service.ReportsHalfTimeout),
    )
    IGNORE_REQUIRED_PROOF = (
        "7: a group starts on another node without the proof that it requires",
        Parts(service=service.IgnoresRequiredProof),
    )
    IGNORE_EXPULSION_LIMIT = (
        "7: nodes are declared down however many were declared down recently",
        Parts(membership=service.IgnoresExpulsionLimit),
    )
    FORGET_UNKNOWN = (
        "8: an unknown outcome counts as a refusal when a node is declared down or admitted",
        Parts(membership=service.ForgetsUnknownOutcomes),
    )
    ADOPT_OLD = (
        "9: an old answer of the database overwrites newer records",
        Parts(membership=service.AdoptsOldAnswers),
    )
    LOSE_LARGE_PACKETS = (
        "9: the database uses a path that loses large packets although there is a better one",
        Parts(sentinel=sentinel.LosesLargePackets),
    )
    VOTE_WITH_OLD_DISK = (
        "9: a member of the database votes although its disk is older than what others saw of it",
        Parts(disk=service.VotesWithOldDisk),
    )
    CONFIRM_BEFORE_END = (
        "10: a sentinel confirms the end of everything before it has ended",
        Parts(lease=sentinel.ConfirmsTooEarly),
    )
    CONFIRM_LIVING = (
        "10: an operator confirms that a node is off which is only cut off",
        Parts(),  # no part of the node is broken: the scenario `scripts.confirmed_off` makes the mistake
    )
    ADMIT_UNCOUNTED = (
        "11: a node that is being admitted is not counted",
        Parts(admissions=service.AdmitsUncounted),
    )
    ACT_AFTER_RELEASE = (
        "12: a coordinator acts on after it confirmed that its role is released",
        Parts(lease=sentinel.KeepsReleasedRole, membership=service.KeepsRoleAfterRelease),
    )
    RESIGN_TO_SILENT_NODE = (
        "12: a coordinator that hears nobody believes that the others are better connected",
        Parts(handover=service.ResignsToSilentNode),
    )
    FORM_REGARDLESS = (
        "13: a starting node forms the cluster without waiting, whatever nodes are recorded as up",
        Parts(formation=service.FormsRegardless),
    )
    IGNORE_FAILED_STOP = (
        "14: an owner reports that a group has stopped although a resource does not stop",
        Parts(service=service.IgnoresFailedStop),
    )
    FORGET_STOPPING_COPIES = (
        "14: a group starts once more while its former copies are still stopping",
        Parts(service=service.ForgetsStoppingCopies),
    )
    UNGUARDED = (
        "14: the writes of a coordinator are guarded by nothing, not even by its epoch",
        Parts(service=service.WritesUnguarded),
    )
    CONFIRM_WHILE_SUSPENDED = (
        "15: a suspended node confirms that everything has ended",
        Parts(sentinel=sentinel.ConfirmsWhileSuspended),
    )
    RESUME_WITHOUT_RENEWAL = (
        "15: a suspended node resumes as soon as it hears another node",
        Parts(lease=sentinel.ResumesWithoutRenewal),
    )
    LATE_THAW = (
        "15: a sentinel that was stopped thaws the groups however late it is",
        Parts(lease=sentinel.ThawsAtAnyTime),
    )
    NO_PAUSE = (
        "16: after a silence of all networks, the first nodes do not wait for the others",
        Parts(patience=service.WaitsForNobody),
    )
    LONGER_BEFORE_RECORD = (
        "17: a node uses a longer lease before its record has it",
        Parts(lease_change=service.LengthensFirst),
    )
    SHORTER_RECORD_AT_ONCE = (
        "17: a node records a shorter lease before the longer one has expired",
        Parts(lease_change=service.ShortensAtOnce),
    )
    WAIT_FOR_OWN_LEASE = (
        "17: a node waits for the wanted lease, and not for the one in the record of the silent node",
        Parts(suspicions=service.WaitsForOwnLease),
    )
    FLAG_USED_FIRST = (
        "18: K1, a node keeps running before its record has the flag",
        Parts(keep_running=kept.UsesFlagFirst),
    )
    FLAG_CLEARED_FIRST = (
        "18: K2, a node clears its flag while its sentinel still uses it",
        Parts(keep_running=kept.ClearsFlagFirst),
    )
    FLAG_DROPPED_IN_OUTAGE = (
        "18: K2, the end of a maintenance also applies to a node without a lease",
        Parts(keep_running=kept.StopsWithoutLease),
    )
    DECLARE_DESPITE_FLAG = (
        "18: K3, a node that keeps running is declared down after the usual wait",
        Parts(suspicions=kept.DeclaresAfterWait),
    )
    FORM_DESPITE_FLAG = (
        "18: K3, a starting node replaces a coordinator that keeps running after the usual wait",
        Parts(formation=kept.FormsAfterWait),
    )
    FLAG_OUTLIVES_REBOOT = (
        "18: K4, a later incarnation does not end the wait for fencing",
        Parts(suspicions=kept.IgnoresLaterIncarnation),
    )
    STORAGE_WITHOUT_LEASE = (
        "18: K5, the extended expiry also counts for the quorum storage",
        Parts(lease=kept.HidesRealLease),
    )
    ROLE_WITHOUT_LEASE = (
        "18: K5, the extended expiry also counts for the coordinator's role",
        Parts(lease=kept.ExtendsRole),
    )
    EXTENSION_LOST_IN_EXEC = (
        "18: K5, a sentinel forgets the extended expiry when it re-executes itself",
        Parts(lease=kept.ForgetsExtension),
    )
    FENCE_ONCE = (
        "18: K6, fencing that has failed is not repeated",
        Parts(fence_schedule=kept.FencesOnce),
    )
    ONLY_AUTHOR_FENCES = (
        "18: K6, only the author of the suspicion fences a coordinator",
        Parts(fence_schedule=kept.LeavesFencingToAuthor),
    )
    PLACE_ON_SUSPECT = (
        "18: K7, a node that waits for fencing gets groups",
        Parts(service=kept.PlacesOnSuspects),
    )
    TRUST_UNPROVEN_DEVICE = (
        "18: K8, a device counts without a power-off test",
        Parts(fence_levels=targets.configured_levels),
    )
    IGNORE_GAP = (
        "19: a node trusts its lease after a pause",
        Parts(lease=pauses.IgnoresGap),
    )
    IGNORE_DOWN_NOTICE = (
        "19: a node keeps its lease although the others report that it is down",
        Parts(lease=pauses.IgnoresDownNotice),
    )
    KEEP_RUNNING_AFTER_GAP = (
        "19: a node that keeps running extends its expiry after a pause",
        Parts(lease=pauses.KeepsRunningAfterGap),
    )
    NO_GRACE = (
        "19: a clock that was set ends the lease before the node can renew it",
        Parts(lease=pauses.HasNoGrace),
    )
    ACK_BEFORE_READING = (
        "19: a coordinator acknowledges heartbeats before it has looked for a pause",
        Parts(sentinel=pauses.AcknowledgesBeforeReading),
    )

    def __init__(self, description: str, parts: Parts) -> None:
        self.description = description
        self.parts = parts
