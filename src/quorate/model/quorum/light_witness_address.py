"""Parse the address of a light witness: a tiebreaker on a file share or in an object store.

The address is stored in the cluster database, so it never contains credentials. The valid forms are (design §3):

    share   /path/of/a/directory
    s3      s3://BUCKET[/PREFIX]?region=NAME[&endpoint=URL]
    azure   azure://CONTAINER[/PREFIX]?account=NAME[&endpoint=URL]

Characters that would need percent-encoding are rejected. Defaults never come from environment variables, so an address
means the same on every node.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final, Literal

from quorate.model.base import Value
from quorate.model.problems import Problem, Refused, error, quote_name, suggest_name
from quorate.model.security.secret_rule import is_secret_name

LightWitnessKind = Literal["share", "s3", "azure"]


class ShareAddress(Value, frozen=True, kw_only=True, tag="share"):
    """The location of the tiebreaker record on a file share. The path is the same on every node."""

    path: str


class S3Address(Value, frozen=True, kw_only=True, tag="s3"):
    """The location of the tiebreaker record in an S3 bucket."""

    bucket: str
    prefix: str
    region: str
    endpoint: str


class AzureAddress(Value, frozen=True, kw_only=True, tag="azure"):
    """The location of the tiebreaker record in an Azure Blob Storage container."""

    container: str
    prefix: str
    account: str
    endpoint: str


LightWitnessAddress = ShareAddress | S3Address | AzureAddress

_S3_FORM: Final = "s3://BUCKET/PREFIX?region=NAME&endpoint=URL; only BUCKET, and region or endpoint, are needed"
_AZURE_FORM: Final = "azure://CONTAINER/PREFIX?account=NAME&endpoint=URL; only CONTAINER and account are needed"
_BUCKET: Final = re.compile(r"[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]")
_CONTAINER: Final = re.compile(r"[a-z0-9](?:-?[a-z0-9]){2,62}")
_ACCOUNT: Final = re.compile(r"[a-z0-9]{3,24}")
_REGION: Final = re.compile(r"[A-Za-z0-9-]{1,64}")
_SEGMENT: Final = re.compile(r"[A-Za-z0-9_-][A-Za-z0-9._-]*")
_ENDPOINT: Final = re.compile(
    r"https?://(?:[A-Za-z0-9.-]+|\[[0-9A-Fa-f:.]+\])(?::([0-9]{1,5}))?(?:/[A-Za-z0-9._-]+)*/?"
)
_MAX_PREFIX_LENGTH: Final = 512


def parse_light_witness_address(kind: LightWitnessKind, text: str) -> LightWitnessAddress:
    """Parse the address of a file share, S3 or Azure witness. Raise Refused with all problems."""
    match kind:
        case "share":
            return _share(text)
        case "s3":
            return _s3(text)
        case "azure":
            return _azure(text)


def _share(text: str) -> ShareAddress:
    if not text.startswith("/") or "\0" in text:
        raise Refused([error("light_address_relative", where="witness", path=quote_name(text))])
    return ShareAddress(path=text)


def _s3(text: str) -> S3Address:
    problems: list[Problem] = []
    bucket, prefix, options = _split_url("s3", text, _S3_FORM, ("region", "endpoint"), problems)
    if not _BUCKET.fullmatch(bucket) or ".." in bucket:
        problems.append(error("light_address_bucket", where="witness", bucket=quote_name(bucket)))
    region = options.get("region", "")
    if "region" in options and not _REGION.fullmatch(region):
        problems.append(error("light_address_region", where="region", region=quote_name(region)))
    elif not options.keys() & {"region", "endpoint"}:
        problems.append(error("light_address_region_missing", where="region"))
    problems += _endpoint_problems(options)
    if problems:
        raise Refused(problems)
    endpoint = options.get("endpoint", f"https://s3.{region}.amazonaws.com").rstrip("/")
    return S3Address(bucket=bucket, prefix=prefix, region=region or "us-east-1", endpoint=endpoint)


def _azure(text: str) -> AzureAddress:
    problems: list[Problem] = []
    container, prefix, options = _split_url("azure", text, _AZURE_FORM, ("account", "endpoint"), problems)
    if not 3 <= len(container) <= 63 or not _CONTAINER.fullmatch(container):
        problems.append(error("light_address_container", where="witness", container=quote_name(container)))
    account = options.get("account", "")
    if "account" not in options:
        problems.append(error("light_address_account_missing", where="account"))
    elif not _ACCOUNT.fullmatch(account):
        problems.append(error("light_address_account", where="account", account=quote_name(account)))
    problems += _endpoint_problems(options)
    if problems:
        raise Refused(problems)
    endpoint = options.get("endpoint", f"https://{account}.blob.core.windows.net").rstrip("/")
    return AzureAddress(container=container, prefix=prefix, account=account, endpoint=endpoint)


def _split_url(
    scheme: str, text: str, form: str, known: tuple[str, ...], problems: list[Problem]
) -> tuple[str, str, Mapping[str, str]]:
    """Return the bucket or container, the prefix and the options. Raise Refused if the scheme is wrong."""
    if not text.startswith(f"{scheme}://"):
        address = quote_name(text.partition("?")[0])  # without the options, because one can be a secret
        raise Refused([error("light_address_form", where="witness", address=address, scheme=scheme, form=form)])
    place, _, query = text.removeprefix(f"{scheme}://").partition("?")
    name, _, prefix = place.partition("/")
    prefix = prefix.rstrip("/")
    if prefix and (len(prefix) > _MAX_PREFIX_LENGTH or not all(map(_SEGMENT.fullmatch, prefix.split("/")))):
        problems.append(
            error("light_address_prefix", where="witness", prefix=quote_name(prefix), maximum=_MAX_PREFIX_LENGTH)
        )
    options: dict[str, str] = {}
    for option in query.split("&") if query else ():
        key, _, value = option.partition("=")
        if key in known and key in options:
            problems.append(error("light_address_option_twice", where=key, option=key))
        elif key in known:
            options[key] = value
        else:
            problems.append(_unknown_option_problem(key, known))
    return name, prefix, options


def _unknown_option_problem(key: str, known: tuple[str, ...]) -> Problem:
    """Build the error for an unknown URL option. It omits the option's value, which could be a secret."""
    if is_secret_name(key):
        return error("light_address_secret", where="witness", option=quote_name(key))
    similar = suggest_name(key, known)
    return error(
        "light_address_option_unknown", where="witness", similar=similar, option=quote_name(key), known=", ".join(known)
    )


def _endpoint_problems(options: Mapping[str, str]) -> list[Problem]:
    if "endpoint" not in options:
        return []
    endpoint = options["endpoint"]
    if "@" in endpoint:
        return [error("light_address_credentials", where="endpoint")]
    matched = _ENDPOINT.fullmatch(endpoint)
    if matched is None or not 1 <= int(matched.group(1) or 1) <= 65535:
        return [error("light_address_endpoint", where="endpoint", endpoint=quote_name(endpoint))]
    return []
