"""The daemon process: create its components, and start and stop them in order.

The connection to the node's supervisor process (the sentinel) is opened first and closed last.
"""

from __future__ import annotations

import asyncio
import contextlib
import gc
import logging
import signal
import sys

from quorate.adapters.alerts import RealAlertSender
from quorate.adapters.encryption import keyring_from_file
from quorate.adapters.fencing import FenceAgentRunner
from quorate.adapters.process.proc import received_packet_count
from quorate.control.execution.fence_agents import FenceCaller
from quorate.model.problems import Refused
from quorate.node.config.paths import FilePaths
from quorate.node.daemon.api_context import ApiContext
from quorate.node.daemon.api_listeners import ApiListeners
from quorate.node.daemon.background import BackgroundTasks
from quorate.node.daemon.decision_log import DecisionLog
from quorate.node.daemon.decisions.loop import DaemonStateMachine
from quorate.node.daemon.heartbeat_intervals import HeartbeatIntervalUpdater
from quorate.node.daemon.hosts import HostConnections
from quorate.node.daemon.link_wait import LinkWaiter
from quorate.node.daemon.load_context import load_context
from quorate.node.daemon.peers import PeerEndpoints
from quorate.node.daemon.problems import LocalProblemCollector
from quorate.node.daemon.program_requests import ProgramRequestHandler
from quorate.node.daemon.run_loop import RunLoop
from quorate.node.daemon.self_eviction import SelfEvictionHandler
from quorate.node.daemon.sentinel_connection import SentinelConnection, SentinelDispatcher
from quorate.node.daemon.shutdown import GracefulShutdown
from quorate.node.daemon.store_change_handler import StoreChangeHandler
from quorate.node.daemon.watcher import Watcher
from quorate.node.etcd.member import LocalMember
from quorate.node.etcd.member_rebuild import MemberRebuildTask
from quorate.node.etcd.member_timings import MemberTimingsTask
from quorate.node.etcd.member_version import MemberVersionTask
from quorate.node.etcd.voters import VoterTask
from quorate.node.log import LibraryLogHandler, log
from quorate.node.quorum.fenced_pair import FencedPairTask
from quorate.node.quorum.light_witness import LightWitnessTask
from quorate.node.quorum.quorum_resource import QuorumResourceTask
from quorate.runtime.clock import boot_time_s


class Daemon:
    """Creates and runs all components of this node's daemon."""

    def __init__(self, file_paths: FilePaths) -> None:
        """Create all components. Raises Refused if the node's settings or files are invalid."""
        self.context = context = load_context(file_paths)
        self.decisions = decisions = DaemonStateMachine(
            context.membership,
            view=context.view,
            wall_s=context.wall_time_s,
            now=boot_time_s(),
            received_packets=received_packet_count,
        )
        decision_log = DecisionLog(context.view)
        self._run_loop = run_loop = RunLoop(context, decisions, decision_log)
        self._links = LinkWaiter(context, self._on_links_up)
        context.membership.links_up = self._links.check()
        self._peers = PeerEndpoints(context, lambda: self._background.member_health.trusted)
        intervals = HeartbeatIntervalUpdater(context)
        self._light = LightWitnessTask(context)
        caller = FenceCaller(FenceAgentRunner(context.settings.fence_agents), keyring_from_file(file_paths.secret_keys))
        self._pair: FencedPairTask = FencedPairTask(context, caller, lambda: self._background.checks.any_fails)
        self._quorum = QuorumResourceTask(context, self._peers.update_endpoints)
        self._votes = VoterTask(
            context, record_open=lambda: self._light.why_record_open() or self._pair.why_votes_are_fixed()
        )
        self._hosts = HostConnections(
            directory=file_paths.hosts,
            decisions=decisions,
            on_change=run_loop.step,
            send_to_sentinel=context.send_to_sentinel,
            on_log=decision_log.resource,
            restarts=context.measurements.restarts,
        )
        shutdown = GracefulShutdown(
            context,
            run_loop=run_loop,
            decisions=decisions,
            hand_overs=(self._quorum.hand_over, self._light.wait_until_vote_removed, self._pair.hand_over),
        )
        own_eviction = SelfEvictionHandler(context, run_loop=run_loop, shutdown=shutdown)
        api = ApiContext(
            context,
            agents=caller.agents,
            alert_sender=RealAlertSender(),
            secret_keys=caller.secret_keys,
            paths=lambda: decisions.paths,
            problems=lambda: self._problems.all(),  # noqa: PLW0108 - created below
            votes_waiting=lambda: self._votes.wait_reason,
            stop_node=lambda: run_loop.spawn(shutdown.run()),
            hosts=self._hosts,
        )
        self._api = ApiListeners(context, run_loop=run_loop, api=api)
        self._background = BackgroundTasks(
            context,
            run_loop=run_loop,
            decisions=decisions,
            hosts=self._hosts,
            peers=self._peers,
            api=api,
            listeners=self._api,
            own_eviction=own_eviction,
            quorum=self._quorum,
            is_stopping=lambda: shutdown.in_progress,
        )
        self._problems = LocalProblemCollector(
            context,
            background=self._background,
            listeners=self._api,
            links=self._links,
            light=self._light,
            pair=self._pair,
            quorum=self._quorum,
        )
        self._hosts.save_last_changes = self._background.checkpoints.save_last_changes
        if context.file_paths.owns_machine:
            self._hosts.search_before_stop = self._background.local_state.search_before_stop
        self._hosts.handle_program_request = ProgramRequestHandler(
            context, api.types, self._hosts.locks, self._hosts.all_reported
        ).handle
        age = self._background.member_age
        self._member = LocalMember(
            context, may_vote=self._votes.may_vote, may_start=age.may_start, on_archived=age.on_member_removed
        )
        self._member.before_data_loss = self._pair.state.discard
        self._background.fencing.is_known_off = self._pair.is_known_off
        api.stranded_pair = self._pair.stranded
        self._rebuild = MemberRebuildTask(context, age, api, self._member)
        reactions = StoreChangeHandler(
            context,
            run_loop=run_loop,
            decisions=decisions,
            member=self._member,
            hosts=self._hosts,
            shutdown=shutdown,
            own_eviction=own_eviction,
            intervals=intervals,
            peers=self._peers,
        )
        self._watcher = Watcher(
            context, decisions=decisions, listeners=(reactions.on_change, self._background.on_change)
        )
        self._messages = SentinelDispatcher(
            context,
            run_loop=run_loop,
            decisions=decisions,
            peers=self._peers,
            hosts=self._hosts,
            shutdown=shutdown,
            member_health=self._background.member_health,
            upgrade=self._background.upgrade,
            states_changed=lambda: self._api.on_change(None),
        )
        self._peers.update_endpoints()
        context.membership.is_member_starting = True

    async def _join_when_member_has_started(self) -> None:
        await self._background.member_health.until_member_has_started()
        self.context.membership.is_member_starting = False
        self._run_loop.step_soon()

    def _on_links_up(self) -> None:
        self.decisions.membership.links_up = True
        self._run_loop.step_soon()

    async def run(self) -> None:
        """Run the daemon until it is told to exit, or the connection to the sentinel breaks."""
        run_loop = self._run_loop
        connection = await SentinelConnection.connect(self.context.file_paths.sentinel_socket)
        self.context.connect(connection.send)
        self._peers.publish()
        for number in (signal.SIGTERM, signal.SIGINT):
            asyncio.get_running_loop().add_signal_handler(number, run_loop.ended.set)
        async with asyncio.TaskGroup() as tasks:
            run_loop.start(tasks, self._hosts, self._background.checkpoints)
            # Safety depends on the state of these tasks. After an error, only a new daemon can rebuild it.
            essential = {
                "sentinel messages": self._messages.receive(connection),
                "progress": run_loop.step_regularly(),
                "replication": self._watcher.run(),
                "quorum resource": self._quorum.run(),
                "light witness": self._start_member_and_run_light_witness(),
                "fenced pair": self._pair.run(),
            }
            for name, work in essential.items():
                run_loop.spawn(work, name)
            run_loop.supervise("link wait", self._links.run)
            run_loop.supervise("member", self._member.run)
            run_loop.supervise("member start", self._join_when_member_has_started)
            run_loop.supervise("member rebuild", self._rebuild.run)
            timings = MemberTimingsTask(self.context, self._member, lambda: self.decisions.paths)
            run_loop.supervise("member timings", timings.run)
            run_loop.supervise("disk speed", timings.watch_disk)
            run_loop.supervise("member version", MemberVersionTask(self.context, self._member).run)
            run_loop.supervise("votes", self._votes.run)
            run_loop.supervise("fencing of the peer", self._pair.fencer.run)
            run_loop.supervise("fence device monitor", self._pair.fencer.monitor)
            self._background.start()
            self._api.start()
            await run_loop.ended.wait()
            await self._api.stop()
            self._hosts.stop()
            run_loop.cancel()
        await self.context.etcd_client.aclose()
        await connection.close()

    async def _start_member_and_run_light_witness(self) -> None:
        if self.context.prevents_quorum:
            log.info("database member", detail="--prevent-quorum: the member waits until other nodes have a majority")
        elif not await self._light.forbids_start():
            await self._pair.wait_until_member_may_start()
            await self._member.start()
        await self._light.run()


def main() -> int:
    """Run the daemon until the sentinel stops it. Return an exit status."""
    file_paths = FilePaths.from_environment()
    logging.getLogger().addHandler(LibraryLogHandler(log))
    try:
        daemon = Daemon(file_paths)
    except Refused as refused:
        for problem in refused.problems:
            log.warning(
                "service start", detail=problem.what, code=problem.code, where=problem.where, remedy=problem.remedy
            )
        return 4
    # A busy thread delays the event loop by this time after each system call. Python's default is 5 ms.
    sys.setswitchinterval(0.0002)
    gc.freeze()  # later garbage collections check only newer objects, so they are quick
    with contextlib.suppress(asyncio.CancelledError):
        asyncio.run(daemon.run())
    return 0


if __name__ == "__main__":
    sys.exit(main())
