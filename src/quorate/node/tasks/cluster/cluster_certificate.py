"""Keep the TLS certificate of the cluster's virtual IP up to date, and install it on this node.

The coordinator (the elected leader node) issues the certificate. Every node writes it and its key to local files.
"""

from __future__ import annotations

import importlib
from collections.abc import Callable
from typing import Final

from quorate.control.cluster.certificate import build_certificate_record, needs_new_certificate, subject_alt_names
from quorate.core.view.core_group import cluster_addresses
from quorate.model import keys
from quorate.model.base import encode
from quorate.model.records import KeyUnchanged, Put, unchanged_guard
from quorate.model.security.cluster_certificate import CERTIFICATE_ASSOCIATED_DATA
from quorate.node.config.identity import write_file_atomically
from quorate.node.context import NodeContext
from quorate.node.log import log
from quorate.node.tasks.reports import StoreChangeWaiter
from quorate.ports.secret_keys import DecryptionError, SecretKeys
from quorate.ports.store import StoreError
from quorate.runtime.threads import in_thread

CHECK_INTERVAL_S: Final = 60.0
AUTO_RENEWAL_AUTHOR_NAME: Final = "cluster"


class ClusterCertificateTask:
    """Installs the TLS certificate of the cluster's virtual IP on this node. The leader node also issues it.

    The callback `use` receives the cluster's virtual IPs once the certificate files are up to date.
    """

    def __init__(self, context: NodeContext, secret_keys: SecretKeys, use: Callable[[tuple[str, ...]], None]) -> None:
        self._context = context
        self._secret_keys = secret_keys
        self._use = use
        watched = (keys.SPEC_RESOURCE, keys.CLUSTER_CERTIFICATE, keys.KEY_ROTATION, keys.COORDINATOR)
        self.wake = StoreChangeWaiter(watched, CHECK_INTERVAL_S)
        self._used_revision = 0

    async def run(self) -> None:
        """Recheck the TLS certificate of the cluster's virtual IP after each relevant store change. Never returns."""
        while True:
            await self.wake.wait()
            try:
                await self.check()
            except (StoreError, DecryptionError, OSError, ValueError) as problem:
                log.warning(
                    "cluster certificate",
                    detail=f"the certificate of the cluster's address is not up to date: {problem}",
                )

    async def check(self) -> None:
        """Issue a certificate if needed, and install the current one.

        May raise StoreError, DecryptionError and OSError.
        """
        view, coordinator = self._context.view, self._context.view.authority.coordinator
        is_due = self._context.leads() and needs_new_certificate(view, self._context.wall_time_s())
        if coordinator is not None and is_due:
            await self._issue(coordinator.revision)
        known, addresses = view.cluster_certificate, cluster_addresses(view)
        if known is None or not addresses:
            self._use(())
            return
        if known.revision != self._used_revision:
            key = str(self._secret_keys.open(known.record.key, CERTIFICATE_ASSOCIATED_DATA))
            paths = self._context.file_paths
            await in_thread(write_file_atomically, paths.cluster_key, key.encode())
            await in_thread(write_file_atomically, paths.cluster_certificate, known.record.certificate.encode())
            self._used_revision = known.revision
        self._use(addresses)

    async def _issue(self, coordinator_revision: int) -> None:
        view, directory = self._context.view, self._context.file_paths.pki
        await in_thread(importlib.import_module, "quorate.node.keys.certificate_signer")
        from quorate.node.keys.certificate_signer import issue_cluster_certificate

        certificate, key = await in_thread(issue_cluster_certificate, directory, subject_alt_names(view))
        made = build_certificate_record(
            view, certificate, key, self._secret_keys, AUTO_RENEWAL_AUTHOR_NAME, from_site=False
        )
        guards = (
            KeyUnchanged(keys.COORDINATOR, coordinator_revision),
            unchanged_guard(keys.CLUSTER_CERTIFICATE, view.cluster_certificate),
        )
        if (await self._context.store.commit(guards, [Put(keys.CLUSTER_CERTIFICATE, encode(made))])).succeeded:
            log.info("cluster certificate", detail=f"a new certificate is valid for {', '.join(made.names)}")
