"""Issue, replace and show the TLS certificate for the cluster's virtual IP.

All nodes present the same certificate at this address, so clients notice nothing when the address moves. The cluster
issues the certificate itself, unless an administrator provides a custom one.
"""

from __future__ import annotations

import ssl
from typing import Final

from quorate.certificates import Certificate, parse_certificate
from quorate.control.cluster.properties import cluster_record
from quorate.control.cluster.rotate_keys import key_rotation_outcome, latest_key_generation
from quorate.control.execution.change import (
    ChangeContext,
    ChangeResult,
    Transaction,
    delete,
    no_change,
    put,
    with_audit,
)
from quorate.control.execution.read_context import ReadContext, cache_freshness, format_rfc3339, format_utc
from quorate.core.view.cluster_view import ClusterView
from quorate.core.view.core_group import cluster_addresses, cluster_dns_names
from quorate.model import keys
from quorate.model.base import replace
from quorate.model.problems import Problem, Refused, error, warning
from quorate.model.records import unchanged_guard
from quorate.model.security.cluster_certificate import CERTIFICATE_ASSOCIATED_DATA, ClusterCertificate
from quorate.model.security.shared_keys import split_pem_bundle
from quorate.ports.secret_keys import SecretKeys
from quorate.schema.cluster import ClusterCertificateView, CustomCertificate

RENEW_BEFORE_EXPIRY_S: Final = 60 * 86_400.0


def subject_alt_names(view: ClusterView) -> tuple[str, ...]:
    """Return the IP addresses and DNS names that the cluster's TLS certificate must cover, if any."""
    return (*cluster_addresses(view), *cluster_dns_names(view))


def needs_new_certificate(view: ClusterView, now_s: float) -> bool:
    """Return True if the cluster must issue a new TLS certificate for its virtual IP.

    The result is True if the certificate is missing, expires soon, lacks a required name, or predates a key rotation.
    In the last case, an evicted node may know its private key. A user-supplied certificate is never replaced.
    """
    wanted, known = subject_alt_names(view), view.cluster_certificate
    if not wanted or key_rotation_outcome(view) != "done":
        return False
    if known is None:
        return True
    current = known.record
    if current.is_custom:
        return False
    is_known_outside = current.keys_number < latest_key_generation(view)
    return (
        is_known_outside or not set(wanted) <= set(current.names) or current.expires_s - now_s < RENEW_BEFORE_EXPIRY_S
    )


def build_certificate_record(
    view: ClusterView, certificate: str, key: str, secret_keys: SecretKeys, set_by: str, *, from_site: bool
) -> ClusterCertificate:
    """Build a certificate's store record, encrypting its private key. May raise DecryptionError or ValueError."""
    content = _leaf_certificate(certificate)
    return ClusterCertificate(
        certificate=certificate,
        key=secret_keys.seal(key, CERTIFICATE_ASSOCIATED_DATA, set_by),
        public_key=content.key_hash,
        names=subject_alt_names(view),
        expires_s=content.expires_at.timestamp(),
        keys_number=latest_key_generation(view),
        is_custom=from_site,
    )


def _leaf_certificate(certificate: str) -> Certificate:
    own, *_ = split_pem_bundle(certificate)
    return parse_certificate(ssl.PEM_cert_to_DER_cert(own))


def use_custom_certificate(
    view: ClusterView, request: CustomCertificate, change_context: ChangeContext
) -> Transaction[ChangeResult]:
    """Install a user-supplied TLS certificate for the cluster's virtual IP. May raise Refused.

    The caller must have verified that the private key matches the certificate.
    """
    cluster, known = cluster_record(view).record, view.cluster_certificate
    assert change_context.secret_keys is not None, "who makes such a change gives it the keys"
    made = build_certificate_record(
        view, request.certificate, request.key, change_context.secret_keys, change_context.audit_id, from_site=True
    )
    if made.expires_s <= change_context.at_s:
        raise Refused([error("site_certificate_expired", where="certificate", at=format_utc(made.expires_s))])
    valid_from_s = _leaf_certificate(request.certificate).begins_at.timestamp()
    if valid_from_s > change_context.at_s:
        raise Refused([error("site_certificate_too_new", where="certificate", at=format_utc(valid_from_s))])
    change = Transaction(
        (unchanged_guard(keys.CLUSTER_CERTIFICATE, known),),
        (put(keys.CLUSTER_CERTIFICATE, made),),
        ChangeResult(
            id=cluster.id, name=cluster.name, warnings=tuple(_custom_problems(view, made, change_context.at_s))
        ),
    )
    return with_audit(change, change_context, "set certificate", "cluster")


def reset_certificate(view: ClusterView, change_context: ChangeContext) -> Transaction[ChangeResult]:
    """Delete the user-supplied TLS certificate, so that the cluster issues one again."""
    cluster, known = cluster_record(view).record, view.cluster_certificate
    done = ChangeResult(id=cluster.id, name=cluster.name)
    if known is None or not known.record.is_custom:
        return no_change(replace(done, changed=False))
    change = Transaction((unchanged_guard(keys.CLUSTER_CERTIFICATE, known),), (delete(keys.CLUSTER_CERTIFICATE),), done)
    return with_audit(change, change_context, "reset certificate", "cluster")


def show_certificate(context: ReadContext) -> ClusterCertificateView:
    """Return the TLS certificate for the cluster's virtual IP, without its private key."""
    view, known = context.view, context.view.cluster_certificate
    wanted = subject_alt_names(view)
    if known is None:
        return ClusterCertificateView(as_of=cache_freshness(context), names=wanted)
    return ClusterCertificateView(
        as_of=cache_freshness(context),
        names=wanted,
        certificate=known.record.certificate,
        expires_at=format_rfc3339(known.record.expires_s),
        is_custom=known.record.is_custom,
    )


def custom_certificate_warnings(view: ClusterView, now_s: float) -> list[Problem]:
    """Return warnings about a user-supplied certificate: near expiry, missing names or an exposed key."""
    known = view.cluster_certificate
    return _custom_problems(view, known.record, now_s) if known is not None and known.record.is_custom else []


def _custom_problems(view: ClusterView, current: ClusterCertificate, now_s: float) -> list[Problem]:
    found = []
    if current.keys_number < latest_key_generation(view):
        found.append(warning("site_certificate_known", where="certificate"))
    if current.expires_s - now_s < RENEW_BEFORE_EXPIRY_S:
        found.append(warning("site_certificate_expires", where="certificate", at=format_utc(current.expires_s)))
    content = _leaf_certificate(current.certificate)
    if missing := [name for name in subject_alt_names(view) if not content.is_valid_for(name)]:
        found.append(warning("site_certificate_names", where="certificate", names=", ".join(missing)))
    return found


def custom_key_warnings(view: ClusterView) -> list[Problem]:
    """Return the warning for an eviction that the cluster cannot replace the key of a custom certificate."""
    is_custom = view.cluster_certificate is not None and view.cluster_certificate.record.is_custom
    return [warning("site_certificate_known", where="certificate")] if is_custom else []
