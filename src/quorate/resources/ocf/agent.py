"""The resource types `ocf:PROVIDER:NAME`, which run a service with its OCF agent, as Pacemaker does.

All actions of an agent run in one sandbox, so `start` can leave a daemon running and `monitor` and `stop` find it. The
agent's parameters are the resource's properties. Defaults are left to the agent.

Exit codes (OCF resource agent API, section "Return codes"):

    0, 8             success; for `monitor`: running, or running promoted
    7                not running
    2, 3, 4, 5       hard error: this node cannot run the service
    6                fatal error: a parameter is invalid, so no node can run the service
    190, 191         degraded, or degraded and promoted
    1, 9 and others  the action failed

Some agents are written for promotable clones. Here a resource is a single instance, which is started and then promoted.
Such agents call Pacemaker's command-line tools; the directory `pacemaker` contains shims for them.
"""

from __future__ import annotations

import functools
import ipaddress
import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import ClassVar, Final, override

from quorate.model.resources.agents import (
    OCF_TYPE_PREFIX,
    STOP_TIMEOUT_PROPERTY,
    ocf_instance_name,
    unsupported_agent_reason,
)
from quorate.model.resources.node_check import NodeCheck
from quorate.model.resources.properties import PropertyApplyMode, PropertyDefinition, PropertyKind, PropertyValue
from quorate.model.resources.readiness import ReadinessRequest
from quorate.model.resources.resource_type import Manifest, PropertyRejection
from quorate.model.security.secret_rule import is_secret_name
from quorate.model.text.error_lines import error_lines
from quorate.resources.ocf import metadata as ocf_metadata
from quorate.resources.ocf.metadata import AgentLoadError, AgentMetadata, AgentParameter, agent_metadata, agent_path
from quorate.resources.program_checks import check_file
from quorate.resources.progress import report_waiting, wait_with_progress
from quorate.resources.sandboxed_service import AS_SYSTEMD_SERVICE, SandboxedService
from quorate.resources.shared_properties import number_property
from quorate.runtime.child_programs import ChildProgram
from quorate.runtime.shell_scripts import read_script, shell_command
from quorate.runtime.threads import in_thread
from quorate.sdk.facilities import CallEnd, CannotStart, Program
from quorate.sdk.resource_type import CannotComeOnlineAnywhere, CannotComeOnlineHere, ResourceFailed

RUNNING_EXIT_CODES: Final = frozenset({0, 8, 190, 191})
DEGRADED_EXIT_CODES: Final = frozenset({190, 191})
PROMOTED_EXIT_CODES: Final = frozenset({8, 191})
MONITOR_DEPTH_PROPERTY: Final = "monitor_depth"
PROMOTE_PROPERTY: Final = "promote"
TIMEOUT_PROPERTIES: Final = {
    "start": "start_timeout_ms",
    "stop": STOP_TIMEOUT_PROPERTY,
    "monitor": "monitor_timeout_ms",
}
MAX_ACTION_TIMEOUT_MS: Final = 86_400_000
NON_AGENT_PROPERTIES: Final = frozenset({MONITOR_DEPTH_PROPERTY, PROMOTE_PROPERTY, *TIMEOUT_PROPERTIES.values()})
PACEMAKER_SHIM_DIRECTORY: Final = Path(__file__).with_name("pacemaker")
CLONE_META_ATTRIBUTES: Final = (
    "clone_max",
    "clone_node_max",
    "master_max",
    "master_node_max",
    "promoted_max",
    "promoted_node_max",
)
OPTIONALLY_PROMOTABLE_AGENTS: Final = frozenset(
    {"heartbeat:SAPInstance", "heartbeat:db2", "heartbeat:mysql", "heartbeat:pgsql"}
)
"""The agents that run a single instance without promotion, unless replication is configured."""
OCF_NOT_RUNNING: Final = 7
OCF_ERR_INSTALLED: Final = 5
HARD_ERROR_EXIT_CODES: Final = frozenset({2, 3, 4, 5})
OCF_ERR_CONFIGURED: Final = 6
VALIDATE_ACTION: Final = "validate-all"
VALIDATE_TIMEOUT_S: Final = 10.0
BAD_PARAMETER_EXIT_CODES: Final = frozenset({2, 6})
VALIDATE_IGNORED_EXIT_CODES: Final = frozenset({None, 3})
"""The exit codes of a `validate-all` that timed out or is not implemented."""
AGENTS_WITH_BROKEN_VALIDATE: Final = frozenset({"heartbeat:nginx"})
"""The agents that reject their own defaults with exit code 2, although the service starts with them."""
VALIDATE_NODE_LEVEL: Final = 10
"""The OCF_CHECK_LEVEL at which `validate-all` also looks at the node, and not only at the parameters."""
AGENTS_THAT_VALIDATE_AN_OWNER: Final = frozenset(
    {"heartbeat:IPsrcaddr", "heartbeat:mpathpersist", "heartbeat:sg_persist"}
)
"""The agents that demand at this level what a standby lacks, such as the virtual IP (resource-agents 4.16)."""

REPLICATION_PARAM_BY_AGENT: Final = {"heartbeat:pgsql": "rep_mode", "heartbeat:mysql": "replication_user"}
"""The parameter that makes each of these agents expect replicas on other nodes."""

MAX_EXIT_REASONS: Final = 3
"""The maximum number of exit reasons in a message. The first often gives the cause, and the last the effect."""
MAX_LOGGED_LINES: Final = 30
_REASON: Final = "ocf-exit-reason:"
_LOG_PREFIX: Final = re.compile(r"[A-Z][a-z]{2} [ 0-9]\d \d\d:\d\d:\d\d [A-Z]+: ")

PROCESS_ONLY_AGENTS: Final = frozenset(
    f"heartbeat:{name}"
    for name in (
        *("Delay", "Dummy", "Squid", "Stateful", "anything", "apache", "asterisk", "dovecot", "kamailio", "minio"),
        *("mysql", "mysql-proxy", "named", "nginx", "pgsql", "postfix", "pound", "proftpd", "redis", "rsyncd"),
        *("slapd", "tomcat", "varnish", "vsftpd", "zabbixserver"),
    )
)
"""The agents that use only processes and files, according to a review of their code (resource-agents 4.12).

Their processes are killed when the node's lease expires. Other agents may also use addresses, mounts or containers,
which outlive all processes. So their groups fail over only once the lost node is confirmed to be off.
"""

DAEMON_AGENTS: Final = PROCESS_ONLY_AGENTS - {"heartbeat:Delay", "heartbeat:Dummy", "heartbeat:Stateful"}
"""Those of them that start a daemon. If it is not in their sandbox, the end of the lease would not stop it."""

IP_PARAMETER_BY_AGENT: Final = {"heartbeat:IPaddr": "ip", "heartbeat:IPaddr2": "ip", "heartbeat:IPv6addr": "ipv6addr"}
"""The name of the parameter with the IP address, for each agent that adds one. The address is checked after `stop`,
because IPaddr2 reports success without removing it if the interface is down."""
REMOVE_ADDRESS_TIMEOUT_MS: Final = 5_000
DISKLESS_AGENTS: Final = frozenset(IP_PARAMETER_BY_AGENT) | {
    f"heartbeat:{name}"
    for name in ("IPsrcaddr", "MailTo", "Route", "SendArp", "iface-bridge", "iface-macvlan", "iface-vlan", "symlink")
}
"""The agents whose `stop` needs no file on a cluster-managed disk (resource-agents 4.12).

Others can mistake a missing file for a stopped service: without its XML file, VirtualDomain leaves the VM running."""
REMOVE_ADDRESS_SCRIPT: Final = read_script(__file__, "remove-address")


class OcfAgent(SandboxedService):
    """The base class of resources that an OCF agent manages. One subclass is generated for each agent."""

    provider: ClassVar[str]
    agent: ClassVar[str]
    metadata: ClassVar[AgentMetadata]
    sees_machine = True
    _degraded = False
    _changes_node = False
    """True if the agent may have changed the node beyond starting processes, and has not undone that yet."""
    _probed: CallEnd | None = None
    """The result of the probe (a one-shot `monitor`), cached until the next action."""
    _refusal: int | None = None
    """The exit code of the last `start`, if the agent rejected this node or the properties."""

    @override
    async def check_readiness(self, request: ReadinessRequest) -> tuple[NodeCheck, ...]:
        """Ask the agent's `validate-all`, unless the resource runs here."""
        path = str(agent_path(self.provider, self.agent))
        installed = check_file("type", path, is_compared=True)
        if request.is_running:
            return (installed,)
        is_standby_enough = not request.waits_for and self._agent_name not in AGENTS_THAT_VALIDATE_AN_OWNER
        depth = VALIDATE_NODE_LEVEL if is_standby_enough else 0
        rejection = await in_thread(self.validate, ocf_instance_name(request.resource_id), await self._values(), depth)
        if rejection is None or rejection.only_needs_proof:
            return (installed,)
        words = f"validate-all of the agent {self.agent} passes"
        return installed, NodeCheck(code="config_test", words=words, passed=False, output=rejection.reason)

    @override
    async def probe(self) -> str:
        """Run the agent's one-shot `monitor`. Return a short message if the service already runs, or else ""."""
        result = await self._probe()
        return "its agent finds it there" if result.exit_code in RUNNING_EXIT_CODES else ""

    @override
    async def end_found(self) -> None:
        """Stop a service that the cluster did not start. Do nothing if the agent's `monitor` finds no service."""
        if (await self._probe()).exit_code not in {OCF_NOT_RUNNING, OCF_ERR_INSTALLED}:
            check_exit_code("stop", await self._call("stop"))

    async def clean_up(self, *, may_use_disk: bool) -> None:
        """Run the agent's `stop` after the service's processes were killed. Raises ResourceProblem on failure.

        `may_use_disk` means that the service's files may be on a disk that is now unmounted. A successful `stop` then
        proves nothing, and counts as a failure. The agents in `DISKLESS_AGENTS` are exempt.
        """
        await self._open_sandbox()
        check_exit_code("stop", await self._call("stop"))
        if (await self._probe()).exit_code in RUNNING_EXIT_CODES:
            raise ResourceFailed("the agent still finds the service, although stop has succeeded")
        if may_use_disk and self._agent_name not in DISKLESS_AGENTS:
            raise ResourceFailed("its stop proves nothing, because its files may have gone with a disk of the cluster")

    async def _probe(self) -> CallEnd:
        if self._sandbox is None:
            await self._open_sandbox()
        self._probed = self._probed or await self._call("monitor", is_probe=True)
        return self._probed

    @override
    async def online(self) -> None:
        """Start the service, and promote it if the property `promote` is set."""
        if self._probed is None:
            await self.terminate()
        monitor = await self._start()
        if self._promotes and monitor.exit_code in RUNNING_EXIT_CODES - PROMOTED_EXIT_CODES:
            check_exit_code("promote", await self._call("promote"))
            monitor = await self._call("monitor")
        if monitor.exit_code not in self._expected:
            raise ResourceFailed(f"{failure_message('monitor', monitor)}, although start had succeeded")

    async def _start(self) -> CallEnd:
        """Call the agent's `start` action, and return the result of a subsequent `monitor`.

        If the agent does not report the service as stopped, call `stop` first. A crash can leave such stale state.
        """
        probe = await self._probe()
        if probe.exit_code == OCF_ERR_INSTALLED:  # `stop` would fail too, and block the group on this node
            raise CannotComeOnlineHere(failure_message("monitor", probe))
        if probe.exit_code != OCF_NOT_RUNNING:  # `stop` can take seconds, so avoid it during a failover
            await self._call("stop")
        self._changes_node, self._refusal = self.manifest.changes_more, None
        start = await self._call("start")
        self._refusal = start.exit_code if start.exit_code in HARD_ERROR_EXIT_CODES | {OCF_ERR_CONFIGURED} else None
        check_exit_code("start", start)
        assert self._sandbox is not None
        self._left_processes = self._sandbox.running
        monitor = await self._call("monitor")
        await self._daemons.check(self._sandbox)
        if self._agent_name in DAEMON_AGENTS and monitor.exit_code in RUNNING_EXIT_CODES and not self._sandbox.running:
            self._changes_node = True  # only the agent's `stop` reaches that daemon
            raise CannotComeOnlineHere(
                "the agent has started its service outside of the cluster, probably through systemd, where a lost "
                "lease would not stop it; use the unit as the resource, with the type systemd:NAME"
            )
        return monitor

    @override
    async def offline(self) -> None:
        """Call `stop`, and kill any remaining processes."""
        if self._sandbox is None:
            return
        self._left_processes = False
        if self._promotes:
            demote = await self._call("demote")
            if demote.exit_code not in (0, OCF_NOT_RUNNING):  # the service stops in any case
                self.context.log(failure_message("demote", demote), level="warning")
        check_exit_code("stop", await self._call("stop"))
        self._changes_node = False
        await self.terminate()

    @override
    async def terminate(self) -> None:
        """Kill all processes.

        If the agent has also changed the node, such as its addresses, call `stop` to undo that.
        """
        self._probed = None
        await super().terminate()
        if self._changes_node:
            await self._open_sandbox()
            try:
                stop = await self._call("stop")
                # Agents validate the node and their parameters before every action. If `stop` is rejected like `start`,
                # the agent has changed nothing.
                if self._refusal is None or stop.exit_code != self._refusal:
                    check_exit_code("stop", stop)
                self._changes_node = False
            finally:
                await super().terminate()

    @override
    async def looks_alive(self) -> bool:
        """Return True if the agent's `monitor` at depth 0 finds the service running."""
        return await self._monitor(0)

    @override
    async def is_alive(self) -> bool:
        """Return True if the agent's `monitor` finds the service running, at the configured OCF_CHECK_LEVEL."""
        depth = self.context.properties.get(MONITOR_DEPTH_PROPERTY)
        return await self._monitor(depth if isinstance(depth, int) else 0)

    @property
    def _agent_name(self) -> str:
        return f"{self.provider}:{self.agent}"

    @property
    def _promotes(self) -> bool:
        return self.context.properties.get(PROMOTE_PROPERTY) is True

    @property
    def _expected(self) -> frozenset[int]:
        return PROMOTED_EXIT_CODES if self._promotes else RUNNING_EXIT_CODES

    async def _monitor(self, depth: int) -> bool:
        if self._sandbox is None:
            return False
        result = await self._call("monitor", depth)
        if result.exit_code in DEGRADED_EXIT_CODES:
            self.context.report_failure("embedded", failure_message("monitor", result))
        elif self._degraded:
            self.context.clear_failure()
        self._degraded = result.exit_code in DEGRADED_EXIT_CODES
        if result.exit_code not in self._expected:
            raise ResourceFailed(failure_message("monitor", result))
        await self._daemons.check(self._sandbox)
        return True

    async def _call(self, action: str, depth: int = 0, *, is_probe: bool = False) -> CallEnd:
        self._probed, doing = None, f"calling {self.manifest.name} {action}"
        if action != "monitor":
            report_waiting(self.context, doing)
        environment = await self._environment(action, depth, is_probe=is_probe)
        argv = (str(agent_path(self.provider, self.agent)), action)
        timeout_ms = self._timeout_ms(action, self.context.properties)
        result = await wait_with_progress(self.context, doing, self._run(argv, environment, timeout_ms))
        if result.exit_code not in RUNNING_EXIT_CODES | ({OCF_NOT_RUNNING} if is_probe or action == "stop" else set()):
            # The failure message has only the last lines, but the cause is often in an earlier one.
            for line in [line for line in result.output.splitlines() if line.strip()][-MAX_LOGGED_LINES:]:
                self.context.log(f"{action}: {line}", level="warning")
        if result.exit_code is None and result.signal is None:
            limit = f"{TIMEOUT_PROPERTIES[action]}={timeout_ms}" if action in TIMEOUT_PROPERTIES else f"{timeout_ms} ms"
            return CallEnd(exit_code=None, output=f"{result.output}\n{_REASON}the limit is {limit}")
        if (
            action == "stop"
            and result.exit_code in RUNNING_EXIT_CODES | {OCF_NOT_RUNNING}
            and await self._keeps_address(environment)
        ):
            return CallEnd(exit_code=1, output=f"{_REASON}it reports success, but the address is still on this node")
        return result

    async def _keeps_address(self, environment: dict[str, str]) -> bool:
        """Remove the agent's IP address if its `stop` left it behind. Return True if the removal failed."""
        given = self.context.properties.get(IP_PARAMETER_BY_AGENT.get(self._agent_name, ""))
        if self._refusal is not None:
            return False  # the agent has added nothing, so the address may be the node's own
        try:
            address = ipaddress.ip_address(str(given))
        except ValueError:
            return False
        result = await self._run(
            shell_command(REMOVE_ADDRESS_SCRIPT, str(address)), environment, REMOVE_ADDRESS_TIMEOUT_MS
        )
        return result.exit_code != 0

    @classmethod
    def _timeout_ms(cls, action: str, values: Mapping[str, PropertyValue]) -> int:
        """Return the timeout of an OCF action. The configured start and stop timeouts also cover promote and demote."""
        like = {"promote": "start", "demote": "stop"}.get(action, action)
        given = values.get(TIMEOUT_PROPERTIES.get(like, ""))
        if not isinstance(given, int):
            return cls.metadata.timeout_ms(action)
        return given if like == action else max(given, cls.metadata.timeout_ms(action))

    async def _run(self, argv: tuple[str, ...], environment: dict[str, str], timeout_ms: int) -> CallEnd:
        assert self._sandbox is not None
        program = Program(
            arguments=argv,
            environment=environment,
            user="root",
            allow_new_privileges=True,  # many agents start their service with `su`
        )
        try:
            return await self._sandbox.call(program, limit_ms=timeout_ms)
        except CannotStart as problem:
            raise ResourceFailed(str(problem)) from problem

    async def _values(self) -> dict[str, PropertyValue]:
        values = dict(self.context.properties)
        for definition in self.manifest.properties:
            if definition.may_be_secret and (secret := await self.context.secret(definition.name)) is not None:
                values[definition.name] = secret
        return values

    async def _environment(self, action: str, depth: int, *, is_probe: bool) -> dict[str, str]:
        name = ocf_instance_name(self.context.resource_id)
        return self._variables(action, name, await self._values(), depth=depth, is_probe=is_probe)

    @classmethod
    def _variables(
        cls, action: str, name: str, values: Mapping[str, PropertyValue], *, depth: int = 0, is_probe: bool = False
    ) -> dict[str, str]:
        clone_meta = {f"CRM_meta_{name}": "1" for name in CLONE_META_ATTRIBUTES} | {"CRM_meta_promotable": "true"}
        parameters = {
            **{name: str(value) for name, value in values.items() if value not in (None, "")},
            "CRM_meta_timeout": str(cls._timeout_ms(action, values)),
            # Agents tell a probe from a recurring monitor by this value.
            "CRM_meta_interval": "10000" if action == "monitor" and not is_probe else "0",
            "crm_feature_set": "3.15.0",
            **(clone_meta if values.get(PROMOTE_PROPERTY) is True else {}),
        }
        return {
            "PATH": f"{PACEMAKER_SHIM_DIRECTORY}:{os.defpath}:/usr/sbin:/sbin",
            "HA_SBIN_DIR": str(PACEMAKER_SHIM_DIRECTORY),
            "OCF_ROOT": str(ocf_metadata.OCF_ROOT),
            "OCF_RA_VERSION_MAJOR": "1",
            "OCF_RA_VERSION_MINOR": "1",
            "OCF_RESOURCE_INSTANCE": name,
            "OCF_RESOURCE_PROVIDER": cls.provider,
            "OCF_RESOURCE_TYPE": cls.agent,
            "OCF_CHECK_LEVEL": str(depth),
            "HA_LOGFACILITY": "none",
            **(AS_SYSTEMD_SERVICE if f"{cls.provider}:{cls.agent}" in DAEMON_AGENTS else {}),
            **{f"OCF_RESKEY_{name}": value for name, value in parameters.items() if name not in NON_AGENT_PROPERTIES},
        }

    @classmethod
    def validate(cls, name: str, values: Mapping[str, PropertyValue], depth: int = 0) -> PropertyRejection | None:
        """Validate properties with the agent's `validate-all`. Return the error found, or None if there is none.

        The error says whether it applies to all nodes (a bad parameter) or only to this one (such as a missing binary).
        """
        parameter = REPLICATION_PARAM_BY_AGENT.get(f"{cls.provider}:{cls.agent}", "")
        if values.get(parameter) not in (None, "", "none"):
            reason = f"with {parameter}, the agent needs instances on several nodes, and Quorate would run one instance"
            return PropertyRejection(reason=reason, everywhere=True)
        if VALIDATE_ACTION not in cls.metadata.actions:
            return None
        command = (str(agent_path(cls.provider, cls.agent)), VALIDATE_ACTION)
        environment = {"LANG": "C.UTF-8", **cls._variables(VALIDATE_ACTION, name, values, depth=depth)}
        try:
            ended = ChildProgram(
                command, timeout_s=VALIDATE_TIMEOUT_S, errors="in output", environment=environment
            ).run_blocking()
        except OSError:
            return None
        exit_code = None if ended.status is None or ended.status < 0 else ended.status
        result = CallEnd(exit_code=exit_code, output=ended.output.decode(errors="replace"))
        ignored = VALIDATE_IGNORED_EXIT_CODES | (
            {2} if f"{cls.provider}:{cls.agent}" in AGENTS_WITH_BROKEN_VALIDATE else set()
        )
        if exit_code in RUNNING_EXIT_CODES | ignored:
            return None
        return PropertyRejection(
            reason=failure_message(VALIDATE_ACTION, result), everywhere=exit_code in BAD_PARAMETER_EXIT_CODES
        )


def check_exit_code(action: str, result: CallEnd) -> None:
    """Raise the exception that corresponds to the exit code of a failed OCF action. Do nothing on success."""
    if result.exit_code in RUNNING_EXIT_CODES or (action == "stop" and result.exit_code == OCF_NOT_RUNNING):
        return
    if result.exit_code == OCF_ERR_CONFIGURED:
        raise CannotComeOnlineAnywhere(failure_message(action, result))
    if result.exit_code in HARD_ERROR_EXIT_CODES:
        raise CannotComeOnlineHere(failure_message(action, result))
    raise ResourceFailed(failure_message(action, result))


def failure_message(action: str, result: CallEnd) -> str:
    """Describe a failed action, including the agent's exit reasons."""
    lines = [_LOG_PREFIX.sub("", line.strip()) for line in result.output.splitlines() if line.strip()]
    reasons = [line.removeprefix(_REASON) for line in lines if line.startswith(_REASON)]
    words = "; ".join(dict.fromkeys(reasons[-MAX_EXIT_REASONS:])) or error_lines("\n".join(lines))
    return f"the agent {result.words} when it was called with {action}" + (f": {words}" if words else "")


def agent_type(type_name: str) -> type[OcfAgent]:
    """Return the resource type for a name such as `ocf:heartbeat:nginx`. May raise AgentLoadError."""
    provider, _, name = type_name.removeprefix(OCF_TYPE_PREFIX).partition(":")
    if refusal := unsupported_agent_reason(name) or unsupported_agent_reason(
        name, agent_metadata(provider, name).actions
    ):
        raise AgentLoadError(f"the agent {name} {refusal}")
    return _create_type(provider, name, agent_metadata(provider, name))


@functools.lru_cache(maxsize=512)
def _create_type(provider: str, name: str, metadata: AgentMetadata) -> type[OcfAgent]:
    manifest = Manifest(
        name=f"{OCF_TYPE_PREFIX}{provider}:{name}",
        display_name=f"OCF agent {name}",
        description=metadata.description,
        properties=(
            *map(_property, metadata.parameters),
            *(_timeout_property(action, metadata.timeout_ms(action)) for action in TIMEOUT_PROPERTIES),
            *_depth_property(metadata.depths),
            *_promote_property(metadata.actions, f"{provider}:{name}" not in OPTIONALLY_PROMOTABLE_AGENTS),
        ),
        handle_kinds=("process",) if f"{provider}:{name}" in PROCESS_ONLY_AGENTS else ("process", "unknown"),
        can_be_suspended=f"{provider}:{name}" in PROCESS_ONLY_AGENTS,
        can_have_copies=f"{provider}:{name}" in PROCESS_ONLY_AGENTS,
        separate_monitor=False,
    )
    return type(
        "OcfAgent", (OcfAgent,), {"manifest": manifest, "provider": provider, "agent": name, "metadata": metadata}
    )


def _timeout_property(action: str, proposed_ms: int) -> PropertyDefinition:
    return PropertyDefinition(
        name=TIMEOUT_PROPERTIES[action],
        kind=PropertyKind.INTEGER,
        unit="ms",
        default=min(max(proposed_ms, 100), MAX_ACTION_TIMEOUT_MS),
        minimum=100,
        maximum=MAX_ACTION_TIMEOUT_MS,
        takes_effect=PropertyApplyMode.AT_ONCE,
        words=f"longest time for a call of the agent with `{action}`; after it, the call has failed",
    )


def _depth_property(depths: tuple[int, ...]) -> tuple[PropertyDefinition, ...]:
    if len(depths) < 2:
        return ()
    words = (
        f"depth of the thorough health check ({', '.join(map(str, depths))}); a higher one can need other properties"
    )
    return (number_property(MONITOR_DEPTH_PROPERTY, words, default=0, maximum=depths[-1]),)


def _promote_property(actions: frozenset[str], default: object) -> tuple[PropertyDefinition, ...]:
    if PROMOTE_PROPERTY not in actions:
        return ()
    words = "true if the service must be promoted to the primary instance after its start"
    return (
        PropertyDefinition(
            name=PROMOTE_PROPERTY, kind=PropertyKind.BOOLEAN, default=bool(default), words=words, same_on_all_nodes=True
        ),
    )


def _property(parameter: AgentParameter) -> PropertyDefinition:
    """Return the property for a parameter. Declared types are unreliable, so every value is passed as a string."""
    words = parameter.description or "no description"
    return PropertyDefinition(
        name=parameter.name,
        kind=PropertyKind.STRING,
        required=parameter.required,
        choices=parameter.choices,
        words=f"{words} (default of the agent: {parameter.default})" if parameter.default else words,
        secret=is_secret_name(parameter.name),
        may_be_secret=True,
    )
