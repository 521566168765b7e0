"""Renew this node's certificate before it expires, and reload the certificate file when it changes.

The file also changes when an administrator renews the certificate manually. CA certificates are not renewed
automatically, so the node warns before they expire.
"""

from __future__ import annotations

import asyncio
import datetime as dt
import importlib
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Final

from quorate.certificates import TIME_FORMAT
from quorate.model.messages.message import with_node_prefix
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.security.shared_keys import split_pem_bundle
from quorate.model.security.users import MAX_VALIDITY_DAYS
from quorate.node.keys.node_certificate import certificate_names, parse_pem, renewal_reason
from quorate.node.log import log
from quorate.runtime.threads import in_thread

if TYPE_CHECKING:
    from quorate.node.context import NodeContext

CA_FILES: Final = ("node-ca.pem", "user-ca.pem")
CA_EXPIRY_WARNING_DAYS: Final = MAX_VALIDITY_DAYS + 365
"""The node warns if a CA expires in fewer days than this.

The CA must outlive the user certificates that it has signed, plus one year to replace it."""
CHECK_INTERVAL_S: Final = 60.0


def check_certificate_not_before(certificate: Path, node: str, now: dt.datetime) -> Problem | None:
    """Return a problem if the system clock is before the node certificate's notBefore date, else None.

    TLS connections to etcd then fail, and nothing else would report the cause.
    """
    try:
        begin, _ = parse_pem(certificate.read_text()).validity_period
    except OSError, ValueError:
        return None  # the renewal reports this
    shown = now.strftime(TIME_FORMAT)
    if shown >= begin:
        return None
    return error("clock_before_certificate", where=f"node.{node}", node=node, now=shown, begin=begin)


class CertificateRenewalTask:
    """Renews the certificate of one node."""

    def __init__(self, context: NodeContext, on_renewed: Callable[[], None]) -> None:
        """`on_renewed` is called when the certificate file has changed."""
        self._context = context
        self._certificate = context.file_paths.pki / "node.pem"
        self._on_renewed = on_renewed
        self.problem: Problem | None = None
        """Why the certificate could not be renewed. None if there is no such problem."""

    async def run(self) -> None:
        """Check the certificate every `CHECK_INTERVAL_S` until the task is cancelled."""
        used = self._mtime_ns()
        while True:
            await self.check()  # first, because a certificate can expire while its node is off
            if (written := self._mtime_ns()) != used:
                used = written
                try:
                    self._on_renewed()
                except OSError as problem:  # the new file is unusable: the current certificate stays in use
                    log.info("certificate", detail=f"certificate {self._certificate} cannot be used: {problem}")
            await asyncio.sleep(CHECK_INTERVAL_S)

    async def check(self) -> None:
        """Renew the certificate if it expires soon or is not valid for an address of the node."""
        spec = self._context.local_spec()
        try:
            if not renewal_reason(self._certificate, certificate_names(spec), dt.datetime.now(dt.UTC)):
                self.problem = self._ca_problem()
                return
            await in_thread(importlib.import_module, "quorate.node.keys.local_certificate")
            from quorate.node.keys.local_certificate import renew_certificate

            reason = await in_thread(renew_certificate, self._context.file_paths, always=False)
        except (Refused, OSError, ValueError) as problem:
            where = f"node.{spec.name}"
            self.problem = warning("new_certificate_needed", where=where, node=spec.name, problem=problem)
            return
        self.problem = None
        log.info("certificate", detail=f"the certificate of {with_node_prefix(spec.name)} was renewed: {reason}")

    def _ca_problem(self) -> Problem | None:
        """Return a warning if a signing CA expires soon. Raises OSError or ValueError if a CA file is unreadable."""
        trusted = [split_pem_bundle((self._certificate.parent / name).read_text()) for name in CA_FILES]
        end = min(parse_pem(signs).expires_at for signs, *_ in trusted)
        if (end - dt.datetime.now(dt.UTC)).days >= CA_EXPIRY_WARNING_DAYS:
            return None
        return warning("ca_certificates_expire", where="cluster", at=end.date())

    def _mtime_ns(self) -> int:
        try:
            return self._certificate.stat().st_mtime_ns
        except OSError:
            return 0
