"""The client's methods for the cluster as a whole."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Unpack

from quorate.client.changes import Options, Pending, Properties, Subject
from quorate.client.modes import Mode, method
from quorate.schema import api
from quorate.schema.api_operation import ApiRequest
from quorate.schema.changes import BatchRequest, ChangeResponse, Operation, PropertyChange, RenameRequest
from quorate.schema.cluster import ClusterCertificateView, CustomCertificate, DestroyRequest
from quorate.schema.configuration import ConfigurationDifference, ConfigurationRequest
from quorate.schema.groups import ClusterMaintenanceRequest
from quorate.schema.objects import ClusterStatus, WhoAmI
from quorate.schema.users import SignInLinkResponse
from quorate.schema.validation import ValidationReport


class WholeCluster[M: Mode](Subject[M]):
    """`quorate cluster`, and the commands of one word that are about the whole cluster."""

    @method
    async def status(self) -> ClusterStatus:
        """Return the state of the whole cluster, with its `nodes`, `groups` and `problems`."""
        return await self._connection.send(api.SHOW_CLUSTER())

    @method
    async def who_am_i(self) -> WhoAmI:
        """Return the caller's name and role, and the node that responds."""
        return await self._connection.send(api.WHO_AM_I())

    @method
    async def validate(self) -> ValidationReport:
        """Check the machines, their networks and the configuration. No group is disrupted."""
        return await self._connection.send(api.VALIDATE_CLUSTER())

    @method
    async def console(self) -> SignInLinkResponse:
        """Return the addresses of the web console, and a code that signs in once with the caller's role.

        The link is `ADDRESS/sign-in?code=CODE`, and works for `lasts_s` seconds.
        """
        return await self._connection.send(api.CREATE_SIGN_IN_LINK())

    @method
    async def apply(
        self,
        text: str,
        *,
        secrets: Mapping[str, Mapping[str, Sequence[str] | str]] | None = None,
        prune: bool = False,
        ignore_agent: bool = False,
        **options: Unpack[Options],
    ) -> Pending[M]:
        """Apply a configuration file atomically. `text` is its YAML. `response.objects` lists what changes.

        `secrets` has values by object and name, such as `{"cache/server": {"password": "…"}}`. With `prune`, objects
        and settings that the file omits are deleted or reset. Raise Refused with all errors of the file.
        """
        lines = {
            holder: {name: (one,) if isinstance(one, str) else tuple(one) for name, one in values.items()}
            for holder, values in (secrets or {}).items()
        }
        return await self._change(
            api.APPLY_CONFIGURATION(
                body=ConfigurationRequest(text=text, secrets=lines, prune=prune), ignore_agent=ignore_agent
            ),
            options,
        )

    @method
    async def diff(self, text: str, *, prune: bool = False) -> ConfigurationDifference:
        """Compare the cluster with a configuration file. `text` is its YAML. `objects` is empty if both are equal."""
        return await self._connection.send(api.COMPARE_CONFIGURATION(body=ConfigurationRequest(text=text, prune=prune)))

    @method
    async def batch(
        self,
        *requests: ApiRequest[ChangeResponse],
        title: str = "",
        ignore_agent: bool = False,
        **options: Unpack[Options],
    ) -> Pending[M]:
        """Make up to 100 changes atomically, with one entry `title` in the history.

        Build each request with an operation of `quorate.schema.api`. Raise ValueError if one has query parameters.
        """
        body = BatchRequest(changes=tuple(one.in_batch() for one in requests), title=title)
        return await self._change(api.APPLY_BATCH(body=body, ignore_agent=ignore_agent), options)

    @method
    async def set(self, properties: Properties, **options: Unpack[Options]) -> Pending[M]:
        """Set properties of the cluster. None restores a default. If one value is invalid, nothing is changed."""
        return await self._change(api.CHANGE_CLUSTER(body=PropertyChange(properties={**properties})), options)

    @method
    async def rename(self, new_name: str, **options: Unpack[Options]) -> Pending[M]:
        """Rename the cluster. Certificates stay valid."""
        return await self._change(api.RENAME_CLUSTER(body=RenameRequest(name=new_name)), options)

    @method
    async def maintenance(
        self, *, off: bool = False, for_s: int = 0, keep_running: bool = False, **options: Unpack[Options]
    ) -> Pending[M]:
        """Begin maintenance, in which the cluster does not start, restart or move any group. `off` ends it.

        It expires after `for_s` seconds, or never if that is 0. Raise Refused if it begins without a `reason`.
        With `keep_running`, groups keep running without a majority, and no node is fenced meanwhile.
        """
        return await self._change(
            api.SET_CLUSTER_MAINTENANCE(
                body=ClusterMaintenanceRequest(on=not off, for_s=for_s, keep_running=keep_running)
            ),
            options,
        )

    @method
    async def resume_failover(self, **options: Unpack[Options]) -> Pending[M]:
        """Resume failover, which the cluster suspends after many nodes have failed within a short time."""
        return await self._change(api.RESUME_FAILOVER(), options)

    @method
    async def confirm_old_cluster_off(self, **options: Unpack[Options]) -> Pending[M]:
        """Confirm that the original of a rebuilt cluster is off, so that groups, alerts and backups can start.

        If an old machine still runs, groups run twice (split brain).
        """
        return await self._change(api.CONFIRM_OLD_CLUSTER_OFF(), options)

    @method
    async def operations(self) -> tuple[Operation, ...]:
        """Return the operations in progress, such as moves and drains, oldest first."""
        return (await self._connection.send(api.LIST_OPERATIONS())).operations

    @method
    async def cancel_operation(self, operation_id: str, **options: Unpack[Options]) -> Pending[M]:
        """Cancel a move, a drain, or an eviction whose node still has groups."""
        return await self._change(api.CANCEL_OPERATION(operation_id), options)

    @method
    async def certificate(self) -> ClusterCertificateView:
        """Return the TLS certificate of the cluster's address."""
        return await self._connection.send(api.SHOW_CERTIFICATE())

    @method
    async def replace_certificate(self, certificate: str, key: str, **options: Unpack[Options]) -> Pending[M]:
        """Serve your own TLS certificate at the cluster's address. Both arguments are PEM text.

        Intermediate certificates follow the certificate. The key must not have a passphrase.
        """
        return await self._change(
            api.SET_CERTIFICATE(body=CustomCertificate(certificate=certificate, key=key)), options
        )

    @method
    async def reset_certificate(self, **options: Unpack[Options]) -> Pending[M]:
        """Let the cluster's CA issue the certificate of the cluster's address again."""
        return await self._change(api.RESET_CERTIFICATE(), options)

    @method
    async def replace_keys(self, **options: Unpack[Options]) -> Pending[M]:
        """Rotate the keys that all nodes share. Groups keep running, and unused join tokens stop working."""
        return await self._change(api.REPLACE_KEYS(), options)

    @method
    async def upgrade_level(self, **options: Unpack[Options]) -> Pending[M]:
        """Raise the functional level, which cannot be undone. Raise Refused unless all nodes run the new release."""
        return await self._change(api.UPGRADE_LEVEL(), options)

    @method
    async def stop(self, **options: Unpack[Options]) -> Pending[M]:
        """Take all groups offline, and stop all nodes.

        No node is left to report the end, so `wait()` can raise NoConnection.
        """
        return await self._change(api.STOP_CLUSTER(), options)

    @method
    async def destroy(self, *, yes: bool = False, **options: Unpack[Options]) -> Pending[M]:
        """Take all groups offline, and dissolve the cluster permanently. Raise Refused without `yes`."""
        return await self._change(api.DESTROY_CLUSTER(body=DestroyRequest(force=yes)), options)
