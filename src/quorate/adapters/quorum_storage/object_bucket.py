"""Get, put and delete objects in an S3 bucket or Azure blob container, with the obstore library.

Writes are conditional on the object's ETag. Retries are disabled, so that the caller sees the result of each request.
Credentials are reloaded after a rejection, so an administrator can rotate them at run time.

This module calls obstore's blocking API from Python threads, because obstore's own threads can crash the process at
exit.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import Callable
from typing import TYPE_CHECKING, Final, Literal
from urllib.parse import urlsplit

from quorate.adapters.quorum_storage.object_client import ObjectStoreClient, open_object_store
from quorate.adapters.quorum_storage.witness_credentials import ObjectStoreCredentials
from quorate.model.base import LocalValue
from quorate.model.quorum.light_witness import MAX_WITNESS_RECORD_BYTES
from quorate.model.quorum.light_witness_address import AzureAddress, S3Address
from quorate.runtime.proxy import Proxy
from quorate.runtime.threads import ThreadLimiter, in_thread, use_thread_limiter

if TYPE_CHECKING:
    from obstore import UpdateVersion


class BucketUnavailable(Exception):
    """Raised if the object store did not respond, or the outcome of the request is unknown."""


class BucketAccessDenied(BucketUnavailable):
    """Raised if the object store denies access. Nothing was executed."""


class StoredObject(LocalValue):
    """The content and ETag of an object."""

    content: bytes
    etag: str


_ERROR_DETAILS: Final = re.compile(r"<Code>([^<]*)</Code>\s*(?:<Message>([^<\n]*))?")
_QUERY: Final = re.compile(r"\?\S+")
_MAX_ERROR_CHARACTERS: Final = 400
_ROLE_ADDRESS: Final = re.compile(r"/latest/(?:api/token|meta-data)|/metadata/identity/")
"""Paths of the AWS and Azure instance metadata endpoints that supply role credentials."""
_DENIED: Final = {"PermissionDeniedError", "UnauthenticatedError"}
"""Names of obstore's access errors. Its classes are not used, because it may not be imported yet."""


class Bucket:
    """The objects under one prefix in a bucket.

    Each method times out after `timeout_s`, and raises BucketUnavailable or BucketAccessDenied.
    """

    def __init__(
        self,
        address: S3Address | AzureAddress,
        credentials: Callable[[], ObjectStoreCredentials],
        *,
        timeout_s: float,
        max_requests: int,
    ) -> None:
        """`credentials` is a callback that loads the credentials. `max_requests` limits concurrent requests."""
        self._address = address
        self._credentials = credentials
        self._timeout_s = timeout_s
        self._opened: ObjectStoreClient | None = None
        self._pool = ThreadLimiter(max_requests)

    def key(self, name: str) -> str:
        """Return the full key of an object."""
        return f"{self._address.prefix}/{name}" if self._address.prefix else name

    async def get(self, name: str) -> StoredObject | None:
        """Return an object, or None if it does not exist. A missing bucket raises an error."""
        return await self._run(lambda opened: self._get(opened, name))

    async def put(self, name: str, content: bytes, *, replaces: str | None) -> str | None:
        """Write an object only if its current ETag is `replaces`. None means that the object must not exist.

        Return the new ETag, or None if the precondition failed.
        """
        return await self._run(lambda opened: self._put(opened, name, content, replaces))

    async def remove(self, name: str) -> None:
        """Remove the object. Do nothing if it does not exist."""
        await self._run(lambda opened: self._remove(opened, name))

    async def _run[T](self, request: Callable[[ObjectStoreClient], T]) -> T:
        """Run an object store request in a thread. Raises BucketUnavailable on timeout."""
        try:
            async with asyncio.timeout(self._timeout_s):
                with use_thread_limiter(self._pool):
                    return await in_thread(self._execute, request)
        except TimeoutError as problem:
            raise BucketUnavailable(f"{self._bucket_text} has not responded for {self._timeout_s:g} s") from problem

    # The methods below run in a thread.

    def _execute[T](self, request: Callable[[ObjectStoreClient], T]) -> T:
        try:
            if self._opened is None:
                self._opened = open_object_store(self._address, self._credentials(), self._timeout_s)
            return request(self._opened)
        except BucketUnavailable:
            raise
        except Exception as problem:
            description = f"{self._bucket_text}: {_describe_error(problem)}"
            if _ROLE_ADDRESS.search(description):
                description = f"no credentials are configured, and this machine has no cloud role: {description}"
            elif type(problem).__name__ not in _DENIED:
                raise BucketUnavailable(description) from problem
            self._opened = None
            raise BucketAccessDenied(description) from problem

    def _get(self, opened: ObjectStoreClient, name: str) -> StoredObject | None:
        import obstore

        try:
            found = obstore.get(opened.store, self.key(name))
        except FileNotFoundError:
            # The error is the same for a missing object and for a missing bucket. Only an existing bucket can be
            # listed, so this call raises an error if the bucket is missing.
            next(iter(obstore.list(opened.store, self._address.prefix or None, offset=self.key(name))), None)
            return None
        if not (etag := found.meta["e_tag"]):
            raise BucketUnavailable(f"{self._bucket_text}: object {name} has no ETag")
        if found.meta["size"] > MAX_WITNESS_RECORD_BYTES:
            raise BucketUnavailable(
                f"{self._bucket_text}: object {name} is larger than {MAX_WITNESS_RECORD_BYTES} bytes, so no "
                "node wrote it"
            )
        return StoredObject(bytes(found.bytes()), etag)

    def _put(self, opened: ObjectStoreClient, name: str, content: bytes, replaces: str | None) -> str | None:
        import obstore
        from obstore.exceptions import AlreadyExistsError, PreconditionError

        condition: Literal["create"] | UpdateVersion = "create" if replaces is None else {"e_tag": replaces}
        try:
            done = obstore.put(opened.store, self.key(name), content, mode=condition, use_multipart=False)
        except AlreadyExistsError, PreconditionError:
            return None
        return done["e_tag"] or ""

    def _remove(self, opened: ObjectStoreClient, name: str) -> None:
        import obstore

        if opened.sas_token:
            self._remove_by_signature(opened, name)
            return
        with contextlib.suppress(FileNotFoundError):
            obstore.delete(opened.store, self.key(name))

    def _remove_by_signature(self, opened: ObjectStoreClient, name: str) -> None:
        """Delete a blob with a SAS token.

        obstore would send a batch delete to the whole account, but the token is valid for only one container.
        """
        from urllib.request import getproxies  # noqa: TID251 - it sends no request

        from quorate.runtime.http_clients import BlockingHttpClient
        from quorate.runtime.http_requests import HttpRequest
        from quorate.runtime.tls import system_ca_context

        assert isinstance(self._address, AzureAddress)
        url = f"{self._address.endpoint}/{self._address.container}/{self.key(name)}?{opened.sas_token}"
        known = getproxies()  # obstore uses the proxy of the environment, so this request must too
        proxy = Proxy(known.get(urlsplit(url).scheme, ""), known.get("no", "")).url_for(url)
        with contextlib.closing(BlockingHttpClient(system_ca_context(opened.ca), proxy=proxy)) as http:
            status = http.send(HttpRequest("DELETE", url, timeout_s=self._timeout_s, max_bytes=0, truncate=True)).status
        if status in {401, 403}:
            raise BucketAccessDenied(f"{self._bucket_text}: object {name} cannot be deleted: status {status}")
        if status >= 300 and status != 404:
            raise BucketUnavailable(f"{self._bucket_text}: object {name} cannot be deleted: status {status}")

    @property
    def _bucket_text(self) -> str:
        match self._address:
            case S3Address(bucket=bucket, endpoint=endpoint):
                return f"bucket {bucket} at {endpoint}"
            case AzureAddress(container=container, endpoint=endpoint):
                return f"container {container} at {endpoint}"


def _describe_error(problem: Exception) -> str:
    """Format an error without URL query strings, which may contain a signature."""
    text = str(problem).partition("\n\nDebug source")[0]
    message, _, document = text.partition("<?xml")
    details = _ERROR_DETAILS.search(document)
    description = f"{message}{details.group(1)} ({(details.group(2) or '').strip()})" if details else message
    return _QUERY.sub("?…", " ".join(description.split()))[:_MAX_ERROR_CHARACTERS]
