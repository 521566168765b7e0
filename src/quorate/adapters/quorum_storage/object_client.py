"""Create the obstore client for the S3 or Azure storage that holds the cluster's tie-breaker record.

obstore takes missing settings from environment variables. Two nodes with different environments could then use
different records, and cause split brain. So every setting that affects the record's location is passed explicitly.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final, cast

from quorate.adapters.quorum_storage.witness_credentials import ObjectStoreCredentials
from quorate.model.quorum.light_witness_address import AzureAddress, S3Address

if TYPE_CHECKING:
    from obstore.store import (
        AzureAccessKey,
        AzureConfig,
        AzureSASToken,
        AzureStore,
        ClientConfig,
        RetryConfig,
        S3Config,
        S3Credential,
        S3Store,
    )

_NO_RETRIES: Final[RetryConfig] = {"max_retries": 0}


@dataclass(frozen=True, slots=True, repr=False)
class ObjectStoreClient:
    """An object store client, plus the SAS token and the CA for requests that bypass obstore."""

    store: S3Store | AzureStore
    sas_token: str
    ca: bytes


def open_object_store(
    address: S3Address | AzureAddress, credentials: ObjectStoreCredentials, timeout_s: float
) -> ObjectStoreClient:
    """Import obstore and create a client, without sending a request. Raises obstore's errors.

    `timeout_s` is the timeout for each request.
    """
    client: ClientConfig = {
        "allow_http": address.endpoint.startswith("http://"),
        "connect_timeout": timedelta(seconds=timeout_s),
        "timeout": timedelta(seconds=timeout_s),
    }
    if credentials.ca:
        client["root_certificate"] = credentials.ca
    sas_token = credentials.sas_token.lstrip("?")
    match address:
        case S3Address():
            return ObjectStoreClient(_s3(address, credentials, client), "", credentials.ca)
        case AzureAddress():
            store = _azure(address, credentials.account_key, sas_token, client)
            return ObjectStoreClient(store, sas_token, credentials.ca)


def _s3(address: S3Address, credentials: ObjectStoreCredentials, client: ClientConfig) -> S3Store:
    from obstore.store import S3Store

    def keys() -> S3Credential:
        return {
            "access_key_id": credentials.access_key_id,
            "secret_access_key": credentials.secret_access_key,
            "expires_at": None,
        }

    config = {
        "endpoint": address.endpoint,
        "aws_endpoint_url_s3": address.endpoint,
        "region": address.region,
        "conditional_put": "etag",
        "disable_bulk_delete": True,  # not every store supports bulk deletes
        "s3_express": False,
        "skip_signature": False,
        "virtual_hosted_style_request": False,
    }
    return S3Store(
        address.bucket,
        config=cast("S3Config", config),
        client_options=client,
        retry_config=_NO_RETRIES,
        credential_provider=keys if credentials.access_key_id else None,
    )


def _azure(address: AzureAddress, account_key: str, sas_token: str, client: ClientConfig) -> AzureStore:
    from obstore.store import AzureStore

    def key() -> AzureAccessKey:
        return {"access_key": account_key, "expires_at": None}

    def signature() -> AzureSASToken:
        return {"sas_token": sas_token, "expires_at": None}

    config: AzureConfig = {
        "endpoint": address.endpoint,
        "account_name": address.account,
        "skip_signature": False,
        "use_emulator": False,
        "use_fabric_endpoint": False,
    }
    return AzureStore(
        address.container,
        config=config,
        client_options=client,
        retry_config=_NO_RETRIES,
        credential_provider=key if account_key else signature if sas_token else None,
    )
