"""The resource types `ocf:PROVIDER:NAME`, which run a service with its OCF agent, as Pacemaker does.

All calls of an agent are made in one sandbox. So `start` can leave a daemon behind, and `monitor` and `stop` find it.
The parameters of the agent are the properties of the resource. Defaults are left to the agent.

Exit codes of an agent (OCF resource agent API, section "Return codes"):

    0, 8             done; for `monitor`: the service runs, or runs as primary
    7                the service does not run
    2, 3, 4, 5       this node cannot run the service
    6                no node can run the service, because a parameter is wrong
    190, 191         the service runs, or runs as primary, but something in it has failed
    1, 9 and others  the call has failed

Some agents manage several copies of a service, of which one is the primary. In Quorate, a resource is one copy. So the
agent starts the service, and then promotes it to the primary. Agents call programs of Pacemaker for that. The programs
in the folder `pacemaker` stand in for them.
"""

from __future__ import annotations

import functools
import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import ClassVar, Final

from quorate.model.resources.properties import PropertyDefinition, PropertyKind, PropertyValue
from quorate.model.resources.resource_type import Manifest, Objection, Timeouts
from quorate.resources.limited_output import run_program
from quorate.resources.ocf_metadata import ROOT, AgentMetadata, Parameter, agent_metadata, agent_path
from quorate.resources.sandboxed_service import SandboxedService
from quorate.sdk.facilities import CallEnd, CannotStart, Program
from quorate.sdk.overriding import override
from quorate.sdk.resource_type import (
    CannotComeOnlineAnywhere,
    CannotComeOnlineHere,
    ResourceFailed,
)

TYPE_PREFIX: Final = "ocf:"
RUNS: Final = frozenset({0, 8, 190, 191})
DEGRADED: Final = frozenset({190, 191})
PRIMARY: Final = frozenset({8, 191})
DEPTH: Final = "monitor_depth"
PROMOTE: Final = "promote"
OWN_PROPERTIES: Final = frozenset({DEPTH, PROMOTE})
"""The properties that are no parameters of the agent."""
PACEMAKER: Final = Path(__file__).with_name("pacemaker")
"""The folder with the programs that stand in for those of Pacemaker."""
COPIES: Final = ("clone_max", "clone_node_max", "master_max", "master_node_max", "promoted_max", "promoted_node_max")
"""The settings with which Pacemaker tells an agent how many copies of the service run, and how many are primary."""
WITHOUT_PROMOTION: Final = frozenset({"heartbeat:SAPInstance", "heartbeat:db2", "heartbeat:mysql", "heartbeat:pgsql"})
"""The agents that run a single copy of their service without promotion, unless they replicate it."""
NOT_RUNNING: Final = 7
NOT_HERE: Final = frozenset({2, 3, 4, 5})
NOWHERE: Final = 6
VALIDATE: Final = "validate-all"
VALIDATE_LIMIT_S: Final = 10.0
WRONG_VALUES: Final = frozenset({2, 6})
"""The exit codes with which an agent refuses properties. All others say that something else is missing on this node."""
WITHOUT_CHECK: Final = frozenset({None, 3})
"""The exit codes of an agent that has not checked the properties in time, or cannot check them."""
REFUSES_DEFAULTS: Final = frozenset({"heartbeat:nginx"})
"""The agents that refuse their own defaults with the exit code 2, although the service then starts."""

MOST_REASONS: Final = 3
"""The largest number of reasons in a sentence. The first one often says the most, and the last one what follows."""
MOST_LOGGED_LINES: Final = 30
"""How many lines of the output of a failed call are written to the log of the node."""
_LOG_PREFIX: Final = re.compile(r"[A-Z][a-z]{2} [ 0-9]\d \d\d:\d\d:\d\d [A-Z]+: ")
"""The time and the severity at the beginning of a log line of an agent."""

ONLY_PROCESSES: Final = frozenset(
    f"heartbeat:{name}"
    for name in (
        *("Delay", "Dummy", "Squid", "Stateful", "anything", "apache", "asterisk", "dovecot", "kamailio", "minio"),
        *("mysql", "mysql-proxy", "named", "nginx", "pgsql", "postfix", "pound", "proftpd", "redis", "rsyncd"),
        *("slapd", "tomcat", "varnish", "vsftpd", "zabbixserver"),
    )
)
"""The agents that use nothing but processes and files, by a reading of their code (resource-agents 4.12).

The kernel ends these in time. Other agents can also use addresses, mounts or containers, which outlive all processes.
Therefore their groups start elsewhere only after proof that the lost node is off.
"""


class OcfAgent(SandboxedService):
    """A resource that an OCF agent manages. Each agent has its own subclass, because each agent is a type."""

    provider: ClassVar[str]
    agent: ClassVar[str]
    metadata: ClassVar[AgentMetadata]
    _degraded = False
    _changes_node = False
    """True if the agent may have changed more on the node than its processes, and has not undone it yet."""

    @override
    async def online(self) -> None:
        """Start the service, and promote it if it must be the primary copy."""
        await self.terminate()
        monitor = await self._start()
        if self._promotes and monitor.exit_code in RUNS - PRIMARY:
            require("promote", await self._call("promote"))
            monitor = await self._call("monitor")
        if monitor.exit_code not in self._expected:
            raise ResourceFailed(f"{failure_text('monitor', monitor)}, although start had succeeded")

    async def _start(self) -> CallEnd:
        """Call `start`, and return what `monitor` finds then.

        After a crash, files may still say that the service runs. Then call `stop` first.
        """
        await self._open_sandbox()
        probe = await self._call("monitor", is_probe=True)
        if probe.exit_code != NOT_RUNNING:  # `stop` can take seconds, so avoid it in a takeover
            await self._call("stop")
        self._changes_node = self.manifest.changes_more
        require("start", await self._call("start"))
        assert self._sandbox is not None
        self._left_processes = self._sandbox.running
        return await self._call("monitor")

    @override
    async def offline(self) -> None:
        """Call `stop`, and kill the processes that it leaves behind."""
        if self._sandbox is None:
            return
        self._left_processes = False
        if self._promotes:
            demote = await self._call("demote")
            if demote.exit_code not in (0, NOT_RUNNING):  # the service stops in any case
                self.context.log(failure_text("demote", demote), level="warning")
        require("stop", await self._call("stop"))
        self._changes_node = False
        await self.terminate()

    @override
    async def terminate(self) -> None:
        """Kill all processes. An agent that has also changed the node, for example its addresses, must undo that."""
        await super().terminate()
        if self._changes_node:
            await self._open_sandbox()
            try:
                require("stop", await self._call("stop"))
                self._changes_node = False
            finally:
                await super().terminate()

    @override
    async def looks_alive(self) -> bool:
        """Return True if the quick check of the agent finds the service."""
        return await self._monitor(0)

    @override
    async def is_alive(self) -> bool:
        """Return True if the agent finds the service with the chosen check. Deeper checks often need parameters."""
        depth = self.context.properties.get(DEPTH)
        return await self._monitor(depth if isinstance(depth, int) else 0)

    @property
    def _promotes(self) -> bool:
        """True if the service must be the primary copy."""
        return self.context.properties.get(PROMOTE) is True

    @property
    def _expected(self) -> frozenset[int]:
        """The exit codes of `monitor` for a service that works."""
        return PRIMARY if self._promotes else RUNS

    async def _monitor(self, depth: int) -> bool:
        """Return True if the agent finds the service. Raise ResourceFailed with the reason if it does not."""
        if self._sandbox is None:
            return False
        end = await self._call("monitor", depth)
        if end.exit_code in DEGRADED:
            self.context.report_failure("embedded", failure_text("monitor", end))
        elif self._degraded:
            self.context.clear_failure()
        self._degraded = end.exit_code in DEGRADED
        if end.exit_code not in self._expected:
            raise ResourceFailed(failure_text("monitor", end))
        return True

    async def _call(self, action: str, depth: int = 0, *, is_probe: bool = False) -> CallEnd:
        if action != "monitor":
            self.context.report_progress(f"calling {self.manifest.name} {action}")
        environment = await self._environment(action, depth, is_probe=is_probe)
        words = (str(agent_path(self.provider, self.agent)), action)
        end = await self._run(words, environment, self.metadata.limit_ms(action))
        if end.exit_code not in RUNS | ({NOT_RUNNING} if is_probe or action == "stop" else set()):
            # The reason of a failure has only the last lines, but the cause is often in an earlier one.
            for line in [line for line in end.output.splitlines() if line.strip()][-MOST_LOGGED_LINES:]:
                self.context.log(f"{action}: {line}", level="warning")
        return end

    async def _run(self, words: tuple[str, ...], environment: dict[str, str], limit_ms: int) -> CallEnd:
        """Run the agent, or a program that stands in for one of Pacemaker."""
        assert self._sandbox is not None
        program = Program(
            arguments=words,
            environment=environment,
            user="root",
            allow_new_privileges=True,  # many agents start their service with `su`
        )
        try:
            return await self._sandbox.call(program, limit_ms=limit_ms)
        except CannotStart as problem:
            raise ResourceFailed(str(problem)) from problem

    async def _environment(self, action: str, depth: int, *, is_probe: bool) -> dict[str, str]:
        values = dict(self.context.properties)
        for definition in self.manifest.properties:
            if definition.secret:
                values[definition.name] = await self.context.secret(definition.name)
        return self._variables(action, self.context.name, values, depth=depth, is_probe=is_probe)

    @classmethod
    def _variables(
        cls, action: str, name: str, values: Mapping[str, PropertyValue], *, depth: int = 0, is_probe: bool = False
    ) -> dict[str, str]:
        """Return the environment in which the agent is called for the resource `name` with these properties."""
        copies = {f"CRM_meta_{name}": "1" for name in COPIES} | {"CRM_meta_promotable": "true"}
        parameters = {
            **{name: str(value) for name, value in values.items() if value not in (None, "")},
            "CRM_meta_timeout": str(cls.metadata.limit_ms(action)),
            # Agents know by this value if the service should run already.
            "CRM_meta_interval": "10000" if action == "monitor" and not is_probe else "0",
            "crm_feature_set": "3.15.0",
            **(copies if values.get(PROMOTE) is True else {}),
        }
        return {
            "PATH": f"{PACEMAKER}:{os.defpath}:/usr/sbin:/sbin",
            "HA_SBIN_DIR": str(PACEMAKER),
            "OCF_ROOT": str(ROOT),
            "OCF_RA_VERSION_MAJOR": "1",
            "OCF_RA_VERSION_MINOR": "1",
            "OCF_RESOURCE_INSTANCE": name,
            "OCF_RESOURCE_PROVIDER": cls.provider,
            "OCF_RESOURCE_TYPE": cls.agent,
            "OCF_CHECK_LEVEL": str(depth),
            "HA_LOGFACILITY": "none",
            **{f"OCF_RESKEY_{name}": value for name, value in parameters.items() if name not in OWN_PROPERTIES},
        }

    @classmethod
    def objection(cls, name: str, values: Mapping[str, PropertyValue]) -> Objection | None:
        """Ask the agent if a resource can have these properties. Return why not, or None.

        For example, the service may not be installed here. Then the agent cannot know if another node has it.
        """
        if VALIDATE not in cls.metadata.actions:
            return None
        command = (str(agent_path(cls.provider, cls.agent)), VALIDATE)
        environment = {"LANG": "C.UTF-8", **cls._variables(VALIDATE, name, values)}
        try:
            exit_code, output = run_program(command, VALIDATE_LIMIT_S, environment)
        except OSError:
            return None
        end = CallEnd(exit_code=exit_code, output=output.decode(errors="replace"))
        ignored = WITHOUT_CHECK | ({2} if f"{cls.provider}:{cls.agent}" in REFUSES_DEFAULTS else set())
        if exit_code in RUNS | ignored:
            return None
        return Objection(reason=failure_text(VALIDATE, end), everywhere=exit_code in WRONG_VALUES)


def require(action: str, end: CallEnd) -> None:
    """Raise the error that corresponds to the exit code of `start` or `stop`. Do nothing if the call succeeded."""
    if end.exit_code in RUNS or (action == "stop" and end.exit_code == NOT_RUNNING):
        return
    if end.exit_code == NOWHERE:
        raise CannotComeOnlineAnywhere(failure_text(action, end))
    if end.exit_code in NOT_HERE:
        raise CannotComeOnlineHere(failure_text(action, end))
    raise ResourceFailed(failure_text(action, end))


def failure_text(action: str, end: CallEnd) -> str:
    """Return a sentence about a call that failed, with the reasons that the agent has given."""
    lines = [_LOG_PREFIX.sub("", line.strip()) for line in end.output.splitlines() if line.strip()]
    reasons = [line.removeprefix("ocf-exit-reason:") for line in lines if line.startswith("ocf-exit-reason:")]
    words = "; ".join(dict.fromkeys(reasons[-MOST_REASONS:] or lines[-1:]))
    return f"the agent {end.words} when it was called with {action}" + (f": {words}" if words else "")


def agent_type(type_name: str) -> type[OcfAgent]:
    """Return the resource type for a name such as `ocf:heartbeat:nginx`. Raises AgentUnusable."""
    provider, _, name = type_name.removeprefix(TYPE_PREFIX).partition(":")
    return _make_type(provider, name, agent_metadata(provider, name))


@functools.lru_cache(maxsize=512)
def _make_type(provider: str, name: str, metadata: AgentMetadata) -> type[OcfAgent]:
    longest_ms = max(metadata.limit_ms(action) for action in ("start", "stop"))
    manifest = Manifest(
        name=f"{TYPE_PREFIX}{provider}:{name}",
        display_name=f"OCF agent {name}",
        description=metadata.words,
        properties=(
            *map(_property, metadata.parameters),
            *_depth_property(metadata.depths),
            *_promote_property(metadata.actions, f"{provider}:{name}" not in WITHOUT_PROMOTION),
        ),
        # A call reports progress only at its beginning, so a pending resource may be silent for the whole call.
        timeouts=Timeouts(pending_timeout_ms=longest_ms + 10_000, deadlock_timeout_ms=max(300_000, 2 * longest_ms)),
        handle_kinds=("process",) if f"{provider}:{name}" in ONLY_PROCESSES else ("process", "unknown"),
        separate_monitor=False,
    )
    return type(
        "OcfAgent", (OcfAgent,), {"manifest": manifest, "provider": provider, "agent": name, "metadata": metadata}
    )


def _depth_property(depths: tuple[int, ...]) -> tuple[PropertyDefinition, ...]:
    """Return a property for the depth of health checks, if the agent has several depths."""
    if len(depths) < 2:
        return ()
    words = (
        f"depth of the thorough health check ({', '.join(map(str, depths))}); a higher one can need other properties"
    )
    return (
        PropertyDefinition(
            name=DEPTH, kind=PropertyKind.INTEGER, default=0, minimum=0, maximum=depths[-1], words=words
        ),
    )


def _promote_property(actions: frozenset[str], default: object) -> tuple[PropertyDefinition, ...]:
    """Return a property that says if the service is promoted, if the agent can do that."""
    if PROMOTE not in actions:
        return ()
    words = "true if the service must be promoted to the primary copy after its start"
    return (PropertyDefinition(name=PROMOTE, kind=PropertyKind.BOOLEAN, default=bool(default), words=words),)


def _property(parameter: Parameter) -> PropertyDefinition:
    """Return the property for a parameter. Agents declare types carelessly, so every value is passed on as text."""
    words = parameter.words or "no description"
    return PropertyDefinition(
        name=parameter.name,
        kind=PropertyKind.STRING,
        required=parameter.required,
        choices=parameter.choices,
        words=f"{words} (default of the agent: {parameter.default})" if parameter.default else words,
        secret="passw" in parameter.name.lower(),
    )
