"""Drive the daemon's state machine, and execute its outputs in asyncio tasks."""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections.abc import Awaitable, Callable, Coroutine
from contextvars import Context

from quorate.core.authority import purposes
from quorate.core.authority.forced_epoch import was_quorum_forced_since
from quorate.core.authority.messages import RenewLease, SentinelDesiredState, SuspendLimits
from quorate.core.authority.step_context import ResponseOutcome, RuleLogEntry
from quorate.core.authority.watchdog_promise import WatchdogOrder
from quorate.core.group_run import BringOnline
from quorate.model.resources.workload import ResourceSpec
from quorate.node.context import NodeContext
from quorate.node.daemon.decision_log import DecisionLog
from quorate.node.daemon.decisions.loop import MAX_STEP_INTERVAL_S, DaemonStateMachine
from quorate.node.daemon.decisions.outputs import (
    AssignmentDecided,
    ConnectToHost,
    GroupStateChanged,
    HostCommand,
    PrepareResources,
    ReplicaCommand,
    StoreRequest,
)
from quorate.node.daemon.forced_quorum import may_start_without_other_sites, stop_if_quorum_was_forced
from quorate.node.daemon.hosts import HostConnections
from quorate.node.log import log
from quorate.node.store_client import execute_request
from quorate.node.tasks.resources.checkpoints import CheckpointTask
from quorate.runtime.clock import boot_time_s
from quorate.runtime.threads import ThreadLimiter, use_thread_limiter
from quorate.wire import sentinel_channel as channel


class RunLoop:
    """Drives the daemon's state machine, and executes its outputs. Call `start` first."""

    def __init__(self, context: NodeContext, decisions: DaemonStateMachine, decision_log: DecisionLog) -> None:
        self._context = context
        self._decisions = decisions
        self._log = decision_log
        self._hosts: HostConnections
        self._checkpoints: CheckpointTask
        self._tasks: asyncio.TaskGroup | None = None
        self._requests: set[asyncio.Task[None]] = set()
        self._timer: asyncio.TimerHandle | None = None
        self._stepping = False
        self._restarts = False
        self._stepped_at = 0.0
        self._progress_at = 0.0
        self.lease_is_safe = asyncio.Event()
        """Set once this daemon has seen or renewed a lease that needs no renewal for a while. Never cleared."""
        self.ended = asyncio.Event()
        """Set when the process must exit."""

    def start(self, tasks: asyncio.TaskGroup, hosts: HostConnections, checkpoints: CheckpointTask) -> None:
        """Attach the task group and the components that execute the state machine's outputs."""
        self._tasks, self._hosts, self._checkpoints = tasks, hosts, checkpoints

    @property
    def tasks(self) -> asyncio.TaskGroup:
        """The task group of all of the daemon's asyncio tasks."""
        assert self._tasks is not None, "the daemon has not started"
        return self._tasks

    def spawn(self, work: Coroutine[object, object, None], name: str = "") -> None:
        """Run essential work in the background. An error in it terminates the daemon."""
        task = self.tasks.create_task(work, name=name or None, context=Context())  # not in the pool of a request
        self._requests.add(task)
        task.add_done_callback(self._requests.discard)

    def supervise(self, name: str, work: Callable[[], Awaitable[None]], pool: ThreadLimiter | None = None) -> None:
        """Run non-essential work in the background. If it raises, it is restarted and reported in the status."""

        async def supervised() -> None:
            with use_thread_limiter(pool):
                await self._context.supervisor.run(name, work)

        self.spawn(supervised(), name)

    def cancel(self) -> None:
        """Cancel all tasks that `spawn` and `supervise` started."""
        for task in self._requests:
            task.cancel()

    def exit(self, *, stop_node: bool, archive_state: str = "", restart: bool = False) -> None:
        """Make the daemon exit, and tell the sentinel (the node's supervisor process) what to do next.

        With `stop_node`, the sentinel exits too. With `restart`, the sentinel asks to be started again. If
        `archive_state` is set, the sentinel archives the state directory, with that string as the name suffix.
        """
        self._context.send_to_sentinel(channel.DaemonExiting(stop_node, archive_state, restart))
        self.ended.set()

    async def step_regularly(self) -> None:
        """Run the state machine once per heartbeat interval, or less often while idle. Never returns.

        Also send keepalives to the sentinel (the node's supervisor process), which kills a silent daemon as hung.
        """
        while True:
            if self._context.cache_updated_at:
                self._decisions.clear_stopping()  # the write may have failed, and nothing else would repeat it
            now = boot_time_s()
            if self._decisions.needs_step(now) or now - self._stepped_at >= MAX_STEP_INTERVAL_S:
                if now - self._stepped_at >= self._context.timings.heartbeat_s:
                    self.step()
                await asyncio.sleep(self._context.timings.heartbeat_s)
            else:
                self._report_progress(now)
                await asyncio.sleep(self._context.timings.progress_interval_s)

    def _report_progress(self, now: float) -> None:
        """Send a keepalive to the sentinel (the node's supervisor), at most once per heartbeat interval."""
        report, interval_s = self._context.report, self._context.timings.heartbeat_s
        if report is None or now - min(self._progress_at, report.now) >= interval_s:
            self._progress_at = now
            self._context.send_to_sentinel(channel.DaemonKeepalive())

    def step_if_needed(self) -> None:
        """Run the state machine if an input has changed or a timer is due."""
        if self._decisions.needs_step(boot_time_s()):
            self.step()
        elif self._timer is None:
            self._set_timer()

    def step_soon(self) -> None:
        """Schedule `step` in a new task, so that an error in the state machine terminates the daemon.

        Tasks started by `supervise` must not call `step` directly: the error would only restart the calling task.
        """

        async def step() -> None:
            self.step()

        self.spawn(step())

    def step(self) -> None:
        """Run one iteration of the daemon's state machine, and execute its outputs."""
        if self._tasks is None or self._stepping:
            return
        context = self._context
        is_replaced = stop_if_quorum_was_forced(context) or was_quorum_forced_since(
            context.view.authority.epoch, context.heard()
        )
        if is_replaced and not self._restarts:
            log.retry("replication", detail="quorum was forced on another node; a new daemon reads its data")
            self._restarts = True
            self.spawn(self._exit_when_saved())
        self._decisions.starts_without_other_sites |= may_start_without_other_sites(context)
        self._stepping, self._stepped_at = True, boot_time_s()
        try:
            self._decisions.step(self._stepped_at)
            for output in self._decisions.take_outputs():
                match output:
                    case SentinelDesiredState() | SuspendLimits() | WatchdogOrder():
                        self._context.send_to_sentinel(output)
                    case RenewLease():
                        self._context.send_to_sentinel(output)
                        self.lease_is_safe.set()
                    case StoreRequest():
                        self.spawn(self._execute_request(output))
                    case HostCommand(command=BringOnline() as command) if self._checkpoints.needs_restore(command):
                        self.spawn(self._checkpoints.bring_online(command))
                    case HostCommand(command=command):
                        self._hosts.send_command(command)
                    case ReplicaCommand() as order:
                        self._hosts.send_replica_order(order)
                    case PrepareResources(specs=specs):
                        self._hosts.prepare(specs)
                    case ConnectToHost(host=host):
                        self._hosts.connection(host)
                    case GroupStateChanged(group=group, online=online):
                        with self._context.supervisor.catch_errors("decision log"):
                            self._log.log_group_state(group, online=online)
                    case RuleLogEntry(rule=rule, branch=branch, node=node, detail=detail):
                        with self._context.supervisor.catch_errors("decision log"):
                            self._log.log_rule(rule, branch, node, detail)
                    case AssignmentDecided(assignment=assignment):
                        with self._context.supervisor.catch_errors("decision log"):
                            self._log.log_assignment(assignment)
            self._report_progress(boot_time_s())
        finally:
            self._stepping = False
            self._context.wake_waiting_tasks()
        self._set_timer()

    async def _exit_when_saved(self) -> None:
        with contextlib.suppress(TimeoutError):  # the next daemon hears the same heartbeats
            async with asyncio.timeout(self._context.timings.hang_limit_s):
                await self._context.saved_cluster_file.flush()
        self.ended.set()

    def on_command_not_sent(self, spec: ResourceSpec, why: str) -> None:
        """Record that a resource's start command was not sent. `why` is "" if it was no longer needed."""
        self._decisions.on_command_not_sent(spec, why)
        self.step()

    def _set_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        now, due = boot_time_s(), self._decisions.deadline
        if self._decisions.needs_step(now):  # some rules measure time
            due = min(now + self._context.timings.heartbeat_s, due or math.inf)
        if due is not None:
            self._timer = asyncio.get_running_loop().call_later(max(0.0005, due - now), self._timer_fired)

    def _timer_fired(self) -> None:
        self._timer = None
        self.step_if_needed()

    async def _execute_request(self, output: StoreRequest) -> None:
        renews = isinstance(output.request.purpose, purposes.RenewLease | purposes.ClearSuspicion)
        renewal = self._decisions.lease_history.begin_renewal(boot_time_s()) if renews else None
        outcome = await execute_request(
            self._context.store, output.request, self._context.timings, output.timeout_factor
        )
        if renewal is not None and isinstance(outcome, ResponseOutcome):
            renewal.response_at = boot_time_s()
        self._decisions.on_outcome(output.id, outcome, boot_time_s())
        self.step()
